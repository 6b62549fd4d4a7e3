/** A session table in ordinary memory, with simulated processes that can crash at any store. */
import {
  geometryOf,
  layoutOf,
  type TableRequest,
} from "../../../../../sidecar/sessions/table/geometry.ts";
import {
  type NewEntry,
  SessionTable,
} from "../../../../../sidecar/sessions/table/session-table.ts";
import { TableKey } from "../../../../../sidecar/sessions/table/table-key.ts";
import { TableMemory } from "../../../../../sidecar/sessions/table/table-memory.ts";

/** Thrown to simulate the crash of a process. */
export class Killed extends Error {}

/** Bytes that are stored at once. */
const pieceBytes = 8;

/**
 * The header's `frozen`, which a writer loads right after it locks. Only the first access after a
 * store is interrupted, so this load would hide the more useful crash point after the key's lookup.
 */
const frozenWord = 12;

/** Memory that simulates a crash after `storesLeft` stores. A long store counts as several. */
export class CrashingMemory extends TableMemory {
  storesLeft = Number.POSITIVE_INFINITY;
  /** Called when `storesLeft` has reached 0. */
  onCrash = (): void => {
    throw new Killed();
  };

  #before(): void {
    if (this.storesLeft <= 0) this.onCrash();
    this.storesLeft -= 1;
  }

  // Releases come in `finally`: a killed process releases nothing.
  override load(word: number): number {
    if (this.storesLeft <= 0 && word !== frozenWord) this.onCrash();
    return super.load(word);
  }

  override store(word: number, value: number): void {
    this.#before();
    super.store(word, value);
  }

  override storeInOrder(word: number, value: number): void {
    this.#before();
    super.storeInOrder(word, value);
  }

  override compareAndSwap(word: number, expected: number, value: number): boolean {
    this.#before();
    return super.compareAndSwap(word, expected, value);
  }

  override setWord(word: number, value: number): void {
    this.#before();
    super.setWord(word, value);
  }

  override setHalf(half: number, value: number): void {
    this.#before();
    super.setHalf(half, value);
  }

  override setByte(byte: number, value: number): void {
    this.#before();
    super.setByte(byte, value);
  }

  override setDouble(double: number, value: number): void {
    this.#before();
    super.setDouble(double, value);
  }

  override setWords(word: number, source: Int32Array, count: number): void {
    for (let index = 0; index < count; index += 1) this.setWord(word + index, source[index] ?? 0);
  }

  override setBytes(at: number, source: Uint8Array): void {
    for (let index = 0; index < source.length; index += pieceBytes) {
      this.#before();
      super.setBytes(at + index, source.subarray(index, index + pieceBytes));
    }
  }

  override wipe(at: number, length: number): void {
    for (let index = 0; index < length; index += pieceBytes) {
      this.#before();
      super.wipe(at + index, Math.min(pieceBytes, length - index));
    }
  }
}

/** What a table of the rig has. */
export interface RigOptions extends TableRequest {
  /** Of an earlier table of the same size. @default zeros */
  readonly buffer?: ArrayBuffer;
  /** Whether the process of another slot is alive. @default all are */
  readonly isAlive?: (slot: number) => boolean;
  readonly slot?: number;
}

const seed = { low: 11, high: 22 };

/** One process on a table. */
export function tableRig(options: RigOptions) {
  const { slot = 1, isAlive = () => true } = options;
  const layout = layoutOf(geometryOf(options));
  const buffer = options.buffer ?? new ArrayBuffer(layout.fileBytes);
  const memory = new CrashingMemory(buffer);
  let nowMs = 0;
  let corruptions = 0;
  const table = new SessionTable({
    memory,
    layout,
    slot,
    liveness: { isAlive: isAlive },
    // Each reading advances the clock, so that every wait times out.
    clock: { nowMs: () => (nowMs += 0.5) },
    machineClock: { nowMs: () => 0 },
    allocateSlab: (byteLength) => new Uint8Array(byteLength),
    onCorrupt: () => (corruptions += 1),
  });
  const key = new TableKey(seed, layout.sets);
  const keyOf = (text: string): TableKey => {
    key.load(text);
    return key;
  };
  return {
    layout,
    buffer,
    memory,
    table,
    keyOf,
    corruptions: () => corruptions,
    set: (text: string, value: Uint8Array, { expiresAtMs = 1_000, atMs = 0 } = {}) =>
      typeof table.set(keyOf(text), entryOf(value, expiresAtMs), atMs) !== "symbol",
    get: (text: string, atMs = 0) => table.get(keyOf(text), atMs),
    delete: (text: string, atMs = 0) => table.delete(keyOf(text), atMs),
    touch: (text: string, ttlMs: number, atMs = 0) => table.touch(keyOf(text), ttlMs, atMs),
  };
}

/** An entry of this value. */
export function entryOf(value: Uint8Array, expiresAtMs: number): NewEntry {
  return {
    value,
    expiresAtMs,
    hardExpiresAtMs: Number.POSITIVE_INFINITY,
    tags: undefined,
    keepsHardExpiry: false,
  };
}
