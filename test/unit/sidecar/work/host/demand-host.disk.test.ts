/** A group of one with `durability: Disk`. */
import { describe, expect, onTestFinished, test } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../../sidecar/work/log/write-ahead-log.ts";
import type { AddOptions } from "../../../../../sidecar/work/service/work-service.ts";
import { MemoryDisk } from "../../../../support/memory-disk.ts";
import {
  type ClusterNode,
  type ClusterNodeSpec,
  NodeCluster,
} from "../../../../support/node-cluster.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const mebibyte = 1_048_576;
const result = Uint8Array.of(0x10, 5);
const error = { code: "BAD", message: "it failed", retryable: true, details: "" };

/** The pod `web` with its disk, and a worker. */
async function podWith(more: object = {}, spec: ClusterNodeSpec = {}) {
  const cluster = new NodeCluster();
  const demands = [{ name: "echo", durability: "disk" as const, more }];
  const start = (disk: MemoryDisk): Promise<ClusterNode> =>
    cluster.start("web", { demands, openStore: () => disk, ...spec });
  const capabilities = [{ name: "echo", concurrency: 9 }];
  const worker = await cluster.start("worker", { capabilities, peers: ["web"] });
  const first = new MemoryDisk();
  const pod = {
    cluster,
    worker,
    disk: first,
    web: await start(first),
    add: (options?: AddOptions): Promise<string> =>
      cluster.after(cluster.add(pod.web, "echo", options), 100),
    cancel: (id: string): Promise<unknown> => cluster.after(pod.web.work.cancel(id), 100),
    /** The state of a job, or the code of the refusal. */
    lookUp(this: void, id: string): string {
      const found = pod.web.node.demands.job(id);
      return found.ok ? found.value.state : found.refusal.code;
    },
    /** Kills the sidecar, and starts the next one on this disk. */
    async restart(left?: MemoryDisk): Promise<void> {
      const disk = left ?? pod.disk.copy();
      await pod.web.kill();
      cluster.network.heal("web", "worker");
      [pod.disk, pod.web] = [disk, await start(disk)];
      await cluster.time.elapse(10);
    },
  };
  return pod;
}

