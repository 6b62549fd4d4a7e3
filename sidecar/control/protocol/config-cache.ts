import { create } from "@bufbuild/protobuf";
import {
  type ConfigDelta,
  ConfigDeltaSchema,
  type Peer,
  type PeersDelta,
  PeersDeltaSchema,
  type Version,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type {
  DescriptorSet,
  Resource,
} from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { FullConfig } from "./control-events.ts";
import { controlLimits } from "./control-limits.ts";

/**
 * The result of applying a delta to the cache.
 * - `applied`: the cache now includes it.
 * - `stale`: its version number is not above the cached one. Nothing has changed.
 * - `gap`: its base is not the cached version, or it has no version. Nothing has changed.
 */
export type DeltaResult = "applied" | "stale" | "gap";

/** The cache as it is restored after a restart. */
export interface StoredConfig {
  /** A full snapshot (no `base`), or undefined if nothing is stored. */
  readonly config?: ConfigDelta | undefined;
  readonly peers?: PeersDelta | undefined;
  readonly descriptorSets?: readonly DescriptorSet[];
}

/**
 * Everything received from the operator: resources by uid, descriptor sets by hash, peers by node
 * id, and the trust bundle. Deltas are merged here. Resources are not validated until the node
 * applies them.
 */
export class ConfigCache {
  /** By uid. */
  readonly #resources = new Map<string, Resource>();
  readonly #sets = new Map<string, DescriptorSet>();
  readonly #peers = new Map<string, Peer>();
  #configVersion: Version | undefined;
  #peersVersion: Version | undefined;
  #trustBundle = "";
  #announcementKey: Uint8Array = new Uint8Array();
  #hold: FullConfig["hold"];

  constructor(stored: StoredConfig = {}) {
    for (const set of stored.descriptorSets ?? []) this.addDescriptorSet(set);
    if (stored.config !== undefined) this.applyConfig(stored.config);
    if (stored.peers !== undefined) this.applyPeers(stored.peers);
  }

  /** Undefined before the first delta. */
  get configVersion(): Version | undefined {
    return this.#configVersion;
  }

  /** Undefined before the first delta. */
  get peersVersion(): Version | undefined {
    return this.#peersVersion;
  }

  /** The PEM of one or more CAs. Empty before the first delta. */
  get trustBundle(): string {
    return this.#trustBundle;
  }

  /** 32 secret bytes. Empty before the first delta. */
  get announcementKey(): Uint8Array {
    return this.#announcementKey;
  }

  /** Present if the pod must stay unready. It is not stored, so a restart ends the hold. */
  get hold(): FullConfig["hold"] {
    return this.#hold;
  }

  resources(): readonly Resource[] {
    return [...this.#resources.values()];
  }

  descriptorSets(): readonly DescriptorSet[] {
    return [...this.#sets.values()];
  }

  peers(): readonly Peer[] {
    return [...this.#peers.values()];
  }

  /** @returns false, without adding the set, if the cache is full. */
  addDescriptorSet(set: DescriptorSet): boolean {
    if (this.#sets.size >= controlLimits.maxDescriptorSets && !this.#sets.has(set.hash))
      return false;
    this.#sets.set(set.hash, set);
    return true;
  }

  /** Applies a configuration delta, and drops the descriptor sets that no resource names. */
  applyConfig(delta: ConfigDelta): DeltaResult {
    const result = checkDelta(delta, this.#configVersion);
    if (result !== "applied") return result;
    if (delta.base === undefined) {
      const retained = new Set(delta.retained);
      for (const uid of [...this.#resources.keys()]) {
        if (!retained.has(uid)) this.#resources.delete(uid);
      }
    }
    for (const uid of delta.removed) this.#resources.delete(uid);
    for (const resource of delta.resources) {
      if (resource.uid !== "") this.#resources.set(resource.uid, resource);
    }
    if (delta.trustBundle !== undefined) this.#trustBundle = delta.trustBundle.pem;
    if (delta.announcementKey.length > 0) this.#announcementKey = delta.announcementKey;
    const { isHeld, holdRenewal: renewal, testedNodes } = delta;
    this.#hold = isHeld ? { renewal, testedNodes } : undefined;
    this.#configVersion = delta.version;
    this.#dropUnnamedSets();
    return "applied";
  }

  /** Applies a peers delta. Peers beyond the limit are ignored. */
  applyPeers(delta: PeersDelta): DeltaResult {
    const result = checkDelta(delta, this.#peersVersion);
    if (result !== "applied") return result;
    if (delta.base === undefined) this.#peers.clear();
    for (const nodeId of delta.removed) this.#peers.delete(nodeId);
    for (const peer of delta.peers) {
      const isNew = !this.#peers.has(peer.nodeId);
      if (isNew && this.#peers.size >= controlLimits.maxPeers) continue;
      this.#peers.set(peer.nodeId, peer);
    }
    this.#peersVersion = delta.version;
    return "applied";
  }

  /** Forgets the versions, so that the next stream gets full snapshots. The content is retained. */
  forgetVersions(): void {
    this.#configVersion = undefined;
    this.#peersVersion = undefined;
  }

  /** The configuration as a full snapshot. Undefined before the first delta. */
  configSnapshot(): ConfigDelta | undefined {
    if (this.#configVersion === undefined) return undefined;
    return create(ConfigDeltaSchema, {
      version: this.#configVersion,
      resources: this.resources().slice(),
      trustBundle: { pem: this.#trustBundle },
      announcementKey: this.#announcementKey,
    });
  }

  /** The peers as a full snapshot. Undefined before the first delta. */
  peersSnapshot(): PeersDelta | undefined {
    if (this.#peersVersion === undefined) return undefined;
    return create(PeersDeltaSchema, { version: this.#peersVersion, peers: this.peers().slice() });
  }

  #dropUnnamedSets(): void {
    const named = new Set(this.resources().map(({ descriptorSet }) => descriptorSet));
    for (const hash of [...this.#sets.keys()]) if (!named.has(hash)) this.#sets.delete(hash);
  }
}

/** Whether two versions have the same number and the same digest. */
export function sameVersion(a: Version | undefined, b: Version | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.number === b.number &&
    a.digest.length === b.digest.length &&
    a.digest.every((byte, index) => byte === b.digest[index])
  );
}

function checkDelta(
  delta: { readonly base?: Version | undefined; readonly version?: Version | undefined },
  cached: Version | undefined,
): DeltaResult {
  if (delta.version === undefined) return "gap";
  if (cached !== undefined && delta.version.number <= cached.number) return "stale";
  return delta.base === undefined || sameVersion(delta.base, cached) ? "applied" : "gap";
}
