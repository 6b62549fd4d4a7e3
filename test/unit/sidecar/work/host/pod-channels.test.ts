import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { PodMessageSchema } from "../../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import { ReconnectingChannel } from "../../../../../sidecar/peers/named-channels.ts";
import { encodePodMessage } from "../../../../../sidecar/work/wire/pod-codec.ts";
import { replicationService } from "../../../../../sidecar/work/host/pod-channels.ts";
import type { ClusterNode } from "../../../../support/node-cluster.ts";
import { ReplicatedPods } from "../replicated-pods.ts";

test("only a pod of the Demand gets a response", async () => {
  const pods = await ReplicatedPods.start();
  const { nodeId } = pods.role("primary");
  const isAnswered = async ({ node }: ClusterNode): Promise<boolean> => {
    let responses = 0;
    const probe = create(PodMessageSchema, { kind: { case: "probe", value: {} } });
    const channel: ReconnectingChannel = new ReconnectingChannel(
      { nodeId, service: replicationService, name: "echo" },
      {
        opened: () => channel.send(encodePodMessage(probe)),
        message: () => (responses += 1),
        lost: () => undefined,
      },
      { channels: node.neighbourhood.channels, timers: pods.cluster.time, logger: silentLogger },
    );
    await pods.cluster.time.elapse(1_000);
    channel.close();
    return responses > 0;
  };
  expect(await isAnswered(await pods.worker())).toBe(false);
  expect(await isAnswered(pods.role("forwarder"))).toBe(true);
});

test("adds and outcomes survive lost connections, and each add makes one job", async () => {
  const pods = await ReplicatedPods.start();
  const primary = pods.role("primary");
  const forwarder = pods.role("forwarder");
  const feed = pods.feed(forwarder);
  const ids = [];
  for (const [index, other] of [forwarder, pods.role("backup"), forwarder].entries()) {
    const added = pods.add(forwarder);
    pods.cluster.time.after(2 + index, () =>
      pods.cluster.network.cut(primary.nodeId, other.nodeId),
    );
    ids.push(await added);
  }
  expect(primary.work.demands()[0]?.counts.ready).toBe(3);
  for (const _ of ids) await pods.work();
  await pods.cluster.time.elapse(2_000);
  expect(feed.map(({ job }) => job.id)).toEqual(ids);
  expect(pods.role("primary")).toBe(primary);
});

test("an idle queue has no heartbeats of its own", async () => {
  const pods = await ReplicatedPods.start();
  await pods.add(pods.role("forwarder"));
  await pods.cluster.time.elapse(2_000);
  const runs = () => pods.all.map(({ node }) => node.demands.hosts.get("echo")?.runs);
  const before = runs();
  await pods.cluster.time.elapse(20_000);
  expect(runs()).toEqual(before);
});

test.each(["primary", "backup"] as const)("an idle queue replaces a silent %s", async (role) => {
  const pods = await ReplicatedPods.start();
  const silent = pods.role(role);
  pods.cutOff(silent);
  await pods.cluster.time.elapse(10_000);
  expect(pods.role("forwarder")).toBe(silent);
  expect(pods.role("backup")).toBeDefined();
});

test("an idle queue keeps its term when the connection of its pair is reset", async () => {
  const pods = await ReplicatedPods.start();
  const term = pods.cluster.authority.termOf("echo");
  pods.cluster.network.cut(pods.role("primary").nodeId, pods.role("backup").nodeId);
  await pods.cluster.time.elapse(20_000);
  expect(pods.cluster.authority.termOf("echo")).toEqual(term);
});

test("a pod says for how long it has had no connection to the primary", async () => {
  const pods = await ReplicatedPods.start();
  const primary = pods.role("primary");
  const forwarder = pods.role("forwarder");
  const seconds = ({ work }: typeof primary) => work.demands()[0]?.replication?.disconnectedSeconds;
  expect(pods.all.map(seconds)).toEqual([undefined, undefined, undefined]);
  pods.cluster.network.halfOpen(primary.nodeId, forwarder.nodeId);
  await pods.cluster.time.elapse(40_000);
  expect(seconds(forwarder)).toBeGreaterThan(30);
  expect(seconds(forwarder)).toBeLessThan(40);
  pods.cluster.network.heal(primary.nodeId, forwarder.nodeId);
  await pods.cluster.time.elapse(15_000);
  expect(seconds(forwarder)).toBeUndefined();
});

test("a producer and a worker name a primary that they have long been unable to dial", async () => {
  const pods = await ReplicatedPods.start();
  await pods.add(pods.role("forwarder"));
  const { nodeId } = pods.role("primary");
  const others = [pods.role("forwarder"), await pods.worker()];
  const named = () => others.map(({ node }) => node.neighbourhood.unreachable().includes(nodeId));
  for (const it of others) pods.cluster.network.halfOpen(nodeId, it.nodeId);
  await pods.cluster.time.elapse(14_000);
  expect(named()).toEqual([false, false]);
  await pods.cluster.time.elapse(30_000);
  expect(named()).toEqual([true, true]);
  for (const it of others) pods.cluster.network.heal(nodeId, it.nodeId);
  await pods.cluster.time.elapse(15_000);
  expect(named()).toEqual([false, false]);
});
