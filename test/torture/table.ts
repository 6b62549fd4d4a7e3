/**
 * Kills thousands of writers of one table while other processes write and read. All processes pause
 * around each kill, so that the test can count what the killed writer left behind.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { SharedTable } from "../../sidecar/sessions/shm/index.ts";
import { eventually } from "../support/eventually.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { checkedValue } from "./checked-value.ts";
import { LockWatch } from "./lock-watch.ts";
import { hasGroupEnded } from "./process-group.ts";
import type { TurnNews, TableRole } from "./table-process.ts";

/** What came of it. */
export interface TableReport {
  readonly kills: number;
  /** Kills that left a lock behind. */
  readonly killsInside: number;
  /** Locks that they left, and how many were repaired. */
  readonly locksLeft: number;
  readonly repairs: number;
  /** Locks of the dead that an operation did not free, and a process that spun for 2 s of CPU. */
  readonly wedges: number;
  readonly reads: number;
  readonly faults: readonly string[];
  /** Most entries that were gone after one kill. */
  readonly lostByOneKill: number;
  /** What 500 operations of a reader or writer took of the processor at most. */
  readonly busiestMs: number;
  /** Worker threads that were ended in the midst of writes. */
  readonly threadsEnded: number;
}

/** How it is done. */
export interface TableTorture {
  readonly kills: number;
  readonly seed: number;
  /** Each writer sees process ids of its own; needs root. */
  readonly hasOwnPids: boolean;
}

const writers = 4;
const readers = 2;
const keys = 400;
const program = new URL("table-process.ts", import.meta.url).pathname;
const life = { ttlMs: 3_600_000, maxAgeMs: 3_600_000, keepsTtl: false, keepsHardExpiry: false };
const wedgedMs = 2_000;
/** How long worker threads are ended in the midst of writes at last. */
const threadsMs = 3_000;

