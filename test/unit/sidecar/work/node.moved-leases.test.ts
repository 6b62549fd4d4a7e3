import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { MovedSchema, ToProviderSchema } from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { encodeToProvider } from "../../../../sidecar/work/messages/work-messages.ts";
import { NodeCluster } from "../../../support/node-cluster.ts";

const demands = [{ name: "echo" }];

test("a forged Moved message cannot redirect a result to another demand's item", async () => {
  const cluster = new NodeCluster();
  const evil = await cluster.start("evil", { demands });
  const victim = await cluster.start("victim", { demands });
  const capabilities = [{ name: "echo", concurrency: 4 }];
  const worker = await cluster.start("worker", { capabilities, peers: ["evil", "victim"] });
  await cluster.time.elapse(10_000);
  const { channels } = evil.node.neighbourhood;
  const sent = vi.spyOn(channels, "send");
  const { capabilities: pools } = worker.node;
  const presence = pools.openPresence("echo");
  const id = presence.ok ? presence.value.id : "";
  await cluster.add(evil, "echo");
  const held = await cluster.pull(worker, "echo", id);

  // The victim's next item will have this name.
  const lease = { sequence: 1n, delivery: 1 };
  const incarnation = BigInt(victim.incarnation);
  const leases = [{ from: lease, to: lease }];
  const value = create(MovedSchema, { nodeId: "victim", incarnation, leases });
  const moved = create(ToProviderSchema, { kind: { case: "moved", value } });
  channels.send(sent.mock.lastCall?.[0] ?? 0, encodeToProvider(moved));
  await cluster.time.elapse(100);
  const ticket = await cluster.add(victim, "echo");
  const own = await cluster.pull(worker, "echo", id);
  expect(own.ticket).toBe(ticket);
  const forged = new Uint8Array([0x10, 0x63]);
  void pools.settle(held.lease, { kind: "complete", result: forged });
  await cluster.time.elapse(100);
  expect(victim.node.demands.item(ticket)).toMatchObject({ value: { state: "leased" } });
  const result = new Uint8Array([0x10, 0x01]);
  await cluster.after(pools.settle(own.lease, { kind: "complete", result }), 1_000);
  expect(victim.node.demands.item(ticket)).toMatchObject({ value: { outcome: { result } } });
});
