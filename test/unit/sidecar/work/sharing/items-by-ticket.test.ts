import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { ItemSchema, ItemVerb } from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import type { Result } from "../../../../../sidecar/http/refusal.ts";
import { Tickets } from "../../../../../sidecar/work/engine/index.ts";
import {
  encodeResponse,
  decodeRequest,
} from "../../../../../sidecar/work/messages/queue-messages.ts";
import { QueueClient, queuesService } from "../../../../../sidecar/work/sharing/queue-client.ts";
import {
  type ClusterNode,
  type ClusterNodeSpec,
  introducePeers,
  NodeCluster,
} from "../../../../support/node-cluster.ts";

const demands = [{ name: "echo" }];
const capabilities = [{ name: "echo" }];
const result = new Uint8Array([0x10, 0x05]);

/** Two pods of one Demand that know each other, with a worker; one has an item. */
async function twoPods() {
  const cluster = new NodeCluster();
  const first = await cluster.start("web-0", { demands });
  const second = await cluster.start("web-1", { demands });
  const worker = await cluster.start("worker", { capabilities, peers: ["web-0", "web-1"] });
  await cluster.time.elapse(10_000);
  introducePeers(first, second);
  const ticket = await cluster.add(first, "echo");
  const at = <T>(call: Promise<Result<T>>) => cluster.after(call, 20_000);
  return { cluster, first, second, worker, ticket, at };
}