describe("after a restart", () => {
  test("a job that was dropped is never reported as lost", async () => {
    const pod = await podWith({ retention: { maxAgeMs: 1_000 } });
    const id = await pod.add();
    await pod.cancel(id);
    await pod.cluster.time.elapse(3_000);
    // The disk remembers fewer writers than this.
    for (let restarts = 0; restarts < 40; restarts++) {
      await pod.restart();
      expect(pod.lookUp(id)).toBe("OUTCOME_DROPPED");
    }
  });

  test("a job that a power cut has lost is reported as lost, also if its sequence is reused", async () => {
    const pod = await podWith();
    const kept = await pod.add();
    const synced = pod.disk.copy();
    const lost = await pod.add();
    await pod.restart(synced);
    const later = await pod.add();
    await pod.restart();
    expect([kept, lost, later].map(pod.lookUp)).toEqual(["ready", "QUEUE_LOST", "ready"]);
  });

  test("a job whose write was cut off before the header is not reported as lost", async () => {
    const pod = await podWith({ retention: { maxJobs: 0 } });
    await pod.add();
    const header = [...pod.disk.list("echo/1")].filter(({ key }) => key === "header");
    const id = await pod.add();
    await pod.disk.write("echo/1", { jobs: header, isSnapshot: false }, 0);
    await pod.restart();
    await pod.cancel(id);
    await pod.add();
    expect([header.length, pod.lookUp(id)]).toEqual([1, "OUTCOME_DROPPED"]);
  });

  test.each(["new", "damaged"])("a job that a %s disk lacks is reported as lost", async (how) => {
    const pod = await podWith({ retention: { maxJobs: 0 } });
    const missing = await pod.add();
    const kept = await pod.add();
    await pod.cancel(missing);
    await pod.add();
    const damaged = Object.assign(pod.disk.copy(), { isDamaged: true });
    await pod.restart(how === "new" ? new MemoryDisk() : damaged);
    await pod.restart();
    expect(pod.lookUp(missing)).toBe("QUEUE_LOST");
    expect(pod.lookUp(kept)).toBe(how === "new" ? "QUEUE_LOST" : "ready");
  });

  test("a running job comes again with a higher attempt, which does not count", async () => {
    const pod = await podWith({ retry: { maxAttempts: 1 } });
    const { cluster, worker } = pod;
    const id = await pod.add();
    const first = await cluster.pull(worker, "echo");
    await cluster.time.elapse(100);
    await pod.restart();
    const second = await cluster.pull(worker, "echo");
    expect([first.attempt, second.attempt]).toEqual([1, 2]);
    const complete = ({ lease }: typeof first) =>
      cluster.after(worker.node.capabilities.settle(lease, { kind: "complete", result }), 1_000);
    expect(await complete(first)).toMatchObject({ ok: false });
    expect(await complete(second)).toMatchObject({ ok: true });
    expect(pod.lookUp(id)).toBe("done");
  });

  test("keys, holds and schedule times continue, and leave the disk when they end", async () => {
    const schedules = [{ name: "tick", cron: "* * * * *" }];
    const pod = await podWith({ retention: { maxJobs: 0 }, schedules });
    const { cluster, worker } = pod;
    const keyed = await pod.add({ idempotencyKey: "once" });
    await pod.cancel(keyed);
    await pod.add({ fairnessKey: "held" });
    const { lease } = await cluster.pull(worker, "echo");
    const failed = { kind: "fail", error, holdKeyMs: 600_000 } as const;
    await cluster.after(worker.node.capabilities.settle(lease, failed), 100);
    const unique = await pod.add({ uniqueKey: "one", delayMs: 600_000 });
    await cluster.time.elapse(130_000);
    await pod.restart();
    expect(await pod.add({ idempotencyKey: "once" })).toBe(keyed);
    expect(await pod.add({ uniqueKey: "one" })).toBe(unique);
    expect(pod.web.node.demands.hosts.get("echo")?.snapshot()).toMatchObject({
      limited: { jobs: 1, by: ["holdKey"] },
      schedules: [{ added: 1, skipped: 1 }],
    });
    const entries = () => [0, 1].flatMap((slot) => [...pod.disk.list(`echo/${slot}`)]).length;
    const before = entries();
    await cluster.time.elapse(600_000);
    expect(entries()).toBe(before - 1);
  });

  test("a job still has its holds and its runAt, and a long delay goes on", async () => {
    const pod = await podWith({});
    const { cluster, worker } = pod;
    const later = await pod.add({ delayMs: 365 * 86_400_000 });
    await pod.add({ runAtEpochMs: 1_234 });
    const { lease } = await cluster.pull(worker, "echo");
    const failed = { kind: "fail", error, holdKeyMs: 10 } as const;
    await cluster.after(worker.node.capabilities.settle(lease, failed), 100);
    await pod.restart();
    const job = await cluster.pull(worker, "echo");
    expect(job).toMatchObject({ attempt: 1, holds: 1, scheduledEpochMs: 1_234 });
    expect(pod.lookUp(later)).toBe("delayed");
  });
});

test("neither a reply nor a delivery leaves before the disk has its change", async () => {
  const pod = await podWith();
  const { cluster, worker, disk } = pod;
  await pod.add();
  const written = Promise.withResolvers<void>();
  disk.beforeWrite = () => written.promise;
  let responses = 0;
  void cluster.add(pod.web, "echo").then(() => (responses += 1));
  void worker.node.capabilities
    .pull("echo", { max: 1, waitMs: 9_000 })
    .then(() => (responses += 1));
  await cluster.time.elapse(3_000);
  expect(responses).toBe(0);
  written.resolve();
  await cluster.time.elapse(100);
  expect(responses).toBe(2);
});

test("while its disk fails, a queue refuses adds and works off its jobs", async () => {
  const pod = await podWith();
  const { cluster, worker, disk } = pod;
  const id = await pod.add();
  disk.beforeWrite = () => Promise.reject(new Error("EIO"));
  const { lease } = await cluster.pull(worker, "echo");
  await cluster.after(worker.node.capabilities.settle(lease, { kind: "complete", result }), 100);
  await expect(pod.add()).rejects.toThrow("STORAGE_FULL");
  disk.beforeWrite = () => Promise.resolve();
  await cluster.time.elapse(5_100);
  const later = await pod.add();
  await pod.restart();
  expect([id, later].map(pod.lookUp)).toEqual(["done", "ready"]);
});

