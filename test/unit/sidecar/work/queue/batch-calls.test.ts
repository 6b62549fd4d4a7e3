import { describe, expect, test } from "vitest";
import { addPage, callBatch, type Child } from "../batch-pages.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { FailingOver } from "../queue-steps.ts";

const mebibyte = 2 ** 20;
const idOf = (level: number, name = "mails") => `${level}.parent.0.${name}`;

/** Adds pages of one job. @returns how many fit. */
function fill(rig: DemandRig, level: number, child: Child = {}, name = "mails"): number {
  for (let number = 0; ; number++) {
    const { code } = addPage(rig, idOf(level, name), [child], { number, next: "more" });
    if (code === undefined) continue;
    expect(code).toBe("QUEUE_FULL");
    return number;
  }
}

describe("the share of batches", () => {
  test.each([
    [{ maxJobs: 32 }, {}],
    [{ maxBytes: 320 }, { request: new Uint8Array(10) }],
  ])("halves with each level under %o, and leaves room for an ordinary add", (queue, child) => {
    const rig = new DemandRig({ queue });
    expect([1, 2, 3, 4].map((level) => fill(rig, level, child))).toEqual([16, 8, 4, 2]);
    expect(rig.tryAdd({ tenant: "tenant" })?.kind).toBe("added");
  });

  test("is a half of the memory too", () => {
    const rig = new DemandRig();
    rig.limitMemory(16 * mebibyte);
    expect(fill(rig, 1, { request: new Uint8Array(mebibyte) })).toBe(7);
  });

  test("is common to all batches of a level, and is the same after a failover", () => {
    const queue = new FailingOver({ queue: { maxJobs: 8 } });
    addPage(queue.rig, idOf(1, "other"), 3);
    queue.failOver();
    expect(fill(queue.rig, 1)).toBe(1);
  });

  test("refuses a page as a whole and at once, even where adds wait", () => {
    const rig = new DemandRig({ queue: { maxJobs: 8, overflow: "wait" } });
    addPage(rig, idOf(1), 3, { next: "a" });
    expect(addPage(rig, idOf(1), 2, { number: 1 })).toMatchObject({ code: "QUEUE_FULL" });
    expect(callBatch(rig, { id: idOf(1) })).toMatchObject({ pages: 1, open: 3, cursor: "a" });
    expect(rig.queue.report(rig.nowMs).fullRefusals).toBeUndefined();
    rig.bulk("cancel", {}, { limit: 1 });
    expect(addPage(rig, idOf(1), 2, { number: 1 })).toMatchObject({ open: 4 });
  });

  test("does not limit the redrive of dead children", () => {
    const queue = new FailingOver({ queue: { maxJobs: 4 } });
    const { rig, worker } = queue;
    addPage(rig, idOf(1, "other"), 1);
    rig.add();
    while (queue.take() !== undefined) worker.reject();
    const [child = 0] = rig.sequences({ state: "dead" });
    fill(rig, 1);
    expect(rig.redrive(child)).toMatchObject({ kind: "redriven" });
  });

  test("is one job of each level in the smallest queue", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1 } });
    expect([1, 2, 3, 4].map((level) => fill(rig, level))).toEqual([1, 1, 1, 1]);
  });
});

describe("a tenant's part of a level", () => {
  test.each([
    [{ maxJobs: 72 }, 1],
    [{ maxBytes: 720 }, 10],
  ])("is eight times what it leaves free under %o", (queue, sizeBytes) => {
    const rig = new DemandRig({ queue });
    const request = new Uint8Array(sizeBytes);
    const counts = ["a", "b", undefined].map((it) => fill(rig, 1, { tenant: it, request }, it));
    expect(counts).toEqual([32, 3, 1]);
  });

  test("is eight times what it leaves free of the level's memory", () => {
    const rig = new DemandRig();
    rig.limitMemory(37 * mebibyte);
    const request = new Uint8Array(mebibyte);
    expect(["a", "b"].map((tenant) => fill(rig, 1, { tenant, request }, tenant))).toEqual([16, 2]);
  });

  test("is one page if its parents have all its room in the queue", () => {
    const rig = new DemandRig({ queue: { maxJobs: 90 } });
    while (rig.tryAdd({ tenant: "a" })?.kind === "added");
    addPage(rig, idOf(1, "other"), [{ tenant: "b" }]);
    expect(fill(rig, 1, { tenant: "a" })).toBe(1);
  });
});

