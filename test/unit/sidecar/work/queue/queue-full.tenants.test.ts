/** A named tenant may have eight times what it leaves free. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { mixedAdds, QueuePlayer, restoreQueue, stepsOf } from "../queue-steps.ts";

const mib = 1_048_576;

/** @returns how many adds were accepted before one was refused or had to wait. */
function fill(rig: DemandRig, tenant: string | undefined, sizeBytes = 1): number {
  let count = 0;
  while (rig.tryAdd({ tenant }, new Uint8Array(sizeBytes))?.kind === "added") count += 1;
  return count;
}

test("an add is refused exactly if the queue is full, or its tenant would have too much", async () => {
  const maxJobs = 5;
  const property = fc.property(stepsOf(mixedAdds), (steps) => {
    const player = new QueuePlayer({ queue: { maxJobs } });
    for (const step of steps) {
      const open = player.inState("ready", "delayed", "running", "dead");
      player.play(step);
      if (step.is !== "add") continue;
      const { tenant } = step.options;
      const own = open.filter((it) => tenant !== undefined && it.options.tenant === tenant).length;
      const free = maxJobs - open.length - 1;
      const isRefused = free < 0 || (own > 0 && own + 1 > 8 * free);
      expect(player.adds.at(-1)?.id === undefined).toBe(isRefused);
    }
  });
  await fc.assert(property, { numRuns: 20 });
});

test.for([{ maxJobs: 90 }, { maxBytes: 900 }])("floods leave room under %o", (queue) => {
  const first = new DemandRig({ queue });
  expect(fill(first, "a", 10)).toBe(80);
  const rig = restoreQueue(first, new DemandRig({ queue }));
  expect(["a", "b", undefined].map((it) => fill(rig, it, 10))).toEqual([0, 8, 2]);
  rig.bulk("cancel", { tenant: "a" }, { limit: 79 });
  expect(fill(rig, "a", 10)).toBe(70);
});

test.for([1, 100_000])("a flood of requests with %d bytes leaves a ninth of the memory", (size) => {
  const rig = new DemandRig();
  rig.limitMemory(9 * mib);
  fill(rig, "flood", size);
  expect(rig.queue.charge.totalBytes / mib).toBeCloseTo(8, 0);
  expect(rig.queue.lacksMemory(rig.nowMs)).toBe(true);
  expect(fill(rig, "small", size)).toBeGreaterThan(5);
});

test("a replacement counts only with the bytes that it adds", () => {
  const rig = new DemandRig({ queue: { maxJobs: 1, maxBytes: 90 } });
  const replace = (size: number) =>
    rig.tryAdd({ tenant: "a", uniqueKey: "x" }, new Uint8Array(size));
  const replies = [85, 84, 10, 80, 81].map((size) => replace(size)?.kind);
  expect(replies).toEqual(["added", "added", "added", "added", "refused"]);
});

test("a refusal names the tenant, and status tells it from a full queue without the name", () => {
  const rig = new DemandRig({ queue: { maxJobs: 9 } });
  fill(rig, "acme");
  const detail = expect.stringContaining('"acme"') as string;
  const refusal = { code: "QUEUE_FULL", detail, bound: 9, value: 8 };
  expect(rig.tryAdd({ tenant: "acme" })).toMatchObject({ refusal });
  const status = () => rig.queue.report(rig.nowMs).fullRefusals;
  expect(status()).toContain("tenant");
  expect(status()).not.toContain("acme");
  fill(rig, undefined);
  expect(status()).not.toContain("tenant");
});

describe("with overflow Wait", () => {
  const tenantsOf = (rig: DemandRig) => rig.list().map(({ tenant }) => tenant);

  test("a tenant's adds wait in their order, and those of others pass them", () => {
    const rig = new DemandRig({ queue: { maxJobs: 18, maxBytes: 90, overflow: "wait" } });
    const first = rig.add({ tenant: "a" }, new Uint8Array(50));
    for (const size of [35, 1]) {
      expect(rig.tryAdd({ tenant: "a" }, new Uint8Array(size))).toBeUndefined();
    }
    for (const tenant of ["b", undefined]) rig.add({ tenant }, new Uint8Array(2));
    rig.cancel(first);
    expect(rig.list({ state: "ready" }).map((it) => it.request?.length)).toEqual([2, 2, 35, 1]);
  });

  test("tenants take turns for the room of a full queue", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
    for (const tenant of [undefined, undefined, undefined, "a", "a", "b"]) rig.tryAdd({ tenant });
    for (let count = 0; count < 5; count++) rig.bulk("cancel", {}, { limit: 1 });
    expect(tenantsOf(rig)).toEqual([undefined, undefined, "a", "b", undefined, "a"]);
  });

  test.for([{ maxWaiters: 9 }, { maxWaitingBytes: 9 }])("others can wait under %o", (limit) => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait", ...limit } });
    rig.add();
    const replies = [..."aaaaaaaaab"].map((tenant) => rig.tryAdd({ tenant }, new Uint8Array(1)));
    expect(replies.map((it) => it?.kind).indexOf("refused")).toBe(8);
    expect(replies.slice(8)).toMatchObject([{ refusal: { code: "TOO_MANY_WAITERS" } }, undefined]);
  });
});

describe("a waiting add that is larger than those of a flood", () => {
  function flooded(sizeBytes: number) {
    const rig = new DemandRig({ queue: { maxBytes: 10_000, overflow: "wait" } });
    const flood = () => rig.tryAdd({}, new Uint8Array(100));
    for (let count = 0; count < 105; count++) flood();
    rig.tryAdd({ tenant: "small" }, new Uint8Array(sizeBytes));
    const replaceJobs = (count: number): void => {
      for (let done = 0; done < count; done++) {
        rig.bulk("cancel", { tenant: "" }, { limit: 1, all: true });
        flood();
      }
    };
    return { rig, replaceJobs };
  }

  test("gets the room that becomes free", () => {
    const { rig, replaceJobs } = flooded(1_000);
    replaceJobs(12);
    expect(rig.list({ tenant: "small" })).toHaveLength(1);
  });

  test("holds up nobody if it needs most of the queue", () => {
    const { rig, replaceJobs } = flooded(9_000);
    replaceJobs(12);
    expect(rig.queue.snapshot(rig.nowMs).counts.ready).toBe(100);
  });
});
