import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { DemandSummarySchema } from "../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { CapabilityHost } from "../../../../sidecar/work/host/capability-host.ts";
import { NodeCluster } from "../../../support/node-cluster.ts";

test("a flood of changed announcements is processed at most 50 times a second", async () => {
  const cluster = new NodeCluster();
  const { node } = await cluster.start("worker", { capabilities: [{ name: "echo" }] });
  await cluster.time.elapse(1_000);
  const told = vi.spyOn(CapabilityHost.prototype, "notify");
  onTestFinished(() => {
    told.mockRestore();
  });
  for (let connectedWorkers = 0; connectedWorkers < 10_000; connectedWorkers += 1) {
    const demands = [create(DemandSummarySchema, { name: "echo", connectedWorkers })];
    const sighting = { nodeId: "restless", incarnation: 1, endpoints: [], demands, ttlMs: 60_000 };
    node.notify({ type: "sighted", source: "session", sighting });
    if (connectedWorkers % 1_000 === 999) await cluster.time.elapse(10);
  }
  await cluster.time.elapse(20);
  const looks = told.mock.calls.filter(([input]) => input.type === "candidates");
  expect(looks.length).toBeGreaterThan(0);
  expect(looks.length).toBeLessThan(10);
});
