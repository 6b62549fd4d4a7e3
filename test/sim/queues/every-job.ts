/**
 * The promises of a group of one about its jobs. Each run gets one outcome, which is the job's own.
 * Acknowledged changes survive a pod, as far as its durability promises. A queue knows which of its
 * ids it has lost.
 *
 * A job's progress is a *step*: 1 while its first run is open, 2 when that has ended, 3 after a
 * redrive, and so on. A restart must not take a job behind the step that was safe.
 */
import type { DemandEffect } from "../../../sidecar/work/queue/demand-events.ts";
import { parseJobId, type JobIdParts } from "../../../sidecar/work/core/job-id.ts";
import type { QueuePodEffect } from "../../../sidecar/work/replication/index.ts";
import { deadTaken } from "../work/demand-effects.ts";
import { type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";
import type { World } from "../world.ts";

interface KnownJobId {
  readonly id: string;
  readonly parts: JobIdParts;
  /** The step that the pod has said last, or that its restart has found. */
  step: number;
  /** The step that no crash can take back. */
  safeStep: number;
  /** The last end that the queue has made, even if the pod has not said it. */
  endStep: number;
  /** The last delivery that is safe. */
  delivered?: { readonly delivery: number; readonly attempt: number };
  minAttempt: number;
  /** Its idempotency key may be free again: it was dead and may be discarded, or it may be lost. */
  mayFreeKey: boolean;
  isLost: boolean;
}

/** What is known of one Demand at one pod, over all starts of its sidecar. */
interface KnownQueue {
  demand: ObservedDemand;
  readonly ids: Map<string, KnownJobId>;
  readonly keys: Map<string, KnownJobId>;
  /** What this start has said. `keep` is called after its end, if that was safe by then. */
  readonly said: { readonly atMs: number; readonly keep: () => void }[];
  safeUntilMs: number;
  /** The last time of the schedule that is safe. */
  safeEpochMs: number;
}

export class EveryJob implements Watcher {
  readonly name = "every-job";
  readonly #world: World;
  readonly #queues = new Map<string, KnownQueue>();
  /** What to do when the pod releases an effect. */
  readonly #held = new Map<QueuePodEffect, (() => void)[]>();

  constructor(world: World) {
    this.#world = world;
  }

  get counts(): { readonly jobs: number; readonly lost: number } {
    const all = this.#all();
    return { jobs: all.length, lost: all.filter((it) => it.isLost).length };
  }

  /** A job id that has neither an outcome nor is lost. */
  open(): string | undefined {
    return this.#all().find(isOpen)?.id;
  }

  /** A sidecar has ended. What it has said before this time must survive. */
  ended(nodeId: string, safeUntilMs: number): void {
    for (const known of this.#queues.values()) {
      if (known.demand.node.nodeId !== nodeId) continue;
      known.safeUntilMs = Math.min(known.safeUntilMs, safeUntilMs);
    }
  }

  started(demand: ObservedDemand): void {
    const known = this.#queueOf(demand);
    const before = known.demand;
    for (const { atMs, keep } of known.said.splice(0)) if (atMs < known.safeUntilMs) keep();
    known.demand = demand;
    known.safeUntilMs = Infinity;
    for (const it of known.ids.values()) {
      const { state, delivery } = recordOf(before, it.id, 0) ?? {};
      const isInterrupted = state === "running" && delivery === it.delivered?.delivery;
      it.minAttempt = isInterrupted ? (it.delivered?.attempt ?? 0) + 1 : 1;
      this.#checkRestored(demand, it);
    }
    if (lastTimeOf(demand) < known.safeEpochMs) {
      throw new Violation("schedule", `${demand.id} has forgotten the last time of its schedule`);
    }
    if (lastTimeOf(demand) > lastTimeOf(before)) {
      throw new Violation("schedule", `${demand.id} skips the times that passed while it was down`);
    }
  }

  decided(demand: ObservedDemand, effect: DemandEffect): void {
    const taken = deadTaken(effect);
    if (taken?.action === "redrive")
      for (const it of taken.sequences) this.#opened(demand, effect, it);
    if (effect.type === "reply" && effect.reply.kind === "added" && effect.reply.created) {
      this.#checkKey(
        demand,
        effect.reply.sequence,
        this.#opened(demand, effect, effect.reply.sequence),
      );
    } else if (effect.type === "outcome") {
      this.#finished(demand, effect);
    } else if (effect.type === "send" && effect.message.kind.case === "deliver") {
      for (const { lease, attempt } of effect.message.kind.value.jobs) {
        const { sequence = 0, delivery = 0 } = lease ?? {};
        const known = this.#opened(demand, effect, Number(sequence));
        if (attempt < known.minAttempt) {
          throw new Violation("attempts", `${known.id} runs as attempt ${String(attempt)} again`);
        }
        known.minAttempt = 1;
        this.#whenSafe(demand, effect, () => (known.delivered = { delivery, attempt }));
      }
      const queue = this.#queueOf(demand);
      const epochMs = lastTimeOf(demand);
      this.#whenSafe(demand, effect, () => (queue.safeEpochMs = epochMs));
    }
  }

  said(demand: ObservedDemand, effect: QueuePodEffect): void {
    for (const act of this.#held.get(effect) ?? []) act();
    this.#held.delete(effect);
    if (effect.type !== "drained") return;
    const open = [...this.#queueOf(demand).ids.values()].find(isOpen);
    if (open !== undefined) throw new Violation(this.name, `${open.id} is open after the drain`);
  }

  /** A queue also knows what it has lost long after its start. */
  end(): void {
    for (const { demand, ids } of this.#queues.values()) {
      for (const it of ids.values()) checkLost(demand, it);
    }
  }

  #checkRestored(demand: ObservedDemand, known: KnownJobId): void {
    const record = recordOf(demand, known.id, this.#world.nowMs);
    // The first tick has already ended the jobs whose deadlines have passed. It will say so.
    const isFinished = record?.outcome !== undefined && (record.endedMsAgo ?? Infinity) > 1;
    const step = record === undefined ? known.endStep : 2 * record.run - Number(!isFinished);
    if (step < known.safeStep) {
      const steps = `from step ${String(known.safeStep)} to ${String(step)}`;
      const checker = record === undefined ? "job-lost" : this.name;
      throw new Violation(checker, `${demand.id} has taken ${known.id} back ${steps}`);
    }
    known.step = step;
    known.endStep = step - (step % 2);
    known.isLost = step === 0;
    if (record !== undefined) known.safeStep = step;
    // A job that has ended in the last second may be lost with its outcome and its key.
    else if (known.safeStep === 0) known.mayFreeKey = true;
    checkLost(demand, known);
  }

  #checkKey(demand: ObservedDemand, sequence: number, known: KnownJobId): void {
    const { kind = "no kind", idempotencyKey } = demand.queue.record(sequence, 0)?.options ?? {};
    if (idempotencyKey === undefined) return;
    const key = `${idempotencyKey} of ${kind}`;
    const { keys } = this.#queueOf(demand);
    const first = keys.get(key);
    if (first?.mayFreeKey === false) {
      throw new Violation("one-id", `key ${key} is ${first.id} and ${known.id}`);
    }
    keys.set(key, known);
  }

  /** The effect says that a run of the job is open. */
  #opened(demand: ObservedDemand, effect: DemandEffect, sequence: number): KnownJobId {
    const { id = "", run = 0 } = demand.queue.record(sequence, 0) ?? {};
    const known = this.#idOf(demand, id);
    this.#advance(demand, effect, known, 2 * run - 1);
    return known;
  }

  #finished(demand: ObservedDemand, effect: Extract<DemandEffect, { type: "outcome" }>): void {
    const { id, state, outcome } = effect.job;
    const owner = outcome?.kind === "result" ? String.fromCharCode(...outcome.result) : id;
    if (owner !== id) throw new Violation("own-result", `${id} has the result of ${owner}`);
    const known = this.#idOf(demand, id);
    known.endStep = 2 * (outcome?.run ?? 0);
    known.mayFreeKey ||= state === "dead";
    this.#advance(demand, effect, known, known.endStep);
  }

  #advance(demand: ObservedDemand, effect: DemandEffect, known: KnownJobId, step: number): void {
    this.#whenSaid(effect, () => {
      if (step < known.step || (step === known.step && !isOpen(known))) {
        const steps = `step ${String(step)} after ${String(known.step)}`;
        throw new Violation(this.name, `${demand.id} says that ${known.id} is at ${steps}`);
      }
      known.step = step;
    });
    this.#whenSafe(demand, effect, () => (known.safeStep = step));
  }

  #whenSaid(effect: DemandEffect, act: () => void): void {
    const acts = this.#held.get(effect) ?? [];
    acts.push(act);
    this.#held.set(effect, acts);
  }

  #whenSafe(demand: ObservedDemand, effect: DemandEffect, keep: () => void): void {
    const { said } = this.#queueOf(demand);
    this.#whenSaid(effect, () => said.push({ atMs: this.#world.nowMs, keep }));
  }

  #all(): KnownJobId[] {
    return [...this.#queues.values()].flatMap(({ ids }) => [...ids.values()]);
  }

  #queueOf(demand: ObservedDemand): KnownQueue {
    const name = `${demand.node.nodeId}/${demand.queue.name}`;
    const known = this.#queues.get(name) ?? {
      demand,
      ids: new Map(),
      keys: new Map(),
      said: [],
      safeUntilMs: Infinity,
      safeEpochMs: -Infinity,
    };
    this.#queues.set(name, known);
    return known;
  }

  #idOf(demand: ObservedDemand, id: string): KnownJobId {
    const { ids } = this.#queueOf(demand);
    const found = ids.get(id);
    if (found !== undefined) return found;
    const parts = parseJobId(id);
    if (parts === undefined) throw new Error(`${demand.id} speaks of a job that it lacks`);
    const steps = { step: 0, safeStep: 0, endStep: 0, minAttempt: 1 };
    const known = { id, parts, ...steps, mayFreeKey: false, isLost: false };
    ids.set(id, known);
    return known;
  }
}

function isOpen({ step }: KnownJobId): boolean {
  return step % 2 === 1;
}

/** A missing job that is not lost counts as finished, and its outcome as dropped. */
function checkLost({ id, node, pod }: ObservedDemand, known: KnownJobId): void {
  const { id: jobId, parts, isLost, safeStep } = known;
  const isKept = safeStep > 0 || parts.incarnation === node.incarnation;
  if (isLost && !pod.hasLost(parts)) {
    throw new Violation("lost-is-not-dropped", `${id} does not know that it has lost ${jobId}`);
  }
  if (isKept && pod.hasLost(parts)) {
    throw new Violation("finished-is-not-lost", `${id} calls ${jobId} lost`);
  }
}

function recordOf({ queue }: ObservedDemand, id: string, nowMs: number) {
  return queue.record(queue.sequenceOf(id) ?? 0, nowMs);
}

function lastTimeOf({ queue }: ObservedDemand): number {
  return queue.schedules()[0]?.lastEpochMs ?? -Infinity;
}
