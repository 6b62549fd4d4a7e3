import { describe, expect, test } from "vitest";
import { resolveLifetime } from "../../../../../sidecar/sessions/table/session-lifetime.ts";

const life = { ttlMs: 10, maxAgeMs: 100 };

describe("the lifetime of a written session", () => {
  test.each([
    [{}, { ttlMs: 10, maxAgeMs: 100, keepsTtl: true, keepsHardExpiry: true }],
    [{ ttlMs: 500 }, { ttlMs: 500, maxAgeMs: 100, keepsTtl: false, keepsHardExpiry: true }],
    [{ maxAgeMs: 100 }, { ttlMs: 10, maxAgeMs: 100, keepsTtl: true, keepsHardExpiry: false }],
  ])("is resolved from the options %o", (asked, written) => {
    expect(resolveLifetime(asked, life)).toMatchObject(written);
  });

  test("is refused above the table's maximum, with both values", () => {
    expect(() => resolveLifetime({ maxAgeMs: 101 }, life)).toThrow(/101ms.*100ms/);
  });
});
