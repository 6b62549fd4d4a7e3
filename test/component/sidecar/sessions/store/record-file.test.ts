import { join } from "node:path";
import { UnknownFormatError } from "../../../../../runtime/pure/unknown-format.ts";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  partitionCount,
  partitionOf,
  type SessionRecord,
} from "../../../../../sidecar/sessions/store/records/index.ts";
import { encodeRecord, decodeRecord } from "../../../../../sidecar/sessions/store/record-bytes.ts";
import { Checkpoints } from "../../../../../sidecar/sessions/store/flushed-file.ts";
import { RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";
import { smallVolume } from "../../../../support/small-volume.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const words = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 });
/** Of the years 1970 … 2200. */
const stamps = fc.record({ low: words, high: fc.nat({ max: 110_000_000 }) });
const times = fc.nat({ max: 1_000 });
const tags = fc.constantFrom("tag-0001", "tag-0002", "\u0000\u00ff--0003");
const records: fc.Arbitrary<SessionRecord> = fc.record({
  term: fc.maxSafeNat(),
  firstVersion: stamps,
  version: stamps,
  expiresAtMs: times,
  hardExpiresAtMs: times,
  ownTtlMs: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
  formerExpiryMs: times,
  tags: fc.uniqueArray(tags),
  formerTags: fc.subarray(["tag-0004"]),
  value: fc.option(
    fc
      .tuple(fc.constantFrom(0, 0, 3_060, 4_060, 9_000), fc.uint8Array())
      .map(([sizeBytes, end]) => Buffer.concat([Buffer.alloc(sizeBytes, 7), end])),
    { nil: undefined },
  ),
  isRevoked: fc.boolean(),
});
const keys = fc.constantFrom("a", "b", "\u0000\u00ff", "the fourth key of twenty-four");

const allPartitions = new Set(Array.from({ length: partitionCount }, (_, index) => index));

function openFile(folder: string, options = {}): RecordFile<unknown> {
  const file = new RecordFile(join(folder, "x.mdb"), options);
  onTestFinished(() => file.close());
  return file;
}

test("a record round-trips through encoding and decoding", async () => {
  await fc.assert(
    fc.property(records, (record) => {
      expect(decodeRecord(encodeRecord(record))).toEqual(record);
    }),
  );
});

test("a record with the maximum version is rejected, since no write could supersede it", () => {
  const version = { low: 0, high: 1 };
  const record = { firstVersion: version, version, expiresAtMs: 1, hardExpiresAtMs: 1 };
  const last = { low: -1, high: -1 };
  for (const forged of [{ firstVersion: last }, { version: last }]) {
    expect(decodeRecord(encodeRecord({ ...record, ...forged }))).toBeUndefined();
  }
});

test("arbitrary bytes never decode to an invalid record", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120 }), (bytes) => {
      if (bytes.length > 2) bytes[0] = 2;
      const record = decodeRecord(bytes);
      if (record === undefined) return;
      expect(record.tags?.length).toBeLessThanOrEqual(4);
      expect(record.expiresAtMs).toBeGreaterThanOrEqual(0);
    }),
  );
});

test("a file stores records and finds them by partition and tag, like a Map", async () => {
  const step = fc.tuple(keys, fc.option(records, { nil: undefined }));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const file = openFile(temporaryFolder());
      const model = new Map<string, SessionRecord>();
      for (const [key, record] of steps) {
        if (record === undefined) {
          file.drop(partitionOf(key), 10);
          model.delete(key);
        } else {
          file.put([key, record], file.get(key));
          model.set(key, record);
        }
        expect(file.get(key)).toEqual(model.get(key));
      }
      for (const [key, record] of model) {
        expect([...file.list({ partition: partitionOf(key) })]).toEqual([[key, record]]);
        expect([...file.list({ partition: partitionOf(key), after: key })]).toEqual([]);
      }
      for (const tag of ["tag-0001", "tag-0002", "tag-0004"]) {
        const found = [...file.tagged(tag, allPartitions)].map(([key]) => key).toSorted();
        const wanted = [...model]
          .filter(([, it]) => [it.tags, it.formerTags].flat().includes(tag))
          .map(([key]) => key);
        expect(found).toEqual(wanted.toSorted());
      }
    }),
    { numRuns: 30 },
  );
});

test("a search for a tag reads no records outside the given partitions", () => {
  const file = openFile(temporaryFolder());
  const version = { low: 1, high: 1 };
  const record = {
    firstVersion: version,
    version,
    expiresAtMs: 1_000,
    hardExpiresAtMs: 1_000,
    tags: ["tag-0001"],
  };
  const all = Array.from({ length: 3_000 }, (_, index) => `key ${index}`);
  for (const key of all) file.put([key, record], undefined);
  const read = vi.spyOn(file, "withoutValue");
  const partitions = new Set([7, 70, 700]);
  const found = [...file.tagged("tag-0001", partitions)].map(([key]) => key).toSorted();
  expect(found).toEqual(all.filter((key) => partitions.has(partitionOf(key))).toSorted());
  expect(read).toHaveBeenCalledTimes(found.length);
});

