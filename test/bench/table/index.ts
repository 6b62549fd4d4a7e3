/**
 * Question: what does a read or a write of a session cost, beside a cache within one process
 * (`lru-cache`, the bare Map), an embedded database (LMDB) and servers behind a unix socket (Redis,
 * memcached)?
 * Method: 100,000 keys of 24 bytes, values of 256; every key is a fresh string, every write has a
 * value of its own and every value is read, as an application does. Rounds alternate between cases
 * and systems, and medians are reported: CPU time for in-process stores, and wall time for servers.
 * The table uses a TTL, a tag and its counters. The overhead of keys, values and calls is measured
 * on a store that does nothing, and is no part of the ratios.
 * Not measured: networks, values of many kilobytes.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type BenchRow, type BenchRun, ratio, summarise } from "../report.ts";
import { missingProgram } from "../work/server.ts";
import { hitRatios } from "./hit-ratio.ts";
import { Keys } from "./keys.ts";
import {
  idleStore,
  type LocalStore,
  lmdbStore,
  lruStore,
  mapStore,
  spillwayStore,
  spillwayStoreAt,
  valueBytes,
} from "./local-stores.ts";
import { memcachedStore, redisStore, type RemoteStore } from "./servers.ts";

const keyCount = 100_000;
/** The system that does nothing. */
const nothing = "none";
const program = fileURLToPath(new URL("./table-process.ts", import.meta.url));

/** `small` must end within 60 s. */
const plans = {
  small: { rounds: 3, operations: 50_000, remote: 300, requests: 200_000 },
  real: { rounds: 9, operations: 300_000, remote: 3_000, requests: 2_000_000 },
} as const;
type Plan = (typeof plans)[keyof typeof plans];

/** Figures by case and system. */
class Figures {
  readonly #values = new Map<string, number[]>();

  add(name: string, system: string, value: number): void {
    const key = `${name}|${system}`;
    this.#values.set(key, [...(this.#values.get(key) ?? []), value]);
  }

  rows(unit = "ns"): BenchRow[] {
    return [...this.#values].map(([key, values]) => {
      const [name = "", system = ""] = key.split("|");
      return summarise({ case: name, system, unit }, values);
    });
  }
}

/** A part of the benchmark. */
interface Part {
  /** Visits its cases and systems once. */
  readonly round: (figures: Figures) => void | Promise<void>;
  readonly end: () => Promise<void>;
}

/** Runs the benchmark. */
export const runBench: BenchRun = async (size, progress) => {
  const plan = plans[size];
  const keys = new Keys(keyCount);
  const parts = [
    await localPart(keys, plan),
    await serverPart(keys, plan, progress),
    await processPart(plan),
  ];
  const figures = new Figures();
  for (let round = 0; round <= plan.rounds; round += 1) {
    progress(round === 0 ? "warms up" : `round ${String(round)} of ${String(plan.rounds)}`);
    for (const part of parts) await part.round(round === 0 ? new Figures() : figures);
  }
  for (const part of parts) await part.end();
  progress("hit ratios");
  const plain = await hitRatios(plan.requests, 0);
  const scanned = await hitRatios(plan.requests, 1_000);
  const hits = [
    { name: "hit ratio at 10 % of the keys, zipf", ...plain },
    { name: "the same with scans between", ...scanned },
  ].flatMap(({ name, table, lru }) => [
    summarise({ case: name, system: "spillway", unit: "%" }, [table]),
    summarise({ case: name, system: "exact LRU", unit: "%" }, [lru]),
  ]);
  const opening = await measureOpening(plan.rounds);
  const rows = [...figures.rows(), ...hits, await shareKept(), ...opening];
  return { rows, ratios: ratiosOf(rows) };
};

