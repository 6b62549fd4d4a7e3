import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import {
  type BatchJobOptions,
  type BatchResult,
  type BatchSource,
  RejectError,
  type WorkContext,
} from "../../../../../../clients/typescript/index.ts";
import type { TestOptions } from "../../../../../../clients/typescript/testing/index.ts";
import { runBatch } from "../../../../../../clients/typescript/work/steps/batch.ts";
import type { Refusal } from "../../../../../../clients/typescript/work/job-error.ts";
import { Execution } from "../../../../../../clients/typescript/work/steps/execution.ts";
import { Attempt } from "../../../../../../clients/typescript/work/worker.ts";
import { Steps } from "../../../../../../clients/typescript/work/steps/steps.ts";
import {
  type Batch,
  type BatchCall,
  BatchSchema,
  JobSchema,
} from "../../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { testApp } from "../test-app.ts";

const minuteMs = 60_000;
const hourMs = 3_600_000;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const none = { added: 0, done: 0, dead: 0, cancelled: 0, expired: 0, wasCancelled: false };

/** Runs one parent, whose children in the Demand `mails` have no worker yet. */
async function start(
  source: BatchSource<unknown>,
  options?: BatchJobOptions | ((request: unknown) => BatchJobOptions),
  testOptions: TestOptions = {},
) {
  const app = await testApp({ allowErrors: true, ...testOptions });
  const parents = app.demand("parents");
  const mails = app.demand("mails");
  app.worker("parents", (_request, job) => job.batch("send", mails, source, options));
  const { id } = await parents.add(null);
  await app.environment.runDue();
  /** The counts, the code of the parent's error, or undefined while it is open. */
  const after = async (durationMs: number): Promise<unknown> => {
    await app.environment.advance(durationMs);
    const { outcome } = (await parents.lookup(id)) ?? {};
    if (outcome?.kind === "result") return outcome.result;
    return outcome?.kind === "error" ? outcome.error.code : outcome;
  };
  return { ...app, parents, mails, id, batchId: `1.${id}.0.send`, after };
}

test("a program finds the children of a parent that sleeps, and of a cancelled one", async () => {
  const { parents, mails, id, batchId } = await start(upTo(3));
  const batches = [{ name: "send", demand: "mails", id: batchId }];
  expect((await parents.lookup(id))?.batches).toEqual(batches);
  await parents.cancel(id);
  expect((await parents.lookup(id))?.batches).toEqual(batches);
  expect(await mails.cancelMany({ batchId })).toEqual({ changed: 3 });
});

