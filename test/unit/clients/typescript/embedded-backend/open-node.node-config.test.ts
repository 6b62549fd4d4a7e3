import { createHash } from "node:crypto";
import { toJson } from "@bufbuild/protobuf";
import { StringValueSchema as Text } from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";
import { NodeConfigSchema } from "../../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { resolveDemandSettings } from "../../../../../clients/typescript/work/demand-options.ts";
import {
  nodeConfigOf,
  nodeResourcesOf,
} from "../../../../../clients/typescript/embedded-backend/open-node.ts";
import { checkWork } from "../../../../../sidecar/node/index.ts";
import { checkNodeConfig } from "../../../../../sidecar/process/node-config.ts";
import { descriptorSetOf } from "../../../../../sidecar/contract/message-codec.ts";

const contract = {
  request: Text.typeName,
  response: Text.typeName,
  descriptorSet: () => descriptorSetOf([Text]),
};
const identity = { name: { clusterId: "c", namespace: "n", nodeId: "sdk-1" } };

test("nodeResourcesOf has the program's settings, and each descriptor set once, by hash", () => {
  const settings = resolveDemandSettings({
    request: Text,
    response: Text,
    desiredProviders: 3,
    lease: { durationMs: 1_500, progressTimeoutMs: 2_000 },
    queue: { overflow: "wait" },
  });
  const resources = nodeResourcesOf({
    demands: [{ name: "texts", contract, settings }],
    capabilities: [{ name: "texts", contract, settings: { concurrency: 4, maxDemands: 2 } }],
  });
  const [set, ...others] = resources.descriptorSets;
  expect(others).toEqual([]);
  expect(set?.hash).toBe(
    createHash("sha256")
      .update(descriptorSetOf([Text]))
      .digest("hex"),
  );
  const source = { request: Text.typeName, response: Text.typeName, descriptorSet: set?.hash };
  expect(resources).toMatchObject({
    demands: [
      {
        name: "texts",
        contract: source,
        settings: {
          desiredProviders: 3,
          maxProviders: 10,
          lease: { durationMs: 1_500, maxRuntimeMs: 600_000, progressTimeoutMs: 2_000 },
          queue: { maxJobs: 100_000, maxBytes: 268_435_456, overflow: "wait" },
        },
      },
    ],
    capabilities: [
      { name: "texts", contract: source, settings: { concurrency: 4, maxDemands: 2 } },
    ],
    tiers: [],
  });
  expect(() => checkWork(resources)).not.toThrow();
});

test("nodeConfigOf sets the node's identity and discovery", () => {
  const config = nodeConfigOf(identity, { group: "239.1.2.3", port: 7_000 });
  expect(checkNodeConfig(config)).toMatchObject({ ok: true });
  expect(toJson(NodeConfigSchema, config)).toMatchObject({
    clusterId: "c",
    identity: { noCa: true },
    discovery: { multicast: { group: "239.1.2.3", port: 7_000 } },
  });
});
