import { describe, expect, test } from "vitest";
import { JobIdIssuer } from "../../../../../sidecar/work/core/job-id.ts";
import { cursorAfter } from "../../../../../sidecar/work/service/job-pages.ts";
import type { JobPage } from "../../../../../sidecar/work/service/work-service.ts";
import { echoResult, ReplicatedPods } from "../replicated-pods.ts";

const error = { code: "BAD", message: "it is bad", retryable: false, details: "" };

describe.each(["primary", "backup", "forwarder"] as const)("at the %s", (role) => {
  test("every call works with the jobs that other pods added", async () => {
    const pods = await ReplicatedPods.start();
    const { work } = pods.role(role);
    const ids = [];
    for (const pod of pods.all) ids.push(await pods.add(pod));
    const [done = "", dead = "", cancelled = ""] = ids;
    const listed = await pods.value(work.jobs("echo", { filter: {}, limit: 10 }));
    expect(listed.jobs.map(({ id }) => id).sort()).toEqual(ids.toSorted());
    const nodeId = pods.role("primary").nodeId;
    expect(await pods.value(work.explain(done))).toMatchObject({ state: "ready", nodeId });
    expect(await pods.value(work.cancel(cancelled))).toMatchObject({ state: "cancelled" });

    const waits = [done, dead].map((id) => work.waitForJob(id, 30_000));
    await pods.work();
    await pods.work({ kind: "reject", error });
    expect(await pods.response(Promise.all(waits))).toMatchObject([
      { value: { outcome: { result: echoResult }, lastAttempts: [{ worker: "worker" }] } },
      { value: { state: "dead", outcome: { error } } },
    ]);
    expect(await pods.code(work.cancel(done))).toBe("ALREADY_ENDED");
    expect(await pods.value(work.redrive(dead))).toMatchObject({ state: "ready" });
    await pods.work({ kind: "reject", error });
    const discard = work.bulk("echo", { action: "discard", filter: {}, all: true, limit: 5 });
    expect(await pods.value(discard)).toMatchObject({ counts: { dead: 1 } });

    const [own] = work.demands();
    expect(own && (await pods.response(work.describe(own)))).toMatchObject({
      counts: { done: 1, cancelled: 1, dead: 0 },
      workers: [{ id: "worker" }],
      replication: { role, primary: nodeId, countsFrom: nodeId, isRedundant: true },
    });
    const badCursor = await pods.response(work.jobs("echo", { filter: {}, limit: 1, cursor: "x" }));
    expect(badCursor).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
    expect(pods.warnings).toEqual([]);
  });

  test("a redrive counts the jobs that it skips for newer requests", async () => {
    const pods = await ReplicatedPods.start();
    const pod = pods.role(role);
    for (let count = 0; count < 2; count++) {
      await pods.add(pod, { uniqueKey: "x" });
      await pods.work({ kind: "reject", error });
    }
    if (role !== "primary") await pods.kill(pods.role("primary"));
    const all = pod.work.bulk("echo", { action: "redrive", filter: {}, all: true });
    expect(await pods.value(all)).toMatchObject({ counts: { dead: 1 }, skipped: 1 });
  });

  test("retries run now and tenants are resumed, and a failover takes neither back", async () => {
    const pods = await ReplicatedPods.start();
    const pod = pods.role(role);
    const failure = { kind: "fail", error: { ...error, retryable: true } } as const;
    const ids = [];
    for (const how of [
      { delayMs: 3_600_000 },
      { delayMs: 3_600_000 },
      { pauseTenantMs: 3_600_000 },
    ]) {
      ids.push(await pods.add(pod));
      await pods.work({ ...failure, ...how });
    }
    expect(await pods.value(pod.work.redrive(ids[0] ?? ""))).toMatchObject({ state: "ready" });
    const all = pod.work.bulk("echo", { action: "redrive", filter: { state: "delayed" } });
    expect(await pods.value(all)).toMatchObject({ counts: { delayed: 1 } });
    expect(await pods.value(pod.work.resumeTenant("echo", ""))).toBe(true);
    await pods.kill(pods.role("primary"));
    const done = [await pods.work(), await pods.work(), await pods.work()];
    expect(done.sort()).toEqual(ids.sort());
  });
});

