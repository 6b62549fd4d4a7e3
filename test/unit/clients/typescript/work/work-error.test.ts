import { describe, expect, test } from "vitest";
import {
  toApplicationError,
  RejectError,
  RetryableError,
} from "../../../../../clients/typescript/work/work-error.ts";

describe("toApplicationError", () => {
  test.each([
    [new TypeError("t"), { code: "TypeError", message: "t", retryable: true }],
    [new RejectError("BAD", "b"), { code: "BAD", message: "b", retryable: false }],
    [new RetryableError("BUSY", "b"), { code: "BUSY", message: "b", retryable: true }],
    ["text", { code: "Error", message: "text", retryable: true }],
    [undefined, { code: "Error", message: "undefined", retryable: true }],
  ])("converts a thrown %s", (thrown, expected) => {
    expect(toApplicationError(thrown)).toMatchObject({ ...expected, details: "" });
  });

  test("keeps the code of Node's errors", () => {
    const error = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
    expect(toApplicationError(error).code).toBe("ECONNREFUSED");
  });

  const refused = Object.assign(new Error("nobody listens"), { code: "ECONNREFUSED" });
  const cause = { cause: refused };
  test.each([
    [new TypeError("fetch failed", cause), "ECONNREFUSED"],
    [new TypeError("t", { cause: new AggregateError([new Error("a"), refused]) }), "ECONNREFUSED"],
    [new Error("e", { cause: new RangeError("r", { cause: "nobody listens" }) }), "RangeError"],
    [Object.assign(new Error("e", cause), { code: "OWN" }), "OWN"],
    [new RetryableError("CRM_DOWN", "m".repeat(5_000), cause), "CRM_DOWN"],
  ])("names the causes, and groups by the outermost useful code (%#)", (thrown, code) => {
    const named = expect.stringContaining("nobody listens");
    expect(toApplicationError(thrown)).toMatchObject({ code, message: named, stack: named });
  });

  test("puts the causes of a rejection only into the stack", () => {
    const { message, stack } = toApplicationError(new RejectError("NO", "Never.", cause));
    expect(message).toBe("Never.");
    expect(stack).toMatch(/Never.*work-error\.test.*nobody listens.*work-error\.test/s);
  });

  test("stays within the limits for cycles, endless chains and getters that throw", () => {
    const loop = new Error("loop");
    loop.cause = loop;
    const endless = (): object => ({
      message: "e".repeat(9_000),
      get cause() {
        return endless();
      },
    });
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    expect(toApplicationError(loop).message).toBe("loop");
    for (const hostile of [endless(), proxy]) {
      const { message, stack = "" } = toApplicationError(new Error("outer", { cause: hostile }));
      expect(message).toMatch(/^outer/);
      expect(Math.max(message.length, stack.length)).toBeLessThanOrEqual(4_096);
    }
  });

  test("truncates without splitting a surrogate pair, and replaces lone surrogates", () => {
    const failure = toApplicationError(new Error(`${"m".repeat(4_095)}😀`));
    expect([failure.message.length, failure.message.isWellFormed()]).toEqual([4_096, true]);
    expect(toApplicationError(new RejectError("\ud800", "\udc00"))).toMatchObject({
      code: "\ufffd",
      message: "\ufffd",
    });
  });

  const cycle: Record<string, unknown> = {};
  cycle["self"] = cycle;
  let deep: unknown = 1;
  for (let level = 0; level < 101; level++) deep = [deep];
  test.each([
    ["x".repeat(20_000), "they have 20002 bytes, but at most 16384 are allowed"],
    [deep, "they have more than 100 levels"],
    [cycle, "they are not valid JSON"],
    [1n, "they are not valid JSON"],
    [() => 1, "they are not valid JSON"],
  ])("omits details that cannot be sent, and notes that in the message (%#)", (details, why) => {
    const note = ` (The details were left out: ${why}.)`;
    const failure = toApplicationError(new RejectError("C", "m", { details }));
    expect(failure).toMatchObject({ details: "", message: `m${note}` });
    const long = toApplicationError(new RejectError("C", "m".repeat(5_000), { details })).message;
    expect([long.length, long.endsWith(`m${note}`)]).toEqual([4_096, true]);
  });

  test.each([
    [Object.create(null), "(no text)"],
    [Object.assign(new Error("m"), { message: 7 }), "7"],
    [Object.assign(new Error("m"), { message: Object.create(null) }), "(no text)"],
    [Object.assign(new Error("m"), { name: undefined }), "m"],
  ])(
    "returns a string code and message for whatever untyped code throws (%#)",
    (thrown, message) => {
      const failure = toApplicationError(thrown);
      expect([typeof failure.code, failure.message]).toEqual([
        "string",
        expect.stringContaining(message),
      ]);
    },
  );
});
