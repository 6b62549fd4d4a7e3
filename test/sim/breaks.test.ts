/** `.ci/nightly breaks` runs the breaks. This only checks that each can still be applied. */
import { expect, test } from "vitest";
import { mutations } from "../nightly/breaks/mutations.ts";
import { brokenSource } from "./breaks/install-break.ts";
import { simulations } from "./simulations.ts";

const breaks = [...Object.values(simulations).flatMap((it) => it.breaks), ...mutations];

test("the text that a break replaces stands exactly once in its file", () => {
  for (const damage of breaks) expect.soft(() => brokenSource(damage)).not.toThrow();
});

test("a break whose text is gone is an error", () => {
  const damage = { name: "gone", checker: "none", file: "package.json", from: "\0", to: "" };
  expect(() => brokenSource(damage)).toThrow(Error);
});
