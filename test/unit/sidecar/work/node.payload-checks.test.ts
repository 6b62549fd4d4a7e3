/**
 * A payload is validated where it enters, and again only under another contract. These tests bypass
 * the APIs, so a payload that fits no contract shows whether a node has validated it.
 */
import { expect, test } from "vitest";
import { type EchoVersion, NodeCluster } from "../../../support/node-cluster.ts";

const invalid = Uint8Array.of(0x0a, 9);

async function pair(workerVersion: EchoVersion) {
  const cluster = new NodeCluster();
  const producer = await cluster.start("producer", { demands: [{ name: "echo" }] });
  const capabilities = [{ name: "echo", version: workerVersion }];
  const worker = await cluster.start("worker", { capabilities, peers: ["producer"] });
  const complete = (lease: string) =>
    cluster.after(
      worker.node.capabilities.settle(lease, { kind: "complete", result: invalid }),
      9_000,
    );
  return { cluster, producer, worker, complete };
}

test("under one contract, neither request nor result is checked again", async () => {
  const { cluster, producer, worker, complete } = await pair(1);
  await cluster.add(producer, "echo", { request: invalid });
  const { request, lease } = await cluster.pull(worker, "echo");
  expect(request).toEqual(invalid);
  expect(await complete(lease)).toMatchObject({ value: { state: "done" } });
});

test.each([
  ["the Capability has another contract", 1],
  ["both have changed their contract since the add", 3],
] as const)("a pull skips and rejects a request that does not fit, if %s", async (_, version) => {
  const { cluster, producer, worker } = await pair(3);
  const unfit = await cluster.add(producer, "echo", { request: invalid });
  const fit = await cluster.add(producer, "echo");
  producer.configure({ demands: [{ name: "echo", version }] });
  expect(await cluster.pull(worker, "echo")).toMatchObject({ id: fit });
  expect(producer.node.demands.job(unfit)).toMatchObject({
    value: { state: "dead", outcome: { error: { code: "INVALID_PAYLOAD" } } },
  });
});

test("the queue checks the result of a Capability that has another contract", async () => {
  const { cluster, producer, worker, complete } = await pair(3);
  await cluster.add(producer, "echo");
  const { lease } = await cluster.pull(worker, "echo");
  expect(await complete(lease)).toMatchObject({ refusal: { code: "INVALID_PAYLOAD" } });
});

test("the queue checks the result if the Capability had another contract when work began", async () => {
  const { cluster, producer, worker, complete } = await pair(3);
  await cluster.add(producer, "echo");
  const { lease } = await cluster.pull(worker, "echo");
  worker.configure({ capabilities: [{ name: "echo" }], peers: ["producer"] });
  expect(await complete(lease)).toMatchObject({ refusal: { code: "INVALID_PAYLOAD" } });
});
