import { describe, expect, test } from "vitest";
import { noStamp, stampAfter } from "../../../../../runtime/pure/stamp.ts";
import { full, revoked } from "../../../../../sidecar/sessions/table/session-table.ts";
import { counterBytes } from "../../../../../sidecar/sessions/table/sizes.ts";
import { TableKey } from "../../../../../sidecar/sessions/table/table-key.ts";
import { entryOf, Killed, tableRig } from "./table-rig.ts";

type Rig = ReturnType<typeof tableRig>;
const hourMs = 3_600_000;

function tagOf(rig: Rig, text: string) {
  const key = new TableKey({ low: 11, high: 22 }, rig.layout.sets);
  key.load(text);
  return key.asTag;
}

/** Writes an entry with one tag or two. */
function write(
  rig: Rig,
  name: string,
  tags: readonly string[],
  { atMs = 0, endMs = 1e9 } = {},
): void {
  const entry = { ...entryOf(new Uint8Array(1), endMs), hardExpiresAtMs: endMs };
  rig.table.set(rig.keyOf(name), { ...entry, tags: tags.map((tag) => tagOf(rig, tag)) }, atMs);
}

const shape = { entryCount: 100, entrySizeBytes: 128 };

describe("a revoked tag", () => {
  test("invalidates earlier entries of every process, but not later ones", () => {
    const one = tableRig(shape);
    const other = tableRig({ ...shape, slot: 2, buffer: one.buffer });
    write(one, "a", ["ann"], { atMs: 5 });
    write(other, "b", ["x", "ann"], { atMs: 5 });
    write(other, "c", ["bea"], { atMs: 5 });
    one.table.revokeTag(tagOf(one, "ann"), 5);
    expect(["a", "b", "c"].map((name) => other.get(name, 5) !== undefined)).toEqual([
      false,
      false,
      true,
    ]);
    // In the same millisecond, by who has revoked nothing.
    write(other, "a", ["ann"], { atMs: 5 });
    expect(one.get("a", 5)).toBeDefined();
  });

  test("covers entries written before the clock went back", () => {
    const rig = tableRig(shape);
    const other = tableRig({ ...shape, slot: 2, buffer: rig.buffer });
    write(other, "a", ["ann"], { atMs: 9_000 });
    rig.table.revokeTag(tagOf(rig, "ann"), 1_000);
    expect(rig.get("a", 1_000)).toBeUndefined();
  });

  test.each([Number.NaN, 1e300, 2 ** 48])(
    "gets a valid time and spares later sessions if a stored time is corrupt: %d",
    (stored) => {
      const rig = tableRig(shape);
      const lastWriteOfSlot9 = (rig.layout.countersAt + 9 * counterBytes) / 8 + 14;
      const lastRevocation = 16;
      for (const double of [lastWriteOfSlot9, lastRevocation]) rig.memory.setDouble(double, stored);
      write(rig, "a", ["ann"], { atMs: 5 });
      expect(rig.table.revokeTag(tagOf(rig, "ann"), 6)).toBe(6);
      expect(rig.get("a", 6)).toBeUndefined();
      write(rig, "a", ["ann"], { atMs: 7 });
      expect(rig.get("a", 7)).toBeDefined();
    },
  );

  test("covers entries written after a corrupt version", () => {
    const rig = tableRig(shape);
    write(rig, "a", ["ann"], { atMs: 5 });
    const at = rig.memory.words.indexOf(5 << 16);
    rig.memory.setWord(at + 1, -1);
    write(rig, "a", ["ann"], { atMs: 6 });
    write(rig, "b", ["ann"], { atMs: 6 });
    rig.table.revokeTag(tagOf(rig, "ann"), 7);
    expect([rig.get("a", 7), rig.get("b", 7)]).toEqual([undefined, undefined]);
  });

  test("covers entries of the slot's previous process after the clock went back", () => {
    const before = tableRig({ ...shape, slot: 2 });
    write(before, "a", ["ann"], { atMs: 9_000 });
    const after = tableRig({ ...shape, slot: 2, buffer: before.buffer });
    write(after, "b", ["ann"], { atMs: 1_000 });
    const rig = tableRig({ ...shape, buffer: before.buffer });
    rig.table.revokeTag(tagOf(rig, "ann"), 1_000);
    expect([rig.get("a", 1_000), rig.get("b", 1_000)]).toEqual([undefined, undefined]);
  });

  test("is retained for the longest lifetime of an entry", () => {
    const rig = tableRig(shape);
    write(rig, "long", ["ann"], { atMs: 0, endMs: 50 * hourMs });
    rig.table.revokeTag(tagOf(rig, "ann"), 1);
    expect(rig.table.revocations.count(49 * hourMs)).toBe(1);
    expect(rig.table.revocations.count(51 * hourMs)).toBe(0);
    expect(rig.get("long", 49 * hourMs)).toBeUndefined();
  });

  test("is retained forever if an entry never expires", () => {
    const rig = tableRig(shape);
    write(rig, "endless", ["ann"], { endMs: Number.NaN });
    rig.table.revokeTag(tagOf(rig, "ann"), 1);
    expect(rig.table.revocations.count(1e6 * hourMs)).toBe(1);
  });
});

