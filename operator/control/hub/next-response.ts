/** Builds the next message that a sidecar is sent. */
import { create } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import {
  ConfigDeltaSchema,
  type Peer,
  PeersDeltaSchema,
  QuiesceSchema,
  type TermNotice,
  TrustBundleSchema,
  WelcomeSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type DescriptorSet,
  DescriptorSetSchema,
} from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { type ConfigPart, type Hold, holdKey } from "../config/config-part.ts";
import type { Delta } from "../config/delta-tracker.ts";
import type { ResolvedHubOptions } from "./hub-options.ts";
import type { PodRecord } from "./pod-record.ts";
import type { ResponseKind, Attachment } from "./attachment.ts";
import type { SnapshotHistory } from "../config/snapshot.ts";

/** The notices of one replicated queue. */
export interface Notices {
  /** The members of the term get this one. */
  readonly full: TermNotice;
  /** All other pods get this one. It stays the same object until it changes. */
  readonly brief: TermNotice;
}

/** The state from which responses are built. */
export interface ResponseSources {
  /** Undefined while the pod is not assigned. Only queued responses are sent then. */
  readonly record: PodRecord | undefined;
  readonly peers: SnapshotHistory<Peer> | undefined;
  /** By the uid of the Demand. */
  readonly notices: ReadonlyMap<string, Notices>;
  /** Whether this leader knows all peers in the namespace. */
  readonly isSettled: boolean;
  readonly nowMs: number;
}

/** The first message of a stream. */
export function welcome(
  { identity }: Attachment,
  options: ResolvedHubOptions,
  expiresInMs: number,
): ResponseKind {
  const value = create(WelcomeSchema, {
    clusterId: options.clusterId,
    namespace: identity.namespace,
    nodeId: identity.podUid,
    podName: identity.podName,
    kubeNode: identity.kubeNode,
    reportInterval: durationFromMs(options.reportIntervalMs),
    minReportInterval: durationFromMs(options.minReportIntervalMs),
    tokenExpiresIn: durationFromMs(Math.floor(expiresInMs)),
  });
  return { case: "welcome", value };
}

/**
 * Returns the next message and counts it as sent, or undefined if there is none. The order is:
 * queued responses, descriptor sets, the configuration delta that names them, peers, terms, and
 * the quiesce order.
 */
export function nextResponse(
  attachment: Attachment,
  sources: ResponseSources,
): ResponseKind | undefined {
  const queued = attachment.shift();
  if (queued !== undefined) return queued;
  const { record } = sources;
  if (record === undefined) return undefined;
  return (
    nextDescriptorSet(attachment, record) ??
    nextConfigDelta(attachment, record) ??
    nextPeersDelta(attachment, sources) ??
    nextNotice(attachment, record, sources) ??
    nextQuiesce(attachment, record, sources.nowMs)
  );
}

function nextDescriptorSet(attachment: Attachment, record: PodRecord): ResponseKind | undefined {
  for (const part of attachment.config.pending(record.config).changed) {
    const hash = descriptorSetOf(part);
    if (hash === undefined || attachment.descriptorSets.has(hash)) continue;
    attachment.descriptorSets.add(hash);
    const set = record.assignment.descriptorSetOf(hash);
    if (set === undefined) continue;
    const value: DescriptorSet = create(DescriptorSetSchema, set);
    return { case: "descriptorSet", value };
  }
  return undefined;
}

function descriptorSetOf(part: ConfigPart): string | undefined {
  const hash = part.type === "resource" ? part.resource.descriptorSet : "";
  return hash === "" ? undefined : hash;
}

function nextConfigDelta(attachment: Attachment, record: PodRecord): ResponseKind | undefined {
  const delta = attachment.config.next(record.config);
  if (delta === undefined) return undefined;
  dropUnnamedSets(attachment, record);
  // The sidecar may open a queue with this delta for which it has dropped the notice.
  attachment.sentNotices = undefined;
  return { case: "configDelta", value: configDelta(delta, record.assignment.hold) };
}

/**
 * With this delta the sidecar drops the sets that no resource names. If one is named again later,
 * it must be sent again.
 */
function dropUnnamedSets({ descriptorSets }: Attachment, { config }: PodRecord): void {
  const named = new Set<string | undefined>();
  for (const { value } of config.latest.parts.values()) named.add(descriptorSetOf(value));
  for (const hash of descriptorSets) if (!named.has(hash)) descriptorSets.delete(hash);
}

function configDelta({ base, version, changed, removed }: Delta<ConfigPart>, hold?: Hold) {
  const uids = removed.filter((key) => key !== holdKey);
  const delta = create(ConfigDeltaSchema, {
    version,
    removed: uids,
    isHeld: hold !== undefined,
    holdRenewal: hold?.renewal,
    testedNodes: hold?.testedNodes.slice(),
  });
  if (base !== undefined) delta.base = base;
  for (const part of changed) {
    if (part.type === "resource") delta.resources.push(part.resource);
    else if (part.type === "retained") delta.retained.push(part.uid);
    else if (part.type === "announcementKey") delta.announcementKey = part.key;
    else if (part.type === "trust") {
      delta.trustBundle = create(TrustBundleSchema, { pem: part.bundlePem });
    }
  }
  return delta;
}

function nextPeersDelta(
  attachment: Attachment,
  { peers, isSettled }: ResponseSources,
): ResponseKind | undefined {
  if (peers === undefined) return undefined;
  // A new leader does not know all peers yet, so the sidecar keeps its cached ones for now.
  const keepsCached = !isSettled && attachment.peers.hasUnknownVersion(peers);
  const delta = keepsCached ? attachment.peers.nextAdditions(peers) : attachment.peers.next(peers);
  if (delta === undefined) return undefined;
  const { base, version, changed, removed } = delta;
  const value = create(PeersDeltaSchema, {
    version,
    peers: [...changed],
    removed: [...removed],
    ...(base === undefined ? {} : { base }),
  });
  return { case: "peersDelta", value };
}

function nextNotice(
  attachment: Attachment,
  { assignment }: PodRecord,
  { notices }: ResponseSources,
): ResponseKind | undefined {
  for (const { uid } of assignment.demands) {
    const { full, brief } = notices.get(uid) ?? {};
    const members = [full?.term?.primary?.nodeId, full?.term?.backup?.nodeId];
    const value = members.includes(assignment.pod.uid) ? full : brief;
    if (value === undefined || attachment.sentNotices?.has(value) === true) continue;
    (attachment.sentNotices ??= new WeakSet()).add(value);
    return { case: "termNotice", value };
  }
  return undefined;
}

function nextQuiesce(
  attachment: Attachment,
  { quiesce }: PodRecord,
  nowMs: number,
): ResponseKind | undefined {
  if (quiesce === undefined || quiesce.sequence <= attachment.quiesceSequence) return undefined;
  attachment.quiesceSequence = quiesce.sequence;
  if (quiesce.untilMs <= nowMs) return undefined;
  const value = create(QuiesceSchema, {
    sequence: quiesce.sequence,
    capabilityUids: [...quiesce.uids],
    ttl: durationFromMs(Math.ceil(quiesce.untilMs - nowMs)),
  });
  return { case: "quiesce", value };
}