test("a search for a tag does not load the values", () => {
  const file = openFile(temporaryFolder());
  const version = { low: 1, high: 1 };
  const record = {
    firstVersion: version,
    version,
    expiresAtMs: 1_000,
    hardExpiresAtMs: 1_000,
    tags: ["tag-0001"],
  };
  file.put(["large", { ...record, value: Buffer.alloc(1_000_000) }], undefined);
  file.put(["small", { ...record, value: Buffer.alloc(1) }], undefined);
  const found = [...file.tagged("tag-0001", allPartitions)].map(([, it]) => it);
  expect(found.map(({ value }) => value?.buffer.byteLength)).toEqual([0, 0]);
  expect(found).toMatchObject([record, record]);
});

test.skipIf(process.getuid?.() !== 0)(
  "a file reports full before its volume does, and still allows updates and deletes",
  () => {
    const file = openFile(smallVolume(8));
    const record = (text: string, expiresAtMs: number): SessionRecord => {
      const version = { low: 1, high: 1 };
      const times = { expiresAtMs, hardExpiresAtMs: expiresAtMs };
      return { firstVersion: version, version, ...times, value: Buffer.alloc(400, text) };
    };
    let count = 0;
    while (file.growthBytes === Infinity) {
      for (let more = 0; more < 100; more += 1) {
        file.put([`key ${count}`, record("a", 1_000)], undefined);
        count += 1;
      }
      file.purgeExpired(0, 0);
    }
    // 400 bytes each in 8 MiB, with what LMDB takes.
    expect(count).toBeGreaterThan(5_000);
    expect(file.growthBytes).toBe(4_096);
    for (let more = 0; file.growthBytes > 0; more += 1) {
      file.put([`more ${more}`, record("a", 1_000)], undefined);
      if (more % 100 === 0) file.purgeExpired(0, 0);
    }
    for (let index = 0; index < count; index += 7) {
      file.put([`key ${index}`, record("b", 1_000)], record("a", 1_000));
    }
    for (let turn = 0; turn < count / 1_000 + 1; turn += 1) file.purgeExpired(1_000, 400_000);
    file.purgeExpired(1_000, 400_000);
    expect(file.growthBytes).toBe(Infinity);
  },
);

test.skipIf(process.getuid?.() !== 0)(
  "expired records are purged even when the volume is completely full",
  () => {
    const file = openFile(smallVolume(8));
    const version = { low: 1, high: 1 };
    const put = (index: number, sizeBytes: number): void => {
      const times = { expiresAtMs: 1_000, hardExpiresAtMs: 1_000 };
      const record = {
        firstVersion: version,
        version,
        ...times,
        value: Buffer.alloc(sizeBytes),
      };
      file.put([`key ${index}`, record], undefined);
      // Unlike `commit`, this still writes after a failure.
      file.purgeExpired(0, 0);
    };
    let count = 0;
    for (const sizeBytes of [10_000, 1_000, 500, 100]) {
      expect(() => {
        for (; count < 100_000; count += 1) put(count, sizeBytes);
      }).toThrow();
    }
    for (let turn = 0; turn < 10; turn += 1) file.purgeExpired(1_000, 400_000);
    expect(file.growthBytes).toBe(Infinity);
  },
);

test("records and terms survive a restart, and records are purged 5 minutes after expiry", async () => {
  const folder = temporaryFolder();
  const first = new RecordFile(join(folder, "x.mdb"));
  const version = { low: 1, high: 1 };
  for (let index = 0; index < 100; index += 1) {
    const expiresAtMs = index < 50 ? 1_000 : 400_000;
    const record = {
      firstVersion: version,
      version,
      expiresAtMs,
      hardExpiresAtMs: expiresAtMs,
      tags: ["tag-0001"],
      value: Buffer.alloc(1),
    };
    first.put([`key ${index}`, record], undefined);
  }
  first.terms.set(7, 2 ** 50);
  first.commit();
  await first.close();
  const file = openFile(folder);
  expect([...file.terms.all]).toEqual([[7, 2 ** 50]]);
  const count = (): number => [...file.tagged("tag-0001", allPartitions)].length;
  for (let turn = 0; turn < 5; turn += 1) file.purgeExpired(30, 301_000);
  expect(count()).toBe(100);
  for (let turn = 0; turn < 5; turn += 1) file.purgeExpired(30, 301_001);
  expect(count()).toBe(50);
  expect(file.get("key 0")).toBeUndefined();
  expect(file.get("key 99")).toBeDefined();
});

const version = { low: 1, high: 1 };
const session = { firstVersion: version, version, expiresAtMs: 1e6, hardExpiresAtMs: 1e9 };

