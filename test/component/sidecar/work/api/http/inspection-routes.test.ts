/** The command line's readers against the operations listener of real nodes, in fake time. */
import type { JobQuery } from "../../../../../../sidecar/reports/inspection.ts";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Changes } from "../../../../../../cli/console/api.ts";
import { changeJobsById } from "../../../../../../cli/console/job-changes.ts";
import type { ConsoleSource } from "../../../../../../cli/console/source.ts";
import {
  changeJobs,
  fetchActivity,
  type Fetched,
  fetchJob,
  fetchJobs,
  fetchPayloads,
  type OpsRequest,
  redriveJob,
  setTenantPaused,
  type SidecarEndpoint,
} from "../../../../../../cli/inspect/index.ts";
import { fetchDemands } from "../../../../../../cli/inspect/sidecar-report.ts";
import { createMetrics, realTimers, silentLogger } from "../../../../../../runtime/index.ts";
import { apiMetrics } from "../../../../../../sidecar/http/metrics.ts";
import { createProgramBudget } from "../../../../../../sidecar/http/server/program-budget.ts";
import { OpsServer } from "../../../../../../sidecar/process/ops-server.ts";
import { OpsTokens } from "../../../../../../sidecar/process/ops-tokens.ts";
import { encodeJobJson } from "../../../../../../sidecar/work/api/http/job-json.ts";
import { createWorkService } from "../../../../../../sidecar/work/create-work-service.ts";
import { nodeServiceOf } from "../../../../../support/app-server.ts";
import { eventually } from "../../../../../support/eventually.ts";
import { type ClusterNode, NodeCluster } from "../../../../../support/node-cluster.ts";
import { ReplicatedPods } from "../../../../../unit/sidecar/work/replicated-pods.ts";

const demands = [{ name: "echo" }];
const request = Uint8Array.of(0x10, 7);
const error = { code: "BAD", message: "not a question", retryable: false, details: "" };

function endpointOf(cluster: NodeCluster, { node }: ClusterNode, hasToken = true) {
  const opsTokens = new OpsTokens(cluster.time);
  const server = new OpsServer({
    ...{ metrics: createMetrics().register(apiMetrics), logger: silentLogger, timers: realTimers },
    node: { ...nodeServiceOf(createWorkService(node)), inspector: node.inspector },
    ...{ opsTokens, budget: createProgramBudget(), version: "1" },
  });
  onTestFinished(() => server.close());
  return {
    name: "web",
    nodeId: "web",
    async request({ method, path, body, needsToken, headers }: OpsRequest) {
      const response = await server.app.inject({
        ...{ method, url: path, ...(body !== undefined && { payload: body }) },
        headers: {
          ...{ host: "127.0.0.1", "content-type": "application/json", ...headers },
          ...(needsToken && hasToken && { authorization: `Bearer ${opsTokens.issue()}` }),
        },
      });
      return { ok: true, status: response.statusCode, body: response.json() } as const;
    },
  };
}

async function valueOf<T>(call: Promise<Fetched<T>>): Promise<T> {
  const fetched = await call;
  if (!fetched.ok) throw new Error(fetched.reason);
  return fetched.value;
}

/** Changes jobs as the console and the commands do. */
function changeAt(endpoint: SidecarEndpoint, change: Changes["change-jobs"]) {
  const source = {
    status: async () => ({ demands: [{ name: "echo", pods: [endpoint.name] }] }),
    endpoints: async () => ({ endpoints: [endpoint], silent: [] }),
  };
  return changeJobsById(source as unknown as ConsoleSource, change);
}

/** A node whose own queue has a done, a dead and a ready job. */
async function rig() {
  const cluster = new NodeCluster();
  const web = await cluster.start("web-0", { demands });
  const worker = await cluster.start("worker", { capabilities: demands, peers: ["web-0"] });
  await cluster.time.elapse(10_000);
  const settle = async (how: Parameters<typeof worker.node.capabilities.settle>[1]) => {
    const { lease } = await cluster.pull(worker, "echo");
    await cluster.time.elapse(200);
    await cluster.after(worker.node.capabilities.settle(lease, how), 5_000);
  };
  const done = await cluster.add(web, "echo", { request, orderingKey: "a&b=ü" });
  await settle({ kind: "fail", error: { ...error, retryable: true }, delayMs: 0 });
  await settle({ kind: "complete", result: Uint8Array.of(0x10, 5) });
  const dead = await cluster.add(web, "echo", { request });
  await settle({ kind: "reject", error });
  const ready = await cluster.add(web, "echo", { request });
  const ops = endpointOf(cluster, web);
  return { cluster, web, worker, settle, done, dead, ready, ops };
}