describe("a queue that is full of parents", () => {
  test("takes one page", () => {
    const rig = new DemandRig({ queue: { maxJobs: 8 } });
    while (rig.tryAdd()?.kind === "added");
    expect(addPage(rig, idOf(1), 2)).toMatchObject({ open: 2 });
    expect(addPage(rig, idOf(1, "other"), 1)).toMatchObject({ code: "QUEUE_FULL" });
    rig.bulk("cancel", { batch: idOf(1) });
    expect(addPage(rig, idOf(1, "other"), 1)).toMatchObject({ open: 1 });
  });

  test("takes a small page even if its reserve of memory is used up", () => {
    const rig = new DemandRig();
    for (let count = 0; count < 4; count++) rig.add({}, new Uint8Array(2 * mebibyte));
    rig.limitMemory(4 * mebibyte);
    const pageOf = (bytes: number) => addPage(rig, idOf(1), [{ request: new Uint8Array(bytes) }]);
    expect(pageOf(mebibyte + 1)).toMatchObject({ code: "QUEUE_FULL" });
    expect(pageOf(mebibyte)).toMatchObject({ open: 1 });
  });
});

test.each([
  [{}, 1, Array<Child>(1_001).fill({}), 1_000],
  [{}, 1, Array<Child>(5).fill({ request: new Uint8Array(4 * mebibyte) }), 16 * mebibyte - 131_072],
  [{ maxJobs: 8 }, 2, Array<Child>(3).fill({}), 2],
  [{ maxBytes: 100 }, 1, [{ request: new Uint8Array(51) }], 50],
  [{ maxJobs: 18 }, 1, Array<Child>(9).fill({ tenant: "a" }), 8],
  [{ maxPayloadBytes: 10 }, 1, [{ request: new Uint8Array(11) }], 10],
])("a page that can never fit gets the limit: %o at level %d", (queue, level, children, bound) => {
  const rig = new DemandRig({ queue });
  expect(addPage(rig, idOf(level), children)).toMatchObject({ code: "PAYLOAD_TOO_LARGE", bound });
  expect(rig.queue.sequences()).toEqual([]);
});

test("a draining queue refuses a new page, and still reads the record", () => {
  const rig = new DemandRig();
  addPage(rig, idOf(1), 1, { next: "a" });
  rig.handle({ type: "drain" });
  expect(addPage(rig, idOf(1), 1, { number: 1 })).toMatchObject({ code: "DRAINING" });
  expect(callBatch(rig, { id: idOf(1) })).toMatchObject({ pages: 1, open: 1 });
});

test("records cannot exceed the memory, and those that exist go on", () => {
  const rig = new DemandRig();
  rig.limitMemory(200_000);
  const codes = Array.from({ length: 300 }, (_, index) => {
    return addPage(rig, idOf(1, String(index)), 0, { next: "a" }).code;
  });
  expect([codes[199], codes[299]]).toEqual([undefined, "QUEUE_FULL"]);
  const bulk = { action: "cancel", filter: { batch: idOf(1) } } as const;
  expect(rig.call({ type: "bulk", bulk })).toMatchObject({ refusal: { code: "QUEUE_FULL" } });
  expect(rig.queue.charge.totalBytes).toBeLessThanOrEqual(225_000);
  expect(addPage(rig, idOf(1, "0"), 1, { number: 1 })).toMatchObject({ isSealed: true });
});
