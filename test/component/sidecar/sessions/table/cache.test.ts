import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test, vi } from "vitest";
import { realHostClock } from "../../../../../runtime/clock.ts";
import type { Clock } from "../../../../../runtime/pure/ports.ts";
import { partitionCount } from "../../../../../sidecar/sessions/store/records/index.ts";
import { SharedTable } from "../../../../../sidecar/sessions/shm/index.ts";
import {
  geometryOf,
  layoutOf,
  SessionTable,
  type SessionToCache,
  TableKey,
  TableMemory,
} from "../../../../../sidecar/sessions/table/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeClock } from "../../../../support/fake-clock.ts";
import { shmTable } from "../../../../support/shm-folder.ts";

const request = { entryCount: 100, entrySizeBytes: 128 };
const layout = layoutOf(geometryOf(request));
const hashSeed = { low: 1, high: 2 };

function session(fields: Partial<SessionToCache> = {}): SessionToCache {
  const times = { expiresAtMs: Infinity, hardExpiresAtMs: Infinity, ownTtlMs: undefined };
  const version = { low: 1, high: 1 };
  return { value: Buffer.from("a"), version, pod: 1, partition: 0, ...times, ...fields };
}

function keyOf(id: string): TableKey {
  const key = new TableKey(hashSeed, layout.sets);
  key.load(id);
  return key;
}

/** A sidecar and a program, each with its own mapping of one table. */
async function pod(machineClock: Clock) {
  const file = shmTable();
  const sidecar = await SharedTable.open({
    file,
    request,
    hashSeed,
    isCreator: true,
    machineClock,
  });
  const program = await SharedTable.open({ file, machineClock });
  onTestFinished(async () => void (await Promise.all([sidecar.close(), program.close()])));
  const cache = sidecar.cache ?? expect.fail("the table is not ready");
  const hits = (...ids: string[]) => ids.filter((id) => program.getCached(id) !== undefined);
  return { file, sidecar, program, cache, hits };
}

test("an expired lease hides the entries of its pod, and a renewal shows them again", async () => {
  const clock = new FakeClock();
  const { sidecar, cache, hits } = await pod(clock);
  const startMs = clock.nowMs();
  sidecar.putCached("ann", session({ pod: 1, partition: 1 }));
  sidecar.putCached("bea", session({ pod: 2, partition: 2 }));
  expect(hits("ann", "bea")).toEqual([]);
  cache.setLease(1, startMs + 1_000);
  cache.setLease(2, startMs + 2_000);
  clock.advanceTo(startMs + 999);
  expect(hits("ann", "bea")).toEqual(["ann", "bea"]);
  clock.advanceTo(startMs + 1_000);
  expect(hits("ann", "bea")).toEqual(["bea"]);
  cache.setLease(1, startMs + 2_000);
  expect(hits("ann", "bea")).toEqual(["ann", "bea"]);
});

test("a program that was paused past the lease gets a miss on its next read", async () => {
  const { file, sidecar, cache } = await pod(realHostClock);
  const shm = new URL("../../../../../sidecar/sessions/shm/index.ts", import.meta.url);
  // No timer of the program runs between its two reads.
  const code = `
    import { writeSync } from "node:fs";
    const { SharedTable } = await import(${JSON.stringify(shm)});
    const table = await SharedTable.open({ file: process.argv[1] });
    writeSync(1, table.getCached("ann") + "\\n");
    process.kill(process.pid, "SIGSTOP");
    writeSync(1, table.getCached("ann") + "\\n");`;
  sidecar.putCached("ann", session());
  cache.setLease(1, Infinity);
  const child = spawn(process.execPath, ["--input-type=module", "-e", code, file]);
  onTestFinished(() => void child.kill("SIGKILL"));
  const lines: string[] = [];
  const output = createInterface(child.stdout).on("line", (line) => lines.push(line));
  const closed = once(output, "close");
  await once(output, "line");
  await eventually(() => /^State:\s+T/m.test(readFileSync(`/proc/${child.pid}/status`, "utf8")));
  // The lease ends after the program last read the clock.
  cache.setLease(1, realHostClock.nowMs());
  child.kill("SIGCONT");
  await closed;
  expect(lines).toEqual(["a", "undefined"]);
});

