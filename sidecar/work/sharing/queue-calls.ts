import type { FromQueue } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import { KeptLink, type KeptLinkComponents } from "../../peers/named-links.ts";
import { answerOfBytes, bytesOfCall, type QueueCall } from "../messages/queue-messages.ts";

/** The service name of the channels between the queues of one Demand. */
export const queuesService = "queues";

/** Undefined if there was no response. The request may still have been carried out. */
export type Answered = FromQueue["kind"] | undefined;

/** The timeout of a request, not counting the wait that it asks for. */
const patienceMs = 3_000;

export interface QueueCallsComponents extends KeptLinkComponents {
  readonly clock: Clock;
}

interface OpenCall {
  readonly bytes: Uint8Array;
  readonly answered: (answer: Answered) => void;
  /** The request asks for a wait, so a late response does not mean that the pod is unavailable. */
  readonly isWait: boolean;
  isSent: boolean;
}

/**
 * The client for another pod's queue of the same Demand. It matches responses to requests by
 * number. Requests wait for the channel to open, and are never resent after it is lost.
 */
export class QueueCalls {
  readonly #components: QueueCallsComponents;
  readonly #link: KeptLink;
  readonly #calls = new Map<number, OpenCall>();
  #last = 0;
  /** The calls in flight, without those that ask for a wait. */
  #openQuestions = 0;
  #usedMs: number;
  /** The last call got no response. */
  #isAway = false;

  constructor(
    { nodeId, demand }: { readonly nodeId: NodeId; readonly demand: string },
    components: QueueCallsComponents,
    events: { readonly ending: () => void; readonly lost: () => void },
  ) {
    this.#components = components;
    this.#usedMs = components.clock.nowMs();
    this.#link = new KeptLink(
      { nodeId, service: queuesService, name: demand },
      {
        opened: () => {
          for (const call of this.#calls.values()) this.#send(call);
        },
        lost: () => {
          for (const [number, call] of this.#calls) if (call.isSent) this.#end(number, undefined);
          events.lost();
        },
        message: (bytes) => {
          const message = answerOfBytes(bytes);
          if (message === undefined) this.#link.refuse("the answer of a queue cannot be read");
          else if (message.kind.case === "ending") events.ending();
          else this.#end(Number(message.call), message.kind);
        },
      },
      components,
    );
  }

  /** When the last call ended, or Infinity while one is in flight. */
  get idleSinceMs(): number {
    return this.#calls.size > 0 ? Infinity : this.#usedMs;
  }

  /** Whether the last call got no response, and another one is already probing the pod. */
  get isSilent(): boolean {
    return this.#isAway && this.#openQuestions > 0;
  }

  /**
   * Sends a request as soon as the channel is open.
   * @param waitMs how long the request asks the other pod to wait. It extends the timeout.
   */
  ask(kind: QueueCall, waitMs = 0): Promise<Answered> {
    return new Promise((resolve) => {
      const { timers } = this.#components;
      this.#last += 1;
      const number = this.#last;
      // Encode now, so that an error rejects this call. In `opened` it would end the process.
      const bytes = bytesOfCall(number, kind);
      let cancelTimer = timers.after(patienceMs, () => {
        if (!call.isSent || waitMs === 0) {
          this.#end(number, undefined);
          return;
        }
        cancelTimer = timers.after(waitMs, () => {
          this.#end(number, undefined);
        });
      });
      const answered = (answer: Answered): void => {
        cancelTimer();
        resolve(answer);
      };
      const call: OpenCall = { bytes, answered, isWait: waitMs > 0, isSent: false };
      this.#calls.set(number, call);
      if (!call.isWait) this.#openQuestions += 1;
      this.#send(call);
    });
  }

  close(): void {
    this.#link.close();
    for (const number of [...this.#calls.keys()]) this.#end(number, undefined);
  }

  #send(call: OpenCall): void {
    call.isSent ||= this.#link.send(call.bytes);
  }

  #end(number: number, answer: Answered): void {
    const call = this.#calls.get(number);
    this.#calls.delete(number);
    if (call?.isWait === false) this.#openQuestions -= 1;
    this.#usedMs = this.#components.clock.nowMs();
    this.#isAway = answer === undefined;
    call?.answered(answer);
  }
}
