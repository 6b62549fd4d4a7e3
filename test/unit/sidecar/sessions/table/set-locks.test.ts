import { expect, test } from "vitest";
import { geometryOf, layoutOf } from "../../../../../sidecar/sessions/table/geometry.ts";
import { control, isLocked, SetLocks } from "../../../../../sidecar/sessions/table/set-locks.ts";
import { TableMemory } from "../../../../../sidecar/sessions/table/table-memory.ts";
import { CrashingMemory, Killed } from "./table-rig.ts";

function locksOf(
  slot: number,
  shared?: TableMemory,
  isAlive: (slot: number) => boolean = () => true,
) {
  const layout = layoutOf(geometryOf({ entryCount: 1, entrySizeBytes: 64 }));
  const memory = shared ?? new TableMemory(new ArrayBuffer(layout.fileBytes));
  let repaired = 0;
  let corruptions = 0;
  let nowMs = 0;
  const asked: number[] = [];
  const locks = new SetLocks({
    memory,
    layout,
    slot,
    liveness: {
      isAlive: (it) => {
        asked.push(it);
        return isAlive(it);
      },
    },
    clock: { nowMs: () => (nowMs += 0.1) },
    onRepaired: () => (repaired += 1),
    onCorrupt: () => (corruptions += 1),
  });
  const counts = { repaired: () => repaired, corruptions: () => corruptions };
  return { memory, locks, line: locks.lineOf(1), asked, ...counts };
}

test("a set's lock is exclusive, and releasing it advances the sequence", () => {
  const { memory, locks, line } = locksOf(254);
  const before = locks.waitForUnlock(line);
  expect(locks.acquire(line)).toBe(true);
  expect(memory.load(line)).toBe((254 << 1) | 1);
  expect(locks.tryAcquire(line)).toBe(false);
  locks.release(line);
  expect(locks.isUnchanged(line, before)).toBe(false);
  expect(locks.waitForUnlock(line)).toBe(1 << 9);
  expect(locks.tryAcquire(line)).toBe(true);
});

test("acquiring a lock that a live process holds fails after a short wait", () => {
  const holder = locksOf(7);
  holder.locks.acquire(holder.line);
  const { locks, line, asked } = locksOf(8, holder.memory);
  expect(locks.acquire(line)).toBe(false);
  expect(isLocked(locks.waitForUnlock(line))).toBe(true);
  expect(new Set(asked)).toEqual(new Set([7]));
});

test("the wait for a lock is bounded even if the lock word keeps changing", () => {
  let looks = 0;
  class Flipping extends TableMemory {
    override load(word: number): number {
      looks += 1;
      if (looks > 100_000) throw new Error("it waits for ever");
      if (looks % 900 === 0) this.words[word] = (looks << 9) | 1;
      return super.load(word);
    }
  }
  const { buffer } = locksOf(7).memory.words;
  const { locks, line, memory } = locksOf(8, new Flipping(buffer));
  memory.setWord(line, 1);
  expect(isLocked(locks.waitForUnlock(line))).toBe(true);
});

test("a dead process's lock is taken over, and its partial write is discarded", () => {
  const gone = locksOf(7);
  gone.locks.acquire(gone.line);
  gone.memory.store(gone.line + control.writing, 3);
  const tags = (gone.line + control.fingerprints) * 2;
  for (const way of [1, 2, 3]) gone.memory.setHalf(tags + way, 99);
  const { locks, line, memory, repaired } = locksOf(8, gone.memory, (slot) => slot !== 7);
  expect(locks.acquire(line)).toBe(true);
  expect([1, 2, 3].map((way) => memory.halves[tags + way])).toEqual([99, 0, 99]);
  expect(memory.load(line + control.writing)).toBe(0);
  expect(repaired()).toBe(1);
});

test("an invalid way in a control word is reported as corruption and changes no entry", () => {
  const gone = locksOf(7);
  gone.locks.acquire(gone.line);
  gone.memory.store(gone.line + control.writing, 1_000_000);
  const before = gone.memory.halves.slice();
  const { locks, line, memory, corruptions } = locksOf(8, gone.memory, () => false);
  expect(locks.acquire(line)).toBe(true);
  expect(corruptions()).toBe(1);
  const changed = [...memory.halves.entries()].filter(([index, half]) => half !== before[index]);
  // The lock and the word itself.
  expect(changed.every(([index]) => index >= line * 2 && index < line * 2 + 4)).toBe(true);
});

test("only one of two repairing processes gets a lock, even if one reuses the dead slot", () => {
  const gone = locksOf(1);
  gone.locks.acquire(gone.line);
  const paused = new CrashingMemory(gone.memory.words.buffer);
  let asked = 0;
  const { locks, line } = locksOf(8, gone.memory, () => {
    asked += 1;
    if (asked > 1) return true;
    // Asked while nobody had the slot. Before the answer is there another process takes the slot,
    // begins to repair and is paused.
    paused.storesLeft = 1;
    expect(() => {
      locksOf(1, paused).locks.repairOwn(0, 10);
    }).toThrow(Killed);
    return false;
  });
  expect(locks.acquire(line)).toBe(false);
  expect(asked).toBeGreaterThan(1);
});

test("the sequence wraps around without affecting the lock bits", () => {
  const { memory, locks, line } = locksOf(1);
  memory.store(line, 0x7fffff << 9);
  expect(locks.acquire(line)).toBe(true);
  locks.release(line);
  expect(memory.load(line)).toBe(0);
});