describe("while the primary is cut off", () => {
  test("a lookup and a wait at another pod get their response from the next primary", async () => {
    const pods = await ReplicatedPods.start();
    const primary = pods.role("primary");
    const { work } = pods.role("forwarder");
    const id = await pods.add(primary);
    const waiting = work.waitForJob(id, 60_000);
    pods.cutOff(primary);
    expect(await pods.value(work.job(id))).toMatchObject({ state: "ready" });
    await pods.work();
    expect(await pods.cluster.after(waiting, 100)).toMatchObject({ value: { state: "done" } });
  });

  test("it returns QUEUE_AWAY both for its own jobs and for jobs added later", async () => {
    const pods = await ReplicatedPods.start();
    const primary = pods.role("primary");
    const other = pods.role("forwarder");
    const id = await pods.add(primary);
    pods.cluster.authority.isUnavailable = true;
    pods.cutOff(primary);
    const calls = [primary.work.cancel(id), primary.work.job(id)];
    for (const call of calls) expect(await pods.code(call)).toBe("QUEUE_AWAY");
    expect(primary.work.demands()[0]?.replication).toMatchObject({ isStalled: true });
    pods.cluster.authority.isUnavailable = false;
    const later = await pods.add(other);
    expect(await pods.code(primary.work.job(later))).toBe("QUEUE_AWAY");
    pods.cutOff(primary, "heal");
    // The cancel never reached the backup.
    expect(await pods.value(primary.work.job(id))).toMatchObject({ state: "ready" });
  });

  test("a view at another pod reports that it has no counts", async () => {
    const pods = await ReplicatedPods.start();
    const { work } = pods.role("forwarder");
    pods.cutOff(pods.role("primary"));
    const views = await pods.response(Promise.all(work.demands().map((it) => work.describe(it))));
    expect(views.map(({ replication }) => replication?.countsFrom)).toEqual([undefined]);
  });
});

test("pages list each job once, whichever pod serves each page", async () => {
  const pods = await ReplicatedPods.start();
  const ids = [];
  for (const pod of [...pods.all, ...pods.all]) ids.push(await pods.add(pod));
  const listed: string[] = [];
  let cursor: string | undefined;
  for (const { work } of pods.all) {
    const page: JobPage = await pods.value(work.jobs("echo", { filter: {}, limit: 2, cursor }));
    cursor = page.jobs.map(cursorAfter).at(-1);
    listed.push(...page.jobs.map(({ id }) => id));
    expect(page.more).toBe(listed.length < 6);
  }
  expect(listed.toSorted()).toEqual(ids.toSorted());
});

test("a missing job is correctly reported as unknown, dropped or lost", async () => {
  const pods = await ReplicatedPods.start(3, { retention: { maxJobs: 1 } });
  const pod = pods.role("forwarder");
  const queueId = pods.cluster.authority.termOf("echo")?.queueId;
  const invented = new JobIdIssuer(pod, new Uint8Array(16)).of("echo", queueId).write(1);
  const ids = [await pods.add(pod), await pods.add(pod), await pods.add(pod)];
  expect(await pods.code(pod.work.job(invented))).toBe("UNKNOWN_JOB");
  await pods.work();
  await pods.work();
  expect(await pods.code(pod.work.job(ids[0] ?? ""))).toBe("OUTCOME_DROPPED");
  const waiting = pod.work.waitForJob(ids[2] ?? "", 30_000);
  await pods.kill(pods.role("primary"), pods.role("backup"));
  expect(await pods.cluster.after(waiting, 1_000)).toMatchObject({
    refusal: { code: "QUEUE_LOST" },
  });
});