describe("a parent ends", () => {
  test("after its last child, and a test sees the children as adds", async () => {
    const delayed = (at: unknown) => ({ kind: "mail", delayMs: at === 2 ? minuteMs : 0 });
    const { worker, after, batchId, mails, environment, warnings } = await start(upTo(3), delayed);
    worker("mails", (_request, job) => [job.kind, job.batchId]);
    expect(await after(minuteMs - 1)).toBeUndefined();
    expect(await mails.lookupBatch(batchId)).toMatchObject({ open: 1, done: 2, isSealed: true });
    expect(await after(6_001)).toEqual({ ...none, id: batchId, added: 3, done: 3 });
    const outcome = { result: ["mail", batchId] };
    const added = upTo(3).map((request) => ({ request, options: delayed(request), outcome }));
    expect([await environment.added(mails), warnings]).toMatchObject([added, []]);
  });

  test.each<[string, BatchSource<unknown>]>([
    ["an array", []],
    ["a function", () => ({ requests: [], next: null })],
  ])("at once if %s has no requests", async (_what, source) => {
    expect(await (await start(source)).after(0)).toMatchObject(none);
  });

  test("when children are dead, discarded, cancelled, expired or redriven", async () => {
    const names = ["dead", "discarded", "redriven", "cancelled", "expired"];
    const optionsOf = (kind: unknown) => ({
      kind: String(kind),
      ...(kind === "cancelled" && { delayMs: hourMs }),
      ...(kind === "expired" && { deadlineMs: 500 }),
    });
    const { worker, after, mails } = await start(names, optionsOf);
    await after(1_000);
    let isRepaired = false;
    worker("mails", () => isRepaired || Promise.reject(new RejectError("NO", "No.")));
    expect(await after(1_000)).toBeUndefined();
    isRepaired = true;
    await mails.discardMany({ kind: "discarded" });
    await mails.redriveMany({ kind: "redriven" });
    await mails.cancelMany({ kind: "cancelled" });
    const counts = { added: 5, done: 1, dead: 2, cancelled: 1, expired: 1 };
    expect(await after(1_000)).toMatchObject({ ...none, ...counts });
  });

  test("when its batch is cancelled, and adds no further page", async () => {
    const endless = (page = 0) => ({ requests: [page], next: page + 1 });
    const demands = { mails: { queue: { maxJobs: 4 } } };
    const { after, mails, batchId } = await start(endless, {}, { demands });
    expect(await mails.cancelMany({ batchId })).toEqual({ changed: 2 });
    expect(await after(1_000)).toMatchObject({ added: 2, cancelled: 2, wasCancelled: true });
  });

  test("when it is erased while its source is read, and adds no page", async () => {
    const { environment, demand, worker } = await testApp();
    const [parents, mails] = [demand("parents"), demand("mails")];
    const outsideOfJob = AsyncLocalStorage.snapshot();
    worker("parents", (_request, job) =>
      job.batch("send", mails, async () => {
        await outsideOfJob(() => parents.tenant("gone").erase());
        if (!job.signal.aborted) await once(job.signal, "abort");
        return { requests: [1] };
      }),
    );
    await parents.add(null, { tenant: "gone" });
    await environment.runDue();
    expect(await mails.counts()).toMatchObject({ ready: 0 });
  });

  test("with BATCH_LOST and without a retry if the children's queue is lost", async () => {
    const { environment, demand, worker } = await testApp();
    let mails = demand("mails");
    worker("parents", (_request, job) => job.batch("send", mails, [1, 2]));
    const parent = await demand("parents").add(null);
    await environment.runDue();
    // The queue of this Demand is one that has never seen the batch.
    mails = (await testApp()).demand("mails");
    await environment.advance(1_000);
    await expect(parent.result()).rejects.toMatchObject({ code: "BATCH_LOST", retryable: false });
  });

  test("if the queue is far smaller than the batch, which keeps no other add out", async () => {
    const demands = { mails: { queue: { maxJobs: 20 } } };
    const { worker, after, mails } = await start(upTo(60), {}, { demands });
    await after(1_000);
    await mails.addMany(upTo(10).map((at) => 60 + at));
    const sent: number[] = [];
    worker<number>("mails", (at) => sent.push(at), { concurrency: 20 });
    expect(await after(minuteMs)).toMatchObject({ added: 60, done: 60 });
    expect(sent.toSorted((one, other) => one - other)).toEqual(upTo(70));
  });

  /** Each job of a depth above 0 has children in its own queue. All share one slot. */
  async function tree(depths: number[], width = 2) {
    const app = await testApp({
      allowErrors: true,
      demands: { nodes: { queue: { maxJobs: 4 } } },
    });
    const nodes = app.demand<number>("nodes");
    const ended: [depth: number, counts?: BatchResult][] = [];
    app.worker<number>("nodes", async (depth, job) => {
      ended.push(
        depth === 0 ? [0] : [depth, await job.batch("down", nodes, Array(width).fill(depth - 1))],
      );
    });
    await nodes.addMany(depths);
    await app.environment.advance(minuteMs);
    return { ended, nodes };
  }

  test("if it shares one slot with its children, and the queue is full of parents", async () => {
    const { ended } = await tree([1, 1, 1, 1]);
    expect(ended.flatMap(([, counts]) => counts?.done ?? [])).toEqual([2, 2, 2, 2]);
  });

  test("with four levels below it, and a fifth makes its own parent dead", async () => {
    const { ended } = await tree([4, 4], 1);
    expect([ended.length, ended.at(-1)]).toMatchObject([10, [4, { done: 1 }]]);
    const { nodes } = await tree([5], 1);
    expect(await nodes.counts({ code: "INVALID_STEP" })).toMatchObject({ dead: 1 });
  });
});

