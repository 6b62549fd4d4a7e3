import { describe, expect, test } from "vitest";
import { stampAfter, noStamp } from "../../../../../runtime/pure/stamp.ts";
import { decodeRecord, encodeRecord } from "../../../../../sidecar/sessions/store/record-bytes.ts";
import type { SessionRecord } from "../../../../../sidecar/sessions/store/records/index.ts";
import { goldenBytes } from "./golden-bytes.ts";

const startMs = 1_700_000_000_000;

function stampOf(atMs: number, counter: number) {
  const { low, high } = stampAfter(atMs, noStamp);
  return { low: low | counter, high };
}

const deleted: SessionRecord = {
  term: 0,
  firstVersion: stampOf(startMs, 1),
  version: stampOf(startMs + 40_000, 2),
  expiresAtMs: startMs + 60_000,
  hardExpiresAtMs: startMs + 90_000,
  formerExpiryMs: 0,
  tags: [],
  formerTags: [],
  isRevoked: false,
};

const furtherFlags = ["hasDefaultMaxAge", "isPersistent", "hidesPersistent"] as const;

/** The type makes a new field of a record a compile error here. */
const full: Required<Omit<SessionRecord, (typeof furtherFlags)[number]>> = {
  ...deleted,
  term: 7,
  formerExpiryMs: startMs + 70_000,
  ownTtlMs: 20_000,
  tags: ["tag-one\xff"],
  formerTags: ["former-1", "former-2"],
  retainedTags: [
    { tag: "retain-1", untilMs: startMs + 60_000, isBarred: false },
    { tag: "retain-2", untilMs: startMs + 70_000, isBarred: true },
  ],
  prefixes: ["prefix-1", "prefix-2", "prefix-3"],
  value: Buffer.of(0, 255, 1),
  isHash: true,
  isRevoked: false,
  barredUntilMs: startMs + 80_000,
};

describe.each<[string, SessionRecord]>([
  ["full", full],
  ["plain", { ...deleted, hardExpiresAtMs: Infinity, value: Buffer.of(42) }],
  ["hash", { ...deleted, isHash: true, value: Buffer.of(42) }],
  ["deleted", deleted],
  ["revoked", { ...deleted, isRevoked: true }],
])("a %s session record", (name, record) => {
  test("is written as the committed bytes", () => {
    expect(encodeRecord(record)).toEqual(goldenBytes(`record-${name}`));
  });

  test("is read from the committed bytes", () => {
    expect(decodeRecord(goldenBytes(`record-${name}`))).toEqual(record);
  });
});

test.each(furtherFlags.map((name, index) => [name, 16 << index] as const))(
  "%s is the bit %i of the flags, and changes no other byte",
  (name, bit) => {
    const bytes = Buffer.from(goldenBytes("record-full"));
    bytes.writeUInt8(bytes.readUInt8(1) | bit, 1);
    expect(encodeRecord({ ...full, [name]: true })).toEqual(bytes);
    expect(decodeRecord(bytes)).toEqual({ ...full, [name]: true });
  },
);

test("a Redis key that never expires is persistent, although a pod has dropped its flag", () => {
  const key = { ...deleted, value: Buffer.of(1), prefixes: ["prefix-1"] };
  const isPersistent = (years: number) =>
    decodeRecord(encodeRecord({ ...key, expiresAtMs: startMs + years * 365 * 86_400_000 }))
      ?.isPersistent;
  expect([isPersistent(100), isPersistent(1)]).toEqual([true, undefined]);
});
