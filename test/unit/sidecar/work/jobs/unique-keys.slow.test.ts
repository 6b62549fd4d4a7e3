import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { JobState } from "../../../../../sidecar/work/core/job.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { mixedAdds, QueuePlayer, restoreQueue, type Step, stepsOf } from "../queue-steps.ts";
import type { AddOptions } from "../../../../../sidecar/work/core/add-options.ts";

const keys: AddOptions[] = [
  { uniqueKey: "x" },
  { uniqueKey: "x", kind: "a" },
  { uniqueKey: "x", tenant: "a" },
  { uniqueKey: "y", kind: "a" },
];
const nameOf = ({ tenant, kind, uniqueKey }: AddOptions = {}) => [tenant, kind, uniqueKey].join();

const adds = fc
  .tuple(mixedAdds, fc.constantFrom(...keys))
  .map(([{ orderingKey: _orderingKey, tenant: _tenant, ...options }, key]) => ({
    ...options,
    ...key,
  }));

/** One list of steps is too short to let a job die, be overtaken and be redriven. */
const histories = fc.array(stepsOf(adds), { minLength: 8, maxLength: 8 }).map((it) => it.flat());

/** The requests of one key, by the indexes of their adds. */
interface KeyModel {
  lastGranted: number;
  /** The newest request, unless its job was cancelled. */
  newest: { readonly request: number; readonly id: string } | undefined;
}

function checkPromises(player: QueuePlayer, steps: readonly Step[]): void {
  const models = new Map<string | undefined, KeyModel>(
    keys.map((key) => [nameOf(key), { lastGranted: -1, newest: undefined }]),
  );
  const ofKey = (key: string | undefined, ...states: JobState[]) =>
    player.inState(...states).filter((it) => nameOf(it.options) === key);
  const play = (step: Step): void => {
    const open = player.inState("ready", "delayed", "running").map((it) => it.id);
    const job = player.play(step);
    const model = models.get(nameOf(step.is === "add" ? step.options : job?.options));
    const id = player.adds.at(-1)?.id ?? "";
    if (model && step.is === "add") model.newest = { request: player.adds.length - 1, id };
    if (model && job) {
      const request = job.granted.at(-1) ?? -1;
      expect(request).toBe(player.adds.findLastIndex((it) => it.id === job.id));
      expect(request).toBeGreaterThanOrEqual(model.lastGranted);
      model.lastGranted = request;
    }
    for (const [key, it] of models) {
      const line = ofKey(key, "ready", "delayed", "running");
      const isGone = !line.some(({ id }) => id === it.newest?.id);
      if (step.is === "cancel" && isGone && open.includes(it.newest?.id ?? ""))
        it.newest = undefined;
      expect(line.length).toBeLessThanOrEqual(2);
      expect(ofKey(key, "running").length).toBeLessThanOrEqual(1);
      // No retry holds up a newer request.
      const [first, second] = line.map((seen) => player.rig.job(player.sequenceOf(seen)));
      if (second?.state === "ready" && first?.state !== "running") expect(first?.failed).toBe(0);
    }
  };
  for (const step of steps) play(step);
  for (let round = 0; round < 12; round++) {
    play({ is: "redrive", pick: round });
    play({ is: "pass", ms: 600_000 });
    play({ is: "pull" });
    play({ is: "complete", pick: 0 });
  }
  for (const { newest, lastGranted } of models.values()) {
    if (newest !== undefined) expect(lastGranted).toBe(newest.request);
  }
}

test("a unique key runs one request at a time, never an older one, and at last the newest", async () => {
  const property = fc.property(histories, fc.constantFrom(0, 100), (steps, maxJobs) => {
    checkPromises(new QueuePlayer({ retention: { maxJobs }, retry: { maxAttempts: 2 } }), steps);
  });
  await fc.assert(property, { numRuns: 25 });
});

test("a debounced job starts one delay after the last add, and at most after ten delays", async () => {
  const property = fc.property(
    fc.array(fc.nat(99), { maxLength: 40 }),
    fc.nat(40),
    (gaps, moveAt) => {
      let rig = new DemandRig();
      const options = { uniqueKey: "x", delayMs: 100 };
      const latestMs = rig.nowMs + 1_000;
      rig.add(options);
      for (const [index, gapMs] of gaps.entries()) {
        if (rig.nowMs + gapMs >= latestMs) break;
        rig.elapse(gapMs);
        if (index === moveAt) rig = restoreQueue(rig, new DemandRig());
        expect(rig.job(rig.add(options))).toMatchObject({
          sequence: 1,
          delayedUntilMs: Math.min(rig.nowMs + 100, latestMs),
        });
      }
    },
  );
  await fc.assert(property);
});

test("an add that could overtake others of its ordering key is refused", () => {
  const reply = new DemandRig().tryAdd({ uniqueKey: "x", orderingKey: "account" });
  expect(reply).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
});

