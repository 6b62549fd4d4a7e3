/**
 * Sends the hints of adds in transactions. sidecar/work/window/hints.ts explains them.
 *
 * They have a `Produce` stream of their own, because such an add needs no sidecar, and its Demand
 * need not even select the pod. So this stream warns of nothing, and only a hint opens it. That
 * hint follows `open` at once, without waiting for `opened`.
 */
import type { ProduceCommand, ProduceEvent } from "../../proto/gen/spillway/app/v1/work_pb.ts";
import { HintRate } from "../../runtime/pure/hint-rate.ts";
import type { ClientStream, Endpoint } from "./client-stream.ts";

/** The least time between the openings of two streams. */
const reopenMs = 1_000;

/** A write to a sidecar that does not read keeps the process alive, so it is given up. */
const writeTimeoutMs = 1_000;

const $typeName = "spillway.app.v1.ProduceCommand";

const hint: ProduceCommand = {
  $typeName,
  kind: { case: "expect", value: { $typeName: "spillway.app.v1.Expect" } },
};

/** The hints of one Demand, which all of its objects in a program share. */
export class HintStream {
  readonly #demand: string;
  readonly #endpoint: Endpoint<ProduceCommand, ProduceEvent>;
  readonly #rate = new HintRate();
  #stream: ClientStream<ProduceCommand> | undefined;
  #openedAtMs = -Infinity;

  constructor(demand: string, endpoint: Endpoint<ProduceCommand, ProduceEvent>) {
    this.#demand = demand;
    this.#endpoint = endpoint;
  }

  /** Sends a hint, or drops it. */
  send(): void {
    const nowMs = performance.now();
    if (!this.#rate.admits(nowMs)) return;
    if (this.#stream === undefined && nowMs - this.#openedAtMs >= reopenMs) this.#open(nowMs);
    const stream = this.#stream;
    if (stream === undefined) return;
    stream.send(hint);
    const timeout = setTimeout(() => stream.cancel(), writeTimeoutMs).unref();
    void stream.flushed().then(() => clearTimeout(timeout));
  }

  close(): Promise<void> {
    this.#stream?.cancel();
    return this.#endpoint.close();
  }

  #open(nowMs: number): void {
    this.#openedAtMs = nowMs;
    this.#stream = this.#endpoint.open({
      onEvent: () => undefined,
      onEnd: () => {
        this.#stream = undefined;
      },
    });
    const value = {
      $typeName: "spillway.app.v1.OpenProducer",
      demand: this.#demand,
      producerId: "",
    } as const;
    this.#stream.send({ $typeName, kind: { case: "open", value } });
  }
}