/** What answers at once. */
async function localPart(keys: Keys, { operations }: Plan): Promise<Part> {
  const stores: Readonly<Record<string, LocalStore>> = {
    [nothing]: idleStore(),
    spillway: await spillwayStore(keyCount),
    "lru-cache": lruStore(keyCount),
    map: mapStore(),
    lmdb: lmdbStore(),
  };
  const template = Buffer.alloc(valueBytes, 1);
  // A cache that keeps what it is given needs one for each entry.
  const value = (): Buffer => Buffer.from(template);
  const orders = { zipf: keys.zipf(operations), uniform: keys.uniform(operations) };
  const same = Array.from({ length: keyCount }, (_, key) => keys.fresh(key));
  for (const store of Object.values(stores)) for (const key of same) store.set(key, value());
  let read = 0;
  const get = (store: LocalStore, key: string): void => {
    const found = store.get(key);
    read += found === undefined ? 1 : (found[0] ?? 0) + (found[valueBytes - 1] ?? 0);
  };
  let made = 0;
  const getFresh = (store: LocalStore) => (key: number) => {
    get(store, keys.fresh(key));
  };
  const mixed = (store: LocalStore) => (key: number, index: number) => {
    if (index % 10 === 0) store.set(keys.fresh(key), value());
    else get(store, keys.fresh(key));
  };
  const cases: Readonly<
    Record<string, (store: LocalStore) => (key: number, index: number) => void>
  > = {
    "get hit, uniform": getFresh,
    "get hit, zipf": getFresh,
    "get hit, the same string object": (store) => (key) => {
      get(store, same[key] ?? "");
    },
    "get miss": (store) => (key) => {
      get(store, `x${keys.fresh(key).slice(1)}`);
    },
    "set, mostly overwriting, zipf": (store) => (key) => {
      store.set(keys.fresh(key), value());
    },
    "90 % get, 10 % set, uniform": mixed,
    "90 % get, 10 % set, zipf": mixed,
    "insert that evicts": (store) => () => {
      store.set(`new-${(made++).toString(36).padStart(20, "0")}`, value());
    },
  };
  return {
    round: (figures) => {
      for (const [name, act] of Object.entries(cases)) {
        const order = name.includes("uniform") ? orders.uniform : orders.zipf;
        for (const [system, store] of Object.entries(stores)) {
          const isUnbounded = system === "map" || system === "lmdb";
          if (name === "insert that evicts" && isUnbounded) continue;
          figures.add(name, system, time(slowed(order, system), act(store)));
        }
      }
      // What inserts drove out comes back.
      for (const name of ["spillway", "lru-cache"] as const) {
        for (const key of same) stores[name]?.set(key, value());
      }
    },
    end: async () => {
      if (read === 0) throw new Error("no value was read");
      for (const store of Object.values(stores)) await store.close();
    },
  };
}

/** A write to LMDB takes twenty times as long as the others. */
function slowed(order: Uint32Array, system: string): Uint32Array {
  return system === "lmdb" ? order.subarray(0, order.length / 20) : order;
}

/** @returns ns of this thread's processor for each. */
function time(order: Uint32Array, act: (key: number, index: number) => void): number {
  const before = process.threadCpuUsage();
  for (let index = 0; index < order.length; index += 1) act(order[index] ?? 0, index);
  const { user, system } = process.threadCpuUsage(before);
  return ((user + system) * 1_000) / order.length;
}

/** What a server answers. */
async function serverPart(
  keys: Keys,
  { remote }: Plan,
  progress: (line: string) => void,
): Promise<Part> {
  const starts = { "redis-server": redisStore, memcached: memcachedStore };
  const stores: [string, RemoteStore][] = [];
  for (const [program, start] of Object.entries(starts)) {
    const missing = missingProgram(program);
    if (missing === undefined) stores.push([program, await start()]);
    else progress(`${program} is left out: ${missing}`);
  }
  const value = Buffer.alloc(valueBytes, 1);
  const order = keys.zipf(remote);
  return {
    round: async (figures) => {
      for (const [name, store] of stores) {
        const acts = {
          "set, over a unix socket": (key: string) => store.set(key, value),
          "get hit, over a unix socket": (key: string) => store.get(key),
        };
        for (const [act, call] of Object.entries(acts)) {
          const beganMs = performance.now();
          for (const key of order) await call(keys.fresh(key));
          figures.add(act, name, ((performance.now() - beganMs) * 1e6) / order.length);
        }
      }
    },
    end: async () => {
      for (const [, store] of stores) store.close();
    },
  };
}

/**
 * What an operation takes of the processor when one process works, and when two do: on one table,
 * and each on its own, which tells what the machine makes of two that share nothing.
 */
