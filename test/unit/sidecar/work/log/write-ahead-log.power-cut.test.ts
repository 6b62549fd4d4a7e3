/**
 * These tests cut the power after every operation of the file system, and recover each disk that
 * this can leave. The log must then have the state after one of its writes, and not of one before
 * the last that was durable.
 */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../../sidecar/work/log/write-ahead-log.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";
import { afterPowerCut, type DiskState, FakeFileSystem, folder } from "./fake-file-system.ts";

/** The log leaves 64 MiB free. The rest gives segments of 128 bytes, which hold a few frames. */
const volumeBytes = 64 * 1_048_576 + 1_024;
const queue = "mails";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

/** A value by key. Undefined deletes the job. */
type Jobs = Readonly<Record<string, string | undefined>>;

/** A point at which the power can fail, and the states that recovery may then find. */
interface CrashPoint {
  readonly disk: DiskState;
  readonly allowed: readonly string[];
}

function jobsOf(log: WriteAheadLog): Jobs {
  return Object.fromEntries([...log.list(queue)].map(({ key, bytes }) => [key, String(bytes)]));
}

function stateOf(jobs: Jobs): string {
  const entries = Object.entries(jobs).filter(([, value]) => value !== undefined);
  return entries.toSorted().join(" ");
}

/** One process, from its recovery on. */
class Run {
  readonly points: CrashPoint[] = [];
  readonly fs: FakeFileSystem;
  readonly log: WriteAheadLog;
  #jobs: Jobs;
  #allowed: readonly string[];

  constructor(start?: CrashPoint) {
    this.#allowed = start?.allowed ?? [""];
    this.fs = new FakeFileSystem(start?.disk);
    this.fs.onChange = () => void this.points.push({ disk: this.fs.state, allowed: this.#allowed });
    this.log = new WriteAheadLog(folder, silentLogger, volumeBytes, this.fs);
    this.#jobs = jobsOf(this.log);
  }

  async change(method: "write" | "commit", changes: Jobs, isSnapshot = false): Promise<void> {
    this.#jobs = { ...(isSnapshot ? {} : this.#jobs), ...changes };
    this.#allowed = [...this.#allowed, stateOf(this.#jobs)];
    const jobs = Object.entries(changes).map(([key, value]) => ({
      key,
      bytes: value === undefined ? undefined : Buffer.from(value),
    }));
    await this.log[method](queue, { jobs, isSnapshot }, 0);
    if (method === "commit") this.expectDurable();
  }

  /** From now on, a power cut must not lose any change so far. */
  expectDurable(): void {
    this.#allowed = [stateOf(this.#jobs)];
    this.fs.onChange();
  }
}

/** Changes a few jobs at random, partly during compactions, and closes the log. */
async function randomRun(methods: readonly ("write" | "commit")[], steps: number): Promise<Run> {
  const random = new SeededRandom(1);
  const run = new Run();
  // This job never changes, so compaction has to copy it.
  const constant = { constant: "0" };
  await run.change("commit", constant);
  for (let step = 1; step <= steps; step += 1) {
    const keys = [random.pick(["a", "b", "c"]), random.pick(["c", "d", "e"])];
    const changes = keys.map((key) => [key, random.chance(0.3) ? undefined : String(step)]);
    const isSnapshot = random.chance(0.05);
    const jobs = { ...(isSnapshot && constant), ...Object.fromEntries(changes) };
    await run.change(random.pick(methods), jobs, isSnapshot);
    if (random.chance(0.5)) await run.fs.idle();
  }
  await run.log.close();
  run.expectDurable();
  expect(run.fs.readdirSync(), "compacted segments").not.toContain("queues.00000003");
  return run;
}

function expectRecovery(points: readonly CrashPoint[]): void {
  for (const { disk, allowed } of points) {
    for (const left of afterPowerCut(disk)) {
      const log = new WriteAheadLog(folder, silentLogger, volumeBytes, new FakeFileSystem(left));
      const state = stateOf(jobsOf(log));
      // `expect` is too slow to call for each of the disks.
      if (allowed.includes(state) && !log.isDamaged) continue;
      expect(allowed, `recovered from ${left.names.join(", ")}`).toContain(state);
      expect(log.isDamaged, "a power cut is reported as damage").toBe(false);
    }
  }
}

test("a commit is atomic, and survives a power cut once it has resolved", async () => {
  expectRecovery((await randomRun(["commit"], 60)).points);
});

test("a power cut during rotation or compaction loses only the latest unsynced writes", async () => {
  expectRecovery((await randomRun(["write", "write", "write", "commit"], 60)).points);
});

test("a write survives a power cut a second later", async () => {
  const run = new Run();
  for (const value of ["1", "2"]) {
    await run.change("write", { a: value });
    vi.advanceTimersByTime(1_000);
    await run.fs.idle();
    run.expectDurable();
  }
  expectRecovery(run.points);
});

test("a power cut does not bring back a job whose tombstone was compacted", async () => {
  const run = new Run();
  const large = "x".repeat(100);
  await run.change("commit", { a: large });
  await run.change("commit", { a: undefined, b: large });
  // Both segments become garbage at once, so they are deleted in a row.
  await run.change("commit", { c: large, d: large });
  await run.change("commit", { b: undefined, c: undefined, d: undefined });
  await run.fs.idle();
  expect(run.fs.readdirSync()).not.toContain("queues.00000002");
  expectRecovery(run.points);
});

test.each([
  ["a kill", (disk: DiskState) => [disk]],
  ["a power cut", afterPowerCut],
])("a commit after %s makes the recovered state durable too", async (_name, crash) => {
  const { points } = await randomRun(["write", "commit"], 16);
  for (const { disk, allowed } of points) {
    for (const left of crash(disk)) {
      const next = new Run({ disk: left, allowed });
      await next.change("commit", { restarted: "1" });
      await next.fs.idle();
      expectRecovery(next.points);
    }
  }
});

test("a commit is durable although the first sync of its segment's folder has failed", async () => {
  const run = new Run();
  const open = run.fs.open.bind(run.fs);
  run.fs.open = (path, flags) => {
    if (path !== folder) return open(path, flags);
    run.fs.open = open;
    return Promise.reject(new Error("EMFILE"));
  };
  await expect(run.change("commit", { a: "1" })).rejects.toThrow("EMFILE");
  await run.change("commit", { a: "2" });
  expectRecovery(run.points);
});
