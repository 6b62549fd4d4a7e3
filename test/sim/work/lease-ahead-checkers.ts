/** Checks who may use a spare credit, and the order in which parked jobs start. */
import type { Delivery } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import {
  type CapabilityTurn,
  type DemandTurn,
  type ObservedCapability,
  type ObservedDemand,
  Violation,
  type Watcher,
} from "./observed.ts";

/**
 * A sparse job is the only running one of its tenant. A spare credit goes to such a job, or to the
 * only urgent one that runs. Later grants of the same turn do not count.
 */
export class SpareUse implements Watcher {
  readonly name = "spare-use";
  spares = 0;

  afterDemand(demand: ObservedDemand, { effects }: DemandTurn, nowMs: number): void {
    const granted = effects.flatMap((it) =>
      it.type === "send" && it.message.kind.case === "deliver" ? it.message.kind.value.jobs : [],
    );
    const favoured = granted.filter((it) => it.isSparse || it.usesSpare);
    if (favoured.length === 0) return;
    const earlier = demand.queue
      .list({ state: "running" }, { limit: Infinity, after: 0 }, nowMs)
      .jobs.filter((job) => granted.every((it) => Number(it.lease?.sequence) !== job.sequence));
    for (const { usesSpare, isSparse, isUrgent, tenant } of favoured) {
      if (usesSpare) this.spares += 1;
      const isAlone = isSparse
        ? earlier.every((it) => it.tenant !== tenant)
        : isUrgent && earlier.every((it) => it.priority !== 10);
      if (!isAlone) throw new Violation(this.name, `${demand.id} has favoured "${tenant ?? ""}"`);
    }
  }
}

interface Arrival {
  readonly job: Delivery;
  readonly number: number;
}

/** A parked job is passed only by one of a higher rank. */
export class ParkedOrder implements Watcher {
  readonly name = "parked-order";
  passes = 0;
  readonly #pools = new WeakMap<
    ObservedCapability,
    { readonly arrivals: Map<string, Arrival>; started: Arrival[] }
  >();
  #count = 0;

  afterCapability(capability: ObservedCapability, turn: CapabilityTurn): void {
    const pool = this.#pools.get(capability) ?? { arrivals: new Map(), started: [] };
    this.#pools.set(capability, pool);
    for (const input of turn.inputs) {
      if (input.type !== "message" || input.message.kind.case !== "deliver") continue;
      for (const job of input.message.kind.value.jobs) {
        pool.arrivals.set(job.id, { job, number: ++this.#count });
      }
    }
    const pulled = turn.effects.flatMap((it) =>
      it.type === "reply" && it.reply.kind === "pulled" ? it.reply.jobs : [],
    );
    for (const { id } of pulled) {
      const own: Arrival = pool.arrivals.get(id);
      pool.arrivals.delete(id);
      for (const other of pool.started.filter((it) => it.number > own.number)) {
        this.passes += 1;
        if (rankOf(other) > rankOf(own)) continue;
        throw new Violation(this.name, `${capability.id} has let ${other.job.id} pass ${id}`);
      }
      pool.started = [...pool.started.slice(-15), own];
    }
  }
}

function rankOf({ job }: Arrival): number {
  return (job.isUrgent ? 2 : 0) + (job.isSparse ? 1 : 0);
}