async function processPart({ operations }: Plan): Promise<Part> {
  const folder = mkdtempSync("/dev/shm/spillway-bench-");
  const start = async (name: string): Promise<ChildProcess> => {
    const given = [`${folder}/${name}`, String(keyCount), String(operations)];
    const child = spawn(process.execPath, [program, ...given], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    await once(child, "message");
    return child;
  };
  const first = await start("one");
  const second = await start("one");
  const apart = await start("other");
  const run = async (does: "get" | "set", all: readonly ChildProcess[]): Promise<number> => {
    const answers = all.map((child) => once(child, "message"));
    for (const child of all) child.send(does);
    const each = (await Promise.all(answers)).map(([ns]) => Number(ns));
    return each.reduce((sum, ns) => sum + ns, 0) / each.length;
  };
  return {
    round: async (figures) => {
      for (const does of ["set", "get"] as const) {
        const name = `${does}, zipf, by`;
        figures.add(`${name} one process`, "spillway", await run(does, [first]));
        figures.add(`${name} two at once`, "spillway", await run(does, [first, second]));
        const alone = await run(does, [first, apart]);
        figures.add(`${name} two at once, each on its own table`, "spillway", alone);
      }
    },
    end: async () => {
      const children = [first, second, apart];
      for (const child of children) child.disconnect();
      await Promise.all(children.map((child) => once(child, "exit")));
      rmSync(folder, { recursive: true });
    },
  };
}

/** Of as many distinct keys as the table is for. */
async function shareKept(): Promise<BenchRow> {
  const store = await spillwayStore(keyCount);
  const keys = new Keys(keyCount);
  const value = Buffer.alloc(valueBytes);
  for (let key = 0; key < keyCount; key += 1) store.set(keys.fresh(key), value);
  let kept = 0;
  for (let key = 0; key < keyCount; key += 1) if (store.get(keys.fresh(key))) kept += 1;
  await store.close();
  return summarise({ case: "distinct keys kept", system: "spillway", unit: "%" }, [
    (100 * kept) / keyCount,
  ]);
}

/** How long it takes to make a table, and to attach to one that is there. */
async function measureOpening(rounds: number): Promise<BenchRow[]> {
  const figures = new Figures();
  for (let round = 0; round < rounds; round += 1) {
    const folder = mkdtempSync("/dev/shm/spillway-bench-");
    const open = async (name: string): Promise<LocalStore> => {
      const beganMs = performance.now();
      const store = await spillwayStoreAt(`${folder}/table`, keyCount);
      figures.add(name, "spillway", performance.now() - beganMs);
      return store;
    };
    const maker = await open("make a table of 40 MB");
    await (await open("attach to it")).close();
    await maker.close();
    rmSync(folder, { recursive: true });
  }
  return figures.rows("ms");
}

function ratiosOf(rows: readonly BenchRow[]) {
  const of = (name: string, system = "spillway"): number =>
    rows.find((row) => row.case === name && row.system === system)?.median ?? Number.NaN;
  const net = (name: string, system?: string): number => of(name, system) - of(name, nothing);
  const toLru = (name: string): number => net(name) / net(name, "lru-cache");
  const ten = "hit ratio at 10 % of the keys, zipf";
  const redis = of("get hit, over a unix socket", "redis-server");
  return [
    ratio("get hit, zipf ÷ lru-cache", toLru("get hit, zipf"), "<= 1.3"),
    ratio("get hit, uniform ÷ lru-cache", toLru("get hit, uniform"), "<= 1.3"),
    ratio("LMDB ÷ get hit, zipf", net("get hit, zipf", "lmdb") / net("get hit, zipf"), ">= 2"),
    ...(Number.isNaN(redis)
      ? []
      : [ratio("Redis over a unix socket ÷ get hit, zipf", redis / net("get hit, zipf"), ">= 80")]),
    ratio("get miss ÷ lru-cache", toLru("get miss"), "<= 2"),
    ratio("insert that evicts ÷ lru-cache", toLru("insert that evicts"), "<= 1.2"),
    ratio("set, zipf ÷ lru-cache", toLru("set, mostly overwriting, zipf"), "<= 2.5"),
    ratio(
      "set by two processes ÷ by one",
      of("set, zipf, by two at once") / of("set, zipf, by one process"),
      "<= 1.2",
    ),
    ratio(
      "get by two processes ÷ by one",
      of("get, zipf, by two at once") / of("get, zipf, by one process"),
      "<= 1.2",
    ),
    ratio("distinct keys kept, %", of("distinct keys kept"), ">= 99.99"),
    ratio("hit ratio ÷ exact LRU", of(ten) / of(ten, "exact LRU"), ">= 1"),
  ];
}
