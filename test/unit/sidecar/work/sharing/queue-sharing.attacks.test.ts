import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import {
  ClaimSchema,
  GiveSchema,
  ItemSchema,
  RecordsSchema,
  TakenSchema,
} from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { type HandOverRequest, Tickets } from "../../../../../sidecar/work/engine/index.ts";
import { introducePeers, NodeCluster } from "../../../../support/node-cluster.ts";

const tooLarge = 2n ** 64n;

/** A pod of the Demand that was taken over, one that it attacks, and a third. */
async function threePods() {
  const cluster = new NodeCluster();
  const start = (name: string) => cluster.start(name, { demands: [{ name: "echo" }] });
  const [evil, victim, third] = [await start("web-0"), await start("web-1"), await start("web-2")];
  await cluster.time.elapse(10_000);
  introducePeers(evil, victim, third);
  await cluster.time.elapse(1_000);
  const ask = (request: HandOverRequest) => {
    const asked = evil.node.sharing.requestPod({ demand: "echo", nodeId: victim.nodeId }, request);
    return cluster.after(asked, 20_000);
  };
  return { cluster, evil, victim, third, ask };
}

test("a pod that gives an item with an impossible delivery does not end who takes it", async () => {
  const { cluster, evil, victim, third, ask } = await threePods();
  const tickets = [await cluster.add(evil, "echo"), await cluster.add(evil, "echo")];
  const records = tickets.map((ticket, at) => ({
    sequence: BigInt(at),
    item: create(ItemSchema, { ticket, state: "leased", acquired: 0 }),
  }));
  await ask({
    case: "records",
    value: create(RecordsSchema, { copy: 1, isCaughtUp: true, records }),
  });
  // Two starts of one node: only one of them can have its item.
  const leases = [7n, 8n].map((incarnation, at) => ({
    sequence: BigInt(at),
    nodeId: "worker",
    incarnation,
    capability: "echo",
  }));
  const given = await ask({ case: "give", value: create(GiveSchema, { copy: 1, leases }) });
  expect(given).toMatchObject({ case: "taken" });

  for (const ticket of tickets) {
    const found = await cluster.after(third.node.sharing.items.item(ticket), 20_000);
    expect(found).toMatchObject({ value: { ticket } });
  }
  const own = await cluster.add(victim, "echo");
  await cluster.after(victim.node.drain(), 60_000);
  const gone = await cluster.after(third.node.sharing.items.item(own), 20_000);
  expect(gone).toMatchObject({ value: { state: "ready" } });
});

test("an invalid request is not sent, and an invalid response becomes INTERNAL", async () => {
  const { victim, ask } = await threePods();
  const give = create(GiveSchema, { leases: [{ incarnation: tooLarge }] });
  expect(await ask({ case: "give", value: give })).toBeUndefined();

  const host = victim.node.demands.hosts.get("echo");
  if (host === undefined) throw new Error("no queue");
  const value = create(TakenSchema, { incarnation: tooLarge });
  vi.spyOn(host, "handlePodRequest").mockResolvedValue({ case: "taken", value });
  const answer = await ask({ case: "claim", value: create(ClaimSchema) });
  expect(answer).toMatchObject({ case: "refused", value: { code: "INTERNAL" } });
});

test("a burst of requests for a large item of another pod is served completely", async () => {
  const { cluster, evil, ask } = await threePods();
  const ticket = new Tickets({ nodeId: "gone", incarnation: 1 }, new Uint8Array(16), "echo").write(
    1,
  );
  const result = new Uint8Array(1_048_576);
  const outcome = { run: 1, kind: { case: "result", value: result } } as const;
  const records = [{ sequence: 1n, item: create(ItemSchema, { ticket, state: "done", outcome }) }];
  await ask({
    case: "records",
    value: create(RecordsSchema, { copy: 1, isCaughtUp: true, records }),
  });
  await ask({ case: "give", value: create(GiveSchema, { copy: 1 }) });

  const looks = Array.from({ length: 100 }, () => evil.node.sharing.items.item(ticket));
  for (const look of looks) expect(await cluster.after(look, 20_000)).toMatchObject({ ok: true });
});

test("hundreds of items that failed with long texts have a copy", async () => {
  const { cluster, evil: web } = await threePods();
  const capabilities = [{ name: "echo", concurrency: 100 }];
  const worker = await cluster.start("worker", { capabilities, peers: [web.nodeId] });
  for (let count = 0; count < 300; count += 1) await cluster.add(web, "echo");
  const text = "漢".repeat(16_384);
  const error = { code: "BAD", message: text.slice(0, 4_096), retryable: false, details: text };
  for (let count = 0; count < 300; count += 1) {
    const { lease } = await cluster.pull(worker, "echo");
    const settled = worker.node.capabilities.settle(lease, { kind: "reject", error });
    await cluster.after(settled, 1_000);
  }
  await cluster.after(web.node.stopping(), 1_000);
  await cluster.time.elapse(5_000);
  expect(web.node.demands.hosts.get("echo")?.backup).toMatchObject({
    items: 300,
    isComplete: true,
  });
});
