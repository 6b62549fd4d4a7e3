import { expect, test } from "vitest";
import { hasCode, messagePatternOf } from "../../../../../sidecar/work/jobs/message-groups.ts";

test.each([
  ["Order 4711 costs 12.50", "Order * costs *"],
  ["No user 3f2b8c1e-abcd-4def-beef-0123456789ab.", "No user *."],
  ["ann.lee+shop@example.com has bounced", "* has bounced"],
  ["GET /orders/ord_9Xk2 took 30s at 10.0.0.7:80", "GET /orders/* took * at *:*"],
  ["\nfirst line\nsecond line", "first line"],
  ["x".repeat(5_000), "x".repeat(120)],
])("a message loses its numbers and ids (%#)", (message, pattern) => {
  expect(messagePatternOf({ code: "Error", message })?.message).toBe(pattern);
});

test("only errors without a code of their own are grouped by message", () => {
  const standIns = ["Error", "TypeError", "Exception", "ValueError", "HTTP_500", "UNKNOWN"];
  const codes = [...standIns, "SMTP_AUTH", "ECONNREFUSED", "INTERNAL_ERROR", "LEASE_LOST"];
  expect(codes.filter((code) => messagePatternOf({ code, message: "x" }))).toEqual(standIns);
});

test("a group's code selects only its errors, and the plain code selects all", () => {
  const errors = [
    { code: "Error", message: "no order 1" },
    { code: "Error", message: "no order 22" },
    { code: "Error", message: "timeout" },
    { code: "TypeError", message: "no order 1" },
  ];
  const { code = "" } = messagePatternOf({ code: "Error", message: "no order 333" }) ?? {};
  expect(code).toMatch(/^Error:[0-9a-f]{8}$/);
  expect(errors.map((it) => hasCode(it, code))).toEqual([true, true, false, false]);
  expect(errors.map((it) => hasCode(it, "Error"))).toEqual([true, true, true, false]);
});
