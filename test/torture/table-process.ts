/**
 * A process on the table of `npm run torture -- table`: writes or reads without a pause until it
 * is killed. Argument: a `TableRole` as JSON. It tells its parent what it finds.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { flushCompileCache } from "node:module";
import { setImmediate as nextTurn } from "node:timers/promises";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { defaultLifetime } from "../../runtime/pure/session-lifetime.ts";
import { busy } from "../../sidecar/sessions/table/index.ts";
import { SharedTable } from "../../sidecar/sessions/shm/index.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { checkedValue, faultOf } from "./checked-value.ts";

/** What a process does. */
export interface TableRole {
  readonly file: string;
  readonly keys: number;
  readonly seed: number;
  readonly does: "write" | "read";
  /** A child of its own lives on when it is killed, with whatever it inherited. */
  readonly hasChild: boolean;
  /** Worker threads write, and are ended in the midst of it. */
  readonly hasThreads: boolean;
}

/** What a process found in its last turn. */
export interface TurnNews {
  readonly reads: number;
  readonly faults: readonly string[];
  /** What the turn took of the processor: nobody waits long for a lock. */
  readonly busyMs: number;
}

const operationsOfTurn = 500;

/** Tells what a turn of this many operations was like, and begins the next. */
async function endTurn(
  before: NodeJS.CpuUsage,
  found: Omit<TurnNews, "busyMs">,
): Promise<NodeJS.CpuUsage> {
  const { user, system } = process.cpuUsage(before);
  const news: TurnNews = { ...found, busyMs: (user + system) / 1_000 };
  process.send?.(news);
  await nextTurn();
  return process.cpuUsage();
}

async function write({ file, keys, seed }: TableRole): Promise<never> {
  const table = await SharedTable.open({ file });
  const random = new SeededRandom(seed);
  const life = { ttlMs: 3_600_000, maxAgeMs: 3_600_000, keepsTtl: false, keepsHardExpiry: false };
  process.send?.("writes");
  parentPort?.postMessage("writes");
  for (let [count, began] = [1, process.cpuUsage()]; ; count += 1) {
    const key = `key-${String(Math.floor(random.next() * keys))}`;
    const length = 64 + Math.floor(random.next() * 900);
    const tags = count % 4 === 0 ? ["some"] : [];
    table.set(key, { ...life, value: checkedValue(key, count, length), tags });
    if (count % 16 === 0) table.touch(key, 3_000_000 + count, defaultLifetime);
    // Others come and go beside those that are counted.
    const other = `other-${String(count % 50)}`;
    if (count % 8 === 0) table.set(other, { ...life, value: checkedValue(other, count, length) });
    if (count % 24 === 0) table.delete(other);
    if (count % 5_000 === 0) table.revokeTag("nobody's");
    if (count % operationsOfTurn === 0) began = await endTurn(began, { reads: 0, faults: [] });
  }
}

async function read({ file, keys, seed }: TableRole): Promise<never> {
  const table = await SharedTable.open({ file });
  const random = new SeededRandom(seed);
  for (let began = process.cpuUsage(); ;) {
    const faults: string[] = [];
    for (let reads = 0; reads < operationsOfTurn; reads += 1) {
      const key = `key-${String(Math.floor(random.next() * keys))}`;
      const found = table.get(key);
      const fault = found instanceof Uint8Array ? faultOf(key, found) : undefined;
      if (fault !== undefined && found !== busy) faults.push(fault);
    }
    began = await endTurn(began, { reads: operationsOfTurn, faults });
  }
}

/** One thread after the other writes for a moment, and is ended wherever it is. */
async function endThreads(role: TableRole): Promise<never> {
  for (let seed = role.seed; ; seed += 1) {
    const worker = new Worker(new URL(import.meta.url), { workerData: { ...role, seed } });
    // Not before: a thread that is ended while it loads a native module takes its process along.
    await once(worker, "message");
    await new Promise((resolve) => {
      setTimeout(resolve, seed % 16);
    });
    await worker.terminate();
    process.send?.("writes");
  }
}

// Who is killed would not leave it to the next.
flushCompileCache();
const role: TableRole = isMainThread ? JSON.parse(process.argv[2] ?? "{}") : workerData;
if (role.hasChild) spawn("sleep", ["5"], { stdio: "inherit", detached: true }).unref();
if (isMainThread && role.hasThreads) await endThreads(role);
else if (role.does === "write") await write(role);
else await read(role);
