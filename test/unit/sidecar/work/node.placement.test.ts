/** Tests which workers serve which queues. As in production, they choose by the announcements. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { DemandSummarySchema } from "../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { routeHash } from "../../../../sidecar/peers/signed-announcement.ts";
import { type ClusterNode, NodeCluster } from "../../../support/node-cluster.ts";

const capabilityOf = (index: number) => ({ name: `c${String(index)}` });

function placesOf({ node }: ClusterNode): number {
  const demand = node.demands.demand("echo");
  if (!demand.ok) throw new Error(demand.refusal.detail);
  return demand.value.workers.length;
}

test("a removed capability no longer counts as a worker of the queue", async () => {
  const cluster = new NodeCluster();
  const producer = await cluster.start("producer", { demands: [{ name: "echo" }] });
  const spec = (index: number) => ({ capabilities: [capabilityOf(index)], peers: ["producer"] });
  const worker = await cluster.start("worker", spec(0));
  for (let index = 1; index <= 3; index++) {
    await cluster.time.elapse(1_000);
    worker.configure(spec(index));
  }
  await cluster.time.elapse(1_000);
  expect(placesOf(producer)).toBe(1);
});

/** Queues of a node that only an announcement names. */
function announce({ node }: ClusterNode, nodeId: string, count: number): void {
  const demands = Array.from({ length: count }, (_, index) =>
    create(DemandSummarySchema, {
      name: `g${String(index)}`,
      routeHash: routeHash("test", "echo.v1.Ask", "echo.v1.Answer"),
      desiredProviders: 1_000,
      maxProviders: 1_000,
    }),
  );
  const endpoints = [{ host: nodeId, port: 17_077 }];
  const sighting = { nodeId, incarnation: 1, endpoints, demands, ttlMs: 600_000 };
  node.notify({ type: "sighted", source: "multicast", sighting });
}

test.each([
  { nodes: 200, queues: 1 },
  { nodes: 20, queues: 500 },
])(
  "$nodes phantom nodes with $queues queues each do not keep a worker from a real queue",
  async ({ nodes, queues }) => {
    const cluster = new NodeCluster();
    const producer = await cluster.start("producer", { demands: [{ name: "echo" }] });
    const worker = await cluster.start("worker", { capabilities: [{ name: "echo" }] });
    for (let index = 0; index < nodes; index++) {
      const nodeId = `0ghost${String(index)}`;
      cluster.network.halfOpen("worker", nodeId);
      announce(worker, nodeId, queues);
    }
    await cluster.time.elapse(100);
    worker.configure({ capabilities: [{ name: "echo" }], peers: ["producer"] });
    // Those that it asked first are given up after 10 s.
    await cluster.time.elapse(10_000);
    const id = await cluster.add(producer, "echo");
    expect(await cluster.pull(worker, "echo")).toMatchObject({ id });
  },
);
