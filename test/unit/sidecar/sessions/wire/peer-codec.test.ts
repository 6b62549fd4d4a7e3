import * as fc from "fast-check";
import { expect, test } from "vitest";
import { digestBytes, partitionSet } from "../../../../../sidecar/sessions/ring/index.ts";
import {
  decodePeerMessages,
  encodePeerMessages,
  type WireMessage,
} from "../../../../../sidecar/sessions/wire/peer-codec.ts";

const noNull = { noNullPrototype: true };
const record = <T>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }) => fc.record<T>(fields, noNull);
const optional = <T>(some: fc.Arbitrary<T>) => fc.option(some, { nil: undefined });
const bytes = (minLength: number, maxLength = minLength) =>
  fc.uint8Array({ minLength, maxLength }).map((it) => Buffer.from(it));
const text = (length: number) => bytes(length).map((it) => it.toString("latin1"));
const is = fc.constantFrom;

const number = fc.maxSafeNat();
const flag = fc.boolean();
const key = text(24);
const partition = fc.nat({ max: 1_023 });
const name = fc.string({ unit: "grapheme", minLength: 1 });
const members = fc.array(
  record({ nodeId: name, zone: optional(name), host: optional(fc.integer({ min: 1, max: 15 })) }),
  { minLength: 1 },
);
const view = record({
  epoch: record({ number, members, next: optional(members) }),
  generations: fc.array(fc.tuple(name, number)).map((it) => new Map(it)),
});
const version = record({ low: fc.integer(), high: fc.nat({ max: 110_000_000 }) });
const session = record({
  term: number,
  firstVersion: version,
  version,
  expiresAtMs: number,
  hardExpiresAtMs: number,
  formerExpiryMs: number,
  isRevoked: flag,
  value: optional(bytes(0, 50)),
  tags: fc.array(text(8), { maxLength: 4 }),
  formerTags: fc.array(text(8), { maxLength: 4 }),
});
const entry = fc.tuple(key, session);
const cursor = record({ partition, after: optional(key) });
const set = fc.bigInt({ min: 0n, max: 2n ** 1_024n - 1n });
const sets = { ready: set, fit: set, free: set, led: set, granted: set, superseded: set };
const status = record({ highestTerm: number, ...sets });
const claims = fc.uniqueArray(
  record({ partitions: partition.map((it) => partitionSet([it])), term: number, isWon: flag }),
  { selector: ({ partitions }) => partitions },
);
const digests = record({
  cutoffMs: number,
  bytes: is(0, digestBytes).map((it) => new Uint8Array(it).fill(7)),
});
const terms = fc.array(fc.tuple(partition, number)).map((it) => new Map(it));
const call = number;
const inSync = flag;
const entries = fc.array(entry, { maxLength: 3 });
const by = is("owner", "coordinator");

const ad = is({ entries: [] }, { entries: [{ name: "a", values: [Uint8Array.of(2, 0)] }] });

const message = fc.oneof(
  record({ type: is("ping"), sentAtMs: number }),
  record({
    type: is("pong"),
    sentAtMs: number,
    epochMs: fc.nat(),
    growthBytes: is(0, Infinity),
    isDiskSlow: is(false, true),
    isDiskStalled: is(false, true),
    ad,
  }),
  ...[
    record({ type: is("heartbeat"), status, round: number, claims }),
    record({ type: is("votes"), status, round: number }),
    record({ type: is("release"), status, claims }),
  ].map((election) => record<unknown>({ type: is("election"), view, message: election })),
  ...[
    record({ type: is("write"), call, view, entry, term: optional(number) }),
    record({ type: is("read"), call, view, key, term: number }),
    record({ type: is("search"), call, view, tag: text(8), partition, after: optional(key) }),
    record({ type: is("copy"), call, view, from: cursor, digests, unwritten: set }),
  ].map((request) => record<unknown>({ type: is("request"), by, request })),
  ...[
    record({ type: is("written"), call, inSync }),
    record({ type: is("found"), call, inSync, record: optional(session) }),
    record({ type: is("searched"), call, inSync, entries, isComplete: flag }),
    record({
      type: is("copied"),
      call,
      inSync,
      mayLackWrites: inSync,
      entries,
      view,
      terms,
      next: optional(cursor),
    }),
    record({ type: is("outdated"), call, view }),
  ].map((response) => record<unknown>({ type: is("response"), by, response })),
) as fc.Arbitrary<WireMessage>;

test("peer messages round-trip through encoding and decoding", async () => {
  await fc.assert(
    fc.property(fc.array(message, { maxLength: 5 }), (messages) => {
      expect(decodePeerMessages(encodePeerMessages(messages))).toEqual(messages);
    }),
  );
});

test("a truncated message is refused, and a corrupted one never makes the decoder throw", async () => {
  await fc.assert(
    fc.property(message, fc.nat(), fc.nat({ max: 255 }), (one, at, byte) => {
      const encoded = encodePeerMessages([one]);
      expect(decodePeerMessages(encoded.subarray(0, 1 + (at % (encoded.length - 1))))).toBe(
        undefined,
      );
      encoded[at % encoded.length] = byte;
      expect(() => decodePeerMessages(encoded)).not.toThrow();
    }),
  );
});

test("an epoch with so many members that its ring would stall the pod is refused", () => {
  const isRead = (length: number): boolean => {
    const epoch = { number: 2, members: Array.from({ length }, (_, it) => ({ nodeId: `${it}` })) };
    const response = {
      type: "outdated",
      call: 1,
      view: { epoch, generations: new Map() },
    } as const;
    const encoded = encodePeerMessages([{ type: "response", by: "owner", response }]);
    return decodePeerMessages(encoded) !== undefined;
  };
  expect([9, 1_000].map(isRead)).toEqual([true, false]);
});

test("a heartbeat that claims a partition twice, or one that does not exist, is refused", async () => {
  await fc.assert(
    fc.property(view, status, (view, status) => {
      const isRead = (claimed: readonly bigint[]): boolean => {
        const claims = claimed.map((partitions, term) => ({ partitions, term, isWon: true }));
        const message = { type: "heartbeat", round: 1, status, claims } as const;
        const heartbeat = { type: "election", view, message } as WireMessage;
        return decodePeerMessages(encodePeerMessages([heartbeat])) !== undefined;
      };
      const cases = [[0b01n, 0b10n], [0b11n, 0b10n], [0n], [partitionSet([1_024])]];
      expect(cases.map(isRead)).toEqual([true, false, false, false]);
    }),
  );
});
