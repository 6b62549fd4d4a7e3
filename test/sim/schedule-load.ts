/**
 * A program that adds, changes and cancels schedules, and the checkers of their runs. An expression
 * is a period in ms. A request has a mark, the number of its schedule, and that of its add.
 */
import type { AddOptions } from "../../sidecar/work/core/add-options.ts";
import type { Calendar } from "../../sidecar/work/core/ports.ts";
import type { SeededRandom } from "../support/seeded-random.ts";
import { Violation } from "./work/observed.ts";
import type { World } from "./world.ts";

/** Each method repeats its call until that is acknowledged, or the queue is gone. */
export interface ScheduleStore {
  add(request: Uint8Array, options: AddOptions, onAdded: (id: string) => void): void;
  cancel(schedule: { uniqueKey: string; tenant: string; id: string }, onEnded: () => void): void;
}

interface Run {
  readonly id: string;
  readonly request: Uint8Array;
  readonly scheduledEpochMs?: number | undefined;
}

interface Known {
  /** The times from its first acknowledgement to the start and the end of its cancel. */
  fromMs: number;
  untilMs: number;
  endedAtMs: number;
  /** The period of each of its adds. */
  readonly periodsMs: number[];
  /** The job id of each time that has run. A lost queue leaves it undefined. */
  readonly ids: Map<number, string | undefined>;
  /** The times whose runs were seen in a database, or at a worker. */
  readonly timesMs: Set<number>;
  last: { readonly timeMs: number; readonly add: number };
  isLost: boolean;
}

const mark = 0xff;

export const periodicTimes: Calendar["nextEpochMs"] = ({ cron }, afterEpochMs) =>
  (Math.floor(afterEpochMs / Number(cron)) + 1) * Number(cron);

export const isRun = ({ request }: Run): boolean => request[0] === mark;

export class ScheduleLoad {
  readonly #world: World;
  readonly #periodMs: number;
  readonly #skewMs: number;
  readonly #known: Known[] = [];
  #manifest: Known | undefined;

  /** @param skewMs the most by which a wall clock is wrong. */
  constructor(world: World, periodMs: number, skewMs = 0) {
    this.#world = world;
    this.#periodMs = periodMs;
    this.#skewMs = skewMs;
  }

  /** The schedules for a manifest. Call it before `start`. */
  manifest() {
    this.#manifest ??= Object.assign(this.#create(), { fromMs: 0, periodsMs: [this.#periodMs] });
    const request = Uint8Array.of(mark, 0, 0);
    return [{ name: "report", cron: String(this.#periodMs), timeZone: "UTC", request }];
  }

  /** Changes one schedule until a time. After each cancel it goes on with another. */
  start(store: ScheduleStore, random: SeededRandom, untilMs: number): void {
    const known = this.#create();
    const number = this.#known.length - 1;
    const keys = { uniqueKey: `report-${number}`, tenant: random.pick(["", "acme"]) };
    const cancel = (id: string): void => {
      known.untilMs = this.#world.nowMs;
      store.cancel({ ...keys, id }, () => {
        known.endedAtMs = this.#world.nowMs;
        this.start(store, random, untilMs);
      });
    };
    const add = (): void => {
      const periodMs = this.#periodMs * random.pick([1, 2]);
      const request = Uint8Array.of(mark, number, known.periodsMs.push(periodMs) - 1);
      this.#world.note(() => `${keys.uniqueKey} gets the period ${periodMs}`);
      const options = { ...keys, tenant: keys.tenant || undefined, cron: String(periodMs) };
      store.add(request, options, (id) => {
        known.fromMs = Math.min(known.fromMs, this.#world.nowMs);
        // Most changes come just before or after a time.
        const toTimeMs = this.#periodMs - (this.#world.nowMs % this.#periodMs);
        const delayMs = Math.max(1, toTimeMs + random.integer(-1, 1) * random.integer(0, 1_500));
        if (this.#world.nowMs + delayMs >= untilMs) return;
        this.#world.after(delayMs, () => (random.chance(0.15) ? cancel(id) : add()));
      });
    };
    if (this.#world.nowMs < untilMs) add();
  }

  /** A database has got a run. A worker may never see it, because the next one can replace it. */
  inserted([, number = 0]: Uint8Array, timeMs: number): void {
    const { timesMs } = this.#known[number] ?? {};
    if (timesMs?.has(timeMs)) {
      throw new Violation("time-once", `the schedule ${number} adds ${timeMs} twice`);
    }
    timesMs?.add(timeMs);
  }

  /** A worker has got a run. */
  ran({ id, request, scheduledEpochMs: timeMs = NaN }: Run): void {
    const [, number = 0, add = 0] = request;
    const known = this.#known[number];
    if (known === undefined) throw new Error("a worker got a run of a schedule that nobody added");
    const what = `the schedule ${number} runs for ${timeMs}`;
    this.#world.note(() => what);
    if (known.isLost) return;
    if (timeMs % this.#periodMs !== 0 || timeMs > this.#world.nowMs + this.#skewMs) {
      throw new Violation("wrong-time", `${what}, which is no time of it, or has not come`);
    }
    if (timeMs > known.endedAtMs + this.#skewMs) {
      throw new Violation("cancel-ends", `${what}, after its cancel`);
    }
    if (!known.ids.has(timeMs)) known.ids.set(timeMs, id);
    if ((known.ids.get(timeMs) ?? id) !== id) throw new Violation("time-once", `${what} twice`);
    known.timesMs.add(timeMs);
    known.last = { timeMs, add };
  }

  /** Only the manifest's schedule outlives its queue, and it may then repeat a time. */
  queueLost(): void {
    for (const known of this.#known) {
      known.isLost = known !== this.#manifest;
      for (const timeMs of known.ids.keys()) known.ids.set(timeMs, undefined);
    }
  }

  /** @returns a schedule that has not run with its last add for a time after this one. */
  silence(afterMs: number): Violation | undefined {
    const number = this.#known.findIndex(({ isLost, untilMs, periodsMs, last }) => {
      if (isLost || untilMs < Infinity || periodsMs.length === 0) return false;
      return last.timeMs <= afterMs || last.add !== periodsMs.length - 1;
    });
    return number < 0 ? undefined : new Violation("silence", `the schedule ${number} has stopped`);
  }

  /** Unless a fault or a backlog has lasted for a period, each time of all its rules has a run. */
  checkEveryTime(endMs: number): void {
    for (const [number, { fromMs, untilMs, periodsMs, timesMs }] of this.#known.entries()) {
      const periodMs = Math.max(...periodsMs);
      const next = (afterMs: number) => (Math.floor(afterMs / periodMs) + 1) * periodMs;
      const lastMs = Math.min(endMs, untilMs) - this.#periodMs;
      for (let timeMs = next(fromMs + this.#skewMs); timeMs <= lastMs; timeMs += periodMs) {
        if (timesMs.has(timeMs)) continue;
        throw new Violation("every-time", `the schedule ${number} has skipped ${timeMs}`);
      }
    }
  }

  #create(): Known {
    const times = { fromMs: Infinity, untilMs: Infinity, endedAtMs: Infinity };
    const last = { timeMs: 0, add: 0 };
    const known = {
      ...times,
      periodsMs: [],
      ids: new Map(),
      timesMs: new Set<number>(),
      last,
      isLost: false,
    };
    this.#known.push(known);
    return known;
  }
}
