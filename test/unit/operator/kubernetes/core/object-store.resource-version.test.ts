import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isNotNewer } from "../../../../../operator/kubernetes/core/object-store.ts";

describe("resource versions", () => {
  it("compare as numbers, of any size", async () => {
    const version = fc.bigInt({ min: 1n, max: 2n ** 80n });
    await fc.assert(
      fc.property(version, version, (a, b) => {
        expect(isNotNewer(String(a), String(b))).toBe(a <= b);
      }),
    );
  });

  it.each([
    ["x7", "x8"],
    ["007", "8"],
    ["7", undefined],
    [undefined, "7"],
    ["", "7"],
    ["", ""],
  ])("%s and %s have no known order, because one is not a valid number", (version, than) => {
    expect(isNotNewer(version, than)).toBe(false);
  });

  it("are not newer than themselves, even if they are not numbers", () => {
    expect(isNotNewer("x7", "x7")).toBe(true);
  });
});
