/** Filters a sidecar's messages down to the fields in use and the resources that select its pod. */
import { create } from "@bufbuild/protobuf";
import {
  type AcknowledgedResource,
  type Acknowledgement,
  CapabilityReportSchema,
  type QuiesceConfirmation,
  type QuiescedCapability,
  type Report,
  ReportSchema,
  type ResourceVersion,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Desired } from "../config/desired-resource.ts";
import type { BoundedAssignment } from "../config/pod-assignment.ts";

/** The accepted part of a message, and the uids that were left out. */
export interface Selected<T> {
  readonly accepted: T;
  readonly refusedUids: readonly string[];
}

type Resources = BoundedAssignment["resources"];

interface Reported {
  readonly resource?: ResourceVersion | undefined;
}

/** Drops the fields that the operator does not use, because it stores one report per sidecar. */
export function usedReport(report: Report): Report {
  const { multicast, peerAddress, draining, isReleased, tiers } = report;
  const interned = new Map<string, string>();
  // The queues of one node share workers, so each id is interned.
  const shared = (nodeIds: readonly string[]): string[] =>
    nodeIds.map((it) => {
      const first = interned.get(it) ?? it;
      interned.set(first, first);
      return first;
    });
  const demands = report.demands.map((it) => ({
    ...it,
    connectedWorkers: shared(it.connectedWorkers),
  }));
  const capabilities = report.capabilities.map(
    ({ resource, running, joinedNodes, quiesced, notDelivering }) =>
      create(CapabilityReportSchema, {
        resource,
        running,
        quiesced,
        notDelivering,
        joinedNodes: shared(joinedNodes),
      }),
  );
  return create(ReportSchema, {
    demands,
    capabilities,
    tiers,
    draining,
    isReleased,
    multicast,
    peerAddress,
    unreachableNodes: shared(report.unreachableNodes),
    connectedNodes: shared(report.connectedNodes),
  });
}

/** Accepts an entry only if its uid selects the pod and is a resource of the entry's kind. */
export function selectReport(report: Report, resources: Resources): Selected<Report> {
  const refusedUids: string[] = [];
  const only = <T extends Reported>(kind: Desired["kind"], all: readonly T[]): T[] =>
    all.filter(({ resource }) => {
      const uid = resource?.uid ?? "";
      const isSelected = resources.get(uid)?.kind === kind;
      if (!isSelected) refusedUids.push(uid);
      return isSelected;
    });
  const accepted = {
    ...report,
    demands: only("Demand", report.demands),
    capabilities: only("Capability", report.capabilities),
    tiers: only("SessionTier", report.tiers),
  };
  return { accepted: refusedUids.length === 0 ? report : accepted, refusedUids };
}

/** Indexes the accepted entries by uid. If a resource appears twice, the later entry wins. */
export function selectAcknowledged(
  { resources: acknowledged }: Acknowledgement,
  resources: Resources,
): Selected<ReadonlyMap<string, AcknowledgedResource>> {
  const accepted = new Map<string, AcknowledgedResource>();
  const refusedUids: string[] = [];
  for (const it of acknowledged) {
    const uid = it.resource?.uid ?? "";
    if (resources.has(uid)) accepted.set(uid, it);
    else refusedUids.push(uid);
  }
  return { accepted, refusedUids };
}

/** Indexes the confirmations by uid, leaving out capabilities that were not in the order. */
export function selectQuiesced(
  { capabilities }: QuiesceConfirmation,
  ordered: ReadonlySet<string>,
): ReadonlyMap<string, QuiescedCapability> {
  const accepted = capabilities.filter(({ uid }) => ordered.has(uid));
  return new Map(accepted.map((it) => [it.uid, it]));
}