describe("a parent", () => {
  test("passes a slow child with smaller pages, once it has not moved for 10 s", async () => {
    const demands = { mails: { queue: { maxJobs: 20 } } };
    const firstIsSlow = (at: unknown) => ({ delayMs: at === 0 ? hourMs : 0 });
    const { worker, after, mails, batchId } = await start(upTo(20), firstIsSlow, { demands });
    worker("mails", () => null);
    await after(9_000);
    expect(await mails.lookupBatch(batchId)).toMatchObject({ added: 10, open: 1 });
    await after(5_000);
    expect(await mails.lookupBatch(batchId)).toMatchObject({ added: 20, open: 1 });
  });

  test("repeats and skips no child when its source fails, or changes", async () => {
    const cursors: unknown[] = [];
    const source = (after = 0) => {
      if (cursors.push(after) === 2) throw new Error("The database is away.");
      return { requests: [after + 1, after + 2], next: after < 4 ? after + 2 : undefined };
    };
    const { worker, after, environment } = await start(source);
    worker("mails", () => null);
    expect(await after(minuteMs)).toMatchObject({ done: 6 });
    expect(cursors).toEqual([0, 2, 2, 4]);
    expect((await environment.added("mails")).map((it) => it.request)).toEqual([1, 2, 3, 4, 5, 6]);
  });

  test.each<[string, BatchSource<unknown>]>([
    ["is shorter", upTo(30).slice(10)],
    ["has another order", upTo(30).toReversed()],
    ["has another last request", upTo(30).with(-1, 99)],
    ["has become a function", () => ({ requests: [] })],
  ])("is dead if its array %s before the last page", async (_what, changed) => {
    const demands = { mails: { queue: { maxJobs: 20 } } };
    const { environment, demand, worker } = await testApp({ demands, allowErrors: true });
    const mails = demand("mails");
    let source: BatchSource<unknown> = upTo(30);
    worker("parents", (_request, job) => job.batch("an Müller", mails, source));
    const parent = await demand("parents").add(null);
    await environment.runDue();
    const added = await environment.added(mails);
    source = changed;
    worker("mails", () => null);
    await environment.advance(minuteMs);
    await expect(parent.result()).rejects.toMatchObject({ code: "INVALID_STEP" });
    expect(added.length).toBeGreaterThan(0);
    expect(await environment.added(mails)).toHaveLength(added.length);
  });

  test("does not mind an array that changes after the last page", async () => {
    const unsent = upTo(3);
    const { worker, after } = await start(unsent);
    worker("mails", () => unsent.pop());
    expect(await after(minuteMs)).toMatchObject({ done: 3 });
  });

  test("retries its source like a step, and a redrive goes on at that page", async () => {
    const { environment, demand, worker } = await testApp({ allowErrors: true });
    const parents = demand("parents");
    const mails = demand("mails");
    const pages = [] as number[];
    const source = (page = 0) => {
      if (pages.push(page) <= 4 && page === 1) throw new Error("The database is away.");
      return { requests: [page], next: page === 0 ? 1 : undefined };
    };
    worker("mails", () => null);
    worker("parents", (_request, job) => job.batch("send", mails, source));
    const { id } = await parents.add(null, { maxAttempts: 3 });
    await environment.advance(minuteMs);
    expect([pages, await parents.lookup(id)]).toMatchObject([[0, 1, 1, 1], { state: "dead" }]);
    await parents.redriveMany({ all: true });
    await environment.advance(minuteMs);
    expect([pages, await parents.lookup(id)]).toMatchObject([[0, 1, 1, 1, 1], { state: "done" }]);
  });

  test("saves the final counts, and fans out again only after a restart", async () => {
    const { environment, demand, worker } = await testApp();
    const parents = demand("parents");
    const mails = demand("mails");
    const results: BatchResult[] = [];
    worker("mails", () => null);
    worker("parents", async (_request, job) => {
      results.push(await job.batch("send", mails, [1]));
      throw new RejectError("NO", "No.");
    });
    const { id } = await parents.add(null);
    for (const restart of [false, true]) {
      await environment.advance(2 * hourMs);
      expect(await mails.lookupBatch(`1.${id}.0.send`)).toBeUndefined();
      await parents.redriveMany({ all: true }, { restart });
    }
    await environment.advance(1_000);
    const ids = [0, 0, 1].map((generation) => `1.${id}.${generation}.send`);
    expect(results).toEqual(ids.map((it) => ({ ...none, id: it, added: 1, done: 1 })));
    expect(await environment.added(mails)).toHaveLength(2);
  });

  test("runs several batches at once, and leaves its children alone when it is cancelled", async () => {
    const { environment, demand, worker } = await testApp();
    const parents = demand("parents");
    const mails = demand("mails");
    const send = (job: WorkContext, name: string) => job.batch(name, mails, [name]);
    worker("parents", (_request, job) => Promise.all([send(job, "a"), send(job, "b")]));
    const parent = await parents.add(null);
    await environment.runDue();
    await parent.cancel();
    await environment.advance(minuteMs);
    expect(await mails.counts()).toMatchObject({ ready: 2 });
  });

  test.each<[string, BatchSource<unknown>, object, string]>([
    ["a page of 1,001 jobs", () => ({ requests: upTo(1_001) }), {}, "PAYLOAD_TOO_LARGE"],
    ["a page beyond its share", () => ({ requests: upTo(6) }), {}, "PAYLOAD_TOO_LARGE"],
    ["a job beyond the limit", [1, "x".repeat(2 ** 20)], {}, "PAYLOAD_TOO_LARGE"],
    ["a request that is not JSON", [1n], {}, "INVALID_PAYLOAD"],
    ["a unique key", [1], { uniqueKey: "a" }, "INVALID_ARGUMENT"],
    ["a negative priority", [1], { priority: -1 }, "INVALID_ARGUMENT"],
    ["a cursor that does not move", () => ({ requests: [], next: 1 }), {}, "INVALID_STEP"],
    ["a source that returns no page", () => [1] as never, {}, "INVALID_STEP"],
    ["a Set as its source", new Set([1]) as never, {}, "INVALID_STEP"],
  ])("is dead at once for %s", async (_what, source, options, code) => {
    const demands = { mails: { queue: { maxJobs: 10, maxBytes: 2 ** 20 } } };
    expect(await (await start(source, options, { demands })).after(0)).toBe(code);
  });
});

