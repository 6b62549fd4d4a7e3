import { expect, test } from "vitest";
import { nearestName } from "../../../../resources/index.ts";

const known = ["desiredProviders", "maxProviders", "lease", "retry", "port"];

test.each([
  ["maxProvider", "maxProviders"],
  ["MAXPROVIDERS", "maxProviders"],
  ["prot", "port"],
  ["laese", "lease"],
  ["xyz", undefined],
  ["", undefined],
  ["constructor", undefined],
])("the nearest name to %j is %j", (name, expected) => {
  expect(nearestName(name, known)).toBe(expected);
});

test("nearestName is fast with thousands of long, untrusted names", () => {
  const long = "a".repeat(255);
  expect(nearestName(long, [`${long}a`])).toBeUndefined();
  const others = Array.from({ length: 30_000 }, (_, index) => `${index}`.padStart(12, "a"));
  expect(nearestName("maxProvider", ["maxProviders", ...others])).toBe("maxProviders");
  expect(nearestName("maxProvider", [...others, "maxProviders"])).toBeUndefined();
});
