import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  difference,
  type Part,
  snapshotOf,
} from "../../../../../operator/control/config/snapshot.ts";

const part = fc
  .record({
    key: fc.constantFrom("a", "b", "c", "d", "ab"),
    digest: fc.constantFrom("0", "1", "2"),
  })
  .map(({ key, digest }): Part<string> => ({ key, digest, value: `${key}=${digest}` }));
const parts = fc.uniqueArray(part, { selector: (it) => it.key });

test("the digest does not depend on the order of the parts", async () => {
  await fc.assert(
    fc.property(parts, (all) => {
      expect(snapshotOf(all.toReversed()).digest).toBe(snapshotOf(all).digest);
    }),
  );
});

test("two sets share a digest only when they are the same", async () => {
  await fc.assert(
    fc.property(parts, parts, (one, other) => {
      const text = (all: readonly Part<string>[]) =>
        all
          .map((it) => it.value)
          .sort()
          .join();
      const same = text(one) === text(other);
      expect(snapshotOf(one).digest === snapshotOf(other).digest).toBe(same);
    }),
  );
});

test("applying a delta to its base gives the target snapshot", async () => {
  await fc.assert(
    fc.property(fc.option(parts, { nil: undefined }), parts, (before, after) => {
      const from = before === undefined ? undefined : snapshotOf(before);
      const { changed, removed } = difference(from, snapshotOf(after));
      const held = new Map((before ?? []).map((it) => [it.key, it.value]));
      for (const key of removed) held.delete(key);
      for (const value of changed) held.set(value.split("=")[0] ?? "", value);
      expect(Object.fromEntries(held)).toEqual(
        Object.fromEntries(after.map((it) => [it.key, it.value])),
      );
    }),
  );
});

test("a delta omits parts that both snapshots have", () => {
  const both = snapshotOf([{ key: "a", digest: "1", value: "a" }]);
  expect(difference(both, both)).toEqual({ changed: [], removed: [] });
});