test("falls back to a scan when the revocation list is full, and evicts no other tag", () => {
  const rig = tableRig(shape);
  write(rig, "first", ["tag-0"], { atMs: 0 });
  const { revocationSets } = rig.layout;
  let told = 0;
  for (let tag = 0; tag < revocationSets * 8 * 2; tag += 1) {
    write(rig, "entry", [`tag-${String(tag)}`], { atMs: 1 });
    if (rig.table.revokeTag(tagOf(rig, `tag-${String(tag)}`), 1) === full) told += 1;
    expect(rig.get("entry", 1)).toBeUndefined();
  }
  // All sets could be looked at.
  expect(told).toBe(0);
  expect(rig.table.revocations.count(1)).toBeLessThanOrEqual(revocationSets * 8);
  expect(rig.get("first", 1)).toBeUndefined();
});

describe("a tag is not inherited across its revocation", () => {
  function isRefused(rig: Rig, ancestorMs: number, nowMs: number): boolean {
    const tag = tagOf(rig, "ann");
    const inherits = [{ tag, version: stampAfter(ancestorMs, noStamp) }];
    const entry = { ...entryOf(new Uint8Array(1), 1e9), tags: [tag], inherits };
    return rig.table.set(rig.keyOf("successor"), entry, nowMs) === revoked;
  }

  function fillRows(rig: Rig, atMs: number): void {
    write(rig, "other", ["bea"], { atMs });
    for (let tag = 0; rig.table.revocations.count(atMs) < 8 * rig.layout.revocationSets; tag += 1) {
      // The low byte keeps these tags away from the watermark of Ann.
      const { low, high } = tagOf(rig, `tag-${String(tag)}`);
      const other = { low, high: (high & ~0xff) | (~tagOf(rig, "ann").high & 0xff) };
      rig.table.revokeTag(other, atMs);
    }
  }

  test("if that got no row, not even from an entry that was written during its scan", () => {
    const rig = tableRig(shape);
    fillRows(rig, 1);
    expect(isRefused(rig, 1, 2)).toBe(false);
    rig.table.revokeTag(tagOf(rig, "ann"), 10);
    expect([5, 20, 2_000].map((ms) => isRefused(rig, ms, 3_000))).toEqual([true, true, false]);
  });

  test("if its row was reused", () => {
    const rig = tableRig(shape);
    rig.table.revokeTag(tagOf(rig, "ann"), 10);
    fillRows(rig, 20);
    expect([5, 15].map((ms) => isRefused(rig, ms, 30))).toEqual([true, false]);
  });

  test("if the table was replaced", () => {
    const earlier = tableRig(shape);
    const rig = tableRig(shape);
    earlier.table.revokeTag(tagOf(earlier, "ann"), 10);
    rig.table.revocations.succeed(earlier.table.revocations, 20);
    expect([5, 15].map((ms) => isRefused(rig, ms, 30))).toEqual([true, false]);
  });
});

