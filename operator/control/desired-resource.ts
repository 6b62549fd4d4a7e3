/**
 * What the cluster wants of one pod's sidecar: made once per resource, shared by every pod that it
 * selects.
 */
import { create } from "@bufbuild/protobuf";
import {
  ResourceSchema,
  type Sharing,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { routeHash } from "../../sidecar/peers/signed-announcement.ts";
import {
  type Capability,
  type Demand,
  type SessionTier,
  sidecarResource,
} from "../../resources/index.ts";
import { contractNames } from "../../runtime/pure/contract-names.ts";
import { type ConfigPart, keptPart, resourcePart } from "./config-part.ts";
import type { Part } from "./snapshot.ts";

/** Encoded message descriptors; the contracts name them by hash. */
export interface DescriptorSetBytes {
  /** SHA-256 of `content`, hex. */
  readonly hash: string;
  /** An encoded FileDescriptorSet, at most 256 KiB. */
  readonly content: Uint8Array;
}

/** What a resource without a protobuf contract is sent with. */
export const noDescriptors: DescriptorSetBytes = { hash: "", content: new Uint8Array() };

/** A resource that can be told: its contract, if it has one, is resolved. */
export interface ResolvedResource<T extends Demand | Capability | SessionTier> {
  /** metadata.uid */
  readonly uid: string;
  /** metadata.generation */
  readonly generation: number;
  readonly namespace: string;
  readonly name: string;
  readonly spec: T["spec"];
  /** Without a protobuf contract `noDescriptors`. */
  readonly descriptorSet: DescriptorSetBytes;
}

/** A resource that cannot be told now, such as one whose contract is gone. */
export type UnresolvedResource<T extends Demand | Capability | SessionTier> = Omit<
  ResolvedResource<T>,
  "descriptorSet" | "generation"
>;

interface DesiredResource {
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  /** Undefined: there is no contract, or sidecars keep what they hold. */
  readonly descriptorSet: DescriptorSetBytes | undefined;
  readonly part: Part<ConfigPart>;
}

interface DesiredWork extends DesiredResource {
  /** What a demand and a capability must share. */
  readonly route: bigint;
}

/** A Demand as the sidecars that it selects get it. */
export interface DesiredDemand extends DesiredWork {
  readonly kind: "Demand";
  readonly desiredProviders: number;
  readonly maxProviders: number;
}

/** A Capability as the sidecars that it selects get it. */
export interface DesiredCapability extends DesiredWork {
  readonly kind: "Capability";
}

/** A SessionTier as the sidecars get it that its front selects, or that keep its sessions. */
export interface DesiredTier extends DesiredResource {
  readonly kind: "SessionTier";
  /** What pods and those that keep their sessions must share. Absent: each pod has its own. */
  readonly route?: bigint;
}

/** Any resource as sidecars get it. */
export type Desired = DesiredDemand | DesiredCapability | DesiredTier;

/** Makes what sidecars get of a Demand. Make it once per generation and hand it to every pod. */
export function desiredDemand(resource: ResolvedResource<Demand>): DesiredDemand {
  return {
    kind: "Demand",
    ...shared(resource),
    descriptorSet: resource.descriptorSet,
    desiredProviders: resource.spec.desiredProviders,
    maxProviders: resource.spec.maxProviders,
    part: partOf("Demand", resource),
  };
}

/** Makes what sidecars get of a Capability; as `desiredDemand`. */
export function desiredCapability(resource: ResolvedResource<Capability>): DesiredCapability {
  return {
    kind: "Capability",
    ...shared(resource),
    descriptorSet: resource.descriptorSet,
    part: partOf("Capability", resource),
  };
}

/** Makes what sidecars get of a SessionTier; as `desiredDemand`. */
export function desiredTier(resource: ResolvedResource<SessionTier>): DesiredTier {
  return tierWith(partOf("SessionTier", resource), resource);
}

/** What was made of a tier last, and of whom: thousands of pods may be told the same. */
const lastShared = new WeakMap<DesiredTier, { readonly of: Sharing; readonly made: DesiredTier }>();

/** A SessionTier with who takes part in it, where its pods share their sessions. */
export function sharedTier(tier: DesiredTier, sharing: Sharing): DesiredTier {
  const { value } = tier.part;
  if (value.type !== "resource") return tier;
  const last = lastShared.get(tier);
  if (last?.of === sharing) return last.made;
  const resource = create(ResourceSchema, { ...value.resource, sharing });
  const made = { ...tier, part: resourcePart(resource) };
  lastShared.set(tier, { of: sharing, made });
  return made;
}

/** A Demand of which sidecars keep what they hold; those that say they hold it have peers. */
export function keptDemand(resource: UnresolvedResource<Demand>): DesiredDemand {
  const { desiredProviders, maxProviders } = resource.spec;
  const names = shared(resource);
  return {
    kind: "Demand",
    ...names,
    descriptorSet: undefined,
    desiredProviders,
    maxProviders,
    // Peers are told of the rest: it is another part when that differs.
    part: keptPart(resource.uid, `${names.route} ${desiredProviders} ${maxProviders}`),
  };
}

/** A Capability of which sidecars keep what they hold; as `keptDemand`. */
export function keptCapability(resource: UnresolvedResource<Capability>): DesiredCapability {
  const part = keptPart(resource.uid);
  return { kind: "Capability", ...shared(resource), descriptorSet: undefined, part };
}

/** A SessionTier of which sidecars keep what they hold; as `keptDemand`. */
export function keptTier(resource: UnresolvedResource<SessionTier>): DesiredTier {
  return tierWith(keptPart(resource.uid), resource);
}

function tierWith(
  part: Part<ConfigPart>,
  { uid, namespace, name, spec }: UnresolvedResource<SessionTier>,
): DesiredTier {
  const route = spec.relief && { route: routeHash(namespace, "SessionTier", uid) };
  return { kind: "SessionTier", uid, namespace, name, descriptorSet: undefined, part, ...route };
}

function partOf(
  kind: "Demand" | "Capability" | "SessionTier",
  {
    uid,
    generation,
    name,
    spec,
    descriptorSet,
  }: ResolvedResource<Demand | Capability | SessionTier>,
): Part<ConfigPart> {
  const origin = { name, uid, generation, descriptorSet: descriptorSet.hash };
  return resourcePart(sidecarResource({ kind, spec }, origin));
}

function shared(resource: UnresolvedResource<Demand | Capability>) {
  const { uid, namespace, name } = resource;
  const { request, response } = contractNames(resource.spec.contract);
  return { uid, namespace, name, route: routeHash(namespace, request, response) };
}
