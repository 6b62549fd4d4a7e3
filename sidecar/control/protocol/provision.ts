/**
 * From the operator's words to what is in force. Three things must have come before a node can be
 * configured: who it is, a certificate, and the bundle that others are checked by; in which order
 * they come does not matter. What is handed out is remembered, so that nothing is twice.
 */
import { create } from "@bufbuild/protobuf";
import {
  type Acknowledgement,
  AcknowledgementSchema,
  type Certificate,
  type ConfigDelta,
  type PeersDelta,
  type ResourceVersion,
  type Version,
  type AcknowledgedResource,
  AcknowledgedResourceSchema,
  Applied,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type {
  ConfigOutcome,
  ControlEffect,
  ControlIdentity,
  ResourceKind,
} from "./control-events.ts";
import { durationToMs } from "../../../runtime/pure/duration-message.ts";
import { HeldConfig, sameVersion, type StoredConfig, type Taken } from "./held-config.ts";
import type { TierState, TierRefusal } from "../../sessions/tier-state.ts";

/** What became of a delta, and what follows from it. */
export interface TakenDelta {
  readonly taken: Taken;
  readonly effects: readonly ControlEffect[];
}

/** What one sidecar was told, handed out and took over. */
export class Provision {
  readonly held: HeldConfig;
  #identity: ControlIdentity | undefined;
  /** Came before the bundle that it needs beside it. */
  #certificate: Certificate | undefined;
  /** Certificate and bundle are in use, so that a configuration can be. */
  #proven = false;
  /** The version handed out last, to be taken over. */
  #given: Version | undefined;
  #outcome: ConfigOutcome | undefined;
  #tiers: readonly TierState[] = [];

  constructor(stored: StoredConfig, identity: ControlIdentity | undefined) {
    this.held = new HeldConfig(stored);
    this.#identity = identity;
  }

  /** Undefined before the first Welcome, of this start or an earlier one. */
  get identity(): ControlIdentity | undefined {
    return this.#identity;
  }

  /** What the operator is told of the configuration that was taken over last. */
  acknowledgement(): Acknowledgement | undefined {
    const outcome = this.#outcome;
    if (outcome === undefined) return undefined;
    const resources = acknowledgedWith(outcome, this.#tiers);
    return create(AcknowledgementSchema, { configVersion: outcome.version, resources });
  }

  /** @returns false when the operator takes this sidecar for another; nothing changed then. */
  identify({ clusterId, namespace, nodeId }: ControlIdentity): boolean {
    const known = this.#identity;
    const same =
      known === undefined ||
      (known.clusterId === clusterId && known.namespace === namespace && known.nodeId === nodeId);
    if (same) this.#identity = { clusterId, namespace, nodeId };
    return same;
  }

  /** Uses the certificate that was kept, if the bundle was too. */
  useKept(renewInMs: number): ControlEffect[] {
    return this.held.trustBundle === "" ? [] : this.#use(undefined, renewInMs);
  }

  takeConfig(delta: ConfigDelta): TakenDelta {
    const bundleBefore = this.held.trustBundle;
    const taken = this.held.takeConfig(delta);
    if (taken !== "taken") return { taken, effects: [] };
    const bundleChanged = this.held.trustBundle !== bundleBefore;
    if (this.#certificate === undefined && this.#proven && bundleChanged) {
      return { taken, effects: this.#use(undefined, undefined) };
    }
    return { taken, effects: this.#useCertificate() };
  }

  takePeers(delta: PeersDelta): TakenDelta {
    const taken = this.held.takePeers(delta);
    if (taken !== "taken") return { taken, effects: [] };
    const store: ControlEffect = { type: "store", what: "peers" };
    const isGiven = this.#given !== undefined;
    return { taken, effects: isGiven ? [store, this.#peers()] : [store] };
  }

  takeCertificate(certificate: Certificate): ControlEffect[] {
    this.#certificate = certificate;
    return this.#useCertificate();
  }

  /** The last `useCertificate` was carried out. */
  certificateUsed(): void {
    this.#proven = true;
  }

  /** The last `configure` was carried out. */
  configured(outcome: ConfigOutcome): void {
    this.#outcome = outcome;
    this.#tiers = outcome.tiers;
  }

  /** @returns whether there is something new to acknowledge. */
  tiersSeen(tiers: readonly TierState[]): boolean {
    const before = verdictsOf(this.#tiers);
    this.#tiers = tiers;
    return this.#outcome !== undefined && verdictsOf(tiers) !== before;
  }

  /** Hands out what is held and was not handed out yet. */
  give(): ControlEffect[] {
    const version = this.held.configVersion;
    const identity = this.#identity;
    if (!this.#proven || version === undefined || identity === undefined) return [];
    if (sameVersion(version, this.#given)) return [];
    const isFirst = this.#given === undefined;
    this.#given = version;
    const { announcementKey } = this.held;
    const configure: ControlEffect = {
      type: "configure",
      config: {
        version,
        identity,
        resources: this.held.resources(),
        descriptorSets: this.held.descriptorSets(),
        announcementKey,
      },
    };
    return isFirst ? [configure, this.#peers()] : [configure];
  }

  /** The object behind a name, and its generation that is in force. */
  inForce(kind: ResourceKind, name: string): ResourceVersion | undefined {
    return this.#outcome?.inForce.find((each) => each.kind === kind && each.name === name)
      ?.resource;
  }

  /** Name of the capability of a uid; undefined when none in force has it. */
  capabilityOf(uid: string): string | undefined {
    return this.#outcome?.inForce.find(
      ({ kind, resource }) => kind === "Capability" && resource.uid === uid,
    )?.name;
  }

  #peers(): ControlEffect {
    return { type: "peers", peers: this.held.peers() };
  }

  /** A certificate is of use only beside the bundle that others are checked by. */
  #useCertificate(): ControlEffect[] {
    const certificate = this.#certificate;
    if (certificate === undefined || this.held.trustBundle === "") return [];
    this.#certificate = undefined;
    return this.#use(certificate.certificatePem, durationToMs(certificate.renewAfter) ?? 0);
  }

  #use(certificatePem: string | undefined, renewAfterMs: number | undefined): ControlEffect[] {
    const identity = this.#identity;
    if (identity === undefined) return [];
    const trustBundlePem = this.held.trustBundle;
    return [{ type: "useCertificate", identity, certificatePem, trustBundlePem, renewAfterMs }];
  }
}

/** Without the reason's words: numbers in them change with each try. */
function verdictsOf(tiers: readonly TierState[]): string {
  return JSON.stringify(tiers.map(({ name, refused }) => [name, refused?.code]));
}

const appliedOf: Readonly<Record<TierRefusal["code"], Applied>> = {
  VOLUME_TOO_SMALL: Applied.VOLUME_TOO_SMALL,
  RESTART_NEEDED: Applied.RESTART_NEEDED,
  REFUSED: Applied.REFUSED,
};

/** Longest reason that is told. */
const maxMessageLength = 1_024;

/**
 * Each resource of a configuration, and whether it is in force.
 * @param tiers what is known of them now; a tier whose table is being made is told of later.
 */
export function acknowledgedWith(
  { acknowledged, inForce }: Pick<ConfigOutcome, "acknowledged" | "inForce">,
  tiers: readonly TierState[],
): AcknowledgedResource[] {
  const names = new Map(
    inForce.flatMap(({ kind, name, resource }) =>
      kind === "SessionTier" ? [[resource.uid, name] as const] : [],
    ),
  );
  return acknowledged.flatMap((it) => {
    const name = names.get(it.resource?.uid ?? "");
    // One that was refused as it stands asked for no table.
    if (name === undefined || it.applied !== Applied.IN_FORCE) return [it];
    const state = tiers.find((tier) => tier.name === name);
    if (state === undefined) return [];
    if (state.refused === undefined) return [it];
    const { code, message } = state.refused;
    const told = { applied: appliedOf[code], message: message.slice(0, maxMessageLength) };
    return [create(AcknowledgedResourceSchema, { ...it, ...told })];
  });
}
