/** Converts messages of the control stream to the reports of `operator/reconcile`. */
import { create } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import {
  type AcknowledgedResource,
  Applied,
  type QueueReport as QueueMessage,
  MulticastFinding,
  type Report,
  type TierReport,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { JobCountsSchema } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type {
  Acknowledged,
  FrontReport,
  MulticastReport,
  ObservedMember,
  PoolReport,
  QueueReport,
  SidecarReport,
} from "../../reconcile/index.ts";
import type { SidecarState } from "../ports.ts";
import { backlogOf, type PodState, primaryReportsOf } from "./reported.ts";

/** Which resource a report is about, and the clocks to convert its times. */
export interface ReportContext {
  /** The resource's `metadata.uid`. */
  readonly uid: string;
  /** Converts a time of the monotonic clock to Unix time when added to it. */
  readonly originMs: number;
  /** The Capabilities that select the pod. The pod is quiesced only if all of them are. */
  readonly capabilityUids: readonly string[];
  /** On the monotonic clock. */
  readonly nowMs: number;
}

/** Whether a sidecar has contacted this leader. */
export function hasReported({ attached, report, acknowledged }: SidecarState): boolean {
  return attached || report !== undefined || acknowledged !== undefined;
}

/** A sidecar's report about its queue of a Demand. */
export function queueReport(
  state: SidecarState,
  context: ReportContext,
  desiredProviders: number,
): SidecarReport<QueueReport> {
  const report = state.report?.demands.find(({ resource }) => resource?.uid === context.uid);
  const part = report && queueOf(report, desiredProviders, Number(state.incarnation ?? 0));
  return { ...commonFields(state, context), ...(part === undefined ? {} : { part }) };
}

/** The pod of a member of a Demand's term, with what its sidecar has last reported. */
export function observedMember(
  role: ObservedMember["role"],
  { cached, state }: PodState,
  demandUid: string,
): ObservedMember {
  const queues = primaryReportsOf(state);
  return {
    role,
    pod: cached.metadata.name,
    node: cached.spec?.nodeName ?? "",
    isLost: cached.isOnLostNode === true && state?.attached !== true,
    graceSeconds: cached.spec?.terminationGracePeriodSeconds ?? 30,
    jobs: queues.find(({ resource }) => resource?.uid === demandUid)?.unsavedJobs,
    cpuMillicores: cached.cpuMillicores ?? 0,
    backlog: backlogOf(queues),
  };
}

/** A sidecar's report about a Capability. */
export function poolReport(state: SidecarState, context: ReportContext): SidecarReport<PoolReport> {
  const report = state.report?.capabilities.find(({ resource }) => resource?.uid === context.uid);
  if (report === undefined) return commonFields(state, context);
  const notDelivering = whyNotDelivering(state, context.uid);
  const part = { connections: report.joinedNodes.length, running: report.running, notDelivering };
  return { ...commonFields(state, context), part };
}

/**
 * Why a Capability's application accepts no jobs, although it has joined queues and was not asked
 * to stop. Undefined if it accepts them, or if that is not known.
 */
export function whyNotDelivering({ report }: SidecarState, uid: string): string | undefined {
  const found = report?.capabilities.find(({ resource }) => resource?.uid === uid);
  if (report === undefined || found === undefined) return undefined;
  const { joinedNodes, quiesced, notDelivering } = found;
  const isExpected = joinedNodes.length > 0 && !quiesced && !report.draining;
  return isExpected && notDelivering !== "" ? notDelivering : undefined;
}

/** A sidecar's report about its table of a SessionTier. */
export function frontReport(
  state: SidecarState,
  context: ReportContext,
): SidecarReport<FrontReport> {
  const report = state.report?.tiers.find(({ resource }) => resource?.uid === context.uid);
  return {
    ...commonFields(state, context),
    ...(report === undefined ? {} : { part: frontOf(report) }),
  };
}

function queueOf(report: QueueMessage, desiredProviders: number, incarnation: number): QueueReport {
  const { counts, oldestReady, connectedWorkers, primaryTerm, isRedundant, lostQueue } = report;
  return {
    jobs: counts ?? create(JobCountsSchema),
    blockedJobs: report.blockedJobs,
    ...(report.isPausedByCall && { isPausedByCall: true }),
    ...(report.isUncounted && { isUncounted: true }),
    workers: connectedWorkers,
    ...(primaryTerm > 0n && { primary: { term: Number(primaryTerm), isRedundant } }),
    ...((report.databaseProblem || report.databaseQueueId > 0n) && {
      database: {
        problem: report.databaseProblem || undefined,
        queueId: Number(report.databaseQueueId),
      },
    }),
    ...(lostQueue && {
      lostQueue: {
        incarnation,
        jobs: lostQueue.jobs,
        deadJobs: lostQueue.deadJobs,
        atMs: Date.parse(lostQueue.time),
        ...(lostQueue.isInDatabase && { isInDatabase: true }),
      },
    }),
    deficit: Math.max(0, desiredProviders - connectedWorkers.length),
    ...(oldestReady === undefined ? {} : { oldestReadyMs: durationMs(oldestReady) }),
  };
}

function frontOf(report: TierReport): FrontReport {
  const { entries, capacity, hits, misses, evictions, syncedEpoch } = report;
  return {
    entries: Number(entries),
    capacity: Number(capacity),
    hits: Number(hits),
    misses: Number(misses),
    evictions: Number(evictions),
    syncedEpoch: Number(syncedEpoch),
    ...(report.isUnavailable && { isUnavailable: true }),
    ...(report.hasLostWrites && { hasLostWrites: true }),
    ...(report.unknownFormat !== "" && { unknownFormat: report.unknownFormat }),
    ...(report.isOverloaded && { isOverloaded: true }),
    ...(report.diskProblem !== "" && { diskProblem: report.diskProblem }),
    ...(report.evictionPolicy !== "" && { evictionPolicy: report.evictionPolicy }),
  };
}

function commonFields(
  state: SidecarState,
  { uid, originMs, capabilityUids, nowMs }: ReportContext,
) {
  const { attached, sinceMs, reportedAtMs } = state;
  const acknowledged = acknowledgedOf(state.acknowledged?.get(uid));
  const heard = multicastOf(state.report);
  const quiesced = isQuiesced(state, capabilityUids);
  // A confirmation always refers to the current order, so it counts as received now.
  const receivedAtMs = attached ? (quiesced ? nowMs : Math.max(sinceMs, reportedAtMs)) : sinceMs;
  return {
    receivedAtMs: receivedAtMs + originMs,
    connected: attached,
    quiesced,
    ...(heard === undefined ? {} : { multicast: heard }),
    ...(acknowledged === undefined ? {} : { acknowledged }),
  };
}

function isQuiesced({ quiesced }: SidecarState, capabilityUids: readonly string[]): boolean {
  if (capabilityUids.length === 0) return false;
  return capabilityUids.every((uid) => quiesced.get(uid)?.idle === true);
}

function acknowledgedOf(it: AcknowledgedResource | undefined): Acknowledged | undefined {
  if (it?.resource === undefined) return undefined;
  const refusal = refusalOf(it);
  const blocker = blockers.get(it.applied);
  return {
    generation: Number(it.resource.generation),
    ...(refusal === undefined ? {} : { refusal }),
    ...(blocker === undefined ? {} : { blocker }),
  };
}

const blockers: ReadonlyMap<Applied, NonNullable<Acknowledged["blocker"]>> = new Map([
  [Applied.VOLUME_TOO_SMALL, "VolumeTooSmall"],
  [Applied.RESTART_NEEDED, "RestartNeeded"],
]);

function refusalOf({ applied, message }: AcknowledgedResource): string | undefined {
  if (applied === Applied.ACTIVE) return undefined;
  if (message !== "") return message;
  return applied === Applied.RESTART_NEEDED
    ? "this needs a restart of the sidecar"
    : "the sidecar does not use it, and gave no reason";
}

const findings: ReadonlyMap<MulticastFinding, MulticastReport["finding"]> = new Map([
  [MulticastFinding.DISABLED, "off"],
  [MulticastFinding.NO_INTERFACE, "noInterface"],
  [MulticastFinding.NONE_HEARD, "none"],
  [MulticastFinding.ONLY_SAME_NODE, "sameNode"],
  [MulticastFinding.SOME_HEARD, "some"],
  [MulticastFinding.ALL_HEARD, "all"],
]);

function multicastOf(report: Report | undefined): MulticastReport | undefined {
  if (report?.multicast === undefined) return undefined;
  const { heard, known } = report.multicast;
  const finding = findings.get(report.multicast.finding);
  return finding === undefined ? undefined : { finding, heard, known };
}