describe("without a token", () => {
  test("errors without a code are counted by message, but no message is shown", async () => {
    const { cluster, web, ops, settle } = await rig();
    await settle({ kind: "reject", error: { ...error, code: "Error", message: "secret 12" } });
    const stranger = endpointOf(cluster, web, false);
    const { queues } = await valueOf(fetchActivity(stranger));
    expect(JSON.stringify(queues)).not.toContain("secret");
    const groupsAt = async (endpoint: SidecarEndpoint) => {
      const activity = await valueOf(fetchActivity(endpoint, { messages: true }));
      return activity.queues[0]?.failures.flatMap((it) => it.byMessage);
    };
    expect(await groupsAt(ops)).toMatchObject([{ count: 1, message: "secret *" }]);
    expect(JSON.stringify(await groupsAt(stranger))).not.toContain("secret");
  });

  test("the listener serves history, dead jobs by code and attempts by worker", async () => {
    const { cluster, web } = await rig();
    const ops = endpointOf(cluster, web, false);
    const { queues } = await valueOf(fetchActivity(ops, { demand: "echo", steps: true }));
    expect(queues).toMatchObject([
      {
        steps: [{ added: 3, done: 1, failed: 2, waiting: 1, running: 0 }],
        failures: [{ code: "BAD", count: 1, lastAtMs: expect.closeTo(cluster.nowEpochMs(), -2) }],
        workers: [{ id: "worker", capability: "echo", attempts: 3, failed: 2 }],
      },
    ]);
    expect(queues[0]?.steps[0]?.ran[7]).toBe(3);
    expect(await fetchDemands(ops)).toMatchObject({ entries: [{ recent: { trend: [3] } }] });
    expect((await valueOf(fetchActivity(ops, { demand: "other" }))).queues).toEqual([]);
  });

  test("the listener counts retries by code, but runs none and resumes no tenant", async () => {
    const { cluster, web, settle } = await rig();
    const ops = endpointOf(cluster, web, false);
    const failure = { kind: "fail", error: { ...error, retryable: true } } as const;
    await settle({ ...failure, delayMs: 600_000 });
    const activity = await valueOf(fetchActivity(ops, { demand: "echo", steps: true }));
    const retries = [{ code: "BAD", count: 1 }];
    expect(activity.queues).toMatchObject([{ retries, steps: [{ delayed: 1 }] }]);
    expect(JSON.stringify([activity, await fetchDemands(ops)])).not.toContain(error.message);
    const filter = { state: "delayed", code: "BAD" } as const;
    const retry = { demand: "echo", action: "redrive", filter } as const;
    await expect(changeJobs([ops], retry)).rejects.toThrow("token");
    const trusted = endpointOf(cluster, web);
    expect(await changeJobs([trusted], retry)).toMatchObject({ changed: 1 });
    await settle({ ...failure, pauseTenantMs: 600_000 });
    const resume = { demand: "echo", tenant: "", isPaused: false };
    await expect(setTenantPaused([ops], resume)).rejects.toThrow("token");
    expect(await setTenantPaused([trusted], resume)).toEqual({ hasChanged: true });
  });

  test("explain does not show the text of an error, which the job's details have", async () => {
    const { cluster, web, settle, ready, ops } = await rig();
    await settle({ kind: "reject", error: { ...error, message: "busy; caused by key=SECRET" } });
    const call = { method: "GET", path: `/v1/jobs/${ready}/explain`, timeoutMs: 1_000 } as const;
    const explained = JSON.stringify(await endpointOf(cluster, web, false).request(call));
    expect([explained.includes("busy"), explained.includes("SECRET")]).toEqual([false, false]);
    expect(explained).toContain(error.code);
    expect(JSON.stringify(await valueOf(fetchJobs(ops, { search: "SECRET" })))).toContain(ready);
  });

  test("the listener does not list, show or change jobs", async () => {
    const { cluster, web, dead } = await rig();
    const ops = endpointOf(cluster, web, false);
    const calls = [fetchJobs(ops, {}), fetchJob(ops, dead), fetchPayloads(ops, dead)];
    for (const call of calls) {
      expect(await call).toMatchObject({ ok: false, code: expect.stringMatching(/^UNAUTH/) });
    }
    await expect(redriveJob([ops], { demand: "echo", id: dead })).rejects.toThrow("token");
    expect((await changeAt(ops, { action: "discard", ids: [dead] })).changed).toBe(0);
    expect(web.node.demands.job(dead)).toMatchObject({ value: { state: "dead" } });
  });

  test("nothing shows a stack trace or a step, and neither does an outcome", async () => {
    const { cluster, web, ops, settle, ready } = await rig();
    const secrets = { stack: `top${"-".repeat(9_000)}bottom`, step: "top-secret" };
    await settle({ kind: "reject", error: { ...error, ...secrets } });
    const [{ stack = "", step = "" } = {}] = (await valueOf(fetchJob(ops, ready))).attempts;
    expect(step).toBe(secrets.step);
    expect(stack).toMatch(/^top.{4000,4087}bottom$/s);
    const call = { method: "GET", path: `/v1/jobs/${ready}/explain`, timeoutMs: 0 } as const;
    const explained = await endpointOf(cluster, web, false).request(call);
    const found = web.node.demands.job(ready);
    const json = found.ok && encodeJobJson(found.value, web.work).toString();
    expect(json).toContain("not a question");
    expect(JSON.stringify([explained, json, found.ok && found.value.outcome])).not.toContain(
      "top-",
    );
  });

  test("an add that waits for its outcome returns the job without its attempts", async () => {
    const { cluster, web, ops, settle, ready } = await rig();
    await web.work.cancel(ready);
    const call = { method: "POST", path: "/v1/demands/echo/jobs", timeoutMs: 0 } as const;
    const sent = ops.request({ ...call, body: "{}", headers: { prefer: "wait=60" } });
    await eventually(async () => {
      await cluster.time.elapse(1);
      return web.node.demands.hosts.get("echo")?.queue.tally().added === 4;
    });
    await settle({ kind: "reject", error });
    const { body } = await sent;
    expect(body).toMatchObject({ state: "dead" });
    expect(body).not.toHaveProperty("lastAttempts");
  });
});

