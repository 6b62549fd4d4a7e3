/**
 * An arm64 processor may delay a plain read until after a later atomic load, so a seqlock could
 * validate data that it has not read yet. No x86 does, so these tests check the order of the
 * operations instead of their result. An atomic store is the barrier (table-memory.ts).
 */
import { expect, onTestFinished, test, vi } from "vitest";
import { controlBytes } from "../../../../../sidecar/sessions/table/sizes.ts";
import { SessionTable, TableMemory } from "../../../../../sidecar/sessions/table/index.ts";
import { tableRig } from "./table-rig.ts";

/** A process with arm64's barriers that reads a table with the session "ann". */
function recordingReader() {
  const { layout, buffer, set, keyOf } = tableRig({ entryCount: 100, entrySizeBytes: 64 });
  set("ann", Uint8Array.of(1, 2, 3));
  const operations: string[] = [];
  const memory = new TableMemory(buffer, { keepsOrder: false });
  const { words } = memory;
  for (const view of ["words", "halves", "bytes", "doubles", "longs"] as const) {
    const get = (target: object, key: string | symbol): unknown => {
      operations.push("read");
      const value = Reflect.get(target, key);
      return typeof value === "function" ? value.bind(target) : value;
    };
    Object.assign(memory, { [view]: new Proxy(memory[view], { get }) });
  }
  const table = new SessionTable({
    memory,
    layout,
    // A read-only process stores nothing, so each atomic store is a barrier.
    slot: -1,
    liveness: { isAlive: () => true },
    clock: { nowMs: () => 0 },
    machineClock: { nowMs: () => 0 },
    allocateSlab: (byteLength) => new Uint8Array(byteLength),
    onCorrupt: () => expect.fail("the table is corrupt"),
  });
  const load = (_array: unknown, word: number): number => {
    const set = (word * 4 - layout.controlsAt) / controlBytes;
    const isLock = Number.isInteger(set) && set >= 0 && set < layout.sets;
    operations.push(isLock ? "lock" : "read");
    return words[word] ?? 0;
  };
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Atomics, "load").mockImplementation(load as never);
  vi.spyOn(Atomics, "store").mockImplementation((() => operations.push("barrier")) as never);
  /** Returns the operations from the first load of a lock word to the last, without repeats. */
  const record = (id: string) => {
    const key = keyOf(id);
    operations.length = 0;
    const value = table.get(key, 0);
    const locked = operations.slice(operations.indexOf("lock"), operations.lastIndexOf("lock") + 1);
    return { value, order: locked.filter((it, at) => it !== "read" || locked[at - 1] !== "read") };
  };
  return record;
}

const seqlockRead = ["lock", "read", "barrier", "lock"];

test("a hit has a barrier between its last read and the second load of the lock word", () => {
  const { value, order } = recordingReader()("ann");
  expect(value).toEqual(Uint8Array.of(1, 2, 3));
  expect(order).toEqual(seqlockRead);
});

test("a miss has that barrier in both sets of its key", () => {
  const { value, order } = recordingReader()("bea");
  expect(value).toBeUndefined();
  expect(order).toEqual([...seqlockRead, ...seqlockRead]);
});
