import type { Tombstones, ToQueue } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Logger } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { ChannelId, ChannelHandler, Channels } from "../../peers/channels.ts";
import type { DemandHost } from "../host/demand-host.ts";
import type { Demands } from "../host/demands.ts";
import {
  encodeResponse,
  decodeRequest,
  type QueueResponse,
  responseOf,
} from "../wire/queue-messages.ts";
import { type Call, isSearch } from "../service/calls.ts";

/** The longest wait of one request. A client that wants to wait longer repeats it. */
export const maxWaitMs = 10_000;

export interface QueueResponderComponents {
  readonly channels: Pick<Channels, "refuse" | "sendLazily">;
  readonly clock: Clock;
  readonly logger: Logger;
  /** See `PassedState.receive`. */
  readonly takes: (host: DemandHost, message: Tombstones) => boolean;
}

const notHere: QueueResponse = { case: "refused", value: {} };

/** Serves the calls on one channel from a pod of the Demand. queue-calls.ts sends them. */
export class QueueResponder implements ChannelHandler {
  readonly #demand: string;
  readonly #demands: Demands;
  readonly #components: QueueResponderComponents;
  readonly #closed = new AbortController();
  /** The running searches, by the ids of their requests. */
  readonly #searches = new Map<bigint, AbortController>();

  constructor(demand: string, demands: Demands, components: QueueResponderComponents) {
    this.#demand = demand;
    this.#demands = demands;
    this.#components = components;
  }

  onMessage(channel: ChannelId, bytes: Uint8Array): void {
    const message = decodeRequest(bytes);
    if (message === undefined) {
      this.#components.channels.refuse(channel, "the call to a queue cannot be read");
      return;
    }
    if (message.isAbandoned) {
      this.#searches.get(message.call)?.abort();
      return;
    }
    const { channels } = this.#components;
    // An error becomes a response, so that it cannot end the process.
    const responded = this.#respond(message).catch((error) => this.#errorResponse(error));
    void responded.then((response) => {
      this.#searches.delete(message.call);
      channels.sendLazily(channel, payloadBytesOf(response), () =>
        this.#encode(message.call, response),
      );
    });
  }

  onLost(): void {
    this.#closed.abort();
    for (const search of this.#searches.values()) search.abort();
  }

  async #respond(message: ToQueue): Promise<QueueResponse> {
    const kind = message.kind.case === "app" ? message.kind.value.kind : message.kind;
    // The sender of a newer version expects that older pods do not know its call.
    if (kind.case === undefined) return notHere;
    const search = isSearch(kind) ? new AbortController() : undefined;
    if (search !== undefined) this.#searches.set(message.call, search);
    const call: Call = {
      ...kind,
      // A pod of one Demand must not access the jobs of other Demands.
      demand: this.#demand,
      waitMs: Math.min(message.waitMs, maxWaitMs),
      signal: (search ?? this.#closed).signal,
      contractTag: message.contractTag,
    };
    const host = this.#demands.guard(call, "pod");
    if (!host.ok) return notHere;
    // A report says itself whether it is of a primary, and is needed most while that is stalled.
    if (call.case === "describe") return this.#execute(host.value, call);
    if (call.case === "adoptTombstones" && !this.#components.takes(host.value, call.value)) {
      const declined = { ok: true, case: "hasChanged", value: false } as const;
      return responseOf(declined, this.#components.clock.nowMs());
    }
    return this.#respondAsPrimary(host.value, call);
  }

  #encode(call: bigint, response: QueueResponse): Uint8Array {
    try {
      return encodeResponse(call, response);
    } catch (error) {
      return encodeResponse(call, this.#errorResponse(error));
    }
  }

  #errorResponse(error: unknown): QueueResponse {
    this.#components.logger.error({ err: error }, "a call of another pod failed");
    const detail = "The pod with the job had an error. The log of its sidecar says why.";
    return { case: "refused", value: { code: "INTERNAL", detail } };
  }

  /**
   * The backup first confirms what was read. So a primary that was replaced does not respond, and
   * no failover takes a response back.
   */
  async #respondAsPrimary(host: DemandHost, call: Call): Promise<QueueResponse> {
    const { queue } = host;
    const isServing = (): boolean => host.isServing && host.queue === queue;
    if (!isServing()) return notHere;
    const response = await this.#execute(host, call);
    // This response is only the queue's reply, which has waited for its commit.
    const isReply = call.case === "changeTenant" && call.value.kind.case !== "resume";
    if (isReply && response.case === "app") return response;
    return isServing() && (await host.commit()) && host.queue === queue ? response : notHere;
  }

  async #execute(host: DemandHost, call: Call): Promise<QueueResponse> {
    return responseOf(await this.#demands.execute(host, call), this.#components.clock.nowMs());
  }
}

function payloadBytesOf(response: QueueResponse): number {
  const listed = response.case === "page" ? (response.value.jobs ?? []) : [];
  const jobs = response.case === "job" ? [response.value] : listed;
  return jobs.reduce((sum, { request, outcome }) => {
    const kind = outcome?.kind;
    return sum + (request?.length ?? 0) + (kind?.case === "result" ? kind.value.length : 0);
  }, 0);
}
