/**
 * Validates the Demands, Capabilities and SessionTiers of a sidecar, each on its own. An invalid
 * resource is refused with a reason, and its previous version stays applied. A mistake in one
 * resource therefore affects neither the others nor the items in its own queue.
 */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { create } from "@bufbuild/protobuf";
import {
  type AcknowledgedResource,
  AcknowledgedResourceSchema,
  Applied,
  type ResourceVersion,
  ResourceVersionSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type {
  DescriptorSet,
  Resource,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { declarationsIn } from "../contract/contract-descriptors.ts";
import type { ResourceInForce } from "../control/protocol/index.ts";
import { checkWork, NodeError, type NodeResources } from "../node/index.ts";
import { type ReadResource, readResource } from "./read-resource.ts";

/** A valid resource, with the descriptors that its contract names. */
type GoodResource = ReadResource & {
  readonly told: Resource;
  readonly set: DescriptorSet | undefined;
  /** The number of names that the descriptors declare. */
  readonly names: number;
};

type Verdict = Pick<AcknowledgedResource, "applied" | "message">;

/** The result of validating a list of resources. */
export interface TakenResources {
  /** The resources to configure the node with. */
  readonly resources: NodeResources;
  /** Whether each resource was applied. For a tier, this does not cover creating its table. */
  readonly acknowledged: readonly AcknowledgedResource[];
  readonly inForce: readonly ResourceInForce[];
  /** One sentence for each resource that was refused. */
  readonly refusals: readonly string[];
}

/** The ports that the sidecar listens on, each with its purpose. */
export type OwnPorts = ReadonlyMap<number, string>;

/** The limit on names declared by all contracts of a sidecar. Each takes about 600 bytes. */
const maxNames = 131_072;

/** The limit on the reason in an acknowledgement. */
const maxMessageLength = 1_024;

/** Remembers the last valid version of each resource of one sidecar. */
export class Resources {
  readonly #sharedMemoryFolder: string;
  readonly #ownPorts: OwnPorts;
  #good: ReadonlyMap<string, GoodResource> = new Map();

  /** @param sharedMemoryFolder The folder for session tables. If it is "", tiers are refused. */
  constructor(sharedMemoryFolder: string, ownPorts: OwnPorts = new Map()) {
    this.#sharedMemoryFolder = sharedMemoryFolder;
    this.#ownPorts = ownPorts;
  }

  /** Validates the complete list of the sidecar's resources. */
  take({
    resources,
    descriptorSets,
  }: {
    readonly resources: readonly Resource[];
    readonly descriptorSets: readonly DescriptorSet[];
  }): TakenResources {
    const sets = new Map(descriptorSets.map((set) => [set.hash, set]));
    const good = new Map<string, GoodResource>();
    const acknowledged: AcknowledgedResource[] = [];
    const refusals: string[] = [];
    for (const told of resources) {
      const key = keyOf(told);
      // A file may contain the same name twice. The first one wins.
      const before = good.has(key) ? undefined : this.#good.get(key);
      const found = this.#judge(told, { sets, before, taken: good });
      const kept = "refused" in found ? before : found;
      if (kept !== undefined) good.set(key, kept);
      const verdict = "refused" in found ? found.refused : inForceWithout(found.ignored);
      const resource = versionOf(told);
      acknowledged.push(create(AcknowledgedResourceSchema, { resource, ...verdict }));
      if ("refused" in found) refusals.push(`${told.kind} ${told.name}: ${verdict.message}`);
    }
    this.#good = good;
    return { resources: nodeResourcesOf(good), acknowledged, inForce: inForceOf(good), refusals };
  }

  #judge(
    told: Resource,
    {
      sets,
      before,
      taken,
    }: {
      readonly sets: ReadonlyMap<string, DescriptorSet>;
      readonly before: GoodResource | undefined;
      readonly taken: ReadonlyMap<string, GoodResource>;
    },
  ): GoodResource | { readonly refused: Verdict } {
    const { kind, name, descriptorSet: hash } = told;
    const set = hash === "" ? undefined : sets.get(hash);
    if (hash !== "" && set === undefined) {
      const message = `its message descriptors ${hash.slice(0, 64)} have not arrived`;
      return { refused: { applied: Applied.CONTRACT_UNRESOLVED, message } };
    }
    // An operator upgrade may produce a new generation with the same content.
    if (before !== undefined && sameContent(before.told, told)) return { ...before, told };
    if ([...taken.values()].some((it) => it.kind === kind && it.told.name === name)) {
      return refused(`there is another ${kind} with the name ${name}`);
    }
    const read = readResource(told);
    if ("refused" in read) return refused(read.refused);
    const problem = this.#problemOfPlace(read);
    if (problem !== undefined) return refused(problem);
    const refusal = refusalOfContract({ ...read, told, set, names: 0 });
    if (refusal !== undefined) return refusal;
    const names = set === undefined ? 0 : declarationsIn(set.content);
    const others = new Map([...taken.values()].map((it) => [it.set?.hash, it.names]));
    others.delete(set?.hash);
    const all = [...others.values()].reduce((sum, it) => sum + it, names);
    if (all <= maxNames) return { ...read, told, set, names };
    return refused(
      `the contracts of this pod declare ${all} names, but at most ${maxNames} are allowed. ` +
        "Keep only what the two messages need in contract.schema.",
    );
  }

  /** Finds settings that are valid in general, but cannot work in this sidecar. */
  #problemOfPlace(read: ReadResource): string | undefined {
    if (read.kind === "SessionTier" && !this.#sharedMemoryFolder.startsWith("/")) {
      return "this sidecar has no shared memory, so it cannot keep sessions. Its log says why.";
    }
    const { gateway } = read.kind === "SessionTier" ? (read.resource.settings.relief ?? {}) : {};
    if (gateway !== undefined && !URL.canParse(gateway.url)) {
      return `relief.gateway.url is ${gateway.url}, which is not a valid URL. Correct it.`;
    }
    // The sidecar posts to this port. If the port were its own, it would execute those requests.
    const target = postedTo(read);
    const use = this.#ownPorts.get(target?.port ?? 0);
    if (target === undefined || use === undefined) return undefined;
    return (
      `${target.field} is ${String(target.port)}, but the sidecar itself uses this port for ` +
      `${use}. Write the port of ${target.listener}.`
    );
  }
}

