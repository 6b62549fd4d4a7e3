import { describe, expect, test } from "vitest";
import { busy, full, revoked } from "../../../../../sidecar/sessions/table/session-table.ts";
import { compareStamps, noStamp, type Stamp } from "../../../../../runtime/pure/stamp.ts";
import { entryOf, tableRig } from "./table-rig.ts";

const text = (value: string) => Uint8Array.from(value, (it) => it.charCodeAt(0));

describe("an entry", () => {
  test.each([0, 1, 7, 8, 500, 513, 9_000])("of %d bytes is read back intact", (length) => {
    const rig = tableRig({ entryCount: 10, entrySizeBytes: 10_000 });
    const value = Uint8Array.from({ length }, (_, index) => index % 251);
    for (const name of ["a", "bb", "ccc"]) {
      rig.set(name, value);
      expect(rig.get(name)).toEqual(value);
      expect(rig.table.get(rig.keyOf(name), 0, true)).toEqual(value);
    }
  });

  test("is read as a copy, or as a view that the next read overwrites", () => {
    const rig = tableRig({ entryCount: 10, entrySizeBytes: 128 });
    rig.set("ann", text("one"));
    const copy = rig.get("ann");
    const view = rig.table.get(rig.keyOf("ann"), 0, true);
    rig.set("ann", text("two"));
    expect([copy, view]).toEqual([text("one"), text("one")]);
    expect(rig.table.get(rig.keyOf("ann"), 0, true)).toBe(view);
    expect([copy, view]).toEqual([text("one"), text("two")]);
  });

  test("leaves no byte of its value behind when it is deleted", () => {
    const rig = tableRig({ entryCount: 10, entrySizeBytes: 128 });
    rig.set("ann", new Uint8Array(60).fill(0xab));
    rig.delete("ann");
    expect(new Uint8Array(rig.buffer).includes(0xab)).toBe(false);
  });

  test("that does not fit is refused with both sizes", () => {
    const rig = tableRig({ entryCount: 10, entrySizeBytes: 128 });
    expect(rig.set("ann", new Uint8Array(93))).toBe(true);
    expect(() => rig.set("ann", new Uint8Array(94))).toThrow(/97 bytes.* 96 /);
  });
});

test("is rarely evicted when the table is filled to its nominal capacity", () => {
  const entryCount = 100_000;
  const rig = tableRig({ entryCount, entrySizeBytes: 64 });
  const value = new Uint8Array(1);
  for (let n = 0; n < entryCount; n += 1) rig.set(`session-${n}`, value);
  expect(rig.table.counters.total.evict).toBeLessThanOrEqual(10);
});

test("a full table evicts entries for new ones, but not those that are being read", () => {
  const rig = tableRig({ entryCount: 100, entrySizeBytes: 64 });
  rig.set("read", text("r"));
  for (let n = 0; n < 1_000; n += 1) {
    rig.set(`new-${n}`, text("x"));
    expect(rig.get("read")).toEqual(text("r"));
  }
  expect(rig.table.counters.total.evict).toBeGreaterThan(800);
});

describe("a version", () => {
  const write = (rig: ReturnType<typeof tableRig>, name: string, atMs = 5): Stamp =>
    rig.table.set(rig.keyOf(name), entryOf(text("x"), 1_000), atMs) as Stamp;

  test("is higher than all earlier versions of its key, whatever the writer or clock", () => {
    const one = tableRig({ entryCount: 10, entrySizeBytes: 128 });
    const other = tableRig({ entryCount: 10, entrySizeBytes: 128, buffer: one.buffer, slot: 2 });
    const versions = [write(one, "ann", 100), write(other, "ann", 50), write(one, "ann", 100)];
    one.delete("ann", 50);
    versions.push(write(other, "ann", 1));
    for (const [index, version] of versions.entries()) {
      const before = versions[index - 1] ?? noStamp;
      expect(compareStamps(version, before)).toBeGreaterThan(0);
    }
  });
});

test("a revoked id stays revoked until its session would have expired", () => {
  const rig = tableRig({ entryCount: 10, entrySizeBytes: 64 });
  const entry = { ...entryOf(text("x"), 900), hardExpiresAtMs: 900 };
  rig.table.set(rig.keyOf("ann"), entry, 0);
  rig.table.revoke(rig.keyOf("ann"), 100, 0);
  expect(rig.get("ann", 899)).toBe(revoked);
  expect(rig.set("ann", text("y"), { atMs: 899 })).toBe(false);
  expect(rig.set("ann", text("y"), { atMs: 900 })).toBe(true);
});

test("a set locked by a live process returns busy, not a miss", () => {
  const one = tableRig({ entryCount: 10, entrySizeBytes: 64 });
  one.set("ann", text("a"));
  const other = tableRig({ entryCount: 10, entrySizeBytes: 64, buffer: one.buffer, slot: 2 });
  one.memory.storesLeft = 1;
  expect(() => one.set("ann", text("b"))).toThrow();
  expect(other.get("ann")).toBe(busy);
  expect(other.set("ann", text("c"))).toBe(false);
  expect(other.delete("ann")).toBe(busy);
});

test("a revoked id is not evicted by new sessions", () => {
  const rig = tableRig({ entryCount: 100, entrySizeBytes: 64 });
  rig.set("ann", text("a"));
  rig.table.revoke(rig.keyOf("ann"), 1_000, 0);
  for (let n = 0; n < 1_000; n += 1) rig.set(`new-${String(n)}`, text("x"));
  expect(rig.get("ann")).toBe(revoked);
});

test("revoking unknown ids does not evict existing sessions", () => {
  const rig = tableRig({ entryCount: 200, entrySizeBytes: 128 });
  const names = Array.from({ length: 100 }, (_, n) => `user-${String(n)}`);
  for (const name of names) rig.set(name, new Uint8Array(1));
  const outcomes = Array.from({ length: 5_000 }, (_, n) =>
    rig.table.revoke(rig.keyOf(`made-up-${String(n)}`), 1_000, 0),
  );
  expect(outcomes).toContain(full);
  expect(names.filter((name) => rig.get(name) === undefined)).toEqual([]);
  expect(rig.table.revoke(rig.keyOf("user-1"), 1_000, 0)).toBeTypeOf("number");
});
