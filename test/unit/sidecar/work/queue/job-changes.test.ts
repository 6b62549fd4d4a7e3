import { describe, expect, test } from "vitest";
import { type JobFilter, maxScannedJobs } from "../../../../../sidecar/work/jobs/job-filter.ts";
import type { Bulk } from "../../../../../sidecar/work/queue/demand-events.ts";
import { validateBulk } from "../../../../../sidecar/work/queue/job-changes.ts";
import { addPage } from "../batch-pages.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { FailingOver } from "../queue-steps.ts";

const batch = "1.parent.0.mails";

describe("the filter", () => {
  /** Job 1 is dead, 2 done, 3 waits for a retry, and 5 is of a batch and the youngest. */
  function mixed(): DemandRig {
    const queue = new FailingOver();
    const { rig, worker } = queue;
    const adds = [{ kind: "a", tenant: "x" }, { kind: "b", tenant: "x" }, { kind: "a" }];
    for (const [index, end] of (["reject", "complete", "fail"] as const).entries()) {
      rig.add(adds[index]);
      queue.take();
      worker[end]();
    }
    rig.elapse(10);
    addPage(rig, batch, 1);
    return rig;
  }

  test.each<[JobFilter, number[]]>([
    [{}, [1, 2, 3, 5]],
    [{ state: "delayed" }, [3]],
    [{ kind: "a" }, [1, 3]],
    [{ kind: "" }, [5]],
    [{ batch }, [5]],
    [{ tenant: "x" }, [1, 2]],
    [{ tenant: "" }, [3, 5]],
    [{ code: "BAD" }, [1, 3]],
    [{ olderThanMs: 10 }, [1, 2, 3]],
    [{ kind: "a", tenant: "x" }, [1]],
  ])("%o selects the same jobs for a list, a count and a cancel", (filter, sequences) => {
    const rig = mixed();
    expect(rig.sequences(filter)).toEqual(sequences);
    const counts = Object.values(rig.bulk("count", filter).counts);
    expect(counts.reduce((sum, it) => sum + it)).toBe(sequences.length);
    rig.bulk("cancel", filter);
    expect(rig.sequences({ state: "cancelled" })).toEqual(sequences.filter((it) => it > 2));
  });

  test("finds a key among more jobs than a slice can scan", () => {
    const rig = new DemandRig();
    for (let count = 0; count <= maxScannedJobs; count++) rig.add();
    for (const key of [{ idempotencyKey: "k" }, { uniqueKey: "k" }, { orderingKey: "k" }]) {
      for (const kind of [undefined, "a", "b"]) rig.add({ ...key, kind });
      expect(rig.bulk("count", { ...key, state: "ready" }).counts.ready).toBe(3);
      expect(rig.bulk("cancel", { ...key, kind: "a" }).counts.ready).toBe(1);
      expect(rig.bulk("count", key).counts).toMatchObject({ ready: 2, cancelled: 1 });
      expect(rig.bulk("cancel", key).counts.ready).toBe(2);
      expect(rig.sequences(key)).toHaveLength(3);
    }
  });

  test("cancels all jobs of an ordering key that is too long for one slice", () => {
    const rig = new DemandRig();
    const key = { orderingKey: "k" };
    for (let count = 0; count < 1_500; count++) rig.add(key);
    const other = rig.add({ orderingKey: "other" });
    rig.bulk("cancel", key, { cursor: rig.bulk("cancel", key).next });
    expect(rig.sequences({ state: "ready" })).toEqual([other]);
  });

  test("names each job id once, in the order of the queue", () => {
    const rig = mixed();
    const ids = [3, 1, 3].map((it) => rig.job(it).id);
    expect(rig.list({ ids })).toMatchObject([
      { sequence: 1, request: Uint8Array.of(1), failure: { code: "BAD" } },
      { sequence: 3 },
    ]);
  });

  test.each<Bulk>([
    { action: "cancel", filter: {} },
    { action: "discard", filter: { kind: undefined } },
    { action: "cancel", filter: { kind: "" } },
    { action: "redrive", filter: { kind: "mail", tenant: "" } },
    { action: "discard", filter: { code: "" } },
    { action: "cancel", filter: { batch: "" } },
    { action: "cancel", filter: { ids: [] } },
    { action: "cancel", filter: { state: "dead" } },
    { action: "discard", filter: { state: "ready" } },
    { action: "cancel", filter: {}, all: true, restart: true },
    { action: "count", filter: { batch: "no batch" } },
    { action: "count", filter: { olderThanMs: NaN } },
    { action: "count", filter: {}, limit: -1 },
  ])("is invalid in %o", (bulk) => {
    expect(validateBulk(bulk)?.code).toBe("INVALID_ARGUMENT");
  });

  test.each([{}, { kind: "", tenant: "" }])("may be %j for a count, or with all", (filter) => {
    expect(validateBulk({ action: "count", filter })).toBeUndefined();
    expect(validateBulk({ action: "cancel", filter, all: true })).toBeUndefined();
  });
});

