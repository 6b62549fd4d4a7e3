/**
 * Relief nodes choose the epochs of their ring while administrators act at several of them at once.
 * Nodes crash, lose their disks and are cut off, and states arrive late.
 *
 * Checkers:
 * - `agreement`: no two nodes ever hold different epochs with one number.
 * - `steps`: an epoch has at least three members, and follows from the one before by one step.
 * - `progress`: after the faults, all nodes are in one epoch, and no change is unfinished.
 */
import {
  type AcceptorState,
  Consensus,
  type ConsensusEffect,
  type ConsensusInput,
  membersOf,
  type RingChange,
  type RingEpoch,
} from "../../../sidecar/sessions/ring/index.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import type { SimResult } from "../result.ts";
import { type CancelEvent, World } from "../world.ts";

const names = ["a", "b", "c", "d", "e"] as const;
const faultsMs = 60_000;
const calmMs = 60_000;

/** The counters of a run. */
export interface MembershipFacts {
  readonly epochs: number;
  readonly wipes: number;
}

interface Process {
  readonly name: string;
  readonly engine: Consensus;
  /** The open channels to other processes, each with the time of its last delivery. */
  readonly channels: Map<Process, { lastAtMs: number }>;
  cancelTimer?: CancelEvent;
  syncingEpoch?: number;
}

