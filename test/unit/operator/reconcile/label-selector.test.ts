import { describe, expect, test } from "vitest";
import { parseLabelSelector } from "../../../../operator/reconcile/index.ts";
import { selects } from "../../../../resources/index.ts";

describe("parseLabelSelector", () => {
  test.each([
    ["app=web", { app: "web" }, { app: "other" }],
    ["app==web", { app: "web" }, {}],
    ["app=web,tier=front", { app: "web", tier: "front" }, { app: "web" }],
    ["app!=web", { app: "other" }, { app: "web" }],
    ["tier in (a,b)", { tier: "b" }, { tier: "c" }],
    ["app=web,tier notin (a, b)", { app: "web", tier: "c" }, { app: "web", tier: "a" }],
    ["example.com/team", { "example.com/team": "x" }, {}],
    ["!canary", {}, { canary: "true" }],
    ["empty=", { empty: "" }, { empty: "x" }],
  ])("parses %s", (text, matching, other) => {
    const selector = parseLabelSelector(text);
    expect(selector && selects(selector, matching)).toBe(true);
    expect(selector && selects(selector, other)).toBe(false);
  });

  test.each(["", "a b", "app=web,", "in (a)x", "tier in a", "tier in (a,b"])(
    "refuses %j",
    (text) => {
      expect(parseLabelSelector(text)).toBeUndefined();
    },
  );

  test("refuses a selector with 500,000 labels in linear time", () => {
    // Quadratic time would exceed the test's timeout.
    const labels = Array.from({ length: 500_000 }, (_, index) => `l${index.toString(36)}=`);
    expect(parseLabelSelector(labels.join(","))).toBeUndefined();
    expect(parseLabelSelector(labels.slice(0, 500).join(","))?.matchExpressions).toHaveLength(500);
  });
});