test("an add whose write fails is not acknowledged", async () => {
  const pod = await podWith();
  await pod.add();
  pod.disk.beforeWrite = () => Promise.reject(new Error("EIO"));
  await expect(pod.add()).rejects.toThrow("QUEUE_AWAY");
});

describe("at a planned stop", () => {
  test("a pod with a claim ends at once, and its waiters get no outcome", async () => {
    const pod = await podWith({}, { isPersistent: true });
    const { cluster, web } = pod;
    const id = await pod.add();
    const waiting = web.node.demands.waitForJob(id, 60_000);
    await cluster.after(web.node.drain(), 100);
    web.node.close("the sidecar ends");
    expect(await cluster.after(waiting, 100)).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
    await pod.restart();
    expect(pod.lookUp(id)).toBe("ready");
  });

  test("an add that waits for the disk learns that its job may exist", async () => {
    const { cluster, web, disk } = await podWith({}, { isPersistent: true });
    disk.beforeWrite = () => Promise.withResolvers<void>().promise;
    const added = web.work.add("echo", new Uint8Array(), {});
    await cluster.time.elapse(10);
    web.node.close("the sidecar ends");
    expect(await added).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
  });

  test("a pod without a claim works off its jobs first", async () => {
    const { cluster, worker, web, add } = await podWith();
    await add();
    let isDrained = false;
    void web.node.drain().then(() => (isDrained = true));
    const { lease } = await cluster.pull(worker, "echo");
    expect(isDrained).toBe(false);
    void worker.node.capabilities.settle(lease, { kind: "complete", result });
    await cluster.time.until(() => isDrained, 100, "the drain");
  });
});

/** A node with a queue on a volume that has room for 24 MiB of jobs. */
async function onSmallVolume() {
  const log = new WriteAheadLog(temporaryFolder(), silentLogger, 96 * mebibyte);
  onTestFinished(() => log.close());
  const cluster = new NodeCluster();
  const demands = [{ name: "echo", durability: "disk" as const }];
  const { work } = await cluster.start("producer", { demands, openStore: () => log });
  const request = new Uint8Array(mebibyte);
  return (key: string, signal?: AbortSignal, bytes = request) =>
    work.add("echo", bytes, { idempotencyKey: key }, { signal });
}

test("repeated adds of one job do not use up the disk quota", async () => {
  const add = await onSmallVolume();
  const first = await add("same");
  for (let count = 0; count < 40; count += 1) expect(await add("same")).toEqual(first);
  expect(await add("another")).toMatchObject({ ok: true });
});

test("aborted adds do not use up the disk quota", async () => {
  const add = await onSmallVolume();
  await add("same");
  for (let count = 0; count < 40; count += 1) await add("same", AbortSignal.abort());
  expect(await add("another")).toMatchObject({ ok: true });
});

test("a retry in another encoding gets the same job id, and another message does not", async () => {
  const add = await onSmallVolume();
  const first = await add("東京", undefined, Uint8Array.of(0x0a, 1, 7));
  expect(first).toMatchObject({ ok: true });
  expect(await add("東京", undefined, Uint8Array.of(0x0a, 1, 8, 0x0a, 1, 7))).toEqual(first);
  expect(await add("東京", undefined, Uint8Array.of(0x0a, 1, 8))).toMatchObject({
    refusal: { code: "IDEMPOTENCY_CONFLICT" },
  });
});

test("concurrent adds cannot exceed the disk quota", async () => {
  const add = await onSmallVolume();
  const added = await Promise.all(Array.from({ length: 40 }, (_, at) => add(`${at}`)));
  expect(added.filter(({ ok }) => ok)).toHaveLength(24);
});

test("a Demand that comes back with other message types inherits no jobs from the disk", async () => {
  const pod = await podWith();
  const id = await pod.add();
  pod.web.configure({});
  pod.web.configure({ demands: [{ name: "echo", durability: "disk", request: "echo.v1.Answer" }] });
  expect(pod.lookUp(id)).not.toBe("ready");
  await pod.cluster.time.elapse(10);
  expect([...pod.disk.list("echo/0"), ...pod.disk.list("echo/1")].map((it) => it.key)).toEqual([
    "header",
  ]);
});