/** The names and addresses of loopback, as `URL` normalizes them. */
const isThisPod = /^(localhost|127\.[0-9.]+|0\.0\.0\.0)$/;

/** The port in this pod that a resource makes the sidecar post to, if any. */
function postedTo(
  read: ReadResource,
): { readonly field: string; readonly port: number; readonly listener: string } | undefined {
  if (read.kind === "Capability") {
    const { port } = read.resource.settings.deliver ?? {};
    return port === undefined
      ? undefined
      : { field: "deliver.port", port, listener: "the application" };
  }
  const gateway = read.kind === "SessionTier" ? read.resource.settings.relief?.gateway : undefined;
  if (gateway === undefined) return undefined;
  const { hostname, port } = new URL(gateway.url);
  // The sidecar's pod-local listeners reject requests for any other host name.
  if (!isThisPod.test(hostname)) return undefined;
  return {
    field: "the port of relief.gateway.url",
    port: Number(port),
    listener: "the other system",
  };
}

/** Resources from a file have no uid, so they are identified by kind and name. */
function keyOf({ uid, kind, name }: Resource): string {
  return uid === "" ? `${kind}/${name}` : uid;
}

function versionOf({ uid, generation }: Resource): ResourceVersion {
  return create(ResourceVersionSchema, { uid, generation });
}

function sameContent(a: Resource, b: Resource): boolean {
  const isSame = a.spec === b.spec && a.name === b.name && a.descriptorSet === b.descriptorSet;
  return isSame && isDeepStrictEqual([a.sharing, a.roster], [b.sharing, b.roster]);
}

function refused(message: string): { readonly refused: Verdict } {
  return { refused: { applied: Applied.REFUSED, message: message.slice(0, maxMessageLength) } };
}

function inForceWithout(ignored: readonly string[]): Verdict {
  const message =
    ignored.length === 0
      ? ""
      : `this sidecar is too old to know ${ignored.join(", ")}, and ignores it`;
  return { applied: Applied.IN_FORCE, message: message.slice(0, maxMessageLength) };
}

/** Checks a contract as if its resource were the node's only one. */
function refusalOfContract(good: GoodResource): { readonly refused: Verdict } | undefined {
  if (good.set !== undefined && hashOf(good.set) !== good.set.hash) {
    return refused("its message descriptors do not have the SHA-256 that names them");
  }
  try {
    checkWork(nodeResourcesOf(new Map([["", good]])));
    return undefined;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    const message = error.message.slice(0, maxMessageLength);
    return { refused: { applied: Applied.CONTRACT_UNRESOLVED, message } };
  }
}

function hashOf({ content }: DescriptorSet): string {
  return createHash("sha256").update(content).digest("hex");
}

function nodeResourcesOf(good: ReadonlyMap<string, GoodResource>): NodeResources {
  const all = [...good.values()];
  const sets = new Map(
    all.flatMap(({ set }) => (set === undefined ? [] : [[set.hash, set] as const])),
  );
  return {
    demands: all.flatMap((it) => (it.kind === "Demand" ? [it.resource] : [])),
    capabilities: all.flatMap((it) => (it.kind === "Capability" ? [it.resource] : [])),
    tiers: all.flatMap((it) => (it.kind === "SessionTier" ? [it.resource] : [])),
    descriptorSets: [...sets.values()],
  };
}

function inForceOf(good: ReadonlyMap<string, GoodResource>): ResourceInForce[] {
  return [...good.values()].map(({ kind, told }) => ({
    kind,
    resource: versionOf(told),
    name: told.name,
  }));
}
