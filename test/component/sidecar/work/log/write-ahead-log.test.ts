import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { WriteAheadLog } from "../../../../../sidecar/work/log/write-ahead-log.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const mebibyte = 1_048_576;

function opened(folder: string, volumeBytes?: number): WriteAheadLog {
  const log = new WriteAheadLog(folder, silentLogger, volumeBytes);
  onTestFinished(() => log.close());
  return log;
}

function job(key: string, text?: string) {
  return { key, bytes: text === undefined ? undefined : Buffer.from(text) };
}

function textsOf(log: WriteAheadLog, queue: string): Readonly<Record<string, string>> {
  const jobs = [...log.list(queue)];
  return Object.fromEntries(jobs.map(({ key, bytes }) => [key, Buffer.from(bytes).toString()]));
}

const filesOf = (folder: string): readonly string[] =>
  readdirSync(folder)
    .toSorted()
    .map((name) => join(folder, name));

test("a job that is read does not keep its whole file in memory", async () => {
  const log = opened(temporaryFolder());
  const jobs = [job("kept", "1"), job("gone", "x".repeat(mebibyte))];
  await log.write("thumbs", { jobs, isSnapshot: false }, 1);
  await log.write("thumbs", { jobs: [job("gone")], isSnapshot: false }, 2);
  const [kept] = log.list("thumbs");
  expect(kept?.bytes.buffer.byteLength).toBeLessThan(mebibyte);
});

test("a queue is restored as last written, separately from other queues", async () => {
  const folder = temporaryFolder();
  const before = opened(folder);
  const long = "x".repeat(10_000);
  await before.write("thumbs", { jobs: [job("c", long), job("a", "1")], isSnapshot: false }, 5);
  await before.write("thumbs", { jobs: [job("b", "2"), job("a")], isSnapshot: false }, 6);
  await before.write("thumbs-2", { jobs: [job("a", "other")], isSnapshot: false }, 7);
  // As a process does that is killed: nothing is closed.
  const after = opened(folder);
  expect(textsOf(after, "thumbs")).toEqual({ b: "2", c: long });
  expect([...after.list("thumbs")].map(({ writtenAtMs }) => writtenAtMs)).toEqual([5, 6]);
  await after.write("thumbs", { jobs: [job("d", "4")], isSnapshot: true }, 9);
  expect(textsOf(after, "thumbs")).toEqual({ d: "4" });
  expect(textsOf(after, "thumbs-2")).toEqual({ a: "other" });
});

test("a write in flight when the log closes survives the restart", async () => {
  const folder = temporaryFolder();
  const log = new WriteAheadLog(folder, silentLogger);
  const writes = ["a", "b", "c"].map((key) =>
    log.write("thumbs", { jobs: [job(key, "1")], isSnapshot: false }, 0),
  );
  await log.close();
  expect(textsOf(opened(folder), "thumbs")).toEqual({ a: "1", b: "1", c: "1" });
  await Promise.all(writes);
});

test("each job is restored in its last state, wherever the process is killed", async () => {
  const random = new SeededRandom(3);
  const folder = temporaryFolder();
  const kept: Record<string, string> = {};
  for (let start = 0; start < 6; start += 1) {
    const log = opened(folder, 72 * mebibyte);
    expect(textsOf(log, "thumbs")).toEqual(kept);
    for (let write = 0; write < 60; write += 1) {
      const jobs = Array.from({ length: 20 }, () => {
        const key = `job ${Math.floor(random.next() * 300)}`;
        const text = `${start} ${write} `.repeat(random.next() * 900);
        if (!random.chance(0.4)) delete kept[key];
        else kept[key] = text;
        return job(key, kept[key]);
      });
      await log.write("thumbs", { jobs, isSnapshot: false }, 0);
    }
    if (random.chance(0.5)) await log.close();
  }
  const bytes = filesOf(folder).reduce((sum, file) => sum + statSync(file).size, 0);
  expect(bytes, "files whose jobs have changed since").toBeLessThan(8 * mebibyte);
});