describe("an item of another pod of the Demand", () => {
  test("is found by its ticket, waited for, and its result read", async () => {
    const { cluster, second, worker, ticket, at } = await twoPods();
    const { items } = second.node.sharing;
    const shown = { ticket, demand: "echo", state: "ready", attempts: { acquired: 0, failed: 0 } };
    expect(await at(items.item(ticket))).toMatchObject({ ok: true, value: shown });
    const waiting = items.waitForItem(ticket, 60_000);
    await cluster.time.elapse(25_000);
    const item = await cluster.pull(worker, "echo");
    await at(worker.node.capabilities.settle(item.lease, { kind: "complete", result }));
    const outcome = { run: 1, kind: "result", result };
    expect(await at(waiting)).toMatchObject({ value: { state: "done", outcome } });
    expect(await at(items.cancel(ticket))).toMatchObject({ refusal: { code: "ALREADY_ENDED" } });
  });

  test("is explained, cancelled, and redriven when it is dead", async () => {
    const { cluster, first, second, worker, ticket, at } = await twoPods();
    const { items } = second.node.sharing;
    const explained = await at(items.explain(ticket));
    expect(explained).toEqual(first.node.demands.explain(ticket));
    const error = { code: "BAD", message: "not a question", retryable: false, details: "" };
    const item = await cluster.pull(worker, "echo");
    await at(worker.node.capabilities.settle(item.lease, { kind: "reject", error }));
    const dead = { state: "dead", request: new Uint8Array(), lastAttempts: [{ code: "BAD" }] };
    expect(await at(items.item(ticket))).toMatchObject({ value: dead });
    expect(await at(items.redrive(ticket))).toMatchObject({ value: { state: "ready" } });
    expect(await at(items.cancel(ticket))).toMatchObject({ value: { state: "cancelled" } });
  });

  test("can be looked up while over a thousand waits for another item are open", async () => {
    const { cluster, first, second, ticket, at } = await twoPods();
    const { items } = second.node.sharing;
    const others = await cluster.add(first, "echo");
    const waits = Array.from({ length: 1_100 }, () => items.waitForItem(ticket, 30_000));
    await cluster.time.elapse(5_000);
    expect(await at(items.item(others))).toMatchObject({ value: { state: "ready" } });
    await cluster.time.elapse(30_000);
    const states = (await Promise.all(waits)).map((it) => (it.ok ? it.value.state : it.refusal));
    expect(new Set(states)).toEqual(new Set(["ready"]));
  });

  test("can be looked up during a wait for another item, also after a reconnect", async () => {
    const { cluster, first, second, ticket, at } = await twoPods();
    const { items } = second.node.sharing;
    const others = await cluster.add(first, "echo");
    const waiting = items.waitForItem(ticket, 60_000);
    await cluster.time.elapse(1_000);
    cluster.network.cut("web-0", "web-1");
    await cluster.time.elapse(4_000);
    // The wait began anew, and will be long.
    expect(await at(items.item(others))).toMatchObject({ value: { state: "ready" } });
    await cluster.after(waiting, 60_000);
  });

  test("is reported lost only when all pods have responded that they do not have it", async () => {
    const { cluster, first, second, ticket, at } = await twoPods();
    const { items } = second.node.sharing;
    await first.kill();
    // It is known still, and does not answer.
    expect(await at(items.item(ticket))).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
    const again = await cluster.start("web-0", { demands });
    await cluster.time.elapse(10_000);
    introducePeers(again, second);
    expect(await at(items.item(ticket))).toMatchObject({ refusal: { code: "QUEUE_LOST" } });
  });

  test("gets QUEUE_AWAY at a new pod that does not know the other pods yet", async () => {
    const { cluster, ticket, at } = await twoPods();
    const { items } = (await cluster.start("web-2", { demands })).node.sharing;
    expect(await at(items.item(ticket))).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
  });

  test("is not disclosed to a pod that merely claims to have the Demand", async () => {
    const { cluster, first, ticket, at } = await twoPods();
    const stranger = await cluster.start("stranger", {
      demands,
      capabilities,
      peers: ["web-0"],
    });
    await cluster.time.elapse(10_000);
    const { items } = stranger.node.sharing;
    expect(await at(items.item(ticket))).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
    introducePeers(first, stranger);
    expect(await at(items.item(ticket))).toMatchObject({ value: { state: "ready" } });
  });

  test("is not disclosed to an unverified pod before the operator lists the Demand's pods", async () => {
    const cluster = new NodeCluster();
    const first = await cluster.start("web-0", { demands, isControlled: true });
    const stranger = await cluster.start("stranger", {
      demands,
      capabilities,
      peers: ["web-0"],
    });
    await cluster.time.elapse(10_000);
    const ticket = await cluster.add(first, "echo");
    const asked = cluster.after(stranger.node.sharing.items.item(ticket), 20_000);
    expect(await asked).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
  });

  test("is not disclosed to a pod that only shares another Demand", async () => {
    const cluster = new NodeCluster();
    const both = [{ name: "echo" }, { name: "secret" }];
    const first = await cluster.start("web-0", { demands: both });
    const second = await cluster.start("web-1", { demands });
    await cluster.time.elapse(1_000);
    introducePeers(first, second);
    const { items } = second.node.sharing;
    const tickets = [await cluster.add(first, "echo"), await cluster.add(first, "secret")];
    const found = tickets.map((ticket) => cluster.after(items.item(ticket), 20_000));
    expect(await Promise.all(found)).toMatchObject([{ ok: true }, { ok: false }]);
  });

  test("is polled at a limited rate if its pod responds at once instead of waiting", async () => {
    const { cluster, first, second, ticket } = await twoPods();
    const { channels } = first.node.neighbourhood;
    let asked = 0;
    channels.serve(queuesService, () => ({
      onMessage: (link, bytes) => {
        const message = decodeRequest(bytes);
        if (message === undefined) return;
        asked += 1;
        const item = create(ItemSchema, { ticket, state: "ready" });
        channels.send(link, encodeResponse(message.call, { case: "item", value: item }));
      },
      onLost: () => undefined,
    }));
    const waiting = second.node.sharing.items.waitForItem(ticket, 5_000);
    expect(await cluster.after(waiting, 6_000)).toMatchObject({ value: { state: "ready" } });
    expect(asked).toBeGreaterThan(1);
    expect(asked).toBeLessThan(15);
  });

  test("is found by every call of a burst that exceeds the concurrency limit", async () => {
    const { cluster, second, ticket } = await twoPods();
    const burst = Array.from({ length: 2_500 }, () => second.node.sharing.items.item(ticket));
    const found = await cluster.after(Promise.all(burst), 20_000);
    expect(found.filter(({ ok }) => !ok)).toEqual([]);
  });

  test("is found during thousands of lookups of forged tickets while a pod is down", async () => {
    const { cluster, first, second, ticket, at } = await twoPods();
    const away = await cluster.start("web-2", { demands });
    await cluster.time.elapse(1_000);
    introducePeers(first, second, away);
    await away.kill();
    await cluster.time.elapse(10_000);
    const { items } = second.node.sharing;
    const givers = ["nobody", "web-2"].map(
      (nodeId) => new Tickets({ nodeId, incarnation: 1 }, new Uint8Array(16), "echo"),
    );
    for (let sequence = 1; sequence <= 1_100; sequence += 1) {
      for (const tickets of givers) void items.item(tickets.write(sequence));
    }
    await cluster.time.elapse(1_000);
    expect(await at(items.item(ticket))).toMatchObject({ value: { ticket } });
    // Once it is known that the pod is silent, nobody waits for it: others may have the item.
    await cluster.time.elapse(3_000);
    const [gone] = givers;
    for (let sequence = 1; sequence <= 3_000; sequence += 1) {
      void items.item(gone?.write(sequence) ?? "");
      if (sequence % 500 === 0) await cluster.time.elapse(100);
    }
    const last = await at(items.item(gone?.write(3_001) ?? ""));
    expect(last).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
  });

  test("is not disclosed to a pod without the Demand", async () => {
    const { cluster, worker, ticket } = await twoPods();
    const calls = new QueueClient(
      { nodeId: "web-0", demand: "echo" },
      {
        clock: cluster.time,
        timers: cluster.time,
        logger: silentLogger,
        channels: worker.node.neighbourhood.channels,
      },
      { stopping: () => undefined, lost: () => undefined },
    );
    const value = { ticket, verb: ItemVerb.LOOK };
    expect(await cluster.after(calls.request({ case: "item", value }), 5_000)).toBeUndefined();
    calls.close();
  });
});