describe("one attempt of a parent", () => {
  const record = (fields: Partial<Omit<Batch, "$typeName">>) => create(BatchSchema, fields);
  const refusal = (code: string): Refusal => ({ code, message: "" });
  const begun = { demand: "mails", id: "1.t.0.send", pages: 1, movedEpochMs: 0 };

  /** @returns the saved entries and the calls in their order, and how the attempt ended. */
  async function attempt(given: {
    responses: (Batch | Refusal)[];
    source?: BatchSource<unknown>;
    batch?: object;
    /** A followed failure has made the job dead. */
    diedOf?: string;
    nowEpochMs?: number;
    closesAtPage?: number;
  }) {
    const { responses, source = [], batch, diedOf, nowEpochMs = 0 } = given;
    const log: unknown[] = [];
    const failure = { name: "Error", code: "NO", message: "", isFollowed: true };
    const entries = [{ name: "send", batch }, ...(diedOf ? [{ name: diedOf, failure }] : [])];
    const checkpoint = batch && Buffer.from(JSON.stringify({ diedOf, steps: entries }));
    const port = new Attempt(create(JobSchema, { id: "t", checkpoint }), undefined);
    port.save = async (bytes) => void log.push(JSON.parse(String(bytes)).steps[0]);
    const call = async ({ page, isSaved, unpins }: BatchCall) => {
      const sent = page && [page.number, page.jobs.length, page.next];
      if (page?.fence !== undefined) sent?.push(page.fence);
      log.push(sent ?? (isSaved ? "saved" : unpins ? "unpin" : "look"));
      port.isClosing ||= page !== undefined && page.number === given.closesAtPage;
      return responses.shift() ?? refusal("QUEUE_AWAY");
    };
    const encode = (request: unknown) => Buffer.from(JSON.stringify(request));
    const demand = { asChildren: { name: "mails", encode, call } };
    const execution = new Execution(port);
    const steps = new Steps(port, execution, { nowEpochMs: () => nowEpochMs });
    const ended = await steps.conclude(
      await execution.run(() => runBatch(steps, { name: "send", demand, source, options: {} })),
    );
    if (ended.type === "stopped") return { log, end: ended.settlement.value };
    return { log, end: ended.type === "returned" ? ended.result : ended.error };
  }

  test("saves before its first page, and saves the counts before it says so", async () => {
    const responses = [record({}), record({ pages: 1, isSealed: true })];
    const { log, end } = await attempt({ responses });
    const entry = { name: "send", batch: begun };
    expect(end).toEqual({ ...none, id: begun.id });
    const first = { name: "send", batch: { ...begun, pages: 0 } };
    expect(log).toEqual([
      "look",
      first,
      [0, 0, undefined],
      entry,
      { ...entry, result: end },
      "saved",
    ]);
  });

  test.each([undefined, { ...begun, pages: 0 }])(
    "saves before it uses a fence, and before it unpins the record (entry: %o)",
    async (batch) => {
      const added = record({ isKnown: true, pages: 1, isSealed: true, open: 1, isPinned: true });
      const responses = [record({ fence: 4 }), record({ fence: 9 }), added];
      const unread = [1];
      const source = () => ({ requests: unread.splice(0) });
      expect((await attempt({ responses, source, batch })).log).toMatchObject([
        "look",
        { batch: { pages: 0 } },
        [0, 1, undefined, 4],
        { batch: { pages: 0 } },
        [0, 1, undefined, 9],
        { batch: { pages: 1 } },
        "unpin",
      ]);
    },
  );

  test("goes on from the record, which a frozen attempt may have moved", async () => {
    const responses = [record({ pages: 2, cursor: "20" }), record({ pages: 5, cursor: "50" })];
    const source = (after = 0) => ({ requests: [1], next: after + 10 });
    const { log } = await attempt({ responses, source, batch: begun, nowEpochMs: 7 });
    expect(log).toMatchObject([
      "look",
      { batch: { pages: 2, movedEpochMs: 0 } },
      [2, 1, "30"],
      { batch: { pages: 5, movedEpochMs: 7 } },
      [5, 1, "60"],
    ]);
  });

  test.each([
    [0, 100],
    [50_000, 5_000],
    [hourMs, minuteMs],
  ])("only looks after %d ms, and sleeps for %d ms", async (nowEpochMs, delayMs) => {
    const responses = [record({ pages: 1, isSealed: true, open: 1 })];
    const ended = await attempt({ responses, batch: begun, nowEpochMs });
    expect(ended).toMatchObject({ log: ["look"], end: { delayMs, hasOnlyLooked: true } });
  });

  test.each(["QUEUE_AWAY", "STORAGE_FULL", "DRAINING", "SIDECAR_UNREACHABLE", "DEMAND_CLOSED"])(
    "sleeps at %s",
    async (code) => {
      expect((await attempt({ responses: [refusal(code)] })).end).toMatchObject({ delayMs: 100 });
    },
  );

  test("fails in the ordinary way if the Demand is unknown", async () => {
    const { end } = await attempt({ responses: [refusal("UNKNOWN_DEMAND")] });
    expect(end).toMatchObject({ name: "JobError", code: "UNKNOWN_DEMAND" });
  });

  test("notices a record that has lost pages since its look", async () => {
    const responses = [record({ pages: 1, cursor: "1" }), record({})];
    const { end } = await attempt({ responses, source: () => ({ requests: [2] }), batch: begun });
    expect(end).toMatchObject({ name: "RejectError", code: "BATCH_LOST" });
  });

  test("adds no further page after a followed failure has made the job dead", async () => {
    const ended = await attempt({ responses: [], batch: begun, diedOf: "ship" });
    expect(ended).toMatchObject({ log: [], end: { code: "NO" } });
  });

  test("is dead if its entry names another Demand", async () => {
    const ended = await attempt({ responses: [], batch: { ...begun, demand: "other" } });
    expect(ended).toMatchObject({ log: [], end: { code: "INVALID_STEP" } });
  });

  test("ends at its next page when its worker is closing", async () => {
    const responses = [record({}), record({ pages: 1, cursor: "1000" })];
    const { log, end } = await attempt({ responses, source: upTo(1_500), closesAtPage: 0 });
    expect([log.slice(2), end]).toMatchObject([
      [[0, 1_000, expect.stringMatching(/^1000:/)], { batch: begun }],
      { delayMs: 0 },
    ]);
  });

  test("gives an array the same cursor as the Python client", async () => {
    const { log } = await attempt({ responses: [record({})], source: Array(1_001).fill(7) });
    expect(log[2]).toEqual([0, 1_000, "1000:d6ba49ddf63eda73"]);
  });

  test("pages an array by bytes, and sends no page that exceeds a message", async () => {
    const requests = Array(12).fill("x".repeat(1_500_000));
    expect((await attempt({ responses: [record({})], source: requests })).log[2]).toEqual([
      0,
      2,
      expect.stringMatching(/^2:/),
    ]);
    const { log, end } = await attempt({ responses: [record({})], source: () => ({ requests }) });
    expect([log.length, end]).toMatchObject([2, { code: "PAYLOAD_TOO_LARGE" }]);
  });
});
