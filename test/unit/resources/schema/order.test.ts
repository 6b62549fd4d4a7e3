import { expect, test } from "vitest";
import { z } from "zod";
import { notAbove } from "../../../../resources/schema/order.ts";

const numbers = notAbove({ low: "least", high: "most" }, "number");
const durations = notAbove(
  { low: "least", high: "most", otherwise: "10m", isOptional: true },
  "duration",
);

test("notAbove compares numbers numerically", () => {
  const schema = z.object({ least: z.number(), most: z.number() }).superRefine(numbers.refine);
  expect(schema.safeParse({ least: 9, most: 10 }).success).toBe(true);
  expect(schema.safeParse({ least: 10, most: 10 }).success).toBe(true);
  expect(schema.safeParse({ least: 10, most: 9 }).error?.issues).toMatchObject([
    { path: ["least"], params: { bound: "at most 9", value: 10 } },
  ]);
});

test("notAbove compares durations by length, and accepts an absent lower field", () => {
  const schema = z
    .object({ least: z.string().optional(), most: z.string() })
    .superRefine(durations.refine);
  expect(schema.safeParse({ least: "90s", most: "2m" }).success).toBe(true);
  expect(schema.safeParse({ least: "121s", most: "2m" }).success).toBe(false);
  expect(schema.safeParse({ most: "2m" }).success).toBe(true);
});

test("an omitted upper field gets its default, or the lower field's value if that is higher", () => {
  expect(durations.fill({ least: "1h" })).toEqual({ least: "1h", most: "1h" });
  expect(durations.fill({ least: "1m" })).toEqual({ least: "1m", most: "10m" });
  expect(durations.fill({ most: "1s" })).toEqual({ most: "1s" });
  expect(durations.fill({})).toEqual({ most: "10m" });
});

test("notAbove gives the API server the same rule, with the path of the invalid field", () => {
  const ruleOf = ({ meta }: typeof numbers | typeof durations) =>
    meta["x-kubernetes-validations"][0];
  expect(ruleOf(numbers)).toMatchObject({ rule: "self.least <= self.most", fieldPath: ".least" });
  expect(ruleOf(durations)?.rule).toBe(
    "!has(self.least) || !has(self.most) || duration(self.least) <= duration(self.most)",
  );
});
