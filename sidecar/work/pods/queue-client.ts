import type { FromQueue } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import {
  ReconnectingChannel,
  type ReconnectingChannelComponents,
} from "../../peers/named-channels.ts";
import { decodeResponse, encodeAbandon, encodeRequest } from "../wire/queue-messages.ts";
import { type Call, isSearch } from "../service/calls.ts";

/** The service name of the channels between the queues of one Demand. */
export const queuesService = "queues";

/** A queue of another pod. */
export interface OtherQueue {
  readonly demand: string;
  readonly nodeId: NodeId;
}

/** Undefined if there was no response. The request may still have been carried out. */
type Response = FromQueue["kind"] | undefined;

/** The timeout of a request, not counting the wait that it asks for. */
const timeoutMs = 3_000;

export interface QueueClientComponents extends ReconnectingChannelComponents {
  readonly clock: Clock;
}

interface PendingCall {
  readonly bytes: Uint8Array;
  readonly finish: (response: Response) => void;
  isSent: boolean;
}

/**
 * The client for another pod's queue of the same Demand. It matches responses to requests by
 * number. Requests wait for the channel to open, and are never resent after it is lost.
 */
export class QueueClient {
  readonly #components: QueueClientComponents;
  readonly #channel: ReconnectingChannel;
  readonly #calls = new Map<number, PendingCall>();
  #lastNumber = 0;
  #lastUsedMs: number;

  constructor(
    { nodeId, demand }: { readonly nodeId: NodeId; readonly demand: string },
    components: QueueClientComponents,
  ) {
    this.#components = components;
    this.#lastUsedMs = components.clock.nowMs();
    this.#channel = new ReconnectingChannel(
      { nodeId, service: queuesService, name: demand },
      {
        opened: () => {
          for (const call of this.#calls.values()) this.#send(call);
        },
        lost: () => {
          for (const [number, call] of this.#calls)
            if (call.isSent) this.#finish(number, undefined);
        },
        message: (bytes) => {
          const message = decodeResponse(bytes);
          if (message === undefined)
            this.#channel.refuse("the response of a queue cannot be decoded");
          else this.#finish(Number(message.call), message.kind);
        },
      },
      components,
    );
  }

  /** When the last call ended, or Infinity while one is in flight. */
  get idleSinceMs(): number {
    return this.#calls.size > 0 ? Infinity : this.#lastUsedMs;
  }

  /**
   * Sends a request as soon as the channel is open. It tells the pod if a search is given up.
   * @param waitMs how long the request asks the other pod to wait. It extends the timeout.
   */
  request(request: Call, waitMs = 0): Promise<Response> {
    const signal = isSearch(request) ? request.signal : undefined;
    if (signal?.aborted) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const { timers } = this.#components;
      this.#lastNumber += 1;
      const number = this.#lastNumber;
      // Encode now, so that an error rejects this call. In `opened` it would end the process.
      const bytes = encodeRequest(number, request);
      let cancelTimer = timers.after(timeoutMs, () => {
        if (!call.isSent || waitMs === 0) {
          this.#finish(number, undefined);
          return;
        }
        cancelTimer = timers.after(waitMs, () => {
          this.#finish(number, undefined);
        });
      });
      const finish = (response: Response): void => {
        cancelTimer();
        signal?.removeEventListener("abort", abandon);
        if (response === undefined && call.isSent && isSearch(request)) {
          this.#channel.send(encodeAbandon(number));
        }
        resolve(response);
      };
      const abandon = (): void => this.#finish(number, undefined);
      signal?.addEventListener("abort", abandon);
      const call: PendingCall = { bytes, finish, isSent: false };
      this.#calls.set(number, call);
      this.#send(call);
    });
  }

  close(): void {
    for (const number of [...this.#calls.keys()]) this.#finish(number, undefined);
    this.#channel.close();
  }

  #send(call: PendingCall): void {
    call.isSent ||= this.#channel.send(call.bytes);
  }

  #finish(number: number, response: Response): void {
    const call = this.#calls.get(number);
    this.#calls.delete(number);
    this.#lastUsedMs = this.#components.clock.nowMs();
    call?.finish(response);
  }
}