describe("with a token", () => {
  test("a list can resume after any of its jobs", async () => {
    const { ops, done, dead, ready } = await rig();
    const { jobs } = await valueOf(fetchJobs(ops, {}));
    expect(jobs).toMatchObject([
      { id: ready, state: "ready", attemptCount: 0 },
      { id: dead, state: "dead", worker: "worker", code: "BAD", message: "not a question" },
      { id: done, state: "done", attemptCount: 2, orderingKey: "a&b=ü", preview: '{"size":7}' },
    ]);
    expect(await valueOf(fetchJobs(ops, { cursor: jobs[0]?.cursor, limit: 1 }))).toEqual({
      demands: ["echo"],
      jobs: [jobs[1]],
      next: { cursor: jobs[1]?.cursor, createdAtMs: jobs[1]?.createdAtMs },
    });
    expect((await valueOf(fetchJobs(ops, { search: "a&b=ü" }))).jobs).toEqual([jobs[2]]);
  });

  test("a list takes the kind, the batch and the tenant", async () => {
    const { cluster, web, ops, ready } = await rig();
    const id = await cluster.add(web, "echo", { kind: "resize", tenant: "ann" });
    const list = async (query: JobQuery) => (await valueOf(fetchJobs(ops, query))).jobs;
    expect(await list({ kind: "resize" })).toMatchObject([{ id, kind: "resize" }]);
    expect(await list({ tenant: "ann" })).toMatchObject([{ id }]);
    expect(await list({ kind: "", state: "ready" })).toMatchObject([{ id: ready }]);
    expect(await list({ batch: `1.${ready}.0.send` })).toEqual([]);
  });

  test("a checkpoint is shown with the payloads, until a restart clears it", async () => {
    const { cluster, ops, worker, ready } = await rig();
    const { lease } = await cluster.pull(worker, "echo");
    const checkpoint = Buffer.from("secret");
    for (const how of [
      { kind: "save", checkpoint },
      { kind: "reject", error },
    ] as const) {
      await cluster.after(worker.node.capabilities.settle(lease, how), 5_000);
    }
    const saved = { checkpoint: checkpoint.toString("base64") };
    expect(await valueOf(fetchPayloads(ops, ready))).toMatchObject(saved);
    expect(await valueOf(fetchPayloads(ops, ready, "checkpoint"))).toEqual(saved);
    expect(await valueOf(fetchJob(ops, ready))).toMatchObject({ checkpointBytes: 6 });
    expect((await changeAt(ops, { action: "restart", ids: [ready] })).changed).toBe(1);
    expect(await valueOf(fetchPayloads(ops, ready, "checkpoint"))).toEqual({});
  });

  test("an error that is cut within a character does not hide its list", async () => {
    const { ops, settle, ready } = await rig();
    await settle({ kind: "reject", error: { ...error, message: `x${"🙂".repeat(600)}` } });
    expect((await valueOf(fetchJobs(ops, {}))).jobs).toHaveLength(3);
    expect((await valueOf(fetchJob(ops, ready))).attempts).toHaveLength(1);
  });

  test("a cursor of another process is refused", async () => {
    const { cluster, ops } = await rig();
    const other = await cluster.start("web-1", { demands });
    const { next } = await valueOf(fetchJobs(ops, { limit: 1 }));
    for (const cursor of [next?.cursor, "x", "2_NaN_NaN"]) {
      const refused = await fetchJobs(endpointOf(cluster, other), { cursor });
      expect(refused).toMatchObject({ code: "INVALID_ARGUMENT" });
    }
  });

  test("payloads are the request, of a finished job its start, and the result", async () => {
    const { cluster, web, ops, done, dead, ready } = await rig();
    const json = (text: string) => ({ encoding: "json", text, isTruncated: false });
    for (const id of [dead, ready]) {
      expect(await valueOf(fetchPayloads(ops, id))).toEqual({ request: json('{"size":7}') });
    }
    expect(await valueOf(fetchPayloads(ops, done))).toEqual({
      request: json('{"size":7}'),
      result: json('{"size":5}'),
    });
    const invalid = await cluster.add(web, "echo", { request: Buffer.alloc(2_000_000, 0xff) });
    expect(await valueOf(fetchPayloads(ops, invalid))).toEqual({
      request: { encoding: "base64", text: "/".repeat(1_048_576), isTruncated: true },
    });
    await web.work.cancel(invalid);
    expect((await valueOf(fetchPayloads(ops, invalid))).request?.isTruncated).toBe(true);
  });

  test("a change by ids changes only the jobs in its states, and counts the others", async () => {
    const { ops, done, dead, ready, settle } = await rig();
    const change = async (action: Changes["change-jobs"]["action"]) => {
      const { changed, problems } = await changeAt(ops, {
        action,
        ids: [done, dead, ready, ready],
      });
      const { jobs } = await valueOf(fetchJobs(ops, {}));
      return [changed, Number.parseInt(problems.join()), jobs.map(({ state }) => state).join()];
    };
    expect(await change("cancel")).toEqual([1, 2, "cancelled,dead,done"]);
    expect(await change("cancel")).toEqual([0, 3, "cancelled,dead,done"]);
    expect(await change("redrive")).toEqual([1, 2, "cancelled,ready,done"]);
    await settle({ kind: "reject", error });
    expect(await change("discard")).toEqual([1, 2, "cancelled,done"]);
    expect(await fetchJob(ops, dead)).toMatchObject({ code: "OUTCOME_DROPPED" });
  });

  test("a change cuts a producer's delay only for a single id", async () => {
    const { cluster, web, ops, ready, settle } = await rig();
    const planned = await cluster.add(web, "echo", { delayMs: 600_000 });
    await settle({ kind: "fail", error: { ...error, retryable: true }, delayMs: 600_000 });
    const stateOf = async (id: string) => (await valueOf(fetchJob(ops, id))).state;
    await changeAt(ops, { action: "run", ids: [ready, planned] });
    expect([await stateOf(ready), await stateOf(planned)]).toEqual(["ready", "delayed"]);
    await changeAt(ops, { action: "run", ids: [planned] });
    expect(await stateOf(planned)).toBe("ready");
  });

  test("one call covers 500 Demands, and merges their jobs by age", async () => {
    const cluster = new NodeCluster();
    const names = Array.from({ length: 500 }, (_, index) => `d${(index * 7) % 500}`);
    const web = await cluster.start("web", { demands: names.map((name) => ({ name })) });
    const ids: string[] = [];
    for (const name of [...names, ...names.toReversed()]) ids.unshift(await cluster.add(web, name));
    const ops = endpointOf(cluster, web);
    const { jobs } = await valueOf(fetchJobs(ops, { limit: 1_000 }));
    expect(jobs.map(({ id }) => id)).toEqual(ids);
    expect((await valueOf(fetchJobs(ops, { demand: "d7" }))).jobs).toHaveLength(2);
    expect((await valueOf(fetchActivity(ops))).queues).toHaveLength(500);
    const allSteps = {
      method: "GET",
      path: "/v1/queues/activity?steps=true",
      timeoutMs: 0,
    } as const;
    expect(await ops.request(allSteps)).toMatchObject({ status: 400 });
  });
});

