import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { ChangeTenantSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { createMetrics } from "../../../../../runtime/index.ts";
import { collectNodeMetrics, nodeMetrics } from "../../../../../sidecar/work/metrics.ts";
import { introducePeers } from "../../../../support/node-cluster.ts";
import { echoResult, type Pod, ReplicatedPods } from "../replicated-pods.ts";

const noBytes = new Uint8Array();

describe("a worker", () => {
  test("is offered only the primary, and keeps its lease when that changes", async () => {
    const pods = await ReplicatedPods.start();
    const id = await pods.add(pods.role("forwarder"));
    const worker = await pods.worker();
    const { capabilities } = worker.node;
    const offered = () => capabilities.capabilities()[0]?.demands.map(({ node }) => node);
    const { lease } = await pods.cluster.pull(worker, "echo");
    expect(offered()).toEqual([pods.role("primary").nodeId]);
    await pods.kill(pods.role("primary"));
    const settled = capabilities.settle(lease, { kind: "complete", result: echoResult });
    expect(await pods.cluster.after(settled, 1_000)).toMatchObject({ ok: true });
    expect(offered()).toEqual([pods.role("primary").nodeId]);
    const job = await pods.value(pods.role("primary").work.job(id));
    expect(job).toMatchObject({ state: "done", acquired: 1, failed: 0 });
  });

  test("says that it waits for a primary while that does not respond", async () => {
    const pods = await ReplicatedPods.start();
    await pods.add(pods.role("forwarder"));
    const worker = await pods.worker({ peers: [], isControlled: true });
    introducePeers(worker, ...pods.all);
    await pods.work();
    const snapshot = () => worker.node.capabilities.hosts.get("echo")?.snapshot();
    expect(snapshot()?.waitsForPrimary).toBeUndefined();
    pods.cluster.authority.isUnavailable = true;
    pods.cutOff(pods.role("primary"));
    await pods.cluster.time.elapse(30_000);
    const notDelivering = expect.stringContaining("primary");
    expect(snapshot()).toMatchObject({ waitsForPrimary: true, notDelivering });
  });

  test("that has only the operator's list connects to the primary alone, and follows it", async () => {
    const pods = await ReplicatedPods.start();
    const ids = [await pods.add(pods.role("backup")), await pods.add(pods.role("backup"))];
    const worker = await pods.worker({ peers: [], isControlled: true });
    introducePeers(worker, ...pods.all);
    expect(await pods.work()).toBe(ids[0]);
    const connected = worker.node.neighbourhood.connections().map(({ peer }) => peer.nodeId);
    expect(connected).toEqual([pods.role("primary").nodeId]);
    await pods.kill(pods.role("primary"));
    await pods.cluster.time.elapse(100);
    introducePeers(worker, ...pods.all);
    const startedMs = pods.cluster.time.nowMs();
    expect(await pods.work()).toBe(ids[1]);
    expect(pods.cluster.time.nowMs() - startedMs).toBeLessThan(500);
  });
});

test("the primary judges the runAt of a forwarded add", async () => {
  const pods = await ReplicatedPods.start();
  const { work } = pods.role("forwarder");
  const added = pods.add(pods.role("forwarder"), { runAtEpochMs: 9e12 });
  await expect(added).rejects.toThrow(/INVALID_ARGUMENT/);
  const id = await pods.add(pods.role("forwarder"), { runAtEpochMs: 5 });
  expect(await pods.value(work.job(id))).toMatchObject({ state: "ready" });
});

describe("an outcome", () => {
  test("goes to the pod that added the job, whose stream resumes across a failover", async () => {
    const pods = await ReplicatedPods.start();
    const adder = pods.role("forwarder");
    const backup = pods.role("backup");
    const feed = pods.feed(adder);
    const otherFeed = pods.feed(backup);
    const ids = [await pods.add(adder, { priority: 7 }), await pods.add(adder)];
    await pods.work();
    await pods.kill(pods.role("primary"));
    await pods.work();
    expect(feed.map(({ job }) => job.id)).toEqual(ids);
    const {
      lastAttempts: _,
      batches: _batches,
      ...looked
    } = await pods.value(adder.work.job(ids[0] ?? ""));
    expect(feed[0]?.job).toEqual({
      ...looked,
      createdAtMs: expect.closeTo(looked.createdAtMs, -2),
    });
    expect(otherFeed).toEqual([]);
  });

  test("that its add did not ask for comes only with a watch", async () => {
    const pods = await ReplicatedPods.start();
    const adder = pods.role("forwarder");
    const feed = pods.feed(adder);
    const add = () => pods.add(adder, { withoutOutcome: true });
    await add();
    const wanted = await add();
    adder.work.watch(wanted, {});
    for (let count = 0; count < 2; count++) await pods.work();
    expect(feed.map(({ job }) => job.id)).toEqual([wanted]);
  });

  test("whose caller has left comes only for a wait that still runs", async () => {
    const pods = await ReplicatedPods.start();
    const adder = pods.role("forwarder");
    const feed = pods.feed(adder);
    const waiter = {};
    const add = () => pods.add(adder, { waiter });
    const timedOut = await add();
    const awaited = await add();
    void adder.work.waitForJob(awaited, 300_000);
    await pods.value(adder.work.waitForJob(timedOut, 100));
    for (const id of [timedOut, awaited]) adder.work.unwatch(id, waiter);
    for (let count = 0; count < 2; count++) await pods.work();
    expect(feed.map(({ job }) => job.id)).toEqual([awaited]);
  });
});

describe("an add", () => {
  test("that waits for capacity keeps waiting through a failover", async () => {
    const pods = await ReplicatedPods.start(3, { queue: { maxJobs: 1, overflow: "wait" } });
    const adder = pods.role("forwarder");
    await pods.add(pods.role("backup"));
    const gone = new AbortController();
    const withdrawn = adder.work.add("echo", noBytes, {}, { signal: gone.signal });
    const waiting = adder.work.add("echo", noBytes, {});
    await pods.cluster.time.elapse(25_000);
    await pods.kill(pods.role("primary"));
    gone.abort();
    await pods.work();
    expect(await pods.code(withdrawn)).toBe("QUEUE_AWAY");
    expect((await pods.value(waiting)).id).toBe(await pods.work());
  });

  test("is refused with the reason after 20 s without a primary", async () => {
    const pods = new ReplicatedPods({});
    pods.cluster.authority.isUnavailable = true;
    const { work } = await pods.startPod("web-0");
    expect(await pods.response(work.add("echo", noBytes, {}))).toMatchObject({
      refusal: { code: "QUEUE_AWAY", detail: expect.stringContaining("was not added") },
    });
    pods.cluster.authority.isUnavailable = false;
    await pods.add(pods.all[0] as Pod);
    expect(work.demands()[0]?.counts.ready).toBe(1);
  });
});

test("each job is counted once, and no counter decreases when the primary changes", async () => {
  const pods = await ReplicatedPods.start();
  const registries = pods.all.map(({ node }) => {
    const metrics = createMetrics();
    collectNodeMetrics(node, metrics, metrics.register(nodeMetrics));
    return metrics;
  });
  const series = async (name: string): Promise<number[]> => {
    const lines = (await Promise.all(registries.map((it) => it.expose()))).join("\n").split("\n");
    const named = lines.filter((line) => line.startsWith(`spillway_demand_${name}{`));
    return named.map((line) => Number(line.split(" ").at(-1))).sort((one, other) => one - other);
  };
  for (const pod of pods.all) await pods.add(pod);
  pods.role("primary").node.demands.stopping();
  await pods.cluster.time.elapse(2_000);
  expect(await series("pending_jobs")).toEqual([3]);
  expect(await series("jobs_added_total")).toEqual([0, 0, 3]);
  expect(await series("primary")).toEqual([0, 0, 1]);
  expect(await series("redundant")).toEqual([1]);
  expect(new Set(await series("term"))).toEqual(
    new Set([pods.cluster.authority.termOf("echo")?.number]),
  );
  const counts = pods.all.map(async ({ node, work }) => {
    const rows = await node.inspector.list({ limit: 10, state: "ready" });
    const [view] = work.demands();
    return [view?.counts.ready, rows.ok && rows.value.jobs.length].join();
  });
  expect((await Promise.all(counts)).sort()).toEqual(["0,0", "0,0", "3,3"]);
});

describe("a pod that stops", () => {
  test("as the primary, leaves a redundant queue behind, and delays adds for under 2 s", async () => {
    const pods = await ReplicatedPods.start();
    const primary = pods.role("primary");
    const adder = pods.role("forwarder");
    const id = await pods.add(primary);
    const added = adder.work.add("echo", noBytes, {});
    expect(await pods.stop(primary)).toBeLessThan(2_000);
    expect(await pods.cluster.after(added, 0)).toMatchObject({ ok: true });
    await pods.kill(pods.role("primary"));
    expect(await pods.value(adder.work.job(id))).toMatchObject({ state: "ready" });
  });

  test("as a Kubernetes Job, exits as soon as its adds are acknowledged", async () => {
    const pods = await ReplicatedPods.start(2);
    const job = await pods.startPod("web-2", { isOfKubernetesJob: true });
    const added = job.work.add("echo", noBytes, {});
    expect(await pods.stop(job)).toBeLessThan(1_000);
    expect((await pods.value(added)).id).toBe(await pods.work());
    expect(pods.warnings).toEqual([]);
  });

  test("as the last one, refuses adds and stays until its jobs are done", async () => {
    const pods = await ReplicatedPods.start(1);
    const last = pods.role("primary");
    await pods.add(last);
    let isDrained = false;
    void last.node.drain().then(() => (isDrained = true));
    expect(await pods.code(last.work.add("echo", noBytes, {}))).toBe("DRAINING");
    await pods.cluster.time.elapse(5_000);
    expect(isDrained).toBe(false);
    expect(pods.warnings).toEqual([expect.stringContaining("unfinished jobs are lost")]);
    await pods.work();
    expect(isDrained).toBe(true);
  });

  test("as the last one, reports its dead jobs to the authority", async () => {
    const pods = await ReplicatedPods.start(1);
    await pods.add(pods.role("primary"));
    const error = { code: "BAD", message: "it is bad", retryable: false, details: "" };
    await pods.work({ kind: "reject", error });
    await pods.stop(pods.role("primary"));
    await pods.cluster.time.elapse(100);
    const last = pods.cluster.authority.lastDecision;
    expect(last).toMatchObject({ cause: "abandoned", deadJobs: 1 });
  });

  test.for([
    { end: "finished", code: "OUTCOME_DROPPED" },
    { end: "crashed", code: "QUEUE_LOST" },
  ])("as the last one, leaves ids that get $code if it has $end", async ({ end, code }) => {
    const pods = await ReplicatedPods.start(1);
    const id = await pods.add(pods.role("primary"));
    await pods.work();
    await (end === "finished" ? pods.stop(pods.role("primary")) : pods.kill(pods.role("primary")));
    // The answer outlasts further queues that end cleanly.
    for (const name of ["web-1", "web-2"]) {
      const next = await pods.startPod(name);
      await pods.cluster.time.elapse(6_000);
      expect(await pods.code(next.work.job(id))).toBe(code);
      await pods.stop(next);
    }
  });

  test("after its Demand was removed, does not wait for a term", async () => {
    const pods = await ReplicatedPods.start(2);
    const backup = pods.role("backup");
    pods.cluster.authority.isUnavailable = true;
    backup.configure({ peers: pods.spec.peers ?? [] });
    expect(await pods.stop(backup)).toBeLessThan(1_000);
  });

  test("together with all others, reports that the jobs are lost", async () => {
    const pods = await ReplicatedPods.start(2);
    await pods.add(pods.role("backup"));
    for (const { node } of pods.all) node.demands.stopping();
    await pods.cluster.time.elapse(3_000);
    await pods.kill(...pods.all);
    expect(pods.warnings).toEqual([expect.stringContaining("unfinished jobs are lost")]);
  });

  test("together with all others, does not wait if there is no work", async () => {
    const pods = await ReplicatedPods.start();
    const stops = pods.all.map(async ({ node }) => {
      await node.drain();
      node.close("it stops");
    });
    await pods.cluster.after(Promise.all(stops), 3_000);
    expect(pods.all.map(({ node }) => node.demands.isClosed)).toEqual([true, true, true]);
  });
});

describe("the next primary", () => {
  test("is paused if the Demand is, and short of memory if its pod is", async () => {
    const pods = await ReplicatedPods.start();
    const primary = pods.role("primary");
    const backup = pods.role("backup");
    const demands = [{ name: "echo", paused: true }] as const;
    for (const pod of pods.all) pod.configure({ ...pods.spec, demands });
    backup.memory.set("high");
    await pods.kill(primary);
    await pods.add(backup);
    await expect(pods.work()).rejects.toThrow("nothing was pulled");
    expect(backup.node.demands.hosts.get("echo")?.queue.isShortOfMemory).toBe(true);
  });

  test("continues the schedules", async () => {
    const schedules = [{ name: "tick", cron: "* * * * *" }];
    const pods = await ReplicatedPods.start(3, { schedules });
    await pods.cluster.time.elapse(60_000);
    await pods.work();
    await pods.kill(pods.role("primary"));
    await pods.cluster.time.elapse(60_000);
    const counts = pods.all.map(({ work }) => work.demands()[0]?.counts);
    expect(counts.map((it) => `${it?.done} ${it?.ready}`).sort()).toEqual(["0 0", "1 1"]);
  });
});

test("a change of a tenant gets no response before the backup has it", async () => {
  const pods = await ReplicatedPods.start();
  const pod = pods.role("forwarder");
  const pause = { case: "pause", value: { reason: "unpaid" } } as const;
  const value = create(ChangeTenantSchema, { name: "acme", kind: pause });
  pods.cutOff(pods.role("backup"));
  let hasResponse = false;
  const changed = pod.work.call({ demand: "echo", case: "changeTenant", value });
  void changed.then(() => (hasResponse = true));
  await pods.cluster.time.elapse(100);
  expect(hasResponse).toBe(false);
  expect(await pods.code(changed)).toBe("ok");
});

test("the jobs of a schedule have its kind", async () => {
  const schedules = [{ name: "tick", cron: "* * * * *", kind: "reports/daily" }];
  const pods = await ReplicatedPods.start(2, { schedules });
  await pods.cluster.time.elapse(60_000);
  const [report] = pods.role("primary").work.demands();
  expect(report?.kinds).toMatchObject([{ name: "reports/daily", counts: { ready: 1 } }]);
});

describe("a removed Demand", () => {
  test("keeps its jobs and its backup until it is added again", async () => {
    const pods = await ReplicatedPods.start();
    const adder = pods.role("forwarder");
    const feed = pods.feed(adder);
    const id = await pods.add(adder);
    for (const pod of pods.all) pod.configure({ peers: pods.spec.peers ?? [] });
    expect(await pods.code(adder.work.add("echo", noBytes, {}))).toBe("UNKNOWN_DEMAND");
    await pods.cluster.time.elapse(60_000);
    expect(pods.role("primary").work.demands()[0]?.replication?.isRedundant).toBe(true);
    expect(await pods.value(adder.work.job(id))).toMatchObject({ state: "ready" });
    for (const pod of pods.all) pod.configure(pods.spec);
    await pods.cluster.time.elapse(12_000);
    await pods.kill(pods.role("primary"));
    expect(await pods.work()).toBe(id);
    expect(feed).toHaveLength(1);
  });

  test("that comes back with another store is a new Demand", async () => {
    const pods = await ReplicatedPods.start(1);
    const pod = pods.role("primary");
    await pods.add(pod);
    pod.configure({ demands: [{ name: "echo", more: { store: "postgres" } }] });
    expect(pod.work.demands()).toMatchObject([{ counts: { ready: 0 }, database: {} }]);
  });
});

test("a deposed pod stays while no member does and a pod can come, and hands its replica on", async () => {
  const pods = await ReplicatedPods.start(2);
  const deposed = pods.role("primary");
  const survivor = pods.role("backup");
  const id = await pods.add(deposed);
  const { authority, time } = pods.cluster;
  authority.isPodPending = true;
  pods.cutOff(deposed);
  await time.elapse(12_000);
  expect(authority.termOf("echo")?.primary.nodeId).toBe(survivor.nodeId);
  void survivor.node.drain();
  await time.elapse(100);
  let hasLeft = false;
  void deposed.node.drain().then(() => (hasLeft = true));
  await time.elapse(20_000);
  expect(hasLeft).toBe(false);
  await pods.kill(survivor);
  pods.cutOff(deposed, "heal");
  const started = await pods.startPod("web-2");
  authority.isPodPending = false;
  await time.elapse(20_000);
  expect(await pods.value(started.work.job(id))).toMatchObject({ state: "ready" });
});

test("a pod that has left, but still runs, saves the queue and stays to hand it on", async () => {
  const pods = await ReplicatedPods.start(2);
  const primary = pods.role("primary");
  const backup = pods.role("backup");
  const id = await pods.add(primary);
  const { authority, time } = pods.cluster;
  const { queueId = 0 } = authority.termOf("echo") ?? {};
  const otherWork = Promise.withResolvers<void>();
  let hasEnded = false;
  void backup.node.demands.drain(otherWork.promise).then(() => (hasEnded = true));
  // The old replica alone would not keep the process alive.
  await pods.response(backup.node.drain());
  authority.isPodPending = true;
  await pods.kill(primary);
  await time.elapse(1_000);
  otherWork.resolve();
  await time.elapse(5_000);
  expect(hasEnded).toBe(false);
  const started = await pods.startPod("web-2");
  authority.isPodPending = false;
  await time.elapse(10_000);
  expect(hasEnded).toBe(true);
  expect(authority.termOf("echo")?.queueId).toBeGreaterThan(queueId);
  expect(await pods.value(started.work.job(id))).toMatchObject({ state: "ready" });
});