class Cluster {
  readonly world = new World();
  readonly chosen = new Map<number, RingEpoch>();
  violation: { readonly checker: string; readonly message: string } | undefined;
  wipes = 0;
  readonly #random: SeededRandom;
  readonly #maxDelayMs: number;
  readonly #running = new Map<string, Process>();
  readonly #disks = new Map<string, AcceptorState>();
  /** The ring survives one lost disk at a time. */
  #lastWiped: string | undefined;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#maxDelayMs = this.#pick([5, 50, 200]);
    this.heal();
  }

  /** Starts every node, and connects all. */
  heal(): void {
    for (const name of names) this.#start(name);
    for (const one of this.#running.values()) {
      for (const other of this.#running.values()) this.#connect(one, other);
    }
  }

  /** Does one thing at random, and sets the next. */
  disturb(untilMs: number): void {
    const draw = this.#random.next();
    const process = this.#running.get(this.#pick(names));
    if (draw < 0.45) for (const _ of [0, 1]) this.#request();
    else if (draw < 0.6) this.heal();
    else if (process !== undefined) this.#fault(process);
    const pauseMs = this.#random.next() * this.#maxDelayMs + 1_000 * this.#random.next() ** 4;
    if (this.world.nowMs < untilMs) this.world.after(pauseMs, () => this.disturb(untilMs));
  }

  checkProgress(): void {
    const last = this.chosen.get(this.chosen.size);
    const isDone = ({ name, engine }: Process): boolean =>
      engine.state.epoch?.number === last?.number &&
      (last === undefined || !membersOf(last).has(name) || engine.isConfirmed);
    if (last?.next !== undefined || ![...this.#running.values()].every(isDone)) {
      this.violation ??= { checker: "progress", message: `stuck in ${JSON.stringify(last)}` };
    }
  }

  #pick<T>(all: readonly T[]): T {
    return all[Math.floor(this.#random.next() * all.length)] as T;
  }

  #request(): void {
    const process = this.#running.get(this.#pick(names));
    if (process === undefined) return;
    // Any two of these lists have a node in common.
    const first = this.#pick([names.slice(0, 3), names.slice(2), names.slice(1)]);
    const change: RingChange =
      process.engine.state.epoch === undefined
        ? { type: "init", names: first, ringId: String(this.#random.next()) }
        : { type: this.#pick(["add", "remove"] as const), name: this.#pick(names) };
    this.world.note(() => `${process.name} is asked to ${JSON.stringify(change)}`);
    this.#handle(process, { type: "change", change });
  }

  #fault(process: Process): void {
    const { name } = process;
    const kind = this.#pick(["cut", "cut", "isolate", "crash", "wipe"]);
    this.world.note(() => `${kind} ${name}`);
    for (const other of [...process.channels.keys()]) {
      if (kind !== "cut" || this.#random.next() < 0.5) this.#disconnect(process, other);
    }
    if (kind === "cut" || kind === "isolate") return;
    process.cancelTimer?.();
    this.#running.delete(name);
    const isRecovered = this.#lastWiped === undefined || this.#disks.get(this.#lastWiped)?.isVoter;
    if (kind === "wipe" && isRecovered === true && this.chosen.size > 0) {
      this.#disks.delete(name);
      this.#lastWiped = name;
      this.wipes += 1;
    }
    if (this.#random.next() < 0.5) return;
    const restarted = this.#start(name);
    for (const other of this.#running.values()) {
      if (this.#random.next() < 0.6) this.#connect(restarted, other);
    }
  }

  #start(name: string): Process {
    const saved = this.#disks.get(name);
    const options = { self: name, incarnation: this.world.eventCount, zone: undefined, saved };
    const process = this.#running.get(name) ?? {
      name,
      engine: new Consensus(options, this.#random),
      channels: new Map(),
    };
    this.#running.set(name, process);
    return process;
  }

  #connect(one: Process, other: Process): void {
    if (one === other || one.channels.has(other)) return;
    one.channels.set(other, { lastAtMs: 0 });
    other.channels.set(one, { lastAtMs: 0 });
    this.#send(one, other);
    this.#send(other, one);
  }

  #disconnect(one: Process, other: Process): void {
    for (const [near, far] of [[one, other] as const, [other, one] as const]) {
      near.channels.delete(far);
      // A node notices a lost connection only later, or when the next one opens.
      this.world.after(this.#random.next() * 3_000, () => {
        const isLost = ![...near.channels.keys()].some(({ name }) => name === far.name);
        if (isLost) this.#handle(near, { type: "peer", from: far.name, state: undefined });
      });
    }
  }

  #send(from: Process, to: Process): void {
    const channel = from.channels.get(to);
    if (channel === undefined) return;
    const { state } = from.engine;
    const atMs = this.world.nowMs + this.#random.next() * this.#maxDelayMs;
    channel.lastAtMs = Math.max(channel.lastAtMs, atMs);
    this.world.at(channel.lastAtMs, () => {
      const isOpen = from.channels.get(to) === channel;
      if (isOpen) this.#handle(to, { type: "peer", from: from.name, state });
    });
  }

  #handle(process: Process, input: ConsensusInput): void {
    if (this.#running.get(process.name) !== process) return;
    this.#perform(process, process.engine.handle(input, this.world.nowMs));
  }

  #perform(process: Process, effects: readonly ConsensusEffect[]): void {
    const { name, engine } = process;
    for (const { state } of effects) {
      this.world.note(() => `${name}: ${JSON.stringify(state)}`);
      this.#disks.set(name, state);
      for (const other of process.channels.keys()) this.#send(process, other);
      if (state.epoch !== undefined) this.#check(state.epoch);
    }
    const { epoch, accepted } = engine.state;
    if (epoch !== undefined && epoch.number !== process.syncingEpoch) {
      process.syncingEpoch = epoch.number;
      this.world.after(this.#random.next() * 200, () => {
        const isCurrent = process.syncingEpoch === epoch.number;
        if (isCurrent) this.#handle(process, { type: "synced", epoch: epoch.number });
      });
    }
    // Paxos is at its weakest while only some nodes have accepted a value.
    const isCritical = effects.length > 0 && accepted !== undefined && this.world.nowMs < faultsMs;
    if (isCritical && this.#random.next() < 0.3) {
      this.world.after(this.#random.next() * this.#maxDelayMs, () => {
        if (this.#running.get(name) === process) this.#fault(process);
      });
    }
    process.cancelTimer?.();
    if (engine.nextDeadlineMs() === Infinity) return;
    process.cancelTimer = this.world.at(engine.nextDeadlineMs(), () =>
      this.#perform(process, engine.advance(this.world.nowMs)),
    );
  }

  #check(epoch: RingEpoch): void {
    const known = this.chosen.get(epoch.number) ?? epoch;
    this.chosen.set(epoch.number, known);
    const message = `${JSON.stringify(epoch)} beside ${JSON.stringify(known)}`;
    if (JSON.stringify(known) !== JSON.stringify(epoch)) {
      this.violation ??= { checker: "agreement", message };
    }
    const before = this.chosen.get(epoch.number - 1) ?? epoch;
    const allowed = [before.members, before.next].map((it) => JSON.stringify(it));
    const sizes = [epoch.members.length, (epoch.next ?? epoch.members).length];
    if (Math.min(...sizes) < 3 || !allowed.includes(JSON.stringify(epoch.members))) {
      this.violation ??= { checker: "steps", message: JSON.stringify([before, epoch]) };
    }
  }
}

/** Runs one seed. */
export function runMembershipSimulation(seed: number): SimResult<MembershipFacts> {
  const cluster = new Cluster(seed);
  const { world } = cluster;
  const hasFailed = (): boolean => cluster.violation !== undefined;
  cluster.disturb(faultsMs);
  world.run(faultsMs + 5_000, hasFailed);
  if (!hasFailed()) cluster.heal();
  if (world.run(faultsMs + calmMs, hasFailed)) cluster.checkProgress();
  const { violation, chosen, wipes } = cluster;
  return {
    seed,
    events: world.eventCount,
    facts: { epochs: chosen.size, wipes },
    violation: violation && { ...violation, history: world.history() },
  };
}
