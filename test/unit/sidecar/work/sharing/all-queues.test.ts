import { expect, test } from "vitest";
import type { Result } from "../../../../../sidecar/http/refusal.ts";
import { createWorkService } from "../../../../../sidecar/work/node.ts";
import { type ClusterNode, introducePeers, NodeCluster } from "../../../../support/node-cluster.ts";

const demands = [{ name: "echo" }];
const error = { code: "BAD", message: "not a question", retryable: false, details: "" };

function workOf({ node }: ClusterNode) {
  return createWorkService(node);
}

/** Three pods of one Demand, with three dead items each. */
async function withDeadItems() {
  const cluster = new NodeCluster();
  const peers = ["web-0", "web-1", "web-2"];
  const start = (name: string) => cluster.start(name, { demands });
  const pods = [await start("web-0"), await start("web-1"), await start("web-2")] as const;
  const worker = await cluster.start("worker", { capabilities: demands, peers });
  await cluster.time.elapse(10_000);
  introducePeers(...pods);
  await cluster.time.elapse(1_000);
  const valueOf = async <T>(call: Promise<Result<T>>): Promise<T> => {
    const result = await cluster.after(call, 20_000);
    return result.ok ? result.value : expect.fail(result.refusal.detail);
  };
  const tickets: string[] = [];
  for (const pod of pods.flatMap((it) => [it, it, it])) {
    tickets.push(await cluster.add(pod, "echo"));
    const { lease } = await cluster.pull(worker, "echo");
    await valueOf(worker.node.capabilities.settle(lease, { kind: "reject", error }));
  }
  const list = async (pod: ClusterNode, limit: number, after?: string) => {
    const page = await valueOf(workOf(pod).items("echo", { state: "dead", limit, after }));
    return { ...page, items: page.items.map(({ ticket }) => ticket) };
  };
  return { cluster, pods, worker, tickets, valueOf, list };
}

test("pages list each dead item of the Demand once, whichever pod serves each page", async () => {
  const { pods, tickets, list } = await withDeadItems();
  for (const limit of [1, 2, 4, 9]) {
    const listed: string[] = [];
    for (let more = true, page = 0; more; page += 1) {
      const found = await list(pods[page % 3] ?? pods[0], limit, listed.at(-1));
      expect(found.items.length).toBe(Math.min(limit, tickets.length - listed.length));
      listed.push(...found.items);
      more = found.more;
    }
    expect(listed).toEqual(tickets);
  }
});

test("large results shorten a page, but it has at least one item", async () => {
  const { cluster, pods, worker, valueOf } = await withDeadItems();
  // Field 1 with 3 MiB.
  const result = Buffer.concat([Buffer.from("0a8080c001", "hex"), Buffer.alloc(3 * 2 ** 20)]);
  for (let count = 0; count < 2; count += 1) {
    await cluster.add(pods[0], "echo");
    const { lease } = await cluster.pull(worker, "echo");
    await valueOf(worker.node.capabilities.settle(lease, { kind: "complete", result }));
  }
  const query = { state: "done", limit: 100 } as const;
  for (const page of [
    Promise.resolve(pods[0].node.demands.items("echo", query)),
    workOf(pods[1]).items("echo", query),
  ]) {
    const { items, more } = await valueOf(page);
    expect([items.length, more]).toEqual([1, true]);
  }
});

test("a hand-over between two pages neither hides nor repeats an item", async () => {
  const { cluster, pods, tickets, list } = await withDeadItems();
  const [first, second, third] = pods;
  const before = await list(first, 4);
  await cluster.after(second.node.drain(), 5_000);
  await second.kill();
  introducePeers(first, third);
  const after = await list(third, 100, before.items.at(-1));
  expect([...before.items, ...after.items]).toEqual(tickets);
});

test("redrive and discard share their limit among the pods, and count what is left in all", async () => {
  const { pods, tickets, valueOf, list } = await withDeadItems();
  const work = workOf(pods[1]);
  const call = (action: "redrive" | "discard", query: Parameters<typeof work.deadItems>[2]) =>
    valueOf(work.deadItems("echo", action, query, "demand"));
  expect(await call("redrive", { limit: 9, code: "OTHER" })).toEqual({ done: 0, left: 0 });
  expect(await call("redrive", { limit: 9, olderThanMs: 3_600_000 })).toEqual({ done: 0, left: 0 });
  const named = { limit: 9, tickets: tickets.slice(-1) };
  expect(await call("discard", named)).toEqual({ done: 1, left: 0 });
  expect(await call("redrive", { limit: 4 })).toEqual({ done: 4, left: 4 });
  expect((await list(pods[0], 100)).items).toHaveLength(4);
  expect(await call("redrive", { limit: 100 })).toEqual({ done: 4, left: 0 });
});

test("a call for one pod leaves the other pods alone", async () => {
  const { pods, valueOf } = await withDeadItems();
  const redriven = workOf(pods[0]).deadItems("echo", "redrive", { limit: 100 }, "pod");
  expect(await valueOf(redriven)).toEqual({ done: 3, left: 0 });
});

test("pods that do not respond are named, also after discovery has forgotten them", async () => {
  const { pods, tickets, valueOf, list } = await withDeadItems();
  const [first, second, third] = pods;
  await Promise.all([second.kill(), third.kill()]);
  await list(first, 1);
  introducePeers(first, second);
  const unavailablePods = ["web-1", "web-2"];
  const page = await list(first, 100);
  expect(page).toEqual({ items: tickets.slice(0, 3), more: false, unavailablePods });
  const redriven = workOf(first).deadItems("echo", "redrive", { limit: 100 }, "demand");
  expect(await valueOf(redriven)).toEqual({ done: 3, left: 0, unavailablePods });
});
