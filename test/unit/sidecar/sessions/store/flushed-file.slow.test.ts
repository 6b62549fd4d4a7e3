import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { UnknownFormatError } from "../../../../../runtime/pure/unknown-format.ts";
import { Checkpoints, pageBytes } from "../../../../../sidecar/sessions/store/flushed-file.ts";
import { RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const keys = Array.from({ length: 200 }, (_, index) => `key ${index}`);
const user = { boot: "Monday", pod: "a" };

function openIn(folder: string, other = {}): RecordFile<number> {
  const file = new RecordFile<number>(join(folder, "x.mdb"), { ...user, ...other, isOnDisk: true });
  onTestFinished(() => file.close());
  return file;
}

/** Gives every value, a term and the state this number. */
function writeRound(file: RecordFile<number>, round: number): void {
  const version = { low: round, high: 1 };
  const times = { firstVersion: version, version, expiresAtMs: 1e12, hardExpiresAtMs: 1e12 };
  for (const [index, key] of keys.entries()) {
    file.put([key, { ...times, value: Buffer.alloc(1 + 50 * index, round) }], file.get(key));
    if (index % 10 === 0) file.commit();
  }
  file.terms.set(7, round);
  file.state.save(round);
  file.commit();
}

function roundsIn(file: RecordFile<number>): unknown[] {
  const values = keys.flatMap((key) => [...new Set<number>(file.get(key)?.value ?? [-1])]);
  return [...new Set([...values, file.terms.all.get(7)])];
}

function copyOf(folder: string): string {
  const copy = temporaryFolder();
  cpSync(folder, copy, { recursive: true });
  return copy;
}

/** A file in use, with a checkpoint of round 2, and rounds up to 5 after it. */
async function fileInUse() {
  const folder = temporaryFolder();
  const file = openIn(folder);
  const begin = vi.spyOn(Checkpoints.prototype, "begin");
  onTestFinished(() => begin.mockRestore());
  for (const round of [1, 2]) {
    writeRound(file, round);
    file.checkpoint();
    const checkpoints = begin.mock.contexts.at(-1) as Checkpoints;
    const [position] = begin.mock.lastCall ?? [];
    do await new Promise(setImmediate);
    while (checkpoints.position !== position);
  }
  const flushed = readFileSync(join(folder, "x.mdb"));
  begin.mockImplementation(() => undefined);
  for (const round of [3, 4, 5]) writeRound(file, round);
  return { folder, flushed };
}

test("a file keeps every commit when its process is killed", async () => {
  const file = openIn(copyOf((await fileInUse()).folder));
  expect(roundsIn(file)).toEqual([5]);
  expect(file.state.saved).toBe(5);
});

test("a power cut leaves the last checkpoint, whichever later pages reached the disk", async () => {
  const { folder, flushed } = await fileInUse();
  const random = new SeededRandom(1);
  for (const lostShare of [0, 0.1, 0.5, 1]) {
    const copy = copyOf(folder);
    const bytes = readFileSync(join(copy, "x.mdb"));
    for (let first = 0; first < bytes.length; first += pageBytes) {
      if (!random.chance(lostShare)) continue;
      bytes
        .fill(0, first, first + pageBytes)
        .set(flushed.subarray(first, first + pageBytes), first);
    }
    writeFileSync(join(copy, "x.mdb"), bytes);
    const file = openIn(copy, { boot: "Tuesday" });
    expect(roundsIn(file)).toEqual([2]);
    expect(file.state).toMatchObject({ saved: undefined, last: 2, hasAllCommits: false });
    writeRound(file, 6);
    expect(roundsIn(file)).toEqual([6]);
  }
});

test("a snapshot that another pod opens on the same boot counts as a power cut", async () => {
  const file = openIn(copyOf((await fileInUse()).folder), { pod: "b" });
  expect(roundsIn(file)).toEqual([2]);
  expect(file.state.saved).toBeUndefined();
});

test("a checkpoint that is torn by the power cut leaves the one before", async () => {
  const folder = temporaryFolder();
  const first = new RecordFile<number>(join(folder, "x.mdb"), { ...user, isOnDisk: true });
  writeRound(first, 1);
  await first.close();
  writeRound(openIn(folder), 2);
  for (const tornAt of [5_000, 17_000]) {
    const copy = copyOf(folder);
    const path = join(copy, "x.mdb.checkpoint");
    writeFileSync(path, readFileSync(path).fill(0xff, tornAt, tornAt + 512));
    expect(roundsIn(openIn(copy, { boot: "Tuesday" }))).toEqual([1]);
  }
});

test("files of an unknown format are refused and not changed, even after a power cut", async () => {
  const copy = copyOf((await fileInUse()).folder);
  writeFileSync(join(copy, "x.mdb.format"), "77\n");
  const contents = () => readdirSync(copy).map((it) => readFileSync(join(copy, it), "base64"));
  const before = contents();
  expect(() => openIn(copy, { boot: "Tuesday" })).toThrow(UnknownFormatError);
  expect(contents().join() === before.join()).toBe(true);
});
