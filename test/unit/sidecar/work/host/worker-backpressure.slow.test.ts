/** A worker answers small jobs with large results, faster than the queue can pass them on. */
import { describe, expect, test, vi } from "vitest";
import type { JobInfo } from "../../../../../sidecar/work/service/work-service.ts";
import { NodeCluster } from "../../../../support/node-cluster.ts";
import { ReplicatedPods } from "../replicated-pods.ts";

/** A text of a little less than 2 MiB in field 1. Eight fit into a queue's part of the budget. */
const result = Buffer.concat([Buffer.from([10, 128, 128, 127]), Buffer.alloc(127 * 2 ** 14, "a")]);
const jobs = 12;

describe.each(["another pod", "the same pod"])("a worker in %s", (where) => {
  async function rig() {
    const cluster = new NodeCluster();
    const capabilities = [{ name: "echo", concurrency: jobs }];
    const isLocal = where === "the same pod";
    const producer = await cluster.start("producer", {
      demands: [{ name: "echo" }],
      ...(isLocal && { capabilities }),
    });
    const worker = isLocal
      ? producer
      : await cluster.start("worker", { capabilities, peers: ["producer"] });
    const leases: string[] = [];
    for (let count = 0; count < jobs; count++) {
      await cluster.add(producer, "echo");
      leases.push((await cluster.pull(worker, "echo")).lease);
    }
    const { demands } = producer.node;
    const { time } = cluster;
    return {
      time,
      demands,
      done: () => demands.hosts.get("echo")?.report().counts.done,
      async completeAll(this: void): Promise<void> {
        for (const lease of leases) {
          void worker.node.capabilities.settle(lease, { kind: "complete", result });
          await time.elapse(50);
        }
      },
    };
  }

  test("keeps its results and its leases while readers are stuck for longer than a lease", async () => {
    const { time, demands, done, completeAll } = await rig();
    const unread: JobInfo[] = [];
    // A result that two readers wait for counts once.
    for (let count = 0; count < 2; count++) {
      demands.hosts.get("echo")?.outcomes.subscribe({}, ({ job }) => {
        unread.push(job);
        demands.countReader(job, 1);
      });
    }
    await completeAll();
    await time.elapse(20_000);
    expect(done()).toBe(9);
    for (const job of unread.splice(0)) demands.countReader(job, -1);
    await time.until(() => done() === jobs, 30_000, "all results");
    expect(demands.hosts.get("echo")?.snapshot().totals).toMatchObject({ granted: jobs });
  });
});

test("a worker waits for a slow backup without losing its channel", async () => {
  const pods = await ReplicatedPods.start(2);
  const { time, network } = pods.cluster;
  const [primary, backup] = [pods.role("primary"), pods.role("backup")];
  const worker = await pods.worker({ capabilities: [{ name: "echo", concurrency: jobs }] });
  const leases: string[] = [];
  for (let count = 0; count < jobs; count++) {
    await pods.add(primary);
    leases.push((await pods.cluster.pull(worker, "echo")).lease);
  }
  const done = () => primary.work.demands()[0]?.counts.done;
  const closeChannel = vi.spyOn(primary.node.neighbourhood.channels, "close");
  network.halfOpen(primary.nodeId, backup.nodeId);
  for (const lease of leases) {
    void worker.node.capabilities.settle(lease, { kind: "complete", result });
    await time.elapse(50);
  }
  await time.elapse(500);
  expect(done()).toBeLessThan(jobs);
  expect(closeChannel).not.toHaveBeenCalled();
  network.heal(primary.nodeId, backup.nodeId);
  await time.until(() => done() === jobs, 30_000, "all results");
});