/** Ends a pod as planned, in the order of a real sidecar. */
async function stop(cluster: NodeCluster, pod: ClusterNode): Promise<void> {
  await cluster.after(pod.node.stopping(), 1_000);
  await cluster.after(pod.node.drain(), 5_000);
  pod.node.close("the pod ends");
  await cluster.time.elapse(10);
  await pod.kill();
}

/** The state of an item, or the code of the refusal. */
async function lookUp(cluster: NodeCluster, pod: ClusterNode, ticket: string): Promise<string> {
  const found = await cluster.after(pod.node.sharing.items.item(ticket), 20_000);
  return found.ok ? found.value.state : found.refusal.code;
}

/** Pods web-0, web-1, … that know each other, and have been running for a while. */
async function podsOf(count: number, spec: ClusterNodeSpec = { demands }) {
  const cluster = new NodeCluster();
  const pods: ClusterNode[] = [];
  while (pods.length < count) pods.push(await cluster.start(`web-${pods.length}`, spec));
  await cluster.time.elapse(10_000);
  introducePeers(...pods);
  await cluster.time.elapse(1_000);
  return { cluster, pods: pods as [ClusterNode, ClusterNode, ClusterNode] };
}

/** A disk that accepts every write, and starts empty. */
const emptyDisk = () => ({
  tryReserve: () => true,
  release: async () => undefined,
  list: () => [],
  write: async () => undefined,
  commit: async () => undefined,
  roomBytes: () => Infinity,
  isDamaged: false,
});

describe("a program that waits for an item", () => {
  test.each(["first", "second"] as const)(
    "at the %s pod gets its outcome after a hand-over",
    async (where) => {
      const { cluster, worker, ticket, at, ...pods } = await twoPods();
      const { lease } = await cluster.pull(worker, "echo");
      const waiting = pods[where].node.sharing.items.waitForItem(ticket, 60_000);
      await cluster.time.elapse(1_000);
      if (where === "second") await stop(cluster, pods.first);
      else await cluster.after(pods.first.node.drain(), 5_000);
      await cluster.time.elapse(1_000);
      await at(worker.node.capabilities.settle(lease, { kind: "complete", result }));
      expect(await cluster.after(waiting, 4_000)).toMatchObject({ value: { outcome: { result } } });
    },
  );

  test("gets no outcome from a sidecar that stops while the item stays on its disk", async () => {
    const onDisk = [{ name: "echo", durability: "disk" as const }];
    const { cluster, pods } = await podsOf(1, { demands: onDisk, openStore: emptyDisk });
    const ticket = await cluster.after(cluster.add(pods[0], "echo"), 1_000);
    await cluster.time.elapse(1_000);
    const waiting = pods[0].node.sharing.items.waitForItem(ticket, 60_000);
    pods[0].node.close("the sidecar ends");
    expect(await cluster.after(waiting, 1_000)).toMatchObject({ refusal: { code: "QUEUE_AWAY" } });
  });
});