test("the sweep rests until a record can have expired, also one that is written later", () => {
  const file = openFile(temporaryFolder());
  const sweep = (nowEpochMs: number): boolean => {
    for (let step = 0; step < 9; step += 1) file.purgeExpired(1, nowEpochMs);
    return file.mayHaveExpired(nowEpochMs);
  };
  file.put(["ann", session], undefined);
  expect(sweep(0)).toBe(false);
  file.put(["bea", { ...session, expiresAtMs: 1 }], undefined);
  expect([sweep(400_000), file.stats.entries]).toEqual([false, 1]);
  expect([sweep(2e6), file.stats.entries]).toEqual([false, 0]);
});

test("a record of an unknown layout stops the store, and is not deleted", async () => {
  const folder = temporaryFolder();
  const first = new RecordFile(join(folder, "x.mdb"));
  first.layout = { version: 99, write: (to, at) => void to.fill(99, at) };
  first.put(["ann", session], undefined);
  first.commit();
  await first.close();
  const file = openFile(folder);
  expect(() => file.purgeExpired(10, 1e12)).toThrow(UnknownFormatError);
  expect(() => file.commit()).toThrow(UnknownFormatError);
  expect(() => file.get("ann")).toThrow(UnknownFormatError);
  expect(() => file.drop(partitionOf("ann"), 10)).toThrow(UnknownFormatError);
  expect(file.stats.entries).toBe(1);
});

describe.skipIf(process.getuid?.() !== 0).each([
  { isOnDisk: false, sizes: [1_000] },
  { isOnDisk: true, sizes: [12_000] },
  { isOnDisk: false, sizes: [300, 3_000, 12_000, 400_000] },
  { isOnDisk: true, sizes: [300, 3_000, 12_000, 400_000] },
])("a full file with values of $sizes bytes, on a disk: $isOnDisk", ({ isOnDisk, sizes }) => {
  function fullFile() {
    const file = openFile(smallVolume(8), { isOnDisk });
    const random = new SeededRandom(1);
    file.maxValueBytes = Math.max(...sizes);
    const all: string[] = [];
    while (file.growthBytes > 0) {
      const key = `key ${all.length}`;
      const value = Buffer.alloc(sizes[all.push(key) % sizes.length] ?? 0);
      file.put([key, { ...session, tags: [String(1e7 + all.length)], value }], undefined);
      file.commit();
    }
    const burst = (change: (before: SessionRecord) => SessionRecord): void => {
      const order = new Map(all.map((key) => [key, random.next()]));
      for (const key of all.toSorted((a, b) => (order.get(a) ?? 0) - (order.get(b) ?? 0))) {
        const before = file.get(key) ?? expect.unreachable();
        file.put([key, change(before)], before);
      }
      file.commit();
    };
    return { file, all, burst };
  }

  test("takes bursts of touches and updates of all records, and of deletions that free it", () => {
    const { file, burst } = fullFile();
    for (let round = 1; round <= 5; round += 1) {
      burst((it) => ({ ...it, expiresAtMs: it.expiresAtMs + 1 }));
      burst((it) => ({ ...it, value: Buffer.alloc(it.value?.length ?? 0, round) }));
    }
    burst(({ tags }) => ({ ...session, formerTags: tags }));
    file.purgeExpired(0, 0);
    expect(file.stats.capacity).toBeGreaterThan(1.5 * file.stats.entries);
    expect(file.growthBytes).toBe(Infinity);
  });

  test("frees the values of expired sessions, and retains their tombstones", async () => {
    const { file, all } = fullFile();
    while (file.growthBytes !== Infinity) {
      file.purgeExpired(all.length, session.expiresAtMs + 11_000);
      await new Promise(setImmediate);
    }
    expect(file.stats.entries).toBe(all.length);
  });

  if (!isOnDisk) return;
  test("takes updates and sweeps without a flush on the event loop", async () => {
    const { file, all } = fullFile();
    const take = vi.spyOn(Checkpoints.prototype, "take");
    onTestFinished(() => take.mockRestore());
    for (const key of all) {
      const before = file.get(key) ?? expect.unreachable();
      const entry = [
        key,
        { ...before, value: Buffer.alloc(before.value?.length ?? 0, 1) },
      ] as const;
      while (!file.keepsUpWith([entry], true)) await new Promise(setImmediate);
      file.put(entry, before);
      file.commit();
    }
    file.purgeExpired(all.length, session.expiresAtMs + 11_000);
    expect(take).not.toHaveBeenCalled();
  });
});

test.skipIf(process.getuid?.() !== 0)(
  "the writes that three primaries may have in flight fit into a file, however full it is",
  () => {
    const file = openFile(smallVolume(8));
    const record = { ...session, value: Buffer.alloc(12_000) };
    file.slotBytes = record.value.length;
    file.maxValueBytes = record.value.length;
    for (let count = 0; file.growthBytes === Infinity; count += 1) {
      const length = 3 * file.maxWritesInFlight;
      const inFlight = Array.from({ length }, (_, at) => [`new ${at}`, record] as const);
      expect(file.hasSpaceFor(inFlight)).toBe(true);
      file.put([`key ${count}`, record], undefined);
      file.commit();
    }
  },
);
