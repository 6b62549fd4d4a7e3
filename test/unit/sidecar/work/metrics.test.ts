import { describe, expect, test } from "vitest";
import { collectNodeMetrics, nodeMetrics } from "../../../../sidecar/work/metrics.ts";
import { createMetrics } from "../../../../runtime/index.ts";
import {
  type ClusterNode,
  type ClusterNodeSpec,
  NodeCluster,
} from "../../../support/node-cluster.ts";

/** A node whose metrics are read as lines. */
async function mirrored(spec: ClusterNodeSpec) {
  const cluster = new NodeCluster();
  const web: ClusterNode = await cluster.start("web", spec);
  const metrics = createMetrics();
  collectNodeMetrics(web.node, metrics, metrics.register(nodeMetrics));
  const values = async (name: string): Promise<string[]> => {
    const lines = (await metrics.expose()).split("\n");
    return lines.filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `));
  };
  return { cluster, web, values };
}

describe("metrics of a demand", () => {
  test("report the pending jobs and bytes, and their limits", async () => {
    const { cluster, web, values } = await mirrored({ demands: [{ name: "echo" }] });
    await cluster.add(web, "echo", { request: new Uint8Array(100) });
    expect(await values("spillway_demand_pending_jobs")).toEqual([
      'spillway_demand_pending_jobs{demand="echo"} 1',
    ]);
    expect(await values("spillway_demand_max_pending_jobs")).toEqual([
      'spillway_demand_max_pending_jobs{demand="echo"} 100000',
    ]);
    expect(await values("spillway_demand_pending_bytes")).toEqual([
      'spillway_demand_pending_bytes{demand="echo"} 100',
    ]);
    expect(await values("spillway_demand_max_pending_bytes")).toEqual([
      'spillway_demand_max_pending_bytes{demand="echo"} 268435456',
    ]);
  });

  test("report which demand is paused", async () => {
    const demands = [{ name: "held", paused: true }, { name: "open" }];
    const { values } = await mirrored({ demands });
    expect(await values("spillway_demand_paused")).toEqual([
      'spillway_demand_paused{demand="held"} 1',
      'spillway_demand_paused{demand="open"} 0',
    ]);
  });

  test("count the jobs of each kind, and each result once", async () => {
    const echo = [{ name: "echo" }];
    const { cluster, web, values } = await mirrored({ demands: echo, capabilities: echo });
    await cluster.after(web.work.add("echo", new Uint8Array(), { kind: "crop" }), 1_000);
    const labels = 'demand="echo",kind="crop"';
    expect(await values("spillway_kind_jobs")).toContain(
      `spillway_kind_jobs{${labels},state="ready"} 1`,
    );
    const { lease } = await cluster.pull(web, "echo");
    const complete = { kind: "complete", result: new Uint8Array() } as const;
    await cluster.after(web.node.capabilities.settle(lease, complete), 1_000);
    expect(await values("spillway_kind_attempts_failed_total")).toEqual([
      `spillway_kind_attempts_failed_total{${labels}} 0`,
    ]);
    expect(await values("spillway_kind_jobs_done_total")).toEqual([
      `spillway_kind_jobs_done_total{${labels}} 1`,
    ]);
  });

  test("are deleted when the demand is removed", async () => {
    const { web, values } = await mirrored({ demands: [{ name: "echo" }] });
    expect(await values("spillway_demand_pending_jobs")).toHaveLength(1);
    web.configure({});
    expect(await values("spillway_demand_pending_jobs")).toEqual([]);
    expect(await values("spillway_demand_max_pending_jobs")).toEqual([]);
  });
});
