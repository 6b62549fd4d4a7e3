/**
 * What lies between the processes of a simulated ring. Messages are lost, doubled and late; for a
 * while one way is cut, or a process stands still.
 */
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { World } from "../world.ts";

/** Messages that are lost: those to a process, those from it, or all. */
export type Way = "to" | "from" | "both";

interface Engine {
  nextDeadlineMs(): number;
}

/** See the head of the file. Processes are named; a relay is `PROCESS/relay` where it is a part. */
export class Lines {
  readonly #world: World;
  readonly #random: SeededRandom;
  /** Until when messages to a process are late, and until when it stands still, ms. */
  readonly #slow = new Map<string, number>();
  readonly #still = new Map<string, number>();
  readonly #alarms = new WeakMap<Engine, number>();
  #cut = { process: "", way: "both" satisfies Way as Way, untilMs: 0 };

  constructor(world: World, random: SeededRandom) {
    this.#world = world;
    this.#random = random;
  }

  /** Sends a message: it may be lost, or arrive twice. */
  carry(from: string, to: string, deliver: () => void): void {
    const [random, world] = [this.#random, this.#world];
    if (this.cutUntilMs(from, to) > world.nowMs) return;
    const arrive = (): void => {
      this.whenAwake(to, deliver);
    };
    if ((this.#slow.get(to) ?? 0) > world.nowMs) {
      world.after(random.integer(500, 1_900), arrive);
      return;
    }
    const copies = random.chance(0.08) ? 0 : random.chance(0.03) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      world.after(random.chance(0.08) ? random.integer(5, 1_800) : random.next() * 3, arrive);
    }
  }

  /** Until when nothing arrives. */
  cutUntilMs(from: string, to: string): number {
    const { process, way, untilMs } = this.#cut;
    const isCut =
      (way !== "from" && processOf(to) === process) ||
      (way !== "to" && processOf(from) === process);
    return isCut ? untilMs : 0;
  }

  /** Cuts off a process, and no other from now on. */
  cut(process: string, way: Way, forMs: number): void {
    this.#cut = { process, way, untilMs: this.#world.nowMs + forMs };
    this.#world.note(() => `${process} is cut off (${way}) for ${forMs} ms`);
  }

  /** For some seconds these get everything late, and all others at once. */
  slowDown(processes: readonly string[]): void {
    this.#slow.clear();
    for (const process of processes) this.#slow.set(process, this.#world.nowMs + 3_000);
  }

  /** A process does nothing for a while, as after SIGSTOP. What it was sent waits for it. */
  stop(process: string, forMs: number): void {
    this.#still.set(process, this.#world.nowMs + forMs);
    this.#world.note(() => `${process} stands still for ${forMs} ms`);
  }

  isStill(name: string): boolean {
    return (this.#still.get(processOf(name)) ?? 0) > this.#world.nowMs;
  }

  /** Does something at a process, as soon as it does not stand still. */
  whenAwake(name: string, act: () => void): void {
    if (this.isStill(name)) this.#world.at(this.#still.get(processOf(name)) ?? 0, act);
    else act();
  }

  /** Wakes an engine of a process at its next deadline, once however often this is called. */
  wake(name: string, engine: Engine, advance: () => void): void {
    const dueMs = engine.nextDeadlineMs();
    const isSet = dueMs > this.#world.nowMs && this.#alarms.get(engine) === dueMs;
    if (dueMs === Infinity || isSet) return;
    this.#alarms.set(engine, dueMs);
    this.#world.at(dueMs, () => {
      this.whenAwake(name, () => {
        if (engine.nextDeadlineMs() <= this.#world.nowMs) advance();
      });
    });
  }
}

function processOf(name: string): string {
  const end = name.indexOf("/");
  return end < 0 ? name : name.slice(0, end);
}
