import { describe, expect, test } from "vitest";
import type { Result } from "../../../../../sidecar/http/refusal.ts";
import type { MemoryLevel } from "../../../../../runtime/pure/ports.ts";
import { introducePeers, NodeCluster } from "../../../../support/node-cluster.ts";

const demands = [{ name: "echo" }];
const capabilities = [{ name: "echo", concurrency: 2 }];
const result = new Uint8Array([0x10, 0x05]);
const request = new Uint8Array([0x10, 0x07]);

async function threePods() {
  const cluster = new NodeCluster();
  const webs = await Promise.all(
    ["web-0", "web-1", "web-2"].map((name) => cluster.start(name, { demands })),
  );
  const [first, second, third] = webs;
  if (first === undefined || second === undefined || third === undefined)
    throw new Error("no pods");
  const peers = webs.map(({ nodeId }) => nodeId);
  const worker = await cluster.start("worker", { capabilities, peers });
  await cluster.time.elapse(10_000);
  introducePeers(...webs);
  await cluster.time.elapse(1_000);
  const at = <T>(call: Promise<Result<T>>) => cluster.after(call, 20_000);
  return { cluster, first, second, third, worker, at };
}

describe("the queue of a pod that ends", () => {
  test("goes on in another one: what waits, what runs, what has ended and what is dead", async () => {
    const { cluster, first, third, worker, at } = await threePods();
    const ended = await cluster.add(first, "echo", { request });
    const done = await cluster.pull(worker, "echo");
    await at(worker.node.capabilities.settle(done.lease, { kind: "complete", result }));
    const dead = await cluster.add(first, "echo", { request });
    const bad = await cluster.pull(worker, "echo");
    const error = { code: "BAD", message: "not a question", retryable: false, details: "" };
    await at(worker.node.capabilities.settle(bad.lease, { kind: "reject", error }));
    const running = await cluster.add(first, "echo", { request });
    const presence = worker.node.capabilities.openPresence("echo");
    const held = await cluster.pull(worker, "echo", presence.ok ? presence.value.id : "");
    const waiting = await Promise.all(
      Array.from({ length: 20 }, () => cluster.add(first, "echo", { request })),
    );

    await cluster.after(first.node.stopping(), 1_000);
    // Its program goes on for a while.
    waiting.push(await cluster.after(cluster.add(first, "echo", { request }), 1_000));
    await cluster.after(first.node.drain(), 5_000);
    // What was said goes out before the process ends.
    await cluster.time.elapse(10);
    await first.kill();
    await cluster.time.elapse(5_000);

    const { items } = third.node.sharing;
    expect(await at(items.item(ended))).toMatchObject({ value: { outcome: { result } } });
    expect(await at(items.item(dead))).toMatchObject({ value: { request } });
    expect(await at(items.item(running))).toMatchObject({
      value: { state: "leased", provider: "worker", attempts: { acquired: 1, failed: 0 } },
    });
    await cluster.time.elapse(60_000);
    const settled = worker.node.capabilities.settle(held.lease, { kind: "complete", result });
    expect(await at(settled)).toMatchObject({ value: { state: "done" } });
    expect(await at(items.item(running))).toMatchObject({
      value: { state: "done", attempts: { acquired: 1, failed: 0 }, outcome: { run: 1 } },
    });
    for (const _ of waiting) {
      const { lease } = await cluster.pull(worker, "echo");
      await at(worker.node.capabilities.settle(lease, { kind: "complete", result }));
    }
    for (const ticket of waiting) {
      expect(await at(items.item(ticket))).toMatchObject({ value: { state: "done" } });
    }
  });
});

test("a copy for another pod goes when its keeper needs the memory, and is made elsewhere", async () => {
  const { cluster, first, second, third } = await threePods();
  const elapseAt = async (level: MemoryLevel): Promise<void> => {
    for (const { memory } of [second, third]) memory.set(level, level === "ok" ? 0 : 1);
    await cluster.time.elapse(3_000);
  };
  await cluster.add(first, "echo", { request });
  await cluster.after(first.node.stopping(), 1_000);
  await cluster.time.elapse(3_000);
  const copy = () => first.node.demands.hosts.get("echo")?.backup;
  expect(copy()).toMatchObject({ items: 1, isComplete: true });

  await elapseAt("high");
  expect(copy()).toMatchObject({ items: 1, isComplete: true });
  await elapseAt("critical");
  expect(copy()).toBeUndefined();
  await elapseAt("high");
  expect(copy()).toBeUndefined();

  await elapseAt("ok");
  expect(copy()).toMatchObject({ items: 1, isComplete: true });
});

test("a backup is at another pod, though the operator names this one too", async () => {
  const cluster = new NodeCluster();
  const only = await cluster.start("web-0", { demands });
  await cluster.add(only, "echo");
  await cluster.after(only.node.stopping(), 1_000);
  introducePeers(only);
  await cluster.time.elapse(20_000);
  expect(only.node.demands.hosts.get("echo")?.backup).toBeUndefined();
  const second = await cluster.start("web-1", { demands });
  await cluster.time.elapse(1_000);
  introducePeers(only, second);
  await cluster.time.elapse(20_000);
  expect(only.node.demands.hosts.get("echo")?.backup).toMatchObject({ nodeId: "web-1" });
});

describe("a pod that was deleted by force, and still runs", () => {
  async function deletedPod() {
    const { cluster, first: deleted, second, third, at } = await threePods();
    await cluster.add(deleted, "echo");
    await cluster.after(deleted.node.stopping(), 1_000);
    await cluster.time.elapse(3_000);
    introducePeers(second, third);
    await cluster.time.elapse(2_000);
    return { cluster, deleted, second, at };
  }

  test("hands over the items that it accepts in its last seconds", async () => {
    const { cluster, deleted, second, at } = await deletedPod();
    const ticket = await cluster.after(cluster.add(deleted, "echo"), 1_000);
    await cluster.after(deleted.node.drain(), 5_000);
    await deleted.kill();
    expect(await at(second.node.sharing.items.item(ticket))).toMatchObject({ ok: true });
  });

  test("is not heard for ever", async () => {
    const { cluster, deleted } = await deletedPod();
    await cluster.time.elapse(30_000);
    expect(deleted.node.demands.hosts.get("echo")?.backup).toBeUndefined();
  });
});