test("reports failure when the revocation list is full and a set is locked", () => {
  const rig = tableRig(shape);
  write(rig, "entry", ["some"], { atMs: 0 });
  const holder = tableRig({ ...shape, slot: 2, buffer: rig.buffer });
  holder.memory.storesLeft = 3;
  expect(() => holder.delete("entry")).toThrow(Killed);
  const outcomes = Array.from({ length: rig.layout.revocationSets * 16 }, (_, tag) =>
    rig.table.revokeTag(tagOf(rig, `tag-${String(tag)}`), 1),
  );
  expect(outcomes).toContain(full);
});

describe("a save concurrent with the revocation of its tag", () => {
  test.each([
    ["and there is a row for the tag", 0],
    ["and entries are looked for", 16],
  ])("does not restore the session (%s)", (_, tagsOfSet) => {
    const old = tableRig(shape);
    const entry = entryOf(Buffer.from("x"), 1e9);
    const version = old.table.set(old.keyOf("session"), { ...entry, tags: [tagOf(old, "ann")] }, 1);
    if (typeof version === "symbol") throw new Error("the session was not written");
    for (let tag = 0; tag < tagsOfSet * old.layout.revocationSets; tag += 1) {
      old.table.revokeTag(tagOf(old, `tag-${String(tag)}`), 1);
    }
    let answer: unknown;
    let revocations = 0;
    const save = (rig: Rig): void => {
      rig.table.set(rig.keyOf("session"), entry, 5, version);
    };
    const revoke = (rig: Rig): void => {
      answer = rig.table.revokeTag(tagOf(rig, "ann"), 5);
    };
    for (const [outer, inner] of [[save, revoke] as const, [revoke, save] as const]) {
      // One is done as a whole before each store and each look of the other.
      for (let [stores, isMet] = [0, true]; isMet; stores += 1) {
        const one = tableRig({ ...shape, buffer: old.buffer.slice(0) });
        const other = tableRig({ ...shape, buffer: one.buffer, slot: 2 });
        isMet = false;
        one.memory.storesLeft = stores;
        one.memory.onCrash = () => {
          one.memory.storesLeft = Number.POSITIVE_INFINITY;
          isMet = true;
          inner(other);
        };
        outer(one);
        one.memory.storesLeft = Number.POSITIVE_INFINITY;
        // Whoever revokes was told otherwise where entries had to be looked for, and one was held.
        if (!isMet || answer === full) continue;
        expect(answer).toBeTypeOf("number");
        expect(one.get("session", 6), `after ${String(stores)} stores`).toBeUndefined();
        revocations += 1;
      }
    }
    expect(revocations).toBeGreaterThan(10);
  });
});

test("a process killed at any point of a revocation leaves earlier revocations intact", () => {
  for (let stores = 0; stores < 14; stores += 1) {
    const dying = tableRig(shape);
    write(dying, "a", ["ann"], { atMs: 0 });
    write(dying, "b", ["bea"], { atMs: 0 });
    dying.table.revokeTag(tagOf(dying, "ann"), 1);
    write(dying, "c", ["ann"], { atMs: 2 });
    dying.memory.storesLeft = stores;
    try {
      dying.table.revokeTag(tagOf(dying, "ann"), 3);
    } catch {
      // Killed.
    }
    const rig = tableRig({ ...shape, slot: 2, buffer: dying.buffer, isAlive: () => false });
    expect(rig.get("a", 4), `after ${String(stores)} stores`).toBeUndefined();
    expect(rig.get("b", 4)).toBeDefined();
    expect(rig.table.revokeTag(tagOf(rig, "bea"), 5)).toBeGreaterThanOrEqual(5);
    expect(rig.get("b", 5)).toBeUndefined();
  }
});
