/** A group of one with `durability: Memory`. */
import { expect, test, vi } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { introducePeers, NodeCluster } from "../../../../support/node-cluster.ts";

const demands = [{ name: "echo", durability: "memory" as const }];
const complete = { kind: "complete", result: Uint8Array.of(0x10, 5) } as const;

test("a pod needs no authority, sends nothing to other pods, and has no heartbeat", async () => {
  const cluster = new NodeCluster();
  cluster.authority.isUnavailable = true;
  const web = await cluster.start("web-0", { demands });
  const other = await cluster.start("web-1", { demands });
  await cluster.time.elapse(1_000);
  introducePeers(web, other);
  await cluster.time.elapse(1_000);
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
