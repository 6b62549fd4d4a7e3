/** A fake WorkBackend whose streams a test controls. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type Add,
  type Call,
  type JobSchema,
  type OutcomeSchema,
  type ProduceCommand,
  type ProduceEvent,
  ProduceEventSchema,
  type Save,
  type Settle,
  type WorkCommand,
  type WorkEvent,
  WorkEventSchema,
} from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import type {
  ClientStream,
  Endpoint,
  StreamListener,
} from "../../../../../clients/typescript/client-stream.ts";
import { Program } from "../../../../../clients/typescript/program.ts";
import type { SdkWarning } from "../../../../../clients/typescript/warning.ts";
import type {
  CapabilitySpec,
  WorkBackend,
} from "../../../../../clients/typescript/work/work-backend.ts";

abstract class FakeEndpoint<Command, Event> implements Endpoint<Command, Event> {
  closed = false;
  /** How many streams were opened. */
  streams = 0;
  protected listener: StreamListener<Event> | undefined;

  open(listener: StreamListener<Event>): ClientStream<Command> {
    this.listener = listener;
    this.streams += 1;
    return {
      send: (command) =>
        queueMicrotask(() => this.listener === listener && this.handleCommand(command)),
      flushed: () => Promise.resolve(),
      halfClose: () => queueMicrotask(() => this.disconnect("ok")),
      cancel: () => this.disconnect(),
    };
  }

  async close(): Promise<void> {
    this.closed = true;
  }

  /** Ends the current stream. */
  disconnect(kind: "ok" | "unavailable" = "unavailable"): void {
    const { listener } = this;
    this.listener = undefined;
    listener?.onEnd({ kind, code: "SIDECAR_UNREACHABLE", message: "the test ended it" });
  }

  protected abstract handleCommand(command: Command): void;
}

/** The sidecar's end of a Demand. */
export class FakeDemandEndpoint extends FakeEndpoint<ProduceCommand, ProduceEvent> {
  readonly adds: Add[] = [];
  readonly calls: Call[] = [];
  readonly watched: string[] = [];
  readonly unwatched: string[] = [];
  readonly cancelled: string[] = [];
  hints = 0;
  window = { windowCommands: 1_000, windowBytes: 1_000_000 };
  /** Accepts each add at once, with the job id `id-NUMBER`. */
  autoAccept = true;
  readonly #numbers = new Map<string, Set<bigint>>();

  send(kind: MessageInitShape<typeof ProduceEventSchema>["kind"]): void {
    this.listener?.onEvent(create(ProduceEventSchema, { kind }));
  }

  accept(number: bigint, id = `id-${number}`): void {
    const add = this.adds.findLast((it) => it.number === number);
    if (add?.withoutOutcome !== true || this.watched.includes(id)) {
      this.#numbers.set(id, (this.#numbers.get(id) ?? new Set<bigint>()).add(number));
    }
    this.send({ case: "added", value: { number, id } });
  }

  /** Sends the outcome for each add and watch that awaits it. */
  sendOutcome(id: string, kind: MessageInitShape<typeof OutcomeSchema>["kind"], worker = ""): void {
    for (const number of this.#numbers.get(id) ?? []) {
      this.send({ case: "outcome", value: { number, id, run: 1, worker, kind } });
    }
  }

  protected handleCommand({ kind }: ProduceCommand): void {
    if (kind.case === "open") this.send({ case: "opened", value: this.window });
    if (kind.case === "cancel") this.cancelled.push(kind.value);
    if (kind.case === "expect") this.hints += 1;
    if (kind.case === "call") this.calls.push(kind.value);
    if (kind.case === "watch") {
      this.watched.push(kind.value.id);
      this.accept(kind.value.number, kind.value.id);
    }
    if (kind.case === "unwatch") {
      this.unwatched.push(kind.value.id);
      this.#numbers.get(kind.value.id)?.delete(kind.value.number);
    }
    if (kind.case !== "add") return;
    this.adds.push(kind.value);
    if (this.autoAccept) this.accept(kind.value.number);
  }
}

/** The sidecar's end of a Capability. */
export class FakeCapabilityEndpoint extends FakeEndpoint<WorkCommand, WorkEvent> {
  readonly settled: Settle["kind"][] = [];
  /** The test responds to them. */
  readonly saves: Save[] = [];
  /** Of the current stream. */
  credit = 0;
  /** That of the manifest. */
  concurrency = 1;
  /** Answers `drain` at once. */
  autoDrain = true;
  /** Gets each command after it was recorded. */
  onCommand: ((kind: WorkCommand["kind"]) => void) | undefined;
  #lastDelivery = 0n;

  send(kind: MessageInitShape<typeof WorkEventSchema>["kind"]): void {
    this.listener?.onEvent(create(WorkEventSchema, { kind }));
  }

  /** Sends a job as soon as there is credit. @returns its delivery. */
  async deliver(
    request: Uint8Array,
    fields: Pick<MessageInitShape<typeof JobSchema>, "checkpoint" | "batch" | "run"> = {},
  ): Promise<bigint> {
    while (this.credit === 0) await new Promise(setImmediate);
    this.credit -= 1;
    const delivery = ++this.#lastDelivery;
    const value = { delivery, id: `t${delivery}`, attempt: 1, request, ...fields };
    this.send({ case: "job", value });
    return delivery;
  }

  protected handleCommand({ kind }: WorkCommand): void {
    if (kind.case === "credit") this.credit += kind.value;
    if (kind.case === "save") this.saves.push(kind.value);
    if (kind.case === "settle") this.settled.push(kind.value.kind);
    if (kind.case === "open") {
      this.credit = 0;
      this.send({ case: "opened", value: { concurrency: this.concurrency } });
    }
    if (kind.case === "drain" && this.autoDrain) {
      this.credit = 0;
      this.send({ case: "drained", value: {} });
    }
    this.onCommand?.(kind);
  }
}

/** A host whose backend the test controls. */
export class FakeHost extends Program implements WorkBackend {
  readonly warnings: SdkWarning[] = [];
  readonly demandEndpoints: FakeDemandEndpoint[] = [];
  readonly capabilityEndpoints: FakeCapabilityEndpoint[] = [];
  isOpen = false;

  constructor(mode: "sidecar" | "embedded" = "sidecar") {
    super();
    this.config.onWarning((warning) => this.warnings.push(warning));
    if (mode === "sidecar") this.config.useSidecar("unused");
    else this.config.setNoCAMode();
  }

  protected override openBackend(): WorkBackend {
    this.isOpen = true;
    return this;
  }

  openDemand(): FakeDemandEndpoint {
    const endpoint = new FakeDemandEndpoint();
    this.demandEndpoints.push(endpoint);
    return endpoint;
  }

  openCapability({ settings }: CapabilitySpec): FakeCapabilityEndpoint {
    const endpoint = new FakeCapabilityEndpoint();
    endpoint.concurrency = settings.concurrency;
    this.capabilityEndpoints.push(endpoint);
    return endpoint;
  }

  async close(): Promise<void> {
    this.isOpen = false;
  }
}
