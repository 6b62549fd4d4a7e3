/**
 * Reading a file back shows only the page cache. So these tests record what each flush covers, and
 * open what a power cut would leave: of each file either its flushed contents, or all of them.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { prepareFile, RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const keys = Array.from({ length: 50 }, (_, index) => `key ${index}`);
const names = ["x.mdb", "x.mdb.checkpoint", "x.mdb.state"];
const monday = { boot: "Monday", isOnDisk: true };

/** What is certainly on the disk of one folder. */
class Disk {
  readonly folder = temporaryFolder();
  readonly #flushed = new Map<string, Buffer>();
  #flushedNames: readonly string[] = [];

  constructor() {
    const { writeFileSync } = fs;
    const flushNow = (fd: number): void => this.#beginFlush(fd)();
    vi.spyOn(fs, "fdatasyncSync").mockImplementation(flushNow);
    vi.spyOn(fs, "fsyncSync").mockImplementation(flushNow);
    vi.spyOn(fs, "fdatasync").mockImplementation((fd, done) => {
      const finish = this.#beginFlush(fd);
      setImmediate(() => (finish(), done(null)));
    });
    vi.spyOn(fs, "writeFileSync").mockImplementation((path, data, options) => {
      writeFileSync(path, data, options);
      if (typeof options === "object" && options?.flush === true) this.#beginFlush(String(path))();
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      vi.restoreAllMocks();
      syncBuiltinESMExports();
    });
  }

  /** The rounds that the records have, for each disk that a power cut can leave now. */
  async roundsAfterPowerCut(): Promise<Set<number | undefined>> {
    const rounds = new Set<number | undefined>();
    const cached = names.map((name) => fs.readFileSync(join(this.folder, name)));
    const flushed = names.map((it) => this.#flushed.get(it) ?? Buffer.alloc(0));
    const present = this.#flushedNames;
    for (let survivors = 0; survivors < 2 ** names.length; survivors += 1) {
      const copy = temporaryFolder();
      for (const [index, name] of names.entries()) {
        const bytes = ((survivors >> index) & 1 ? cached : flushed)[index] ?? "";
        if (present.includes(name)) fs.writeFileSync(join(copy, name), bytes);
      }
      const path = join(copy, "x.mdb");
      const options = { boot: "Tuesday", isOnDisk: true };
      expect(() => Array.from(prepareFile(path, options))).not.toThrow();
      const file = new RecordFile(path, options);
      for (const key of keys) rounds.add(file.get(key)?.version.low);
      await file.close();
    }
    return rounds;
  }

  /** A flush covers only what was written before it began. @returns its completion. */
  #beginFlush(file: number | string): () => void {
    const path = typeof file === "string" ? file : fs.readlinkSync(`/proc/self/fd/${file}`);
    if (path === this.folder) return () => void (this.#flushedNames = fs.readdirSync(path));
    if (!path.startsWith(this.folder)) return () => undefined;
    const bytes = fs.readFileSync(path);
    return () => void this.#flushed.set(basename(path), bytes);
  }
}

function writeRound(file: RecordFile<unknown>, round: number): void {
  const version = { low: round, high: 1 };
  const times = { firstVersion: version, version, expiresAtMs: 1e12, hardExpiresAtMs: 1e12 };
  for (const key of keys) file.put([key, { ...times, value: Buffer.alloc(500) }], file.get(key));
  file.commit();
}

async function checkpoint(file: RecordFile<unknown>): Promise<void> {
  file.checkpoint();
  while (file.checkpointAgeMs !== 0) await new Promise(setImmediate);
}

test("a power cut leaves what a checkpoint has covered, and nothing later", async () => {
  const disk = new Disk();
  const file = new RecordFile(join(disk.folder, "x.mdb"), monday);
  onTestFinished(() => file.close());
  for (const round of [1, 3]) {
    writeRound(file, round);
    await checkpoint(file);
    writeRound(file, round + 1);
    expect(await disk.roundsAfterPowerCut()).toEqual(new Set([round]));
  }
});

test("a power cut after a close loses nothing, and after the next start only what is new", async () => {
  const disk = new Disk();
  const first = new RecordFile(join(disk.folder, "x.mdb"), monday);
  writeRound(first, 0);
  await checkpoint(first);
  writeRound(first, 1);
  await first.close();
  expect(await disk.roundsAfterPowerCut()).toEqual(new Set([1]));
  const second = new RecordFile(join(disk.folder, "x.mdb"), monday);
  onTestFinished(() => second.close());
  writeRound(second, 2);
  expect(await disk.roundsAfterPowerCut()).toEqual(new Set([1]));
});