test("a power cut loses nothing that was written a second earlier", async () => {
  const folder = temporaryFolder();
  const log = opened(folder);
  await log.write("thumbs", { jobs: [job("a", "1"), job("b", "2")], isSnapshot: false }, 0);
  const [file = ""] = filesOf(folder);
  const synced = statSync(file).size;
  await log.write("thumbs", { jobs: [job("b", "3"), job("c", "4")], isSnapshot: false }, 0);
  await log.write("thumbs", { jobs: [job("d", "5")], isSnapshot: false }, 0);
  const whole = readFileSync(file);
  for (let length = synced; length < whole.length; length += 1) {
    const place = temporaryFolder();
    const cut = Buffer.from(whole);
    // The file has its length, and the disk a part of what is in it.
    if (length % 2 === 0) cut.fill(0, length, Math.min(length + 9, cut.length));
    writeFileSync(join(place, "queues.00000001"), length % 2 === 0 ? cut : cut.subarray(0, length));
    const after = opened(place);
    expect(textsOf(after, "thumbs")).toMatchObject({ a: "1", b: expect.stringMatching(/2|3/) });
    await after.write("thumbs", { jobs: [job("e", "6")], isSnapshot: false }, 0);
    expect(textsOf(opened(place), "thumbs")).toMatchObject({ a: "1", e: "6" });
  }
});

/** Fakes the timers too, so that the test decides when the log syncs. */
async function spyOnSync() {
  const handle = await open(import.meta.filename);
  const prototype = Object.getPrototypeOf(handle) as { datasync: () => Promise<void> };
  await handle.close();
  const datasync = vi.spyOn(prototype, "datasync");
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
  return datasync;
}

test("a failed sync fails the next write, even if a compaction comes first", async () => {
  const folder = temporaryFolder();
  const write = (log: WriteAheadLog, key: string) =>
    log.write("thumbs", { jobs: [job(key, "1")], isSnapshot: false }, 0);
  // Each start leaves a segment, and one more than these starts a compaction.
  for (let start = 0; start < 16; start += 1) {
    const log = new WriteAheadLog(folder, silentLogger);
    await write(log, `${start}`);
    await log.close();
  }
  const [oldest] = filesOf(folder);
  const datasync = await spyOnSync();
  const log = opened(folder);
  await write(log, "unsynced");
  datasync.mockRejectedValueOnce(new Error("EIO"));
  vi.advanceTimersByTime(1_000);
  vi.useRealTimers();
  await eventually(() => !filesOf(folder).includes(oldest ?? ""), { what: "the compaction" });
  await expect(write(log, "next")).rejects.toThrow("the disk");
});

test("a write is synced to disk within a second", async () => {
  const datasync = await spyOnSync();
  const log = opened(temporaryFolder());
  await log.write("thumbs", { jobs: [job("a", "1")], isSnapshot: false }, 0);
  expect(datasync).not.toHaveBeenCalled();
  datasync.mockRejectedValueOnce(new Error("EIO"));
  await vi.advanceTimersByTimeAsync(1_000);
  expect(datasync).toHaveBeenCalledOnce();
  const next = log.write("thumbs", { jobs: [job("b", "2")], isSnapshot: false }, 0);
  await expect(next, "after a disk that failed").rejects.toThrow("the disk");
  await log.write("thumbs", { jobs: [job("b", "2")], isSnapshot: false }, 0);
  expect(textsOf(log, "thumbs")).toEqual({ a: "1", b: "2" });
});

test("a damaged file is set aside, and its intact records are restored", async () => {
  const folder = temporaryFolder();
  for (const key of ["a", "b"]) {
    const log = new WriteAheadLog(folder, silentLogger);
    await log.write("thumbs", { jobs: [job(`${key}1`, "1")], isSnapshot: false }, 0);
    await log.write("thumbs", { jobs: [job(`${key}2`, "2")], isSnapshot: false }, 0);
    await log.close();
  }
  const [older = ""] = filesOf(folder);
  const bytes = readFileSync(older);
  bytes[bytes.length - 1] = 0;
  writeFileSync(older, bytes);
  // Numbers begin again once all files are gone.
  writeFileSync(`${older}.unreadable`, "of an earlier damage");
  expect(textsOf(opened(folder), "thumbs")).toEqual({ a1: "1", b1: "1", b2: "2" });
  expect(readFileSync(`${older}.unreadable`)).toEqual(bytes);
});

