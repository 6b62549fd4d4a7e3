/** The reserve of a full queue. The SQS listener decides which share an add may use. */
import { expect, test } from "vitest";
import { chargeOf } from "../../../../../sidecar/work/core/memory-charge.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import type { TestAdd } from "../../../../support/split-add.ts";
import { PodsRig } from "../replication/pods-rig.ts";

const mib = 1_048_576;
const shares = [0, 1 / 2, 1];

/** @returns how many adds were accepted before one was refused or had to wait. */
function fill(rig: DemandRig, options: TestAdd, request?: Uint8Array): number {
  let count = 0;
  while (count < 10_000 && rig.tryAdd(options, request)?.kind === "added") count += 1;
  return count;
}

test("a full queue takes 2,000 more jobs for each half of its reserve", () => {
  const rig = new DemandRig({ queue: { maxJobs: 20 } });
  expect(shares.map((reserveShare) => fill(rig, { reserveShare }))).toEqual([20, 2_000, 2_000]);
  const refusal = { code: "QUEUE_FULL", bound: 4_020, value: 4_020 };
  expect(rig.tryAdd({ reserveShare: 1 })).toMatchObject({ refusal });
});

test("a full queue takes 16 MiB more for each half of its reserve", () => {
  const rig = new DemandRig({ queue: { maxBytes: 2 * mib } });
  const request = new Uint8Array(mib);
  expect(shares.map((reserveShare) => fill(rig, { reserveShare }, request))).toEqual([2, 16, 16]);
});

test("what running jobs send may use the whole reserve, whatever their tenant has", () => {
  const rig = new DemandRig({ queue: { maxJobs: 18 } });
  const counts = shares.map((reserveShare) => fill(rig, { reserveShare, tenant: "ann" }));
  expect(counts).toEqual([16, 2_002, 2_000]);
});

test("the reserve extends the memory limit by a sixteenth", () => {
  const rig = new DemandRig({ queue: { maxJobs: 4_000 } });
  rig.limitMemory(16 * mib);
  const request = new Uint8Array(5_000);
  const usedMib = shares.map((reserveShare) => {
    fill(rig, { reserveShare }, request);
    return rig.queue.charge.totalBytes / mib;
  });
  expect(usedMib).toEqual([16, 16.5, 17].map((it) => expect.closeTo(it, 1)));
});

test("an add for whose reserve the memory is missing is told so, also beyond maxJobs", () => {
  const rig = new DemandRig({ queue: { maxJobs: 1 } });
  rig.limitMemory(2 * mib);
  fill(rig, { reserveShare: 1 });
  expect(rig.tryAdd({ reserveShare: 1 })).toMatchObject({ refusal: { bound: 2 * mib } });
});

test("a process that is short of memory has no reserve", () => {
  const rig = new DemandRig();
  rig.handle({ type: "memory", isShort: true, dropBytes: 0 });
  expect(rig.tryAdd({ reserveShare: 1 }, new Uint8Array(2 * mib))?.kind).toBe("refused");
});

test("with overflow Wait, only an add that fits into the reserve passes those that wait", () => {
  const rig = new DemandRig({ queue: { maxJobs: 1, maxBytes: 10, overflow: "wait" } });
  const first = rig.add();
  expect(rig.tryAdd()).toBeUndefined();
  expect(fill(rig, { reserveShare: 1 })).toBe(4_000);
  rig.cancel(first);
  // The last add of `fill` had to wait, and takes the room.
  expect(rig.queue.openJobs).toBe(4_001);
  expect(rig.tryAdd({ reserveShare: 0 })).toBeUndefined();
});

test.for([0, 1 / 2])("an add that waited for the reserve passes one with the share %d", (share) => {
  const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
  const jobs = Array.from({ length: 4_001 }, () => rig.add({ reserveShare: 1 }));
  const calls = [share, 1, 1, 1].map((reserveShare) => {
    expect(rig.tryAdd({ reserveShare })).toBeUndefined();
    return rig.lastCall;
  });
  const added = () =>
    rig.effects.flatMap((it) =>
      it.type === "reply" && it.reply.kind === "added" && calls.includes(it.call) ? [it.call] : [],
    );
  for (const job of jobs.splice(0, 2)) rig.cancel(job);
  expect(added()).toEqual(calls.slice(1, 3));
  for (const job of jobs.splice(0, 10)) rig.cancel(job);
  expect(added()).toEqual(calls.slice(1));
});

test.for([
  { limit: "maxJobs", maxJobs: 1, sizeBytes: 1, atLeast: 4_001 },
  { limit: "the memory limit", maxJobs: 100_000, sizeBytes: 100_000, atLeast: 170 },
])("a full reserve beyond $limit survives two failovers", (given) => {
  const rig = new PodsRig({ queue: { maxJobs: given.maxJobs } });
  for (const pod of "abc") rig.limits.set(pod, chargeOf(16 * mib, 0));
  const add = () => rig.addInput({ reserveShare: 1 }, given.sizeBytes);
  for (let count = 0; count < given.atLeast + 100; count += 100) {
    rig.give("b", ...Array.from({ length: 100 }, add));
  }
  const accepted = rig.all("reply").filter(({ reply }) => reply.kind === "added").length;
  expect(accepted).toBeGreaterThanOrEqual(given.atLeast);
  expect(rig.add("b", { reserveShare: 1 }, given.sizeBytes)()?.kind).toBe("refused");
  for (const [ended, next] of ["ac", "cb"]) {
    rig.set("ended", ended ?? "");
    rig.wait(10_000);
    expect(rig.term).toMatchObject({ queueId: 77, primary: { nodeId: next } });
    expect(rig.queue.openJobs).toBe(accepted);
  }
});
