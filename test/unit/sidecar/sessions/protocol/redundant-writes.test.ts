import { expect, test } from "vitest";
import type { Operation } from "../../../../../sidecar/sessions/protocol/operations.ts";
import {
  type CachedKey,
  isRedundant,
} from "../../../../../sidecar/sessions/protocol/redundant-writes.ts";

const value = Buffer.from("ann");
const hourMs = 3_600_000;

/** The entry of a key that was written `ageMs` ago. */
function entryOf(ttlMs: number, ageMs = 0): CachedKey {
  const lifetime = { ownTtlMs: ttlMs, expiresInMs: ttlMs - ageMs, hardExpiresInMs: Infinity };
  return { value, isHash: false, ...lifetime };
}

test.for([
  { ttlMs: 599_999, ageMs: 0, isSkipped: false },
  { ttlMs: 600_000, ageMs: 59_999, isSkipped: true },
  { ttlMs: 600_000, ageMs: 60_000, isSkipped: false },
  { ttlMs: 24 * hourMs, ageMs: 299_999, isSkipped: true },
  { ttlMs: 24 * hourMs, ageMs: 300_000, isSkipped: false },
])(
  "a TTL of $ttlMs ms that is repeated after $ageMs ms is skipped: $isSkipped",
  ({ ttlMs, ageMs, isSkipped }) => {
    const cached = entryOf(ttlMs, ageMs);
    expect(isRedundant({ type: "set", value, ttlMs }, cached)).toBe(isSkipped);
    expect(isRedundant({ type: "expire", ttlMs }, cached)).toBe(isSkipped);
  },
);

test.for<[string, Partial<CachedKey>]>([
  ["another value", { value: Buffer.from("bea") }],
  ["a hash of the same bytes", { isHash: true }],
  ["another TTL", { ownTtlMs: 2 * hourMs }],
  ["no TTL", { ownTtlMs: undefined }],
  ["a longer life", { expiresInMs: hourMs + 1 }],
])("a SET is sent if the key has %s", ([, difference]) => {
  const set: Operation = { type: "set", value, ttlMs: hourMs };
  expect(isRedundant(set, { ...entryOf(hourMs), ...difference })).toBe(false);
});

test("a write that the absolute timeout lets add nothing is redundant", () => {
  const cached = { ...entryOf(hourMs), expiresInMs: 1_000, hardExpiresInMs: 1_000 };
  expect(isRedundant({ type: "expire", ttlMs: hourMs }, cached)).toBe(true);
});
