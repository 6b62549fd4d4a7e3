/**
 * Commits changes to an LMDB file so that no burst of them fills its volume.
 *
 * LMDB copies each page that it changes. The former page counts as free, but is *held* until one
 * more transaction has committed, and on a disk until the next checkpoint (flushed-file.ts). So
 * each change has a *cost*, an upper estimate of the pages that it copies, and a transaction takes
 * only the changes whose cost fits into the free space that is not held.
 *
 * **Backpressure.** A disk that cannot keep up holds more and more pages. Callers check `canTake`
 * before they accept a change, so that no commit has to wait for the disk. If a commit would still
 * overflow the volume, it reclaims the held pages at once, and only then waits for a flush.
 */
import { rmSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { open, type RootDatabase } from "lmdb";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { CheckedTable, type TableName } from "./checked-table.ts";
import { Checkpoints, markClosed, pageBytes } from "./flushed-file.ts";

const binary = { encoding: "binary", keyEncoding: "binary" } as const;
/** The cost of a transaction without its changes: the roots, and the list of free pages. */
const transactionBytes = 8 * pageBytes;
/**
 * With `flushBytes` held, a checkpoint begins early. The limit is `maxBytes`, or half of the free
 * space. Urgent changes may use `urgentFactor` times as much, and the rest is for terms.
 */
const held = { flushBytes: 32 * 1_048_576, maxBytes: 256 * 1_048_576, urgentFactor: 1.75 } as const;
const tmpfsType = 0x0102_1994;

/** The size of the file plus the free space of its volume, and how much of that is unused. */
export interface Space {
  readonly bytes: number;
  readonly freeBytes: number;
}

/** An open LMDB file. */
export class Transactions {
  readonly #file: string;
  readonly #root: RootDatabase<Buffer, Buffer>;
  readonly #checkpoints: Checkpoints | undefined;
  readonly #tables: CheckedTable[] = [];
  /** It is written only to commit a transaction that has no other change. */
  readonly #scratch: CheckedTable;
  /** The cost of all transactions before the last one. It is the position of a checkpoint. */
  #earlierBytes = 0;
  #lastBytes = 0;
  /** The cost that may be spent before the space is measured again. */
  #budgetBytes = 0;
  /** The limit of the held bytes, when the space was last measured. */
  #limitBytes: number = held.maxBytes;
  /** The size of all tables, cached until the next transaction. */
  #usedBytes: number | undefined;

  /** @param isOnDisk Whether to take checkpoints. @throws LMDB's and the file system's errors. */
  constructor(file: string, clock: Clock, isOnDisk = statfsSync(dirname(file)).type !== tmpfsType) {
    this.#file = file;
    if (!isOnDisk) rmSync(`${file}.checkpoint`, { force: true });
    const unsynced = { overlappingSync: false, noSync: true, pageSize: pageBytes };
    this.#root = open({ path: file, noSubdir: true, maxDbs: 8, ...unsynced, ...binary });
    try {
      this.#checkpoints = isOnDisk ? new Checkpoints(file, this.#root, clock) : undefined;
    } catch (error) {
      void this.#root.close();
      throw error;
    }
    this.#scratch = this.openTable("scratch");
    try {
      writeFileSync(`${file}.ballast`, Buffer.alloc(4 * transactionBytes));
    } catch {
      // The volume is full already, and only an open file can be emptied.
    }
  }

  /** Frees a few pages of a volume that other files have filled, because deletions need some. */
  dropBallast(): void {
    rmSync(`${this.#file}.ballast`, { force: true });
  }

  openTable(name: TableName): CheckedTable {
    const table = new CheckedTable(this.#root.openDB({ name, ...binary }));
    this.#tables.push(table);
    this.#usedBytes = undefined;
    return table;
  }

  /** The damage that a table has found, or the error of a checkpoint that failed. */
  get failure(): { readonly error: unknown } | undefined {
    const error = this.#tables.find(({ damage }) => damage !== undefined)?.damage;
    return error === undefined ? this.#checkpoints?.failure : { error };
  }

  /** The age of the oldest commit that a power cut would undo. Undefined without a disk. */
  get checkpointAgeMs(): number | undefined {
    return this.#checkpoints?.ageMs;
  }

  /**
   * Whether the disk keeps up well enough for one more change. If not, a checkpoint begins.
   * @param acceptedBytes The cost of the changes that were accepted, and are not committed yet.
   */
  canTake(costBytes: number, acceptedBytes: number, isUrgent: boolean): boolean {
    if (this.#checkpoints === undefined) return true;
    // A change of any size must get its turn.
    const allBytes = this.#heldBytes + acceptedBytes + Math.min(costBytes, this.#limitBytes / 2);
    if (allBytes <= this.#limitBytes * (isUrgent ? held.urgentFactor : 1)) return true;
    this.checkpoint();
    return false;
  }

  /**
   * Applies changes in order, in as few transactions as fit. Each change is atomic.
   * @throws LMDB's errors. Only some of the changes may have been committed then.
   */
  commit<Change>(
    changes: readonly Change[],
    costOf: (change: Change) => number,
    apply: (change: Change) => void,
  ): void {
    let batch: Change[] = [];
    let costBytes = transactionBytes;
    for (const change of changes) {
      const moreBytes = costOf(change);
      if (costBytes + moreBytes > this.#budgetBytes) {
        if (batch.length > 0) this.#run(costBytes, () => batch.forEach(apply));
        batch = [];
        costBytes = transactionBytes;
        this.measure();
        if (costBytes + moreBytes > this.#budgetBytes) this.#reclaim();
      }
      batch.push(change);
      costBytes += moreBytes;
    }
    if (batch.length > 0) this.#run(costBytes, () => batch.forEach(apply));
    const flushBytes = Math.min(held.flushBytes, this.#limitBytes / 2);
    if (this.#heldBytes - this.#lastBytes > flushBytes) this.checkpoint();
  }

  measure(): Space {
    const { bavail, bsize } = statfsSync(dirname(this.#file));
    const bytes = statSync(this.#file).size + bavail * bsize;
    this.#usedBytes ??= this.#tables.reduce((sum, it) => sum + usedBytesOf(it), 0);
    const freeBytes = bytes - this.#usedBytes;
    // The margin is for LMDB's own pages, and for the transaction of `#releaseLast`.
    const roomBytes = freeBytes - 4 * transactionBytes;
    this.#budgetBytes = roomBytes - this.#heldBytes;
    this.#limitBytes = Math.max(2 * transactionBytes, Math.min(roomBytes / 2, held.maxBytes));
    return { bytes, freeBytes };
  }

  /** Begins a checkpoint, if anything was committed since the last one. */
  checkpoint(): void {
    if (this.#checkpoints?.isRunning !== false || this.failure !== undefined) return;
    if (this.#lastBytes > this.#limitBytes / 2) this.#releaseLast();
    if (this.#heldBytes > this.#lastBytes) this.#checkpoints.begin(this.#earlierBytes);
  }

  /** Flushes and closes the file. @throws if it cannot be flushed. */
  async close(): Promise<void> {
    try {
      const isDamaged = this.#tables.some(({ damage }) => damage !== undefined);
      if (!isDamaged) this.#checkpoints?.take(this.#earlierBytes);
    } finally {
      const closing = [this.#checkpoints?.close() ?? Promise.resolve(), this.#root.close()];
      markClosed(this.#file, this.failure === undefined);
      await Promise.all(closing);
    }
  }

  get #heldBytes(): number {
    const { position = this.#earlierBytes } = this.#checkpoints ?? {};
    return this.#earlierBytes - position + this.#lastBytes;
  }

  #run(costBytes: number, change: () => void): void {
    this.#usedBytes = undefined;
    this.#root.transactionSync(change);
    this.#checkpoints?.committed();
    // The first transaction must move the position too.
    this.#earlierBytes += this.#lastBytes || 1;
    this.#lastBytes = costBytes;
    this.#budgetBytes -= costBytes;
  }

  #reclaim(): void {
    if (this.#heldBytes <= transactionBytes) return;
    this.#releaseLast();
    this.#checkpoints?.take(this.#earlierBytes);
    this.measure();
  }

  /** Commits one more transaction, so that the next checkpoint frees the pages of the last. */
  #releaseLast(): void {
    const key = Buffer.of(0);
    try {
      this.#run(transactionBytes, () => this.#scratch.put(key, key));
    } catch {
      // Other files have filled the volume. The next change may still fit.
    }
  }
}

/** The size of a database's pages. */
function usedBytesOf({ stats }: CheckedTable): number {
  const names = ["treeBranchPageCount", "treeLeafPageCount", "overflowPages"];
  return pageBytes * names.reduce((sum, name) => sum + (stats.get(name) ?? 0), 0);
}
