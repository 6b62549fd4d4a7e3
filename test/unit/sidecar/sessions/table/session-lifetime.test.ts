import { describe, expect, test } from "vitest";
import { resolveLifetime } from "../../../../../sidecar/sessions/table/session-lifetime.ts";

const life = { ttlMs: 10, maxAgeMs: 100 };

describe("the life of a session that is written", () => {
  test.each([
    [{}, { ttlMs: 10, maxAgeMs: 100, keepsTtl: true, keepsHardExpiry: true }],
    [{ ttlMs: 500 }, { ttlMs: 500, maxAgeMs: 100, keepsTtl: false, keepsHardExpiry: true }],
    [{ maxAgeMs: 100 }, { ttlMs: 10, maxAgeMs: 100, keepsTtl: true, keepsHardExpiry: false }],
  ])("asked for as %o", (asked, written) => {
    expect(resolveLifetime(asked, life)).toEqual(written);
  });

  test("is no longer than its table allows, and the refusal says both", () => {
    expect(() => resolveLifetime({ maxAgeMs: 101 }, life)).toThrow(/101ms.*100ms/);
  });
});
