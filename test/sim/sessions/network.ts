/** Simulated processes with clocks of their own, and the network between them. */
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { CancelEvent, World } from "../world.ts";

/** An engine as a process drives it. */
export interface Timed {
  nextDeadlineMs(): number;
}

/** A process that can be paused, killed and started again. */
export class SimProcess {
  readonly name: string;
  readonly #world: World;
  /** Its clock is as fast or as slow as the protocol allows. */
  readonly #rate: number;
  #clockBaseMs: number;
  /** Counts its deaths. What was meant for an earlier life is dropped. */
  life = 0;
  pausedUntilMs = 0;
  /** The time that its processor takes for one step of work. */
  stepMs = 0;
  #busyUntilMs = 0;
  /** What has arrived while it was busy, the oldest first. */
  readonly #backlog: (() => void)[] = [];
  #timer: { readonly deadlineMs: number; readonly cancel: CancelEvent } | undefined;

  constructor(name: string, world: World, random: SeededRandom) {
    this.name = name;
    this.#world = world;
    this.#rate = random.pick([0.99, 1.01]);
    this.#clockBaseMs = random.integer(10_000, 1_000_000);
  }

  /** Its monotonic clock. */
  get clockMs(): number {
    return this.#clockBaseMs + this.#world.nowMs * this.#rate;
  }

  get isPaused(): boolean {
    return this.pausedUntilMs > this.#world.nowMs;
  }

  /** Makes its clock jump. Backwards only while it is paused, as in a suspended VM. */
  shiftClock(byMs: number): void {
    this.#clockBaseMs += byMs;
  }

  /** Runs something in this life, at a true time or when the process is next awake. In order. */
  at(atMs: number, act: () => void, life = this.life): void {
    this.#world.at(atMs, () => {
      if (life !== this.life) return;
      if (this.isPaused) this.at(this.pausedUntilMs, act);
      else if (this.#backlog.length === 0 && this.#busyUntilMs <= this.#world.nowMs) act();
      else if (this.#backlog.push(act) === 1) this.#workOff();
    });
  }

  /** Keeps its processor busy. */
  spend(steps: number): void {
    if (this.stepMs > 0) this.#busyUntilMs = this.#world.nowMs + steps * this.stepMs;
  }

  #workOff(): void {
    this.#world.at(this.#busyUntilMs, () => {
      this.#backlog.shift()?.();
      if (this.#backlog.length > 0) this.#workOff();
    });
  }

  /** Calls `advance` at the engine's next deadline, or earlier. */
  schedule(engine: Timed, advance: () => void): void {
    const deadlineMs = engine.nextDeadlineMs();
    if (deadlineMs >= (this.#timer?.deadlineMs ?? Infinity)) return;
    this.#timer?.cancel();
    const cancel = this.#world.after((deadlineMs - this.clockMs) / this.#rate + 0.01, () => {
      // A process that wakes up may read its sockets before it runs its timers.
      this.at(Math.max(this.#world.nowMs, this.pausedUntilMs + 50), () => {
        this.#timer = undefined;
        advance();
      });
    });
    this.#timer = { deadlineMs, cancel };
  }

  kill(): void {
    this.life += 1;
    this.pausedUntilMs = 0;
    this.#backlog.length = 0;
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}

/** One direction of a connection. A delayed message holds up all behind it. */
export class Pipe {
  readonly #network: Network;
  readonly #from: SimProcess;
  readonly #to: SimProcess;
  readonly #life: number;
  /** Delivered from the head, because a pause may change the order of events. */
  readonly #inFlight: (() => void)[] = [];
  #lastArrivalMs = 0;

  constructor(network: Network, from: SimProcess, to: SimProcess) {
    this.#network = network;
    this.#from = from;
    this.#to = to;
    this.#life = to.life;
  }

  send(deliver: () => void): void {
    this.#inFlight.push(deliver);
    this.#lastArrivalMs = Math.max(
      this.#lastArrivalMs,
      this.#network.arrivalMs(this.#from, this.#to),
    );
    this.#to.at(this.#lastArrivalMs, () => this.#inFlight.shift()?.(), this.#life);
  }
}

/** Delays, losses and one-way cuts. */
export class Network {
  /** The share of messages that are late or lost. */
  roughness = 0;
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #slow = new Map<
    SimProcess,
    { readonly to: readonly SimProcess[]; readonly untilMs: number }
  >();
  readonly #cuts = new Map<SimProcess, Map<SimProcess, number>>();

  constructor(world: World, random: SeededRandom) {
    this.#world = world;
    this.#random = random;
  }

  cut(from: SimProcess, to: SimProcess, untilMs: number): void {
    this.#cuts.set(from, (this.#cuts.get(from) ?? new Map<SimProcess, number>()).set(to, untilMs));
  }

  /** Makes messages take 0.9 s more. */
  slowDown(from: SimProcess, to: readonly SimProcess[], untilMs: number): void {
    this.#slow.set(from, { to, untilMs });
  }

  isCut(from: SimProcess, to: SimProcess): boolean {
    return this.#cutUntilMs(from, to) > this.#world.nowMs;
  }

  /** When a message arrives that is sent again until it gets through. */
  arrivalMs(from: SimProcess, to: SimProcess): number {
    const random = this.#random;
    const lateMs = random.chance(this.roughness)
      ? random.next() * random.pick([30, 300, 2_500])
      : 0;
    const slow = this.#slow.get(from);
    const slowMs =
      slow !== undefined && slow.untilMs > this.#world.nowMs && slow.to.includes(to) ? 900 : 0;
    const sentAtMs = Math.max(this.#world.nowMs, this.#cutUntilMs(from, to));
    return sentAtMs + 0.2 + random.next() + lateMs + slowMs;
  }

  /** Sends a message that may be lost or overtaken. */
  post(from: SimProcess, to: SimProcess, deliver: () => void): void {
    if (this.isCut(from, to) || this.#random.chance(this.roughness)) return;
    to.at(this.arrivalMs(from, to), deliver);
  }

  #cutUntilMs(from: SimProcess, to: SimProcess): number {
    return this.#cuts.get(from)?.get(to) ?? 0;
  }
}
