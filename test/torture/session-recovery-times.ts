/**
 * Measures the longest wait of a program after one fault, with 2 fronts and 3 relief processes.
 *
 * Both fronts read some keys all the time, and `web-0` writes them. A wait lasts from the first try
 * of a call to its success. It is measured through the fault and through the recovery from it.
 * `web-1` is the front that has the faults, and its own waits then do not count.
 */
import { setTimeout as delay } from "node:timers/promises";
import { TierProcesses } from "../support/tier-processes.ts";
import { codeOf, idsOf, TierUsers } from "../nightly/sessions/tier-users.ts";

/** The waits after one kind of fault, with one figure for each round. */
export interface FaultWaits {
  readonly fault: string;
  /** 0: calls take no longer than usual. */
  readonly promisedMs: number;
  /** Whether calls may fail. The outcome of a write is unknown if its primary is lost. */
  readonly mayFail: boolean;
  readonly waitsMs: number[];
  /** Of the keys that `web-1` has never read. */
  readonly uncachedWaitsMs: number[];
  /** The calls that have failed in all rounds. */
  errors: number;
}

interface Fault extends Pick<FaultWaits, "fault" | "promisedMs" | "mayFail"> {
  readonly isOfFront: boolean;
  /** @returns a function that ends the fault. */
  readonly begin: (tier: TierProcesses, victim: string) => (() => unknown) | Promise<() => unknown>;
}

function endWith(signal: "SIGKILL" | "SIGTERM"): Fault["begin"] {
  return async (tier, victim) => {
    await tier.end(victim, signal);
    return () => tier.start(victim);
  };
}

const pause: Fault["begin"] = (tier, victim) => tier.pause(victim);

const deafen: Fault["begin"] = (tier, victim) => tier.cut(tier.reliefs, [victim]);

const cutOff: Fault["begin"] = (tier, victim) => {
  const others = [...tier.fronts, ...tier.reliefs];
  const heals = [tier.cut(others, [victim]), tier.cut([victim], others)];
  return () => heals.map((heal) => heal());
};

const ofFront = { isOfFront: true, mayFail: false };
const ofRelief = { isOfFront: false, mayFail: true, promisedMs: 4_000 };

const faults: readonly Fault[] = [
  { ...ofFront, fault: "a front is killed", promisedMs: 1_100, begin: endWith("SIGKILL") },
  { ...ofFront, fault: "a front is paused", promisedMs: 1_100, begin: pause },
  { ...ofFront, fault: "a front sends but does not hear", promisedMs: 2_600, begin: deafen },
  { ...ofFront, fault: "a front stops as planned", promisedMs: 0, begin: endWith("SIGTERM") },
  { ...ofRelief, fault: "a relief pod is killed", begin: endWith("SIGKILL") },
  { ...ofRelief, fault: "a relief pod is paused", begin: pause },
  { ...ofRelief, fault: "a relief pod is cut off", begin: cutOff },
  {
    ...ofRelief,
    fault: "a relief pod stops as planned",
    promisedMs: 600,
    mayFail: false,
    begin: endWith("SIGTERM"),
  },
];

/** With 12 keys, each relief pod is the primary of some. */
const cachedKeys = idsOf("cached", 12);
const uncachedKeys = idsOf("uncached", 6);
/** Between two calls of one key at one front. With more reads than writes, it is mostly cached. */
const gapMs = { read: 20, write: 100 } as const;

/** Calls until it is stopped. */
class Load {
  errors = 0;
  readonly longestMs = { cached: 0, uncached: 0 };
  readonly #loops: Promise<void>[];
  #isStopped = false;

  constructor(users: TierUsers, { isOfFront }: Pick<Fault, "isOfFront">) {
    const writer = users.at("web-0");
    const reader = users.at("web-1");
    this.#loops = [
      ...cachedKeys.flatMap((key) => [
        this.#loop(() => writer.set(key, "value"), gapMs.write, "cached"),
        this.#loop(() => writer.get(key), gapMs.read, "cached"),
        this.#loop(() => reader.get(key), gapMs.read, isOfFront ? undefined : "cached"),
      ]),
      ...uncachedKeys.map((key) =>
        this.#loop(() => writer.set(key, "value"), gapMs.write, "uncached"),
      ),
    ];
  }

  /** Waits until every call that has begun has succeeded. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #loop(call: () => Promise<unknown>, pauseMs: number, group?: "cached" | "uncached") {
    while (!this.#isStopped) {
      const startMs = performance.now();
      while ((await call().catch(codeOf)) === "SESSIONS_AWAY") {
        if (group !== undefined) this.errors += 1;
        if (performance.now() - startMs > 60_000) return void (this.longestMs.cached = Infinity);
      }
      const waitMs = performance.now() - startMs;
      if (group !== undefined) this.longestMs[group] = Math.max(this.longestMs[group], waitMs);
      await delay(pauseMs * (0.5 + Math.random()));
    }
  }
}

/**
 * Runs each fault `rounds` times. A round takes about 70 s. `dist/` must have been built.
 * @throws {Error} when the tier does not recover, or a process crashes.
 */
export async function measureWaits(rounds: number): Promise<FaultWaits[]> {
  const tier = await TierProcesses.start({ fronts: 2, reliefs: 3 });
  const users = new TierUsers(tier);
  try {
    // Cold code is slow.
    await users.write("web-0", [...cachedKeys, ...idsOf("warm", 2_000)]);
    await users.check("web-1", cachedKeys);
    await tier.balanced();
    const results: FaultWaits[] = [];
    for (const { begin, isOfFront, ...promise } of faults) {
      const result: FaultWaits = { ...promise, waitsMs: [], uncachedWaitsMs: [], errors: 0 };
      for (let round = 0; round < rounds; round += 1) {
        const load = new Load(users, { isOfFront });
        await delay(500 + 400 * Math.random());
        const undo = await begin(tier, isOfFront ? "web-1" : `relief-${round % 3}`);
        // If the fault ended sooner, the wait could not exceed the promise.
        await delay(promise.promisedMs + 1_000);
        await undo();
        await tier.ready();
        await tier.balanced();
        await delay(500);
        await load.stop();
        result.waitsMs.push(Math.max(load.longestMs.cached, load.longestMs.uncached));
        result.uncachedWaitsMs.push(load.longestMs.uncached);
        result.errors += load.errors;
      }
      results.push(result);
    }
    if (tier.crashes.length > 0) throw new Error(tier.crashes.join("\n"));
    return results;
  } finally {
    await users.close();
    tier.close();
  }
}
