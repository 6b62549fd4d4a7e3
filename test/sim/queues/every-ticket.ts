/**
 * The promise about items when pods of their Demand come and go: each accepted one gets one outcome
 * of each run, wherever that is, and none is worked on after it.
 */
import type { HandOverEffect, PulledWork } from "../../../sidecar/work/engine/index.ts";
import { behaviourOf } from "../work/item-behaviour.ts";
import { deadTaken } from "../work/demand-effects.ts";
import { type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";
import type { SimNode } from "../work/sim-node.ts";
import type { WorkLog } from "../work/worker-app.ts";

/** No work is interrupted or done again, or only none that has an outcome. */
type Promised = "once" | "not again";

interface KnownTicket {
  /** A provider ended the last run. What the queue ends can be on its way to one. */
  isFinished: boolean;
  /** Runs that have an outcome, and that were begun. */
  told: number;
  /** Of the last one the queue knows, but did not say so yet. */
  isUnsaid: boolean;
  runs: number;
  /** How often somebody began to work on it. */
  begun: number;
}

export class EveryTicket implements Watcher, WorkLog {
  readonly name = "every-ticket";
  readonly #promise: Promised;
  readonly #tickets = new Map<string, KnownTicket>();
  /** Starts of queues that have said something. */
  readonly #starts = new Set<string>();

  constructor(promise: Promised) {
    this.#promise = promise;
  }

  /** Accepted items. */
  get count(): number {
    return this.#tickets.size;
  }

  /** Accepted items without an outcome. */
  open(): readonly string[] {
    return [...this.#tickets].flatMap(([ticket, { told, runs }]) => (told < runs ? ticket : []));
  }

  said(demand: ObservedDemand, effect: HandOverEffect): void {
    // What is on the disk may be there before anybody hears of it.
    if (!this.#starts.has(demand.id)) this.#learnUnsaid(demand);
    this.#starts.add(demand.id);
    if (effect.type === "reply" && effect.reply.kind === "added" && effect.reply.created) {
      this.#of(effect.reply.ticket);
      return;
    }
    if (effect.type === "outcome") {
      const { ticket, outcome } = effect.item;
      const known = this.#of(ticket);
      const { run = 0 } = outcome ?? {};
      // A pod can be lost with the word on its tongue: the outcome is known all the same.
      const toldRuns = known.isUnsaid ? known.told - 1 : known.told;
      if (run <= toldRuns || (this.#promise === "once" && run > known.told + 1)) {
        const runs = `run ${String(run)} after ${String(known.told)} of them`;
        throw new Violation(this.name, `${ticket} of ${demand.id} got the outcome of ${runs}`);
      }
      known.told = run;
      known.isUnsaid = false;
      known.isFinished = outcome?.kind !== "system";
      return;
    }
    const taken = deadTaken(effect);
    if (taken?.action !== "redrive") return;
    for (const sequence of taken.sequences) {
      const { ticket = "", run = 0 } = demand.queue.record(sequence, 0) ?? {};
      const known = this.#tickets.get(ticket);
      if (known !== undefined) Object.assign(known, { runs: run, isFinished: false });
    }
  }

  /** A sidecar can crash before it says what its disk has: a run has begun, or has ended. */
  #learnUnsaid({ queue }: ObservedDemand): void {
    for (const [ticket, known] of this.#tickets) {
      const { run = 0, outcome } = queue.record(queue.adoptedSequence(ticket) ?? 0, 0) ?? {};
      if (run > known.runs) Object.assign(known, { runs: run, isFinished: false });
      if (outcome !== undefined && outcome.run > known.told) {
        Object.assign(known, { told: outcome.run, isUnsaid: true });
      }
    }
  }

  began(node: SimNode, { ticket, request }: PulledWork): void {
    const known = this.#of(ticket);
    known.begun += 1;
    const what = `${node.self.nodeId} began ${ticket}`;
    if (known.isFinished) throw new Violation(this.name, `${what} after its outcome`);
    const isPlain = ["quick", "slow"].includes(behaviourOf(request));
    if (this.#promise === "once" && isPlain && known.begun > 1) {
      throw new Violation(this.name, `${what} a second time`);
    }
  }

  ended(): void {
    // Whoever began it said so.
  }

  /** An outcome can be there before the answer to the add. */
  #of(ticket: string): KnownTicket {
    const known = this.#tickets.get(ticket) ?? {
      isFinished: false,
      isUnsaid: false,
      told: 0,
      runs: 1,
      begun: 0,
    };
    this.#tickets.set(ticket, known);
    return known;
  }
}
