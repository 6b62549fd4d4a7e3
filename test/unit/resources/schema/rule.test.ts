import { expect, test } from "vitest";
import { celRule } from "../../../../resources/schema/rule.ts";

const words = { problem: "is round", bound: "square ones", remedy: "Make it fit." };

test("a CEL rule carries the refusal's message and field path", () => {
  expect(celRule("self.a", words, "a.b")).toEqual({
    rule: "self.a",
    message: "is round (allowed: square ones). Make it fit.",
    fieldPath: ".a.b",
  });
});

test("a CEL rule's message omits the allowed values if the remedy repeats them", () => {
  const { message } = celRule("true", { ...words, remedy: "Write square ones." });
  expect(message).toBe("is round. Write square ones.");
});

test("a CEL rule omits the allowed values and the field path if none are given", () => {
  const rule = celRule("true", { problem: "is round", remedy: "Make it fit." });
  expect(rule).toEqual({ rule: "true", message: "is round. Make it fit." });
});
