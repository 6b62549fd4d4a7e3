import { describe, expect, test } from "vitest";
import {
  bulkJobs,
  type OpsResult,
  readBatch,
  setPaused,
  type SidecarEndpoint,
} from "../../../../cli/inspect/index.ts";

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

/** A queue that changes 10 jobs in each call. Without a pod's name it is replicated. */
function queueOf(jobs: number, name?: string) {
  const queue = {
    changed: 0,
    respond: ({ limit = Infinity, cursor = "0" }: Body): OpsResult => {
      const changed = Math.min(10, limit, jobs - Number(cursor));
      const end = Number(cursor) + changed;
      queue.changed += changed;
      return ok({
        changed,
        pod: name,
        next: end < jobs && changed < limit ? `${end}` : undefined,
      });
    },
  };
  return queue;
}

describe("a bulk call", () => {
  test("keeps its limit over slices and pods, and reports its progress", async () => {
    const queues = [queueOf(25, "a"), queueOf(25, "b"), queueOf(25, "c")];
    const pods = [pod("worker", () => elsewhere), ...queues.map((it) => pod("web", it.respond))];
    const progress: number[] = [];
    const outcome = await bulkJobs(pods, { ...request, limit: 37 }, (it) => progress.push(it));
    expect(outcome).toMatchObject({ jobs: 37, problems: [] });
    expect(queues.map((it) => it.changed)).toEqual([25, 12, 0]);
    expect(progress).toEqual([10, 20, 25, 35, 37]);
  });

  test("goes on at the next pod of a replicated queue, and covers it once", async () => {
    const queue = queueOf(25);
    const failing = pod("a", (body) => (body.cursor === undefined ? queue.respond(body) : silent));
    const pods = [failing, pod("b", queue.respond), pod("c", queue.respond)];
    expect(await bulkJobs(pods, request)).toMatchObject({ jobs: 25, problems: [] });
    expect(queue.changed).toBe(25);
  });

  test("with a limit passes a pod that is down, but stops after a lost response", async () => {
    const last = queueOf(25, "c");
    const losing = pod("b", ({ limit }) => (limit === 0 ? ok({ changed: 0, pod: "b" }) : silent));
    const pods = [pod("a", () => silent), losing, pod("c", last.respond)];
    const { problems } = await bulkJobs(pods, { ...request, limit: 5 });
    expect(problems.map((it) => it[0])).toEqual(["a", "b"]);
    expect(last.changed).toBe(0);
  });

  test("adds up counts, skipped jobs and full queues", async () => {
    const counting = pod("a", () => ok({ counts: { ready: 2, dead: 1 }, pod: "a" }));
    const counted = await bulkJobs([counting, counting], { ...request, action: "count" });
    expect(counted).toMatchObject({ jobs: 6, counts: { ready: 4, dead: 2 } });
    const pods = [true, false].map((isFull) =>
      pod("a", () => ok({ changed: 1, skipped: 3, isFull, pod: "a" })),
    );
    const redriven = await bulkJobs(pods, { ...request, action: "redrive" });
    expect(redriven).toMatchObject({ jobs: 2, skipped: 6, isFull: true });
  });

  test.each([
    [[elsewhere], "UNKNOWN_DEMAND"],
    [[elsewhere, silent], "NOTHING_ANSWERS"],
    [[ok({ code: "INVALID_ARGUMENT", detail: "No." }, 400)], "INPUT_REFUSED"],
  ])("fails if no queue accepts it: %#", async (responses, code) => {
    const pods = responses.map((it) => pod("a", () => it));
    await expect(bulkJobs(pods, request)).rejects.toMatchObject({ code });
  });

  test("refuses a broken id in place of a Demand", async () => {
    const asked = bulkJobs([pod("a", () => silent)], { ...request, demand: "ChNwcm9k" });
    await expect(asked).rejects.toMatchObject({ code: "UNKNOWN_DEMAND" });
  });
});

test("a pause names each queue that it has not reached", async () => {
  const pods = [pod("a", () => ok({ hasChanged: true, pod: "a" })), pod("b", () => silent)];
  expect(await setPaused(pods, { demand: "thumbs", isPaused: true })).toEqual({
    hasChanged: true,
    problems: ["b: nobody there"],
  });
});

test("a batch that the queue has forgotten differs from one that cannot be read", async () => {
  const name = { demand: "thumbs", id: "1.t.0.send" };
  const forgotten = pod("a", () => ok({ code: "UNKNOWN_BATCH", detail: "No." }, 404));
  expect(await readBatch([forgotten], name)).toBeUndefined();
  await expect(readBatch([pod("a", () => silent)], name)).rejects.toThrow("nobody there");
});
