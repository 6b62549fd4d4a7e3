/** Checks the limits on workers, credit, slots and queues. */
import type { CapabilityInput, PulledJob } from "../../../sidecar/work/worker/capability-events.ts";
import { maxJobsAhead } from "../../../sidecar/work/worker/lease-ahead.ts";
import type { QueuePodEffect } from "../../../sidecar/work/replication/index.ts";
import {
  type CapabilityTurn,
  type DemandTurn,
  type ObservedCapability,
  type ObservedDemand,
  Violation,
  type Watcher,
} from "./observed.ts";
import { deadTaken } from "./demand-effects.ts";
import type { SimNode } from "./sim-node.ts";
import { isRun } from "../schedule-load.ts";

/** maxProviders is exact: never more links admitted, whatever arrives when. */
export class WorkerBound implements Watcher {
  readonly name = "max-workers";
  readonly #admitted = new Map<string, Set<number>>();

  afterDemand(demand: ObservedDemand, turn: DemandTurn): void {
    let admitted = this.#admitted.get(demand.id);
    if (admitted === undefined) {
      admitted = new Set();
      this.#admitted.set(demand.id, admitted);
    }
    // Effects come in the order of their causes; a lost link is no effect, so inputs set the pace.
    let next = 0;
    const applyUntil = (end: number): void => {
      for (; next < end; next++) this.#apply(demand, admitted, turn.effects[next]);
    };
    for (const input of turn.inputs) {
      if (input.type === "channelLost") admitted.delete(input.channelId);
      if (input.type !== "message" || input.message.kind.case !== "hello") continue;
      applyUntil(turn.effects.findIndex((effect) => isAdmit(effect, input.channelId)) + 1);
    }
    applyUntil(turn.effects.length);
  }

  #apply(demand: ObservedDemand, admitted: Set<number>, effect: QueuePodEffect | undefined): void {
    if (effect?.type === "closeChannel") admitted.delete(effect.channelId);
    if (effect?.type !== "send") return;
    if (effect.message.kind.case === "full") admitted.delete(effect.channelId);
    if (effect.message.kind.case === "admit") admitted.add(effect.channelId);
    if (admitted.size > demand.options.maxProviders) {
      const count = `${String(admitted.size)} of ${String(demand.options.maxProviders)}`;
      throw new Violation(this.name, `${demand.id} admitted ${count} workers`);
    }
  }
}

function isAdmit(effect: QueuePodEffect, link: number): boolean {
  return (
    effect.type === "send" && effect.channelId === link && effect.message.kind.case === "admit"
  );
}

/** A demand never delivers above the credit of a link; a new link starts at 0. */
export class CreditBound implements Watcher {
  readonly name = "credit";
  readonly #links = new Map<string, { limit: number; delivered: number }>();

  afterDemand(demand: ObservedDemand, turn: DemandTurn): void {
    // The last limit of the turn holds: nothing is granted before its end.
    for (const input of turn.inputs) {
      if (input.type !== "message" || input.message.kind.case !== "credit") continue;
      const { limit, spareLimit = 0 } = input.message.kind.value;
      this.#link(demand, input.channelId, false).limit = Number(limit);
      this.#link(demand, input.channelId, true).limit = Number(spareLimit);
    }
    for (const effect of turn.effects) {
      if (effect.type !== "send" || effect.message.kind.case !== "deliver") continue;
      for (const { usesSpare = false } of effect.message.kind.value.jobs) {
        const link = this.#link(demand, effect.channelId, usesSpare);
        link.delivered += 1;
        if (link.delivered <= link.limit) continue;
        const count = `${String(link.delivered)} jobs with a limit of ${String(link.limit)}`;
        throw new Violation(this.name, `${demand.id} sent ${count}`);
      }
    }
  }

  #link(demand: ObservedDemand, link: number, usesSpare: boolean) {
    const key = `${demand.id}/${String(link)}/${String(usesSpare)}`;
    let known = this.#links.get(key);
    if (known === undefined) {
      known = { limit: 0, delivered: 0 };
      this.#links.set(key, known);
    }
    return known;
  }
}