describe("the slices of a bulk call", () => {
  test("change 1,000 jobs each, and only those that existed, across a failover", () => {
    const queue = new FailingOver();
    for (let count = 0; count < 1_200; count++) queue.rig.add();
    const first = queue.rig.bulk("cancel");
    const later = [queue.rig.add()];
    queue.failOver();
    later.push(queue.rig.add());
    const second = queue.rig.bulk("cancel", {}, { cursor: first.next });
    expect([first.counts.ready, second.counts.ready, second.next]).toEqual([1_000, 200, undefined]);
    expect(queue.rig.sequences({ state: "ready" })).toEqual(later);
  });

  test("leave a named tenant's job alone that has died since the key was checked", () => {
    const queue = new FailingOver();
    const { rig, worker } = queue;
    const filter = { orderingKey: "7" };
    const sequence = rig.add({ ...filter, tenant: "acme" });
    queue.take();
    worker.reject();
    const cursor = `0.${sequence}`;
    expect(rig.bulk("discard", filter, { cursor }).counts.dead).toBe(0);
    expect(rig.bulk("discard", filter, { cursor, all: true }).counts.dead).toBe(1);
  });

  test("look at 10,000 jobs each, also if none matches", () => {
    const rig = new DemandRig({ queue: { maxJobs: 20_000 } });
    rig.tick(() => Array.from({ length: 10_000 }, () => rig.tryAdd()));
    rig.add({ kind: "rare" });
    const { counts, next: cursor } = rig.bulk("count", { kind: "rare" });
    const rest = rig.bulk("count", { kind: "rare" }, { cursor });
    expect([counts.ready, rest.counts.ready, rest.next]).toEqual([0, 1, undefined]);
  });

  test("do not redrive a job twice that has died again", () => {
    const queue = new FailingOver();
    const { rig, worker } = queue;
    for (let count = 0; count < 3; count++) rig.add();
    let cursor: string | undefined;
    let slices = 0;
    do {
      while (queue.take() !== undefined) worker.reject();
      cursor = rig.bulk("redrive", {}, { limit: 1, cursor }).next;
      slices += 1;
    } while (cursor !== undefined && slices < 9);
    expect([slices, rig.sequences({ state: "ready" })]).toEqual([3, [3]]);
  });

  test("tell the worker of a running job that it is cancelled", () => {
    const queue = new FailingOver();
    queue.rig.add();
    queue.take();
    expect(queue.rig.bulk("cancel").counts.running).toBe(1);
    expect(queue.worker.received().at(-1)?.case).toBe("cancel");
  });

  test("change nothing with a foreign cursor, or a limit of 0", () => {
    const rig = new DemandRig();
    addPage(rig, batch, 1, { next: "a" });
    const bulk = { action: "cancel", filter: { batch }, cursor: "7" } as const;
    expect(rig.call({ type: "bulk", bulk })).toMatchObject({
      refusal: { code: "INVALID_ARGUMENT" },
    });
    rig.bulk("cancel", { batch }, { limit: 0 });
    expect(addPage(rig, batch, 1, { number: 1 })).toMatchObject({ open: 2 });
  });
});
