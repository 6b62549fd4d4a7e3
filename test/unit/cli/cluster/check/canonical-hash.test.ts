import { expect, test } from "vitest";
import { hashOf } from "../../../../../cli/cluster/check/canonical-hash.ts";

test("the hash ignores field order and undefined fields, and changes with anything else", () => {
  const hash = hashOf({ a: 1, b: [{ c: "x", d: null }] });
  expect(hash).toMatch(/^[0-9a-f]{12}$/);
  expect(hashOf({ b: [{ d: null, c: "x", e: undefined }], a: 1 })).toBe(hash);
  for (const other of [{ a: 1 }, { a: 1, b: [] }, { a: "1", b: [{ c: "x", d: null }] }, [], null]) {
    expect(hashOf(other)).not.toBe(hash);
  }
});

test("the hash depends on the order of a list", () => {
  expect(hashOf([1, 2])).not.toBe(hashOf([2, 1]));
});