test("a flipped bit in the newest file loses one write, not all later ones", async () => {
  const folder = temporaryFolder();
  const log = opened(folder);
  for (const key of ["first", "second", "third"]) {
    await log.write("thumbs", { jobs: [job(key, "1")], isSnapshot: false }, 0);
  }
  const [newest = ""] = filesOf(folder);
  const bytes = readFileSync(newest);
  bytes.write("S", bytes.indexOf("second"));
  writeFileSync(newest, bytes);
  expect(textsOf(opened(folder), "thumbs")).toEqual({ first: "1", third: "1" });
  expect(readFileSync(`${newest}.unreadable`)).toEqual(bytes);
});

describe("a volume of 96 MiB", () => {
  const volumeBytes = 96 * mebibyte;

  test("refuses reservations at three quarters of the quota, and writes beyond the quota", async () => {
    const log = opened(temporaryFolder(), volumeBytes);
    const large = "a".repeat(mebibyte);
    let count = 0;
    for (; log.tryReserve(mebibyte, 3 / 4); count += 1) {
      await log.write("thumbs", { jobs: [job(`${count}`, large)], isSnapshot: false }, 0);
      log.release(mebibyte);
    }
    expect(count).toBe(23);
    const results = Array.from({ length: 10 }, (_, at) => job(`result ${at}`, large));
    const tooMuch = log.write("thumbs", { jobs: results, isSnapshot: false }, 0);
    await expect(tooMuch).rejects.toThrow("full");
    await log.write("thumbs", { jobs: [], isSnapshot: true }, 0);
    expect(log.tryReserve(mebibyte, 3 / 4)).toBe(true);
  });

  test("takes a deletion with its header when it is completely full", async () => {
    const log = opened(temporaryFolder(), volumeBytes);
    const write = (...jobs: Parameters<typeof log.write>[1]["jobs"]) =>
      log.write("thumbs", { jobs, isSnapshot: false }, 0);
    for (const text of [1_000_000, 30_000, 1_000].map((length) => "a".repeat(length))) {
      for (let at = 0, isFull = false; !isFull; at += 1) {
        await write(job(`${text.length} ${at}`, text)).catch(() => (isFull = true));
      }
    }
    const header = job("header", "h".repeat(2_000));
    await expect(write(header)).rejects.toThrow("full");
    await write({ key: "1000000 0", bytes: undefined }, header);
  });

  test("does not overflow when jobs change size", async () => {
    const folder = temporaryFolder();
    const log = opened(folder, volumeBytes);
    let largestBytes = 0;
    for (let round = 1; round <= 8; round += 1) {
      const text = "a".repeat(round * 30_000);
      for (let at = 0; log.tryReserve(text.length, 3 / 4) && at < 2_000; at += 1) {
        await log.write("thumbs", { jobs: [job(`${round} ${at}`, text)], isSnapshot: false }, 0);
        log.release(text.length);
        if (at % 50 > 0) continue;
        const sizes = filesOf(folder).map(
          (file) => statSync(file, { throwIfNoEntry: false })?.size,
        );
        largestBytes = Math.max(
          largestBytes,
          sizes.reduce<number>((sum, size = 0) => sum + size, 0),
        );
      }
      // Every other one is over.
      const over = Array.from({ length: 1_000 }, (_, at) => job(`${round} ${2 * at}`));
      await log.write("thumbs", { jobs: over, isSnapshot: false }, 0);
    }
    expect(largestBytes).toBeLessThan(volumeBytes - 64 * mebibyte);
  });
});

test("files do not pile up over many short runs", async () => {
  const folder = temporaryFolder();
  for (let start = 0; start < 40; start += 1) {
    const log = new WriteAheadLog(folder, silentLogger);
    await log.write("thumbs", { jobs: [job("a", `${start}`)], isSnapshot: false }, 0);
    await log.close();
  }
  expect(textsOf(opened(folder), "thumbs")).toEqual({ a: "39" });
  expect(filesOf(folder).length).toBeLessThan(30);
});
