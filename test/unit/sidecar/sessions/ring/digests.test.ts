import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Entry } from "../../../../../sidecar/sessions/store/records/index.ts";
import {
  diffDigests,
  digestBytes,
  digestOf,
} from "../../../../../sidecar/sessions/ring/digests.ts";

const version = { low: 1, high: 1 };

function* entries(count: number, sizeBytes: number): Iterable<Entry> {
  const value = new Uint8Array(sizeBytes);
  const record = { firstVersion: version, version, expiresAtMs: 9, hardExpiresAtMs: 9, value };
  for (let index = 0; index < count; index += 1) yield [String(index), record];
}

test.each([
  ["many", 9_000, 0],
  ["large ones", 100, 1_048_576],
])(
  "a partition that is overfull (records: %s) has no digest, and is not read to its end",
  (...it) => {
    const [, count, sizeBytes] = it;
    let read = 0;
    const endless = function* () {
      for (;;) {
        read += 1;
        yield* entries(1, sizeBytes);
      }
    };
    expect(digestOf(endless(), 0)).toBeUndefined();
    expect(read).toBeLessThan(count);
    const sums = digestOf(entries(10, sizeBytes), 0);
    expect(sums?.some((byte) => byte !== 0)).toBe(true);
    // All may be lacking where nothing is known, here or there.
    expect(diffDigests(undefined, new Uint8Array(digestBytes))?.("a")).toBe(true);
    expect(diffDigests(sums, new Uint8Array(0))?.("a")).toBe(true);
  },
);

test("a digest diff selects every changed record, and few others", async () => {
  // As long as keys are: a hash is behind the name.
  const key = fc.string({ minLength: 1, maxLength: 3 });
  const keys = fc.uniqueArray(key, { maxLength: 200, size: "max" });
  await fc.assert(
    fc.property(keys, fc.func(fc.integer({ min: 0, max: 19 })), (all, pick) => {
      const entry = (it: string, low: number): Entry => {
        const times = { expiresAtMs: 9, hardExpiresAtMs: 9 };
        return [
          it,
          { firstVersion: version, version: { low, high: 1 }, ...times, value: new Uint8Array(1) },
        ];
      };
      const changed = all.filter((it) => pick(it) === 0);
      const own = digestOf(
        all.map((it) => entry(it, changed.includes(it) ? 2 : 1)),
        0,
      );
      const theirs =
        digestOf(
          all.toReversed().map((it) => entry(it, 1)),
          0,
        ) ?? new Uint8Array(0);
      const mayLack = diffDigests(own, theirs);
      if (changed.length === 0) {
        expect(mayLack).toBeUndefined();
        return;
      }
      for (const it of changed) expect(mayLack?.(it)).toBe(true);
      const slices = new Set(changed.map((it) => it.charCodeAt(it.length - 1) % 32));
      expect(all.filter((it) => mayLack?.(it)).length).toBeLessThanOrEqual(
        all.filter((it) => slices.has(it.charCodeAt(it.length - 1) % 32)).length,
      );
    }),
  );
});

test("a record that was written again under a later term is copied", () => {
  const record = { firstVersion: version, version, expiresAtMs: 9, hardExpiresAtMs: 9 };
  const inTerm = (term: number) => digestOf([["a", { ...record, term }]], 0) ?? new Uint8Array(0);
  expect(diffDigests(inTerm(2), inTerm(1))?.("a")).toBe(true);
});

test("an expired record is copied until the record that it replaced would have expired", () => {
  const record = {
    firstVersion: version,
    version,
    expiresAtMs: 1,
    hardExpiresAtMs: 9,
    formerExpiryMs: 9,
  };
  expect(diffDigests(digestOf([["a", record]], 5), new Uint8Array(digestBytes))?.("a")).toBe(true);
});
