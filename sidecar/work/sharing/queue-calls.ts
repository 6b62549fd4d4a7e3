/** Calls to the queue that another pod has of the same Demand. */
import type { FromQueue } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import { KeptLink, type KeptLinkComponents } from "../../peers/named-links.ts";
import { answerOfBytes, bytesOfCall, type QueueCall } from "../messages/queue-messages.ts";

/** The service of queues that belong together, as channels name it. */
export const queuesService = "queues";

/** What another pod says; undefined: nothing, and what was asked may be done all the same. */
export type Answered = FromQueue["kind"] | undefined;

/** A pod that does not answer for so long does not know, ms. */
const patienceMs = 3_000;

/** What it works with. */
export interface QueueCallsComponents extends KeptLinkComponents {
  readonly clock: Clock;
}

interface OpenCall {
  readonly bytes: Uint8Array;
  readonly answered: (answer: Answered) => void;
  /** Its answer may take long, and says nothing of the other pod until then. */
  readonly isWait: boolean;
  isSent: boolean;
}

/** See the head of the file. */
export class QueueCalls {
  readonly #components: QueueCallsComponents;
  readonly #link: KeptLink;
  readonly #calls = new Map<number, OpenCall>();
  #last = 0;
  /** Without those that wait. */
  #openQuestions = 0;
  #usedMs: number;
  /** The last call had no answer. */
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

  /** When nothing has been under way since; Infinity while something is. */
  get idleSinceMs(): number {
    return this.#calls.size > 0 ? Infinity : this.#usedMs;
  }

  /** It left a call without an answer, and is being asked again. */
  get isSilent(): boolean {
    return this.#isAway && this.#openQuestions > 0;
  }

  /**
   * Asks as soon as there is a connection.
   * @param waitMs how long the other pod may take longer than usual.
   */
  ask(kind: QueueCall, waitMs = 0): Promise<Answered> {
    return new Promise((resolve) => {
      const { timers } = this.#components;
      this.#last += 1;
      const number = this.#last;
      // Here an error is the caller's. When the connection opens it would end the process.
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
