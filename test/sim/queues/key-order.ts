/**
 * Checks ordering keys across restarts. A job is delivered only after all earlier jobs with the
 * same key in its queue have finished. A redrive counts as adding the job again.
 */
import type { DemandEffect } from "../../../sidecar/work/queue/demand-events.ts";
import { deadTaken } from "../work/demand-effects.ts";
import { type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";

/** One run of a job that has an ordering key. */
interface KeyedRun {
  readonly id: string;
  readonly run: number;
  /** The run that began before it, with the same key in the same queue. */
  readonly previous: KeyedRun | undefined;
}

/** Learns the order from the replies that producers get, and checks each delivery against it. */
export class KeyOrder implements Watcher {
  readonly name = "key-order";
  readonly #byId = new Map<string, KeyedRun>();
  /** By queue and key. */
  readonly #latest = new Map<string, KeyedRun>();

  decided(demand: ObservedDemand, effect: DemandEffect): void {
    if (effect.type === "reply" && effect.reply.kind === "added" && effect.reply.created) {
      this.#began(demand, effect.reply.sequence);
    }
    const taken = deadTaken(effect);
    if (taken?.action === "redrive") for (const it of taken.sequences) this.#began(demand, it);
    if (effect.type !== "send" || effect.message.kind.case !== "deliver") return;
    for (const { id } of effect.message.kind.value.jobs) this.#check(demand, id);
  }

  #began({ node, queue }: ObservedDemand, sequence: number): void {
    const record = queue.record(sequence, 0);
    if (record?.options?.orderingKey === undefined) return;
    const key = `${node.nodeId} ${queue.name} ${record.options.orderingKey}`;
    const { id, run } = record;
    const keyed = { id, run, previous: this.#latest.get(key) };
    this.#latest.set(key, keyed);
    this.#byId.set(id, keyed);
  }

  #check(demand: ObservedDemand, id: string): void {
    const delivered = this.#byId.get(id);
    if (delivered === undefined || recordOf(demand, delivered) === undefined) return;
    for (let earlier = delivered.previous; earlier !== undefined; earlier = earlier.previous) {
      // A crash can undo a redrive, and the next one then has the same run.
      if (this.#byId.get(earlier.id) !== earlier) continue;
      const record = recordOf(demand, earlier);
      if (record === undefined || record.outcome !== undefined) continue;
      const overtaken = `${earlier.id}, which is ${record.state}`;
      throw new Violation(this.name, `${demand.id} delivered ${id} before ${overtaken}`);
    }
  }
}

/** The job as this queue has it; undefined if it is not there, or is in another run. */
function recordOf({ queue }: ObservedDemand, { id, run }: KeyedRun) {
  const record = queue.record(queue.sequenceOf(id) ?? 0, 0);
  return record?.run === run ? record : undefined;
}
