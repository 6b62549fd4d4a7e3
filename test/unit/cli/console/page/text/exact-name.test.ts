import { expect, test } from "vitest";
import { exactName } from "../../../../../../cli/console/page/text/exact-name.ts";

test("names that differ only in their spaces look different", () => {
  const names = ["a b", "a  b", " a b", "a b ", "a\u00a0b", "a b\u200b", "a b␣"];
  const shown = names.map(exactName);
  expect(shown.slice(0, 4)).toEqual(["a b", "a␣␣b", "␣a b", "a b␣"]);
  expect(new Set(shown).size).toBe(names.length);
  expect(shown.join()).not.toMatch(/[\u00a0\u200b]/);
});

test("the joiners of honest names stay, but none hides in a Latin one", () => {
  for (const name of ["می\u200cخواهم", "👩\u200d👧"]) expect(exactName(name)).toBe(name);
  expect(exactName("sh\u200dop")).toBe("sh\\u{200d}op");
});
