import { expect, test } from "vitest";
import {
  cookieTtl,
  snapshotSession,
  parseSession,
} from "../../../../../clients/typescript/session-stores/session-data.ts";

test("a value that another program wrote is not parsed as a session", () => {
  for (const text of ["", "{", "null", "7", "{}", '{"cookie":null}', '{"cookie":"a"}']) {
    expect(parseSession(Buffer.from(text)), text).toBeUndefined();
  }
  const session = { cookie: { originalMaxAge: null }, user: "ann" };
  expect(parseSession(Buffer.from(JSON.stringify(session)))).toEqual(session);
});

test("a session's TTL comes from its cookie, or else is left to the manager", () => {
  expect(cookieTtl({ originalMaxAge: 5, expires: null })).toEqual({ ttlMs: 5 });
  // Ended by hand: what each request adds is not asked.
  expect(cookieTtl({ originalMaxAge: 60_000, expires: new Date(0) })).toEqual({ ttlMs: 1 });
  const { ttlMs } = cookieTtl({ originalMaxAge: null, expires: new Date(Date.now() + 60_000) });
  expect(ttlMs).toBeGreaterThan(50_000);
  expect(cookieTtl({ originalMaxAge: null, expires: null })).toEqual({});
  expect(cookieTtl({ originalMaxAge: null, expires: new Date(0) })).toEqual({ ttlMs: 1 });
  const ofForever = cookieTtl({ originalMaxAge: null, expires: new Date(Date.UTC(9999, 11, 31)) });
  expect(ofForever).toEqual({ ttlMs: 3_153_600_000_000 });
});

test("an expiry that the framework derived from maxAge is not taken as set by the program", () => {
  const originalMaxAge = 60_000;
  const readAtMs = Date.now() - 600_000;
  const read = { readAtMs, expiresAtMs: readAtMs + 10_000 };
  const lifeUntil = (expiresAtMs: number): number | undefined =>
    cookieTtl({ originalMaxAge, expires: new Date(expiresAtMs) }, read).ttlMs;
  expect(lifeUntil(read.expiresAtMs)).toBe(originalMaxAge);
  expect(lifeUntil(readAtMs + originalMaxAge)).toBe(originalMaxAge);
  expect(lifeUntil(Date.now() + originalMaxAge)).toBe(originalMaxAge);
  expect(lifeUntil(readAtMs + 20_000)).toBe(1);
  expect(lifeUntil(Date.now() + 600_000)).toBeGreaterThan(500_000);
});

test("cookie snapshots are equal for all forms of no expiry, and differ for different expiries", () => {
  const seen = (expires: unknown): string =>
    snapshotSession({ cookie: { originalMaxAge: null, expires: expires as Date } }).cookie;
  expect(new Set([false, null, undefined].map(seen)).size).toBe(1);
  expect(seen(new Date(1))).not.toBe(seen(new Date(2)));
});