/** Runs it. Everything that was started has ended and is gone when it returns. */
export async function tortureTable(options: TableTorture): Promise<TableReport> {
  const folder = mkdtempSync("/dev/shm/spillway-torture-");
  try {
    return await new Torture(join(folder, "table"), options).run();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** A process, and whether it has begun. */
interface Started {
  readonly does: TableRole["does"];
  readonly hasChild: boolean;
  readonly process: ChildProcess;
  readonly begun: Promise<unknown>;
}

/** @returns whether there is anybody to get it. */
function signal({ process: { pid } }: Started, name: NodeJS.Signals | 0): boolean {
  try {
    return pid !== undefined && process.kill(-pid, name);
  } catch {
    return false;
  }
}

class Torture {
  readonly #file: string;
  readonly #options: TableTorture;
  readonly #random: SeededRandom;
  readonly #started = new Set<Started>();
  readonly #faults: string[] = [];
  /** Locks that were left at the last look, and may be still. */
  #known: ReadonlySet<string> = new Set();
  #killsInside = 0;
  #locksLeft = 0;
  #wedges = 0;
  #reads = 0;
  #lostByOneKill = 0;
  #busiestMs = 0;
  #threadsEnded = 0;

  constructor(file: string, options: TableTorture) {
    this.#file = file;
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
  }

  async run(): Promise<TableReport> {
    const request = { entryCount: 2 * keys, entrySizeBytes: 1_024 };
    const table = await SharedTable.open({ file: this.#file, request, isCreator: true });
    const locks = new LockWatch(this.#file, statSync(`${this.#file}.1`).size);
    for (let key = 0; key < keys; key += 1) {
      const name = `key-${String(key)}`;
      table.set(name, { ...life, value: checkedValue(name, 0, 100) });
    }
    try {
      for (let count = 0; count < readers; count += 1) this.#start({ does: "read" });
      for (let count = 0; count < writers; count += 1) this.#start({ does: "write" });
      for (let kill = 0; kill < this.#options.kills; kill += 1) {
        await this.#killOne(kill, table, locks);
        if (kill < this.#options.kills - writers) this.#start({ does: "write" });
      }
      // Every set is looked at once more: whatever is locked by the dead is found.
      this.#wedges += this.#freeAll(table, locks);
      const repairs = table.counts.repair;
      await this.#endThreads(table, locks);
      return this.#report(repairs);
    } finally {
      await Promise.all([...this.#started].map((each) => this.#end(each)));
      locks.close();
      await table.close();
    }
  }

  /** One writer is killed while all others stand still. */
  async #killOne(kill: number, table: SharedTable, locks: LockWatch): Promise<void> {
    const [victim] = [...this.#started].filter(({ does }) => does === "write");
    if (victim === undefined) throw new Error("there is no writer to kill");
    await victim.begun;
    await new Promise((resolve) => {
      setTimeout(resolve, this.#random.next() * 8);
    });
    const others = [...this.#started].filter((it) => it !== victim);
    // A child that is stopped while it leaves its parent's group is never woken with it.
    await Promise.all(others.filter(({ hasChild }) => hasChild).map(({ begun }) => begun));
    for (const other of others) signal(other, "SIGSTOP");
    const before = this.#look(table);
    await this.#end(victim);
    const left = locks.left();
    const newCount = left.filter((lock) => !this.#known.has(lock)).length;
    this.#known = new Set(left);
    this.#locksLeft += newCount;
    if (newCount > 0) this.#killsInside += 1;
    // Every other time it is left to those who live.
    if (kill % 2 === 0) {
      // What could not be seen before may have been lost by the kill before this one.
      const after = this.#look(table);
      const lost = before.there.filter((key) => after.gone.includes(key));
      this.#lostByOneKill = Math.max(this.#lostByOneKill, lost.length);
      this.#wedges += this.#freeAll(table, locks);
    }
    for (const other of others) signal(other, "SIGCONT");
  }

  /** Worker threads end in the midst of writes: their slots and locks are free as well. */
  async #endThreads(table: SharedTable, locks: LockWatch): Promise<void> {
    const threads = this.#start({ does: "write", hasThreads: true });
    await threads.begun;
    await new Promise((resolve) => {
      setTimeout(resolve, threadsMs);
    });
    if (!signal(threads, 0)) this.#faults.push("the end of a thread ended its process");
    await this.#end(threads);
    this.#wedges += this.#freeAll(table, locks);
  }

  /** Uses every lock: a miss looks at two sets. @returns how many the dead hold all the same. */
  #freeAll(table: SharedTable, locks: LockWatch): number {
    for (let key = 0; key < 20 * keys; key += 1) table.get(`none-${String(key)}`);
    table.revokeTag("nobody's");
    return locks.left().length;
  }

  /** Reads every key, which frees what the dead hold. Those that are busy are in neither list. */
  #look(table: SharedTable): { readonly there: string[]; readonly gone: string[] } {
    const found = { there: [] as string[], gone: [] as string[] };
    for (let key = 0; key < keys; key += 1) {
      const name = `key-${String(key)}`;
      const value = table.get(name);
      if (value === undefined) found.gone.push(name);
      else if (typeof value === "object") found.there.push(name);
    }
    return found;
  }

  #start(part: Pick<TableRole, "does"> & Partial<TableRole>): Started {
    const role: TableRole = {
      file: this.#file,
      keys,
      seed: Math.floor(this.#random.next() * 2 ** 31),
      hasChild: this.#random.next() < 0.05,
      hasThreads: false,
      ...part,
    };
    const own = [process.execPath, program, JSON.stringify(role)];
    const [command = "", ...rest] = this.#options.hasOwnPids
      ? ["unshare", "--pid", "--fork", "--kill-child", ...own]
      : own;
    const child = spawn(command, rest, {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      // Most of a kill is the start of who comes next.
      env: { ...process.env, NODE_COMPILE_CACHE: `${this.#file}.code` },
      // A group of its own: with its own process ids there are two processes to stop.
      detached: true,
    });
    const { does, hasChild } = role;
    const started: Started = { does, hasChild, process: child, begun: once(child, "message") };
    child.on("message", (news: TurnNews | string) => {
      if (typeof news === "string") {
        if (role.hasThreads) this.#threadsEnded += 1;
        return;
      }
      this.#reads += news.reads;
      this.#faults.push(...news.faults);
      this.#busiestMs = Math.max(this.#busiestMs, news.busyMs);
    });
    this.#started.add(started);
    return started;
  }

  async #end(started: Started): Promise<void> {
    this.#started.delete(started);
    signal(started, "SIGKILL");
    const { pid = 0 } = started.process;
    await eventually(() => !signal(started, 0) || hasGroupEnded(pid), {
      intervalMs: 1,
      what: "the end of a process",
    });
  }

  #report(repairs: number): TableReport {
    return {
      kills: this.#options.kills,
      killsInside: this.#killsInside,
      locksLeft: this.#locksLeft,
      repairs,
      wedges: this.#wedges + (this.#busiestMs > wedgedMs ? 1 : 0),
      reads: this.#reads,
      faults: this.#faults,
      lostByOneKill: this.#lostByOneKill,
      busiestMs: this.#busiestMs,
      threadsEnded: this.#threadsEnded,
    };
  }
}