test("a replacement is recorded, with its deadline, and can end a delay", () => {
  const rig = new DemandRig();
  rig.add({ uniqueKey: "x", delayMs: 500, deadlineMs: 1_000 });
  rig.queue.trackChanges(true);
  rig.add({ uniqueKey: "x", deadlineMs: 5_000 }, Uint8Array.of(7, 7));
  expect([...rig.queue.takeChanges()]).toEqual([1]);
  expect(rig.record(1)).toMatchObject({ state: "ready", deadlineInMs: 5_000 });
  expect(rig.queue.snapshot(rig.nowMs).pendingBytes).toBe(2);
});

test("a full queue accepts a replacement, but not beyond maxBytes", () => {
  const rig = new DemandRig({ queue: { maxJobs: 2, maxBytes: 10 } });
  rig.add({ uniqueKey: "x" });
  rig.add();
  expect(rig.tryAdd({ uniqueKey: "x" }, new Uint8Array(9))).toMatchObject({ created: false });
  expect(rig.tryAdd({ uniqueKey: "x" }, new Uint8Array(10))).toMatchObject({
    refusal: { code: "QUEUE_FULL" },
  });
});

test("a repeat of an add does not overwrite a later request", () => {
  const rig = new DemandRig();
  const origin = (number: number) => ({
    producerId: "p",
    number,
    confirmedThrough: 0,
    isRepeat: false,
  });
  for (const number of [1, 2, 3, 2]) {
    rig.add({ uniqueKey: "x", origin: origin(number) }, Uint8Array.of(number));
  }
  expect(rig.queue.details(1, rig.nowMs)?.request).toEqual(Uint8Array.of(3));
});

test("a job behind a running one shows UNIQUE_KEY_BLOCKED, and a redrive is refused", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 9);
  const dead = rig.add({ uniqueKey: "x" });
  worker.reject();
  const { id } = rig.job(rig.add({ uniqueKey: "x" }));
  expect(rig.queue.explain(rig.add({ uniqueKey: "x" }), rig.nowMs)?.reasons.slice(0, 1)).toEqual([
    { code: "UNIQUE_KEY_BLOCKED", jobId: id },
  ]);
  expect(rig.redrive(dead)).toMatchObject({ refusal: { code: "INVALID_ARGUMENT", value: "x" } });
});

test("an add replaces all options of a job but its keys, and a priority that it leaves out", () => {
  const rig = new DemandRig();
  const fixed = { uniqueKey: "x", priority: 7, tenant: "a", idempotencyKey: "first" };
  const sequence = rig.add({ ...fixed, maxAttempts: 2, traceparent: "old" });
  rig.add({ uniqueKey: "x", tenant: "a", idempotencyKey: "b", maxAttempts: 3 });
  const { options } = rig.record(sequence) ?? {};
  expect(options).toMatchObject({ ...fixed, maxAttempts: 3 });
  expect(options?.traceparent).toBeUndefined();
});

const x = { uniqueKey: "x" };
const hourMs = 3_600_000;

test("an add with another delay is not limited by the time that has passed", () => {
  const rig = new DemandRig();
  for (const hours of [24, 1, 24, 2]) {
    const job = rig.job(rig.add({ ...x, delayMs: hours * hourMs }));
    expect(job).toMatchObject({ sequence: 1, delayedUntilMs: rig.nowMs + hours * hourMs });
    rig.elapse(hours * hourMs - 1);
  }
});

test.each([
  ["delays that keep changing", 200, (count: number) => 100 + (count % 2) * 100, 2_000],
  ["short delays after a long one", hourMs, () => 100, 1_050],
])("a debounced job starts in spite of %s", (_what, firstMs, delayOf, afterMs) => {
  let rig = new DemandRig();
  const latestMs = rig.nowMs + afterMs;
  rig.add({ ...x, delayMs: firstMs });
  for (let count = 0; rig.nowMs < latestMs; count++) {
    expect(rig.job(1).state).toBe("delayed");
    rig.elapse(50);
    rig = restoreQueue(rig, new DemandRig());
    rig.add({ ...x, delayMs: delayOf(count) });
  }
  expect(rig.job(1).state).toBe("ready");
});

test("an add replaces a job that waits for its retry, with its attempts and errors", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 9);
  rig.add({ ...x, delayMs: 100 });
  rig.elapse(100);
  worker.fail(worker.lease(), { delayMs: 2 * hourMs });
  rig.elapse(hourMs);
  expect(rig.add({ ...x, delayMs: 100 }, Uint8Array.of(2))).toBe(1);
  expect(rig.queue.details(1, rig.nowMs)).toMatchObject({ attempts: [], failure: undefined });
  rig.elapse(99);
  expect(rig.record(1)).toMatchObject({ readyInMs: 1, isRetryDelay: undefined });
  rig.elapse(1);
  expect(worker.deliveries()[1]).toMatchObject({ attempt: 1, request: Uint8Array.of(2) });
});

