/** Repeated adds at a real node, with real time and a real write-ahead log. */
import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test } from "vitest";
import { NodeConfigSchema } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { demandSettings } from "../../resources/settings/index.ts";
import { createLogger, createMetrics, Health } from "../../runtime/index.ts";
import { type RunningNode, startNode } from "../../sidecar/node/index.ts";
import { createTestCluster } from "../support/certificates.ts";
import { settingsOf } from "../support/engine-options.ts";
import { echoDescriptorSet } from "../support/node-cluster.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

/** @returns what starts a node. A second start under one name is a restart. */
async function starter() {
  const cluster = await createTestCluster();
  const folder = temporaryFolder();
  const demand = {
    name: "echo",
    contract: { request: "echo.v1.Ask", response: "echo.v1.Answer", descriptorSet: "echo" },
    settings: settingsOf(demandSettings, {
      queue: { durability: "disk" },
      retention: { maxJobs: 1 },
    }),
  };
  const descriptorSets = [{ hash: "echo", content: echoDescriptorSet() }];
  return async (nodeId: string): Promise<RunningNode> => {
    const leaf = await cluster.leaf(nodeId);
    const host = "127.0.0.1";
    const config = create(NodeConfigSchema, {
      clusterId: cluster.clusterId,
      namespace: "test",
      nodeId,
      stateFolder: `${folder}/${nodeId}`,
      listeners: { peer: { host, port: 0 } },
    });
    const credentials = {
      certificate: { pem: leaf.certificatePem },
      privateKey: { pem: leaf.privateKeyPem },
      authorities: [{ pem: cluster.ca.certificatePem }],
    };
    const node = await startNode(
      config,
      { demands: [demand], capabilities: [], descriptorSets, tiers: [] },
      {
        logger: createLogger({ level: "error" }),
        metrics: createMetrics(),
        health: new Health(),
        credentials,
      },
    );
    onTestFinished(() => node.close("the test is over"));
    return node;
  };
}

/** Makes the adds 1 to `count` at once. @returns their ids. */
function addAll({ service }: RunningNode, count: number, isRepeat: boolean): Promise<string[]> {
  const adds = Array.from({ length: count }, async (_, index) => {
    const origin = { producerId: "program", number: index + 1, confirmedThrough: 0, isRepeat };
    const added = await service.work.add("echo", new Uint8Array(), {}, { origin });
    if (!added.ok) throw new Error(added.refusal.detail);
    return added.value.id;
  });
  return Promise.all(adds);
}

function readyAt({ service }: RunningNode): number | undefined {
  return service.work.demands()[0]?.counts.ready;
}

test("after restarts from disk, a repeated add gets the id of a job that was dropped", async () => {
  const start = await starter();
  let node = await start("a");
  const ids = await addAll(node, 5, false);
  for (const id of ids.slice(0, 4)) await node.service.work.call({ case: "cancel", value: id });
  for (let restarts = 0; restarts < 2; restarts++) {
    await node.close("it restarts");
    node = await start("a");
    expect(await addAll(node, 5, true)).toEqual(ids);
    expect(readyAt(node)).toBe(1);
  }
  const dropped = await node.service.work.call({ case: "lookup", value: ids[0] ?? "" });
  expect(dropped).toMatchObject({ refusal: { code: "OUTCOME_DROPPED" } });
});
