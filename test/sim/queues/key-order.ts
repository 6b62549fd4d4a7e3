/**
 * The promise of an ordering key, through hand-overs and restarts: an item is delivered only when
 * every item has ended that was added to the same queue with the same key before it. A redrive
 * counts as adding the item again, to the queue that has it then.
 */
import type { HandOverEffect } from "../../../sidecar/work/engine/index.ts";
import { deadTaken } from "../work/demand-effects.ts";
import { type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";

/** One run of an item that has an ordering key. */
interface KeyedRun {
  readonly ticket: string;
  readonly run: number;
  /** The queue in which the run began, and the item's number there. */
  readonly demandId: string;
  readonly sequence: number;
  /** The run that began before it, with the same key in the same queue. */
  readonly previous: KeyedRun | undefined;
}

/** Learns the order from the replies that producers get, and checks each delivery against it. */
export class KeyOrder implements Watcher {
  readonly name = "key-order";
  readonly #byTicket = new Map<string, KeyedRun>();
  /** By queue and key. */
  readonly #latest = new Map<string, KeyedRun>();

  said(demand: ObservedDemand, effect: HandOverEffect): void {
    if (effect.type === "reply" && effect.reply.kind === "added" && effect.reply.created) {
      this.#began(demand, effect.reply.sequence);
    }
    const taken = deadTaken(effect);
    if (taken?.action === "redrive") for (const it of taken.sequences) this.#began(demand, it);
    if (effect.type !== "send" || effect.message.kind.case !== "deliver") return;
    for (const { ticket } of effect.message.kind.value.items) this.#check(demand, ticket);
  }

  #began({ id, node, queue }: ObservedDemand, sequence: number): void {
    const record = queue.record(sequence, 0);
    if (record?.orderingKey === undefined) return;
    // A queue on a disk is the same queue after a restart.
    const key = `${queue.isOnDisk ? node.nodeId : id} ${record.orderingKey}`;
    const { ticket, run } = record;
    const keyed = { ticket, run, demandId: id, sequence, previous: this.#latest.get(key) };
    this.#latest.set(key, keyed);
    this.#byTicket.set(ticket, keyed);
  }

  #check(demand: ObservedDemand, ticket: string): void {
    const delivered = this.#byTicket.get(ticket);
    // A pod can be lost between a redrive and its reply. The order of that run is unknown.
    if (delivered === undefined || recordOf(demand, delivered) === undefined) return;
    for (let earlier = delivered.previous; earlier !== undefined; earlier = earlier.previous) {
      const record = recordOf(demand, earlier);
      if (record === undefined || record.outcome !== undefined) continue;
      const overtaken = `${earlier.ticket}, which is ${record.state}`;
      throw new Violation(this.name, `${demand.id} delivered ${ticket} before ${overtaken}`);
    }
  }
}

/** The item as this queue has it; undefined if it is not there, or is in another run. */
function recordOf({ id, queue }: ObservedDemand, { ticket, run, demandId, sequence }: KeyedRun) {
  const here = queue.adoptedSequence(ticket) ?? (demandId === id ? sequence : undefined);
  const record = here === undefined ? undefined : queue.record(here, 0);
  return record?.run === run ? record : undefined;
}