describe("an item is not reported lost", () => {
  test("by a pod without its Demand, whether that has other Demands or none", async () => {
    const { cluster, worker, ticket } = await twoPods();
    const other = await cluster.start("other", { demands: [{ name: "mails" }] });
    await cluster.time.elapse(10_000);
    for (const pod of [worker, other]) {
      expect(await lookUp(cluster, pod, ticket)).toBe("UNKNOWN_DEMAND");
    }
  });

  test("while the pod that issued it is unknown, until that has terminated", async () => {
    const { cluster, pods } = await podsOf(1);
    const { directory } = pods[0].node.sharing;
    const ticket = await cluster.add(await cluster.start("new", { demands }), "echo");
    expect(await lookUp(cluster, pods[0], ticket)).toBe("QUEUE_AWAY");
    expect(directory.unconfirmed()).toEqual(["new"]);
    directory.confirmTerminated(["new"]);
    expect(await lookUp(cluster, pods[0], ticket)).toBe("QUEUE_LOST");
    expect(directory.unconfirmed()).toEqual([]);
  });

  test("while the pod that took it over is missing, also by a pod that never knew that one", async () => {
    const { cluster, pods } = await podsOf(2);
    const [first, second] = pods;
    const ticket = await cluster.add(first, "echo");
    await stop(cluster, first);
    const third = await cluster.start("web-2", { demands });
    await cluster.time.elapse(1_000);
    introducePeers(second, third);
    await cluster.time.elapse(1_000);
    const fourth = await cluster.start("web-3", { demands });
    await cluster.time.elapse(10_000);
    introducePeers(third, fourth);
    await cluster.time.elapse(3_600_000);
    for (const { node } of [third, fourth]) node.sharing.directory.confirmTerminated(["web-0"]);
    expect(await lookUp(cluster, third, ticket)).toBe("QUEUE_AWAY");
    expect(await lookUp(cluster, fourth, ticket)).toBe("QUEUE_AWAY");
    third.node.sharing.directory.confirmTerminated(["web-1"]);
    expect(await lookUp(cluster, fourth, ticket)).toBe("QUEUE_LOST");
  });

  test.each([
    [{ nodes: ["web-0", "gone"], stranded: [] }, "QUEUE_AWAY"],
    [{ nodes: ["web-0"], stranded: ["gone"] }, "QUEUE_AWAY"],
    [{ nodes: ["web-0"], stranded: [] }, "QUEUE_LOST"],
    // In a cluster, where nobody knows the claims of pods that are gone.
    [undefined, "QUEUE_AWAY"],
  ])("while a disk may have it: with the roster %j it is %s", async (roster, code) => {
    const onDisk = [{ name: "echo", durability: "disk" as const, roster }];
    const spec = { demands: onDisk, openStore: emptyDisk, isPersistent: true };
    const { cluster, pods } = await podsOf(1, spec);
    const ticket = new Tickets({ nodeId: "gone", incarnation: 1 }, new Uint8Array(16), "echo");
    pods[0].node.sharing.directory.confirmTerminated(["gone"]);
    expect(await lookUp(cluster, pods[0], ticket.write(1))).toBe(code);
  });

  test("by a pod without a volume claim, since a terminated pod may have had one", async () => {
    const onDisk = [{ name: "echo", durability: "disk" as const }];
    const spec = { demands: onDisk, openStore: emptyDisk, isPersistent: false };
    const { cluster, pods } = await podsOf(1, spec);
    const ticket = new Tickets({ nodeId: "gone", incarnation: 1 }, new Uint8Array(16), "echo");
    pods[0].node.sharing.directory.confirmTerminated(["gone"]);
    expect(await lookUp(cluster, pods[0], ticket.write(1))).toBe("QUEUE_AWAY");
  });

  test.each([
    ["web-1.0000aaaa", "QUEUE_LOST"],
    ["web-0.1111bbbb", "QUEUE_AWAY"],
  ])("by the roster of another project: a ticket of %s gets %s", async (nodeId, code) => {
    const cluster = new NodeCluster();
    const roster = { nodes: ["web-0.0000aaaa"], stranded: [] };
    const pod = await cluster.start("web-0.0000aaaa", { demands: [{ name: "echo", roster }] });
    const ticket = new Tickets({ nodeId, incarnation: 1 }, new Uint8Array(16), "echo");
    expect(await lookUp(cluster, pod, ticket.write(1))).toBe(code);
  });

  test("if it has finished and was dropped, before or after a hand-over", async () => {
    const { cluster, pods } = await podsOf(3, { demands: [{ name: "echo", retainedItems: 1 }] });
    const [first, ...others] = pods;
    const cancel = (pod: ClusterNode, ticket: string) =>
      cluster.after(pod.node.sharing.items.cancel(ticket), 20_000);
    const tickets: string[] = [];
    while (tickets.length < 3) tickets.push(await cluster.add(first, "echo"));
    const [last = "", after = "", before = ""] = tickets;
    for (const ticket of [before, after]) await cancel(first, ticket);
    await stop(cluster, first);
    introducePeers(...others);
    await cancel(pods[1], last);
    for (const pod of others) {
      pod.node.sharing.directory.confirmTerminated(["web-0"]);
      expect(await lookUp(cluster, pod, before)).toBe("OUTCOME_DROPPED");
      expect(await lookUp(cluster, pod, after)).toBe("OUTCOME_DROPPED");
    }
  });
});

test("a forged ticket cannot put an invalid node id into a report to the operator", async () => {
  const { cluster, pods } = await podsOf(1);
  const invented = new Tickets({ nodeId: "no id!", incarnation: 1 }, new Uint8Array(16), "echo");
  expect(await lookUp(cluster, pods[0], invented.write(1))).toBe("UNKNOWN_TICKET");
  expect(pods[0].node.sharing.directory.unconfirmed()).toEqual([]);
});
