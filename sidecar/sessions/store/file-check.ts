/**
 * Checks an LMDB file before it is opened. LMDB maps the file and trusts its pages, so a truncated
 * file or a damaged page would end the process with a signal, at every start. This reads the newest
 * snapshot without LMDB, and checks its trees, its list of free pages, and the checksums of
 * checked-table.ts.
 *
 * The offsets are those of the structs in LMDB's mdb.c, on a little-endian host with 64 bits.
 */
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { checkedValue, DamagedFileError, tableNames } from "./checked-table.ts";
import { pageBytes } from "./flushed-file.ts";

const page = { number: 0, txn: 8, flags: 18, lower: 20, upper: 22, headerBytes: 24 } as const;
const meta = { magic: 24, freeDb: 48, mainDb: 96, lastPage: 144, txn: 152 } as const;
const db = { flags: 4, depth: 6, entries: 32, root: 40, bytes: 48 } as const;
const node = { flags: 4, keyBytes: 6, headerBytes: 8 } as const;
const overflow = { first: 0, pages: 16, pagesInHeader: 20 } as const;
const pageKind = { branch: 1, leaf: 2, overflow: 4, meta: 8 } as const;
const nodeKind = { plain: 0, overflow: 1, table: 2 } as const;
const magic = 0xbeef_c0de;
const maxDepth = 32;
/** A step takes about 10 ms if the kernel has the pages. */
const pagesPerStep = 512;

/** The state of the walk through one tree. */
interface Walk {
  readonly tree: "free" | "main" | "table";
  entries: number;
  lastKey: Buffer | undefined;
  /** The next key may equal a key of a branch. */
  isAfterBranch: boolean;
}

/**
 * Yields between its steps, so that the caller can serve the event loop. A missing file is intact.
 * @throws {DamagedFileError} and the file system's errors.
 */
export function* checkFile(file: string): Generator<void, void> {
  if (!existsSync(file)) return;
  const fd = openSync(file, "r");
  try {
    yield* new Snapshot(fd).check();
  } catch (error) {
    throw error instanceof RangeError ? new DamagedFileError("a page has a wrong offset") : error;
  } finally {
    closeSync(fd);
  }
}

function ensure(isTrue: boolean, finding: string): asserts isTrue {
  if (!isTrue) throw new DamagedFileError(finding);
}

function u64(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32;
}

class Snapshot {
  readonly #fd: number;
  readonly #meta: Buffer;
  readonly #tables: Buffer[] = [];
  readonly #freeLists: Buffer[] = [];
  /** 1 for each page of a tree. */
  readonly #isUsed: Uint8Array;
  #pagesInStep = 0;

  constructor(fd: number) {
    this.#fd = fd;
    const one = this.#read(0, 1);
    const other = this.#read(1, 1);
    for (const it of [one, other]) {
      const isMeta = it[page.flags] === pageKind.meta && it.readUInt32LE(meta.magic) === magic;
      ensure(isMeta, "it does not begin like a store");
    }
    this.#meta = u64(one, meta.txn) < u64(other, meta.txn) ? other : one;
    this.#isUsed = new Uint8Array(u64(this.#meta, meta.lastPage) + 1).fill(1, 0, 2);
  }

  *check(): Generator<void, void> {
    yield* this.#checkTree("free", this.#meta.subarray(meta.freeDb));
    yield* this.#checkTree("main", this.#meta.subarray(meta.mainDb));
    for (const table of this.#tables) yield* this.#checkTree("table", table);
    for (const list of this.#freeLists) this.#checkFreeList(list);
  }

  /** A list has a count, then page numbers. A negative number is the length of the next run. */
  #checkFreeList(list: Buffer): void {
    const count = u64(list, 0);
    for (let index = 1; index <= count; index += 1) {
      const entry = Number(list.readBigInt64LE(8 * index));
      if (entry === 0) continue;
      if (entry < 0) index += 1;
      const first = u64(list, 8 * index);
      const length = Math.max(1, -entry);
      const pages = this.#isUsed.subarray(first, first + length);
      ensure(pages.length === length && !pages.includes(1), "a page is both used and free");
    }
  }

  *#checkTree(tree: Walk["tree"], header: Buffer): Generator<void, void> {
    const walk: Walk = { tree, entries: 0, lastKey: undefined, isAfterBranch: false };
    const depth = header.readUInt16LE(db.depth);
    const isEmpty = header.readBigInt64LE(db.root) === -1n;
    ensure(depth <= maxDepth && isEmpty === (depth === 0), "a tree has a wrong depth");
    if (!isEmpty) yield* this.#checkPage(walk, u64(header, db.root), depth);
    ensure(walk.entries === u64(header, db.entries), "entries are missing");
  }

