/** Which workers serve which queues. Workers choose as real ones do: by what a queue announces. */
import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { DemandSummarySchema } from "../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { ToDemandSchema } from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { routeHash } from "../../../../sidecar/peers/signed-announcement.ts";
import { CarrierTransport } from "../../../../sidecar/peers/transport/index.ts";
import { workService } from "../../../../sidecar/work/host-components.ts";
import { encodeToDemand } from "../../../../sidecar/work/messages/work-messages.ts";
import { type ClusterNode, NodeCluster } from "../../../support/node-cluster.ts";

const capabilityOf = (index: number) => ({ name: `c${String(index)}` });

function placesOf({ node }: ClusterNode): number {
  const demand = node.demands.demand("echo");
  if (!demand.ok) throw new Error(demand.refusal.detail);
  return demand.value.providers.length;
}

async function greedyLane(cluster: NodeCluster) {
  const { time, network } = cluster;
  const self = { clusterId: "test", namespace: "test", nodeId: "greedy", incarnation: 99 };
  const transport = new CarrierTransport(
    {
      clock: time,
      timers: time,
      turns: time,
      logger: silentLogger,
      factory: network.factoryOf(self),
    },
    { local: self },
  );
  const session = await cluster.after(
    transport.dial({ nodeId: "producer", host: "producer", port: 17_077 }),
    5_000,
  );
  return session.openLane();
}

test("a node that asks for a large item on many links and reads nothing causes few copies", async () => {
  const cluster = new NodeCluster();
  const producer = await cluster.start("producer", { demands: [{ name: "echo" }] });
  // A text of 2 MiB in field 1.
  const request = Buffer.concat([Buffer.from([10, 128, 128, 128, 1]), Buffer.alloc(2 ** 21, "a")]);
  await cluster.add(producer, "echo", { request });
  const send = vi.spyOn(producer.node.neighbourhood.links, "send");
  const lane = await greedyLane(cluster);
  const contract = producer.node.demands.hosts.get("echo")?.contract.work;
  const hello = { case: "hello", value: { ...contract, demand: "echo" } } as const;
  const credit = { case: "credit", value: { limit: 1n, revision: 1 } } as const;
  for (let count = 0; count < 100; count++) {
    const channel = lane.openChannel(workService);
    for (const kind of [hello, credit]) {
      lane.send(channel, encodeToDemand(create(ToDemandSchema, { kind })));
    }
    await cluster.time.elapse(10);
  }
  const copies = send.mock.calls.filter(([, message]) => message.length > request.length).length;
  expect(copies).toBeGreaterThan(10);
  expect(copies).toBeLessThan(40);
});

test("a capability that was removed gives its place back", async () => {
  const cluster = new NodeCluster();
  const producer = await cluster.start("producer", { demands: [{ name: "echo" }] });
  const spec = (index: number) => ({ capabilities: [capabilityOf(index)], peers: ["producer"] });
  const provider = await cluster.start("provider", spec(0));
  for (let index = 1; index <= 3; index++) {
    await cluster.time.elapse(1_000);
    provider.configure(spec(index));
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
  node.tell({ type: "sighted", source: "multicast", sighting });
}

test.each([
  { nodes: 200, queues: 1 },
  { nodes: 20, queues: 500 },
])(
  "$nodes announced nodes that do not exist, of $queues queues each, keep a worker from no other",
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
    const ticket = await cluster.add(producer, "echo");
    expect(await cluster.pull(worker, "echo")).toMatchObject({ ticket });
  },
);
