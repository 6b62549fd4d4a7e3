/** Builds the configuration of the embedded node. */
import { createHash } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import {
  type NodeConfig,
  NodeConfigSchema,
} from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { NodeResources } from "../../node/index.ts";
import type { ContractSource } from "../../work/work-resource.ts";
import type { MulticastSettings } from "../config.ts";
import type { ContractSpec } from "../work-backend.ts";
import type { EmbeddedSpecs } from "./embedded-node.ts";
import type { EmbeddedIdentity } from "./identity.ts";

/** The node's identity, listener and discovery settings. */
export function nodeConfigOf(identity: EmbeddedIdentity, multicast: MulticastSettings): NodeConfig {
  return create(NodeConfigSchema, {
    ...identity.name,
    identity: { noCa: identity.ca === undefined },
    listeners: { peer: { host: "0.0.0.0", port: 0 } },
    discovery: {
      multicast: {
        group: multicast.group,
        port: multicast.port,
        interfaces: [...(multicast.interfaces ?? [])],
      },
    },
  });
}

/** The node's Demands, Capabilities and descriptor sets. */
export function nodeResourcesOf({ demands, capabilities }: EmbeddedSpecs): NodeResources {
  const contracts = [...demands, ...capabilities].map(({ contract }) => contract);
  const sets = new Map(contracts.map((contract) => hashed(contract.descriptorSet())));
  const toResource = <S>({
    name,
    contract,
    settings,
  }: {
    readonly name: string;
    readonly contract: ContractSpec;
    readonly settings: S;
  }) => ({ name, contract: sourceOf(contract), settings });
  return {
    demands: demands.map(toResource),
    capabilities: capabilities.map(toResource),
    tiers: [],
    descriptorSets: [...sets].map(([hash, content]) => ({ hash, content })),
  };
}

function sourceOf({ request, response, descriptorSet }: ContractSpec): ContractSource {
  return { request, response, descriptorSet: hashed(descriptorSet())[0] };
}

function hashed(content: Uint8Array): readonly [hash: string, content: Uint8Array] {
  return [createHash("sha256").update(content).digest("hex"), content];
}