test("the late result of a replaced request does not complete the new one", () => {
  const rig = new DemandRig({ lease: { durationMs: 1_000 } });
  const worker = rig.worker("worker-0", 1);
  rig.add(x);
  worker.started();
  rig.elapse(1_000);
  expect(rig.add(x)).toBe(1);
  expect(worker.complete().state).toBe("ready");
});

test("a job that fails gives way to a newer request that is ready", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 9);
  const older = rig.add(x);
  const newer = rig.add(x);
  worker.fail(worker.lease(), { delayMs: hourMs });
  expect(rig.job(older).outcome).toMatchObject({ system: { code: "SUPERSEDED" } });
  expect(rig.job(newer).state).toBe("running");
});

test("a job that adds its next run first is retried until then, and never forks or ends", () => {
  const calendar = { nowEpochMs: (): number => rig.nowMs, nextEpochMs: () => Infinity };
  const rig: DemandRig = new DemandRig({}, { calendar });
  const worker = rig.worker("worker-0", 99);
  rig.add({ ...x, runAtEpochMs: 0 });
  const runs = Array.from({ length: 5 }, () => {
    const { scheduledEpochMs = NaN, attempt } = worker.deliveries().at(-1) ?? {};
    rig.add({ ...x, runAtEpochMs: scheduledEpochMs + hourMs });
    worker.fail(worker.lease(), { delayMs: 0.75 * hourMs });
    const { length } = worker.deliveries();
    while (worker.deliveries().length === length) rig.elapse(5_000);
    return `${scheduledEpochMs / hourMs}/${attempt}`;
  });
  expect(runs).toEqual(["0/1", "0/2", "1/1", "1/2", "2/1"]);
  expect(rig.queue.openJobs).toBe(2);
});

test("no redrive undoes a newer request, even after its outcome is gone and a failover", () => {
  const options = { retention: { maxJobs: 0 } };
  let rig = new DemandRig(options);
  const worker = rig.worker("worker-0", 9);
  const older = rig.add(x);
  worker.reject();
  rig.queue.trackChanges(true);
  const newer = rig.add(x);
  expect(rig.queue.takeChanges()).toContain(older);
  worker.complete();
  const other = rig.add();
  worker.reject();
  rig = restoreQueue(rig, new DemandRig(options));
  expect(rig.queue.job(newer)).toBeUndefined();
  expect(rig.redrive(older)).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
  expect(rig.bulk("redrive")).toMatchObject({ counts: { dead: 1 }, skipped: 1, isFull: false });
  expect(rig.sequences({ state: "ready" })).toEqual([other]);
});

test("a newer request of another kind does not keep a job dead", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 9);
  const [receipt, parcel] = ["receipt", "parcel"].map((kind) => {
    const sequence = rig.add({ ...x, kind });
    worker.reject();
    return sequence;
  });
  rig.add({ ...x, kind: "parcel" });
  worker.complete();
  rig.bulk("redrive");
  expect([rig.sequences({ state: "running" }), rig.sequences({ state: "dead" })]).toEqual([
    [receipt],
    [parcel],
  ]);
});

test("a dead job can be redriven if the newer request was cancelled before it started", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 1);
  const older = rig.add(x);
  worker.reject();
  rig.cancel(rig.add(x));
  expect(rig.redrive(older)?.kind).toBe("redriven");
});

describe("an add that keeps an existing job", () => {
  const keep = { uniqueKey: "k", keepExisting: true };

  test("gets the job id of one that waits or runs, and changes nothing, even in a full queue", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1 } });
    const { id } = rig.job(rig.add(keep));
    const again = () => rig.tryAdd({ ...keep, delayMs: 9 }, Uint8Array.of(2));
    expect(again()).toMatchObject({ id, created: false, state: "ready" });
    const worker = rig.worker("worker-0", 1);
    expect(again()).toMatchObject({ id, created: false, state: "running" });
    expect(worker.deliveries()).toMatchObject([{ request: Uint8Array.of(1) }]);
    worker.complete();
    expect(again()).toMatchObject({ created: true });
  });

  test.each([
    { idempotencyKey: "once" },
    { origin: { producerId: "p", number: 1, confirmedThrough: 0, isRepeat: true } },
  ])("adds nothing when it is repeated after that job has ended: %o", (repeatable) => {
    const rig = new DemandRig();
    const first = rig.add(keep);
    rig.add({ ...keep, ...repeatable });
    rig.cancel(first);
    const next = restoreQueue(rig, new DemandRig());
    const { id } = rig.job(first);
    expect(next.tryAdd({ ...keep, ...repeatable })).toMatchObject({ id, created: false });
  });

  test("is refused without a unique key", () => {
    const reply = new DemandRig().tryAdd({ keepExisting: true });
    expect(reply).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
  });
});
