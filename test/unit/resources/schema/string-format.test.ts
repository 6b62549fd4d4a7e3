import { expect, test } from "vitest";
import {
  formattedField,
  malformed,
  matchesExpression,
} from "../../../../resources/schema/string-format.ts";

const form = { pattern: /^\/[a-z]{1,3}$/, form: "a short path", maxLength: 4 };

test("a formatted field accepts only strings that match its pattern", () => {
  const field = formattedField(form, { description: "A path." });
  expect(field.safeParse("/abc").success).toBe(true);
  expect(field.safeParse("abc").success).toBe(false);
  expect(field.safeParse("/abcd").success).toBe(false);
});

test("a formatted field's CEL rule has the pattern in RE2 syntax, and names the format", () => {
  const rules = formattedField(form, {
    description: "A path.",
    rules: [{ rule: "self != '/a'", message: "is taken." }],
  }).meta()?.["x-kubernetes-validations"];
  expect(rules).toEqual([
    { rule: "self.matches(r'^/[a-z]{1,3}$')", message: "is malformed. Write a short path." },
    { rule: "self != '/a'", message: "is taken." },
  ]);
  expect(matchesExpression(form, "key")).toBe("key.matches(r'^/[a-z]{1,3}$')");
  expect(malformed(form).bound).toBe("a short path");
});