describe("of a replicated queue", () => {
  async function withEndedJobs() {
    const pods = await ReplicatedPods.start();
    for (const pod of pods.all.slice(1)) await pods.add(pod, { tenant: "ann" });
    const done = await pods.work();
    const dead = await pods.work({ kind: "reject", error });
    return { pods, done, dead, opsOf: (pod: ClusterNode) => endpointOf(pods.cluster, pod) };
  }

  test("any pod names the primary, and shows a job's attempts to the application", async () => {
    const { pods, done } = await withEndedJobs();
    const { work } = pods.role("forwarder");
    expect((await pods.value(work.explain(done))).nodeId).toBe(pods.role("primary").nodeId);
    const json = encodeJobJson(await pods.value(work.job(done)), work);
    const { lastAttempts } = JSON.parse(String(json));
    expect(lastAttempts).toMatchObject([{ worker: "worker", end: "done" }]);
    expect(Date.parse(lastAttempts[0].startedAt)).toBeCloseTo(pods.cluster.nowEpochMs(), -3.3);
  });

  test("only the primary lists and shows jobs, and the others say so", async () => {
    const { pods, done, opsOf } = await withEndedJobs();
    const backup = opsOf(pods.role("backup"));
    expect(await valueOf(fetchJobs(backup, {}))).toMatchObject({ demands: [], jobs: [] });
    expect((await valueOf(fetchActivity(backup))).queues).toEqual([]);
    expect((await fetchJob(backup, done)).ok).toBe(false);
    const { demands: covered, jobs } = await valueOf(fetchJobs(opsOf(pods.role("primary")), {}));
    expect([covered, jobs.length]).toEqual([["echo"], 2]);
  });

  test("attempts, keys and dead counts survive a failover, and the history begins again", async () => {
    const { pods, done, dead, opsOf } = await withEndedJobs();
    await pods.cluster.time.elapse(120_000);
    const failedAtMs = pods.cluster.nowEpochMs();
    await pods.kill(pods.role("primary"));
    await pods.cluster.time.elapse(10_000);
    const ops = opsOf(pods.role("primary"));
    expect(await Promise.all([done, dead].map((id) => valueOf(fetchJob(ops, id))))).toMatchObject([
      { attempts: [{ worker: "worker", end: "done" }], tenant: "ann" },
      { attempts: [{ worker: "worker", end: "failed", code: "BAD" }] },
    ]);
    const [queue] = (await valueOf(fetchActivity(ops, { demand: "echo", steps: true }))).queues;
    expect(queue?.failures).toMatchObject([{ code: "BAD", count: 1 }]);
    const seenMs = queue?.steps.reduce((sum, { durationMs }) => sum + durationMs, 0);
    expect(seenMs).toBeLessThanOrEqual(pods.cluster.nowEpochMs() - failedAtMs);
  });
});
