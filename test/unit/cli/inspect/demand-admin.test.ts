import { describe, expect, test } from "vitest";
import {
  changeJobs,
  countJobs,
  type OpsResult,
  readBatch,
  redriveJob,
  setPaused,
  type SidecarEndpoint,
} from "../../../../cli/inspect/index.ts";
import { noJobs } from "../../../../sidecar/work/jobs/kinds.ts";

const request = { demand: "thumbs", action: "cancel", filter: { kind: "a" } } as const;

interface Body {
  readonly limit?: number;
  readonly cursor?: string;
}

function pod(name: string, respond: (body: Body, path: string) => OpsResult): SidecarEndpoint {
  return {
    name,
    nodeId: name,
    request: async ({ body = "{}", path }) => respond(JSON.parse(body) as Body, path),
  };
}

function ok(body: object, status = 200): OpsResult {
  return { ok: true, status, body };
}

const silent: OpsResult = { ok: false, reason: "nobody there" };
const elsewhere = ok({ code: "UNKNOWN_DEMAND", detail: "This pod has no Demand thumbs." }, 404);

/** A queue that changes 10 jobs in each call. */
function queueOf(jobs: number) {
  const queue = {
    changed: 0,
    respond: ({ limit = Infinity, cursor = "0" }: Body): OpsResult => {
      const changed = Math.min(10, limit, jobs - Number(cursor));
      const end = Number(cursor) + changed;
      queue.changed += changed;
      return ok({ changed, next: end < jobs && changed < limit ? `${end}` : undefined });
    },
  };
  return queue;
}

/** It responds only to the call that changes nothing. */
const losing = pod("b", ({ limit }) => (limit === 0 ? ok({ changed: 0 }) : silent));

describe("a bulk call", () => {
  test("keeps its limit over slices, and reports its progress", async () => {
    const queue = queueOf(50);
    const pods = [pod("worker", () => elsewhere), pod("web", queue.respond)];
    const progress: number[] = [];
    const outcome = await changeJobs(pods, { ...request, limit: 27 }, (it) => progress.push(it));
    expect(outcome).toEqual({ changed: 27, skipped: 0 });
    expect([queue.changed, progress]).toEqual([27, [10, 20, 27]]);
  });

  test("goes on at the next pod, and covers the queue once", async () => {
    const queue = queueOf(25);
    const failing = pod("a", (body) => (body.cursor === undefined ? queue.respond(body) : silent));
    const pods = [failing, pod("b", queue.respond), pod("c", queue.respond)];
    expect(await changeJobs(pods, request)).toEqual({ changed: 25, skipped: 0 });
    expect(queue.changed).toBe(25);
  });

  test("reports what it has changed if no pod is left", async () => {
    const queue = queueOf(25);
    const failing = pod("a", (body) => (body.cursor === undefined ? queue.respond(body) : silent));
    const problem = expect.stringContaining("a: nobody there");
    expect(await changeJobs([failing], request)).toMatchObject({ changed: 10, problem });
  });

  test("with a limit passes a pod that is down, but stops after a lost response", async () => {
    const last = queueOf(25);
    const pods = [pod("a", () => silent), losing, pod("c", last.respond)];
    const { problem } = await changeJobs(pods, { ...request, limit: 5 });
    expect([problem, last.changed]).toEqual([expect.stringContaining("b: nobody there"), 0]);
  });

  test("adds up the counts, skipped jobs and full queues of its slices", async () => {
    const counts = { ...noJobs(), ready: 2, dead: 1 };
    const counting = pod("a", (_, path) =>
      ok({ counts, next: path.includes("cursor") ? undefined : "1" }),
    );
    expect(await countJobs([counting], request)).toMatchObject({ ready: 4, dead: 2, done: 0 });
    const redriving = pod("a", ({ cursor }) =>
      ok({ changed: 1, skipped: 3, next: cursor ? undefined : "1" }),
    );
    const redriven = await changeJobs([redriving], { ...request, action: "redrive" });
    expect(redriven).toEqual({ changed: 2, skipped: 6 });
  });

  test.each([
    [[elsewhere], "UNKNOWN_DEMAND"],
    [[elsewhere, silent], "NOTHING_ANSWERS"],
    [[ok({ code: "INVALID_ARGUMENT", detail: "No." }, 400)], "INPUT_REFUSED"],
  ])("fails if no queue accepts it: %#", async (responses, code) => {
    const pods = responses.map((it) => pod("a", () => it));
    await expect(changeJobs(pods, request)).rejects.toMatchObject({ code });
  });

  test("refuses a broken id in place of a Demand", async () => {
    const asked = changeJobs([pod("a", () => silent)], { ...request, demand: "ChNwcm9k" });
    await expect(asked).rejects.toMatchObject({ code: "UNKNOWN_DEMAND" });
  });
});

test("the redrive of one job is not repeated after a lost response", async () => {
  const last = queueOf(1);
  const problem = await redriveJob([losing, pod("c", last.respond)], { demand: "d", id: "t" });
  expect([problem, last.changed]).toEqual([expect.stringContaining("b: nobody there"), 0]);
});

test("a pause needs only one pod that responds", async () => {
  const pods = [pod("a", () => silent), pod("b", () => ok({ hasChanged: true }))];
  const paused = await setPaused(pods, { demand: "thumbs", isPaused: true });
  expect(paused).toEqual({ hasChanged: true });
});

test("a batch that the queue has forgotten differs from one that cannot be read", async () => {
  const name = { demand: "thumbs", id: "1.t.0.send" };
  const forgotten = pod("a", () => ok({ code: "UNKNOWN_BATCH", detail: "No." }, 404));
  expect(await readBatch([forgotten], name)).toBeUndefined();
  await expect(readBatch([pod("a", () => silent)], name)).rejects.toThrow("nobody there");
});