interface OfferedLink {
  readonly nodeId: string;
  /** The highest limit that may still hold, and deliveries that came. */
  limit: number;
  lastLimit: number;
  received: number;
}

/**
 * An application never has more jobs than slots. What may still be delivered fits into the free
 * slots, unless the application has finished a job within 40 ms, so that it may lease ahead.
 */
export class SlotBound implements Watcher {
  readonly name = "slots";
  readonly #links = new Map<string, Map<number, OfferedLink>>();
  readonly #startsMs = new Map<string, number>();
  readonly #quick = new Set<string>();

  afterCapability(capability: ObservedCapability, turn: CapabilityTurn, nowMs: number): void {
    let links = this.#links.get(capability.id);
    if (links === undefined) {
      links = new Map();
      this.#links.set(capability.id, links);
    }
    this.#timeRuns(capability.id, turn, nowMs);
    for (const input of turn.inputs) this.#takeInput(links, input);
    for (const effect of turn.effects) {
      if (effect.type === "openChannel") {
        const { nodeId } = effect;
        links.set(effect.channelId, { nodeId, limit: 0, lastLimit: 0, received: 0 });
      } else if (effect.type === "closeChannel") {
        links.delete(effect.channelId);
      } else if (effect.type === "send" && effect.message.kind.case === "credit") {
        const link = links.get(effect.channelId);
        const limit = Number(effect.message.kind.value.limit);
        if (link === undefined) continue;
        link.lastLimit = limit;
        link.limit = Math.max(link.limit, limit);
      }
    }
    const snapshot = capability.pool.snapshot(nowMs);
    let offered = 0;
    for (const link of links.values()) offered += Math.max(0, link.limit - link.received);
    const { concurrency } = capability.options;
    const ahead = this.#quick.has(capability.id) ? maxJobsAhead : 0;
    if (Math.max(0, offered - ahead) + snapshot.running > concurrency) {
      const sum = `${String(offered)} on offer and ${String(snapshot.running)} held`;
      throw new Violation(this.name, `${capability.id}: ${sum} of ${String(concurrency)} slots`);
    }
  }

  #timeRuns(id: string, { inputs, effects }: CapabilityTurn, nowMs: number): void {
    for (const input of inputs) {
      if (input.type !== "leaseAction" || input.action.kind !== "complete") continue;
      if (nowMs - (this.#startsMs.get(input.lease) ?? NaN) <= 40) this.#quick.add(id);
    }
    for (const effect of effects) {
      if (effect.type !== "reply" || effect.reply.kind !== "pulled") continue;
      for (const { lease } of effect.reply.jobs) this.#startsMs.set(lease, nowMs);
    }
  }

  #takeInput(links: Map<number, OfferedLink>, input: CapabilityInput): void {
    if (input.type === "channelLost") links.delete(input.channelId);
    if (input.type === "connectionDown") {
      for (const [id, link] of links) if (link.nodeId === input.nodeId) links.delete(id);
    }
    if (input.type !== "message") return;
    const link = links.get(input.channelId);
    const { kind } = input.message;
    if (link === undefined) return;
    if (kind.case === "deliver")
      link.received += kind.value.jobs.filter((it) => !it.usesSpare).length;
    if (kind.case === "creditTaken") link.limit = link.lastLimit;
    if (kind.case === "full" || kind.case === "draining") links.delete(input.channelId);
  }
}

/** Every queue, list and line of an engine stays within its bounds. */
export class Bounds implements Watcher {
  readonly name = "bounds";
  /** The jobs that were redriven since the last add, by their queues. */
  readonly #redriven = new WeakMap<ObservedDemand, Set<number>>();

