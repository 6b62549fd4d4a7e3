import { expect, test } from "vitest";
import { NodeCluster } from "../../../support/node-cluster.ts";

test("a Capability learns that its connection to a queue has become slower", async () => {
  const cluster = new NodeCluster();
  await cluster.start("producer", { demands: [{ name: "echo" }] });
  const spec = { capabilities: [{ name: "echo" }], peers: ["producer"] };
  const { node } = await cluster.start("worker", spec);
  const rttMs = () => node.capabilities.capabilities()[0]?.demands[0]?.rttMs;
  await cluster.time.elapse(2_000);
  expect(rttMs()).toBeCloseTo(2 * cluster.delayMs, 0);
  cluster.delayMs = 20;
  await cluster.time.elapse(60_000);
  expect(rttMs()).toBeGreaterThan(cluster.delayMs);
});
