/** The promises of an own queue that the simulation `work` does not check. */
import type { QueuePodEffect } from "../../../sidecar/work/replication/index.ts";
import { deadTaken } from "../work/demand-effects.ts";
import type { OneOutcome } from "../work/job-checkers.ts";
import { type DemandTurn, type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";
import { jobIn } from "../../../sidecar/work/jobs/state-records.ts";

/** How long the queues have been idle when `Sleep.end` is called. */
export const idleMs = 10_000;

/** The schedule needs a few ticks in that time. Heartbeats would need 20. */
const maxIdleTicks = 10;

/**
 * A job never gets the result of another, although each start of a node counts its sequences from
 * 1. The result of a simulated job is its id.
 */
export class OwnResult implements Watcher {
  readonly name = "own-result";

  said(_demand: ObservedDemand, effect: QueuePodEffect): void {
    if (effect.type !== "outcome") return;
    const { id, outcome } = effect.job;
    const owner = outcome?.kind === "result" ? String.fromCharCode(...outcome.result) : id;
    if (owner !== id) throw new Violation(this.name, `${id} has the result of ${owner}`);
  }
}

/** A queue says that it is drained only when all its jobs have ended. */
export class Drained implements Watcher {
  readonly name = "drained";
  readonly #outcomes: OneOutcome;

  constructor(outcomes: OneOutcome) {
    this.#outcomes = outcomes;
  }

  said(demand: ObservedDemand, effect: QueuePodEffect): void {
    if (effect.type !== "drained") return;
    const open = this.#outcomes.openJobs().find((it) => it.demand === demand);
    if (open === undefined) return;
    throw new Violation(this.name, `job ${open.sequence} of ${demand.id} is open after the drain`);
  }
}

/** An idempotency key adds one job, even if the queue has dropped that job's outcome. */
export class OneId implements Watcher {
  readonly name = "one-id";
  /** The job ids, by queue, tenant, kind and key. */
  readonly #ids = new Map<string, string>();
  /** A job that was dead may have been discarded, which frees its key. */
  readonly #died = new Set<string>();

  said(demand: ObservedDemand, effect: QueuePodEffect): void {
    if (effect.type === "outcome" && effect.job.state === "dead") this.#died.add(effect.job.id);
    if (effect.type !== "reply" || effect.reply.kind !== "added" || !effect.reply.created) return;
    const { id, sequence } = effect.reply;
    const { options } = jobIn(demand.queue.record(sequence, 0)) ?? {};
    const { tenant = "no tenant", kind = "no kind", idempotencyKey } = options ?? {};
    if (idempotencyKey === undefined) return;
    const key = `${idempotencyKey} of ${tenant} and ${kind} at ${demand.id}`;
    const first = this.#ids.get(key);
    if (first !== undefined && !this.#died.has(first)) {
      throw new Violation(this.name, `the key ${key} is ${first} and ${id}`);
    }
    this.#ids.set(key, id);
  }
}

/**
 * A job is delivered only after all earlier jobs with its tenant and ordering key have finished.
 * A redrive counts as adding the job again.
 */
export class KeyOrder implements Watcher {
  readonly name = "key-order";
  /** The ordering keys of each queue's open jobs by their ids, in the order of their adds. */
  readonly #open = new Map<ObservedDemand, Map<string, string>>();

  said(demand: ObservedDemand, effect: QueuePodEffect): void {
    const open = this.#open.get(demand) ?? new Map<string, string>();
    this.#open.set(demand, open);
    for (const sequence of runsBegunBy(effect)) {
      const { id = "", options } = jobIn(demand.queue.record(sequence, 0)) ?? {};
      const { tenant = "", orderingKey } = options ?? {};
      if (orderingKey !== undefined) open.set(id, `${orderingKey} of ${tenant}`);
    }
    if (effect.type === "outcome") open.delete(effect.job.id);
    if (effect.type !== "send" || effect.message.kind.case !== "deliver") return;
    for (const { id } of effect.message.kind.value.jobs) {
      const [first = id] = [...open].find(([, key]) => key === open.get(id)) ?? [];
      if (first === id) continue;
      throw new Violation(this.name, `${demand.id} delivered ${id} before ${first}`);
    }
  }
}

/** An idle queue seldom wakes. */
export class Sleep implements Watcher {
  readonly name = "sleep";
  /** The times of the ticks that no input has caused. */
  readonly #wakesMs = new Map<ObservedDemand, number[]>();

  afterDemand(demand: ObservedDemand, { inputs }: DemandTurn, nowMs: number): void {
    if (inputs.length > 0) return;
    const wakesMs = this.#wakesMs.get(demand) ?? [];
    wakesMs.push(nowMs);
    this.#wakesMs.set(demand, wakesMs);
  }

  end(nowMs: number): void {
    for (const [{ id }, wakesMs] of this.#wakesMs) {
      const { length } = wakesMs.filter((atMs) => atMs > nowMs - idleMs);
      if (length > maxIdleTicks) throw new Violation(this.name, `${id} woke ${length} times`);
    }
  }
}

/** The sequences of the jobs that were added or redriven, if this effect replies to that call. */
function runsBegunBy(effect: QueuePodEffect): readonly number[] {
  if (effect.type === "reply" && effect.reply.kind === "added") {
    return effect.reply.created ? [effect.reply.sequence] : [];
  }
  const taken = deadTaken(effect);
  return taken?.action === "redrive" ? taken.sequences : [];
}