test.each(["key", "pod"])(
  "a reader that sees a renewal also sees the preceding drop by %s",
  (by) => {
    let steps = 0;
    let interrupt = (): void => undefined;
    /** Lets the sidecar run at one point of a read. */
    class InterruptedMemory extends TableMemory {
      override load(word: number): number {
        if ((steps -= 1) === 0) interrupt();
        const value = super.load(word);
        if ((steps -= 1) === 0) interrupt();
        return value;
      }
    }
    const tableOn = (memory: TableMemory, slot: number) =>
      new SessionTable({
        memory,
        layout,
        slot,
        liveness: { isAlive: () => true },
        clock: realHostClock,
        machineClock: { nowMs: () => 1_000 },
        allocateSlab: (length) => new Uint8Array(length),
        onCorrupt: () => expect.fail("the table is corrupt"),
      });
    const buffer = new ArrayBuffer(layout.fileBytes);
    const { cache } = tableOn(new TableMemory(buffer), 0);
    const reader = tableOn(new InterruptedMemory(buffer), 1);
    interrupt = () => {
      if (by === "key") cache.drop(keyOf("ann"), 0);
      else cache.dropOfPod(1);
      cache.setLease(1, 2_000);
    };
    for (let point = 1; steps <= 0; point += 1) {
      cache.setLease(1, 500);
      cache.put(keyOf("ann"), session());
      steps = point;
      expect(reader.getCached(keyOf("ann"), false, 0), `point ${point}`).toBeUndefined();
    }
  },
);

test("a recall permanently drops one pod's entries in the given partitions", async () => {
  const { sidecar, cache, hits } = await pod(new FakeClock());
  const last = partitionCount - 1;
  for (const number of [1, 2]) cache.setLease(number, Infinity);
  sidecar.putCached("ann", session({ pod: 1, partition: last }));
  sidecar.putCached("bea", session({ pod: 1, partition: 2 }));
  sidecar.putCached("cleo", session({ pod: 2, partition: 3 }));
  cache.dropOfPod(1, [last, 3]);
  sidecar.putCached("dora", session({ pod: 1, partition: last }));
  expect(hits("ann", "bea", "cleo", "dora")).toEqual(["bea", "cleo", "dora"]);
  cache.dropOfPod(1);
  expect(hits("ann", "bea", "cleo", "dora")).toEqual(["cleo"]);
  await eventually(() => sidecar.entryCount === 1);
});

test("a drop removes an entry even while a program holds the lock of its set", async () => {
  const { file, sidecar, cache, hits } = await pod(new FakeClock());
  cache.setLease(1, Infinity);
  sidecar.putCached("ann", session());
  const key = keyOf("ann");
  const descriptor = openSync(`${file}.1`, "r+");
  onTestFinished(() => closeSync(descriptor));
  const setLock = (word: number) =>
    writeSync(descriptor, Buffer.of(word, 0, 0, 0), 0, 4, layout.controlsAt + key.home * 64);
  // Locked in the name of the second process slot, which the program has.
  setLock(3);
  sidecar.dropCached(key.hash, 0);
  setLock(0);
  expect(hits("ann")).toEqual([]);
});

test("an entry expires by the monotonic clock, not the wall clock", async () => {
  const clock = new FakeClock();
  const { sidecar, cache, hits } = await pod(clock);
  const expiresAtMs = clock.nowMs() + 5_000;
  cache.setLease(1, Infinity);
  sidecar.putCached("ann", session({ expiresAtMs }));
  const date = vi.spyOn(Date, "now").mockReturnValue(2 ** 42);
  onTestFinished(() => date.mockRestore());
  expect(hits("ann")).toEqual(["ann"]);
  date.mockReturnValue(0);
  clock.advanceTo(expiresAtMs);
  expect(hits("ann")).toEqual([]);
});

test("cache entries and a pod's own sessions are never mistaken for each other", async () => {
  const { sidecar, program, cache, hits } = await pod(new FakeClock());
  for (let number = 0; number < 256; number += 1) cache.setLease(number, Infinity);
  sidecar.putCached("ann", session());
  const life = { ttlMs: 60_000, maxAgeMs: 60_000, keepsTtl: true, keepsHardExpiry: true };
  sidecar.set("bea", { value: Buffer.from("b"), ...life });
  expect([program.get("ann"), hits("ann", "bea")]).toEqual([undefined, ["ann"]]);
});
