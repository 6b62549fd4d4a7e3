/**
 * The promises of a group of one about its jobs. Each run gets one outcome, which is the job's
 * own. What a pod has said survives it, as far as its durability promises. A queue knows which of
 * its tickets it has lost.
 *
 * A job's progress is a *step*: 1 while its first run is open, 2 when that has ended, 3 after a
 * redrive, and so on. A restart must not take a job behind the step that was safe.
 */
import type { DemandEffect } from "../../../sidecar/work/queue/demand-events.ts";
import { parseTicket, type TicketParts } from "../../../sidecar/work/core/ticket.ts";
import type { QueuePodEffect } from "../../../sidecar/work/replication/index.ts";
import { deadTaken } from "../work/demand-effects.ts";
import { type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";
import type { World } from "../world.ts";

interface KnownTicket {
  readonly ticket: string;
  readonly parts: TicketParts;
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
  readonly tickets: Map<string, KnownTicket>;
  readonly keys: Map<string, KnownTicket>;
  /** What this start has said. `keep` is called after its end, if that was safe by then. */
  readonly said: { readonly atMs: number; readonly keep: () => void }[];
  safeUntilMs: number;
  /** The last time of the schedule that is safe. */
  safeEpochMs: number;
}

export class EveryTicket implements Watcher {
  readonly name = "every-ticket";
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

  /** A ticket that has neither an outcome nor is lost. */
  open(): string | undefined {
    return this.#all().find(isOpen)?.ticket;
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
    for (const it of known.tickets.values()) {
      const { state, delivery } = recordOf(before, it.ticket, 0) ?? {};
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
          throw new Violation(
            "attempts",
            `${known.ticket} runs as attempt ${String(attempt)} again`,
          );
        }
        known.minAttempt = 1;
        this.#whenSafe(demand, effect, () => (known.delivered = { delivery, attempt }));
      }
      const [queue, epochMs] = [this.#queueOf(demand), lastTimeOf(demand)];
      this.#whenSafe(demand, effect, () => (queue.safeEpochMs = epochMs));
    }
  }

  said(demand: ObservedDemand, effect: QueuePodEffect): void {
    for (const act of this.#held.get(effect) ?? []) act();
    this.#held.delete(effect);
    if (effect.type !== "drained") return;
    const open = [...this.#queueOf(demand).tickets.values()].find(isOpen);
    if (open !== undefined)
      throw new Violation(this.name, `${open.ticket} is open after the drain`);
  }

  /** A queue also knows what it has lost long after its start. */
  end(): void {
    for (const { demand, tickets } of this.#queues.values()) {
      for (const it of tickets.values()) checkLost(demand, it);
    }
  }

  #checkRestored(demand: ObservedDemand, known: KnownTicket): void {
    const record = recordOf(demand, known.ticket, this.#world.nowMs);
    // The first tick has already ended the jobs whose deadlines have passed. It will say so.
    const isFinished = record?.outcome !== undefined && (record.endedMsAgo ?? Infinity) > 1;
    const step = record === undefined ? known.endStep : 2 * record.run - Number(!isFinished);
    if (step < known.safeStep) {
      const steps = `from step ${String(known.safeStep)} to ${String(step)}`;
      const checker = record === undefined ? "job-lost" : this.name;
      throw new Violation(checker, `${demand.id} has taken ${known.ticket} back ${steps}`);
    }
    known.step = step;
    known.endStep = step - (step % 2);
    known.isLost = step === 0;
    if (record !== undefined) known.safeStep = step;
    // A job that has ended in the last second may be lost with its outcome and its key.
    else if (known.safeStep === 0) known.mayFreeKey = true;
    checkLost(demand, known);
  }

  #checkKey(demand: ObservedDemand, sequence: number, known: KnownTicket): void {
    const { kind = "no kind", idempotencyKey } = demand.queue.record(sequence, 0)?.options ?? {};
    if (idempotencyKey === undefined) return;
    const key = `${idempotencyKey} of ${kind}`;
    const { keys } = this.#queueOf(demand);
    const first = keys.get(key);
    if (first?.mayFreeKey === false) {
      throw new Violation("one-ticket", `key ${key} is ${first.ticket} and ${known.ticket}`);
    }
    keys.set(key, known);
  }

  /** The effect says that a run of the job is open. */
  #opened(demand: ObservedDemand, effect: DemandEffect, sequence: number): KnownTicket {
    const { ticket = "", run = 0 } = demand.queue.record(sequence, 0) ?? {};
    const known = this.#ticketOf(demand, ticket);
    this.#advance(demand, effect, known, 2 * run - 1);
    return known;
  }

  #finished(demand: ObservedDemand, effect: Extract<DemandEffect, { type: "outcome" }>): void {
    const { ticket, state, outcome } = effect.job;
    const owner = outcome?.kind === "result" ? String.fromCharCode(...outcome.result) : ticket;
    if (owner !== ticket) throw new Violation("own-result", `${ticket} has the result of ${owner}`);
    const known = this.#ticketOf(demand, ticket);
    known.endStep = 2 * (outcome?.run ?? 0);
    known.mayFreeKey ||= state === "dead";
    this.#advance(demand, effect, known, known.endStep);
  }

  #advance(demand: ObservedDemand, effect: DemandEffect, known: KnownTicket, step: number): void {
    this.#whenSaid(effect, () => {
      if (step < known.step || (step === known.step && !isOpen(known))) {
        const steps = `step ${String(step)} after ${String(known.step)}`;
        throw new Violation(this.name, `${demand.id} says that ${known.ticket} is at ${steps}`);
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

  #all(): KnownTicket[] {
    return [...this.#queues.values()].flatMap(({ tickets }) => [...tickets.values()]);
  }

  #queueOf(demand: ObservedDemand): KnownQueue {
    const name = `${demand.node.nodeId}/${demand.queue.name}`;
    const known = this.#queues.get(name) ?? {
      demand,
      tickets: new Map(),
      keys: new Map(),
      said: [],
      safeUntilMs: Infinity,
      safeEpochMs: -Infinity,
    };
    this.#queues.set(name, known);
    return known;
  }

  #ticketOf(demand: ObservedDemand, ticket: string): KnownTicket {
    const { tickets } = this.#queueOf(demand);
    const found = tickets.get(ticket);
    if (found !== undefined) return found;
    const parts = parseTicket(ticket);
    if (parts === undefined) throw new Error(`${demand.id} speaks of a job that it lacks`);
    const steps = { step: 0, safeStep: 0, endStep: 0, minAttempt: 1 };
    const known = { ticket, parts, ...steps, mayFreeKey: false, isLost: false };
    tickets.set(ticket, known);
    return known;
  }
}

function isOpen({ step }: KnownTicket): boolean {
  return step % 2 === 1;
}

/** A missing job that is not lost counts as finished, and its outcome as dropped. */
function checkLost({ id, node, pod }: ObservedDemand, known: KnownTicket): void {
  const { ticket, parts, isLost, safeStep } = known;
  const isKept = safeStep > 0 || parts.incarnation === node.incarnation;
  if (isLost && !pod.hasLost(parts)) {
    throw new Violation("lost-is-not-dropped", `${id} does not know that it has lost ${ticket}`);
  }
  if (isKept && pod.hasLost(parts)) {
    throw new Violation("finished-is-not-lost", `${id} calls ${ticket} lost`);
  }
}

function recordOf({ queue }: ObservedDemand, ticket: string, nowMs: number) {
  return queue.record(queue.sequenceOf(ticket) ?? 0, nowMs);
}

function lastTimeOf({ queue }: ObservedDemand): number {
  return queue.schedules()[0]?.lastEpochMs ?? -Infinity;
}
