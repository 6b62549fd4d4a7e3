import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { BatchCallSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import { introducePeers, NodeCluster } from "../../../../support/node-cluster.ts";

const demands = [{ name: "echo" }];
const complete = { kind: "complete", result: Uint8Array.of(0x10, 5) } as const;

test("a node sends nothing to other nodes, and has no heartbeat", async () => {
  const cluster = new NodeCluster();
  const web = await cluster.start("web-0", { demands });
  const other = await cluster.start("web-1", { demands });
  await cluster.time.elapse(1_000);
  introducePeers(web, other);
  // The older queue first gives the other one its state.
  await cluster.time.elapse(10_000);
  const { demands: own, neighbourhood } = web.node;
  const sent = vi.spyOn(neighbourhood.channels, "send");
  await cluster.after(cluster.add(web, "echo"), 1);
  const ticks = vi.spyOn(own.hosts.get("echo")?.queue ?? expect.fail("no queue"), "begin");
  await cluster.time.elapse(10_000);
  expect(sent).not.toHaveBeenCalled();
  expect(ticks).not.toHaveBeenCalled();
});

test("a stopping pod refuses adds, and works off its jobs, even with a new worker", async () => {
  const cluster = new NodeCluster();
  const web = await cluster.start("web", { demands });
  const waiting = web.node.demands.waitForJob(await cluster.add(web, "echo"), 60_000);
  let isDrained = false;
  void web.node.drain().then(() => (isDrained = true));
  await expect(cluster.add(web, "echo")).rejects.toThrow("DRAINING");
  const worker = await cluster.start("worker", { capabilities: demands, peers: ["web"] });
  const { lease } = await cluster.pull(worker, "echo");
  expect(isDrained).toBe(false);
  void worker.node.capabilities.settle(lease, complete);
  await cluster.time.until(() => isDrained, 100, "the drain");
  expect(await waiting).toMatchObject({ value: { state: "done" } });
});

test("the jobs that are left at the end get an outcome and a warning", async () => {
  const cluster = new NodeCluster();
  const warn = vi.fn();
  const web = await cluster.start("web", { demands, logger: { ...silentLogger, warn } });
  const waiting = web.node.demands.waitForJob(await cluster.add(web, "echo"), 60_000);
  web.node.close("the grace period is over");
  expect(await waiting).toMatchObject({ value: { outcome: { system: { code: "SHUTDOWN" } } } });
  expect(warn.mock.calls).toMatchObject([[{ demand: "echo", jobs: 1 }, expect.any(String)]]);
});

test("the id of a node that cannot be found is unknown at once, with that node's name", async () => {
  const cluster = new NodeCluster();
  // The issuer has the lower incarnation, as a lost queue would.
  const issuer = await cluster.start("web-0", { demands });
  const other = await cluster.start("web-1", { demands });
  const id = await cluster.add(issuer, "echo");
  const refusal = { code: "UNKNOWN_JOB", detail: expect.stringContaining("web-0") };
  const { work } = other;
  for (const call of [work.job(id), work.waitForJob(id, 60_000), work.cancel(id)]) {
    expect(await call).toMatchObject({ refusal });
  }
  expect(await issuer.work.job(id)).toMatchObject({ value: { state: "ready" } });
});

test("an id from before the node's restart is lost, and one of an ended job is dropped", async () => {
  const cluster = new NodeCluster();
  const spec = { demands: [{ name: "echo", retainedJobs: 0 }] };
  const first = await cluster.start("web", spec);
  const lost = await cluster.add(first, "echo");
  await first.kill();
  const second = await cluster.start("web", spec);
  const ended = await cluster.add(second, "echo");
  await cluster.after(second.work.cancel(ended), 100);
  await cluster.time.elapse(100);
  expect(await second.work.job(lost)).toMatchObject({ refusal: { code: "QUEUE_LOST" } });
  expect(await second.work.job(ended)).toMatchObject({ refusal: { code: "OUTCOME_DROPPED" } });
});

test("a batch is refused", async () => {
  const web = await new NodeCluster().start("web", { demands });
  const page = create(BatchCallSchema, { id: "1.parent.0.mails", page: { jobs: [{}] } });
  expect(await web.work.batch("echo", page)).toMatchObject({
    refusal: { code: "INVALID_ARGUMENT" },
  });
});

test("a retry in another encoding gets the same job id, and another message does not", async () => {
  const { work } = await new NodeCluster().start("web", { demands });
  const add = (...bytes: number[]) =>
    work.add("echo", Uint8Array.of(...bytes), { idempotencyKey: "東京" });
  const first = await add(0x0a, 1, 7);
  expect(first).toMatchObject({ ok: true });
  expect(await add(0x0a, 1, 8, 0x0a, 1, 7)).toEqual(first);
  expect(await add(0x0a, 1, 8)).toMatchObject({ refusal: { code: "IDEMPOTENCY_CONFLICT" } });
});