  afterDemand(demand: ObservedDemand, turn: DemandTurn, nowMs: number): void {
    const { queue, deadLetter, retention } = demand.options;
    const snapshot = demand.queue.snapshot(nowMs);
    const { counts } = snapshot;
    const redriven = this.#noteRedrives(demand, turn);
    const countsDead = deadLetter.maxJobs === undefined;
    const isFull = snapshot.pendingJobs > queue.maxJobs || snapshot.pendingBytes > queue.maxBytes;
    const hasAdded = turn.effects.some((it) => it.type === "reply" && it.reply.kind === "added");
    if (isFull || (countsDead && counts.dead > 0 && hasAdded)) {
      // Where dead jobs take no room, a redrive may exceed the limits, but no add may follow it.
      const jobs = addedJobs(demand, nowMs).filter(({ sequence, state }) => {
        return countsDead || (state !== "dead" && !redriven.has(sequence));
      });
      const bytes = jobs.reduce((sum, { request }) => sum + (request?.length ?? 0), 0);
      this.#most(demand.id, "jobs in the room", jobs.length, queue.maxJobs);
      this.#most(demand.id, "bytes in the room", bytes, queue.maxBytes);
    }
    this.#most(demand.id, "waiting adds", snapshot.waiters, queue.maxWaiters);
    // What a turn ended can be read until the next one.
    const fresh = turn.effects.filter((effect) => effect.type === "outcome").length;
    this.#most(demand.id, "dead letters", counts.dead, (deadLetter.maxJobs ?? Infinity) + fresh);
    const kept = counts.done + counts.cancelled + counts.expired;
    const maxKept = Math.floor(1.01 * (retention.maxJobs ?? Infinity));
    this.#most(demand.id, "outcomes", kept, maxKept + fresh);
  }

  afterCapability(capability: ObservedCapability, _turn: CapabilityTurn, nowMs: number): void {
    const snapshot = capability.pool.snapshot(nowMs);
    const { maxDemands, maxPulls, concurrency } = capability.options;
    const joined = snapshot.demands.filter((demand) => demand.state === "joined").length;
    this.#most(capability.id, "joined demands", joined, maxDemands);
    this.#most(capability.id, "waiting pulls", snapshot.waitingPulls, maxPulls);
    this.#most(capability.id, "slots in use", snapshot.running, concurrency);
  }

  #noteRedrives(demand: ObservedDemand, { effects }: DemandTurn): ReadonlySet<number> {
    const redriven = this.#redriven.get(demand) ?? new Set();
    this.#redriven.set(demand, redriven);
    for (const effect of effects) {
      const reply = effect.type === "reply" ? effect.reply : undefined;
      if (reply?.kind === "added" && reply.created) redriven.clear();
      for (const sequence of deadTaken(effect)?.sequences ?? []) redriven.add(sequence);
    }
    return redriven;
  }

  #most(id: string, what: string, value: number, bound: number): void {
    if (value > bound) {
      throw new Violation(this.name, `${id}: ${String(value)} ${what} of ${String(bound)}`);
    }
  }
}

/** Applications never work on more jobs than their capability has slots. */
export class WorkBound implements Watcher {
  readonly name = "work-bound";
  readonly #working = new Map<SimNode, Set<string>>();

  began(node: SimNode, { lease }: Pick<PulledJob, "lease">): void {
    let working = this.#working.get(node);
    if (working === undefined) {
      working = new Set();
      this.#working.set(node, working);
    }
    if (working.has(lease)) {
      throw new Violation(this.name, `${node.self.nodeId} gave one lease to two processes`);
    }
    working.add(lease);
    const slots = node.capability?.options.concurrency ?? 0;
    if (working.size > slots) {
      const count = `${String(working.size)} jobs with ${String(slots)} slots`;
      throw new Violation(this.name, `${node.self.nodeId} works on ${count}`);
    }
  }

  ended(node: SimNode, lease: string): void {
    this.#working.get(node)?.delete(lease);
  }
}

/** The open and dead jobs, without the runs of schedules, which may exceed the limits. */
function addedJobs({ queue }: ObservedDemand, nowMs: number) {
  const { jobs } = queue.list({}, { limit: Infinity, after: 0 }, nowMs);
  return jobs.filter(
    ({ id, request, schedule }) => request && (schedule || !isRun({ id, request })),
  );
}