  *#checkPage(walk: Walk, number: number, depth: number): Generator<void, void> {
    if (this.#pagesInStep >= pagesPerStep) {
      this.#pagesInStep = 0;
      yield;
    }
    const bytes = this.#page(number, depth > 1 ? pageKind.branch : pageKind.leaf, 1);
    const lower = bytes.readUInt16LE(page.lower);
    const upper = bytes.readUInt16LE(page.upper);
    const body = bytes.subarray(page.headerBytes);
    const offsets = Array.from({ length: lower / 2 }, (_, index) => body.readUInt16LE(2 * index));
    ensure(lower % 2 === 0 && upper === Math.min(...offsets), "a page has a wrong offset");
    for (const [index, at] of offsets.entries()) {
      const valueAt = at + node.headerBytes + body.readUInt16LE(at + node.keyBytes);
      const key = body.subarray(at + node.headerBytes, valueAt);
      // The first key of a branch is unused, and the keys of the free list are numbers.
      if (walk.tree !== "free" && (depth === 1 || index > 0)) follow(walk, key, depth > 1);
      if (depth > 1) yield* this.#checkPage(walk, body.readUIntLE(at, 6), depth - 1);
      else {
        const kind = body.readUInt16LE(at + node.flags);
        const value = this.#valueOf(kind, body.subarray(valueAt), body.readUInt32LE(at));
        this.#checkEntry(walk, kind, key, value);
      }
    }
  }

  #valueOf(kind: number, inPage: Buffer, sizeBytes: number): Buffer {
    let bytes = inPage;
    if (kind === nodeKind.overflow) {
      const count = u64(inPage, overflow.pages);
      const pages = this.#page(u64(inPage, overflow.first), pageKind.overflow, count);
      ensure(pages.readUInt32LE(overflow.pagesInHeader) === count, "a page has a wrong header");
      bytes = pages.subarray(page.headerBytes);
    }
    ensure(sizeBytes <= bytes.length, "a value has a wrong size");
    return bytes.subarray(0, sizeBytes);
  }

  #checkEntry(walk: Walk, kind: number, key: Buffer, value: Buffer): void {
    walk.entries += 1;
    if (walk.tree === "main") {
      // LMDB would create an empty table in place of one whose name is damaged.
      const isKnown = tableNames.some((it) => `${it}\0` === key.toString("latin1"));
      const isTable = kind === nodeKind.table && value.length === db.bytes;
      ensure(isKnown && isTable && value.readUInt16LE(db.flags) === 0, "a table is unknown");
      this.#tables.push(value);
      return;
    }
    ensure(kind === nodeKind.plain || kind === nodeKind.overflow, "an entry has unknown flags");
    if (walk.tree === "table") {
      ensure(checkedValue(key, value) !== undefined, "an entry has a wrong checksum");
      return;
    }
    ensure(key.length === 8, "a list of free pages has a wrong key");
    this.#freeLists.push(value);
  }

  #page(number: number, kind: number, count: number): Buffer {
    ensure(number + count <= this.#isUsed.length, "a page has a wrong number");
    this.#isUsed.fill(1, number, number + count);
    const bytes = this.#read(number, count);
    const isOfSnapshot = u64(bytes, page.txn) <= u64(this.#meta, meta.txn);
    const isOfKind = bytes.readUInt16LE(page.flags) === kind;
    ensure(
      u64(bytes, page.number) === number && isOfKind && isOfSnapshot,
      "a page has a wrong header",
    );
    return bytes;
  }

  #read(number: number, count: number): Buffer {
    const bytes = Buffer.allocUnsafe(count * pageBytes);
    const readBytes = readSync(this.#fd, bytes, 0, bytes.length, number * pageBytes);
    ensure(readBytes === bytes.length, "it is truncated");
    this.#pagesInStep += count;
    return bytes;
  }
}

/** The keys of branches and leaves must ascend together, or a search would miss entries. */
function follow(walk: Walk, key: Buffer, isOfBranch: boolean): void {
  const order = walk.lastKey?.compare(key) ?? -1;
  ensure(order < 0 || (order === 0 && walk.isAfterBranch), "a key is not in its place");
  walk.lastKey = key;
  walk.isAfterBranch = isOfBranch;
}
