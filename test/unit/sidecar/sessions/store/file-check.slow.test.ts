import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DamagedFileError } from "../../../../../sidecar/sessions/store/checked-table.ts";
import { checkFile } from "../../../../../sidecar/sessions/store/file-check.ts";
import { isIntact, pageBytes } from "../../../../../sidecar/sessions/store/flushed-file.ts";
import { prepareFile, RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { partitionOf } from "../../../../../sidecar/sessions/store/records/index.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const version = { low: 1, high: 1 };
const times = { firstVersion: version, version, expiresAtMs: 1e12, hardExpiresAtMs: 1e12 };

function put(file: RecordFile<number>, key: string, valueBytes: number): void {
  const record = { ...times, tags: ["tag-0001"], value: Buffer.alloc(valueBytes, key) };
  file.put([key, record], file.get(key));
}

test("an intact file passes after any commit, and a large one in several steps", async () => {
  const random = new SeededRandom(1);
  const path = join(temporaryFolder(), "x.mdb");
  const file = new RecordFile<number>(path, { isOnDisk: true });
  const someKey = (): string => `key ${Math.floor(random.next() * 2_000)}`;
  let mostSteps = 0;
  for (let round = 0; round < 60; round += 1) {
    mostSteps = Math.max(mostSteps, [...checkFile(path)].length);
    for (let count = 0; count < 100; count += 1) {
      if (round < 30) put(file, someKey(), random.pick([0, 400, 2_500, 9_000]));
      else file.drop(partitionOf(someKey()), 10);
    }
    file.commit();
    file.checkpoint();
    await new Promise(setImmediate);
  }
  await file.close();
  expect(mostSteps).toBeGreaterThan(1);
});

test("a damaged file is refused, unless it still has exactly what was stored", async () => {
  const keys = Array.from({ length: 60 }, (_, index) => `key ${index}`);
  const contentsOf = (file: RecordFile<number>): string =>
    JSON.stringify([
      keys.map((key) => Buffer.from(file.get(key)?.value ?? []).toString()),
      keys.map((key) => [...file.tagged("tag-0001", new Set([partitionOf(key)]))].length),
      [...file.terms.all],
    ]);
  const folder = temporaryFolder();
  const first = new RecordFile<number>(join(folder, "x.mdb"), { isOnDisk: true });
  for (const [index, key] of keys.entries()) put(first, key, index < 2 ? 5_000 : 200);
  first.terms.set(7, 3);
  first.commit();
  const stored = contentsOf(first);
  await first.close();
  const whole = readFileSync(join(folder, "x.mdb"));
  const random = new SeededRandom(1);
  const damaged: Buffer[] = [];
  for (let start = 0; start < whole.length; start += pageBytes) {
    damaged.push(whole.subarray(0, start), Buffer.from(whole).fill(0, start, start + pageBytes));
    // LMDB's headers are at the start of a page, and its entries in the end.
    for (const offset of [16, 16, 32, 32, 160, -64, -512, -pageBytes]) {
      const at = start + ((Math.floor(random.next() * offset) + pageBytes) % pageBytes);
      const bit = 1 << Math.floor(random.next() * 8);
      damaged.push(Buffer.from(whole).fill(whole.readUInt8(at) ^ bit, at, at + 1));
    }
  }
  let refused = 0;
  for (const bytes of damaged) {
    const copy = temporaryFolder();
    const path = join(copy, "x.mdb");
    cpSync(folder, copy, { recursive: true });
    writeFileSync(path, bytes);
    try {
      Array.from(prepareFile(path, {}));
    } catch (error) {
      if (!(error instanceof DamagedFileError)) throw error;
      refused += 1;
      continue;
    }
    const file = new RecordFile<number>(path, { isOnDisk: false });
    expect(contentsOf(file) === stored).toBe(true);
    for (const key of keys) put(file, key, 300);
    file.commit();
    await file.close();
  }
  expect(refused).toBeGreaterThan(damaged.length / 4);
});

test("a pod that ends during the check leaves a cleanly closed file intact for the next", async () => {
  const path = join(temporaryFolder(), "x.mdb");
  await new RecordFile<number>(path, { pod: "first" }).close();
  prepareFile(path, { pod: "second" }).next();
  expect(isIntact(path, "third")).toBe(true);
});
