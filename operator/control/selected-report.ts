/** Takes out of what a sidecar tells whatever does not select its pod, or is not used. */
import { create } from "@bufbuild/protobuf";
import {
  type AcknowledgedResource,
  type Acknowledgement,
  CapabilityReportSchema,
  DemandReportSchema,
  type QuiesceConfirmation,
  type QuiescedCapability,
  type Report,
  ReportSchema,
  type ResourceVersion,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Desired } from "./desired-resource.ts";
import type { BoundedAssignment } from "./pod-assignment.ts";

/** What is kept, and the uids of what is not. */
export interface Selected<T> {
  readonly kept: T;
  readonly refusedUids: readonly string[];
}

type Resources = BoundedAssignment["resources"];

interface Reported {
  readonly resource?: ResourceVersion | undefined;
}

/** What the operator uses of a report: it keeps one of each sidecar. */
export function usedReport(report: Report): Report {
  const { multicast, peerAddress, draining, tiers, lostNodes, missingNodes } = report;
  const known = new Map<string, string>();
  // Queues of one node have providers in common: one copy of each id.
  const shared = (nodeIds: readonly string[]): string[] =>
    nodeIds.map((it) => {
      const first = known.get(it) ?? it;
      known.set(first, first);
      return first;
    });
  const demands = report.demands.map(
    ({ resource, counts, blockedItems, oldestReady, connectedProviders, copy, ...more }) =>
      create(DemandReportSchema, {
        resource,
        counts,
        blockedItems,
        oldestReady,
        copy,
        unsavedItems: more.unsavedItems,
        isOnDisk: more.isOnDisk,
        takenOver: more.takenOver,
        connectedProviders: shared(connectedProviders),
      }),
  );
  const capabilities = report.capabilities.map(
    ({ resource, running, joinedNodes, quiesced, notDelivering }) =>
      create(CapabilityReportSchema, {
        ...{ resource, running, quiesced, notDelivering },
        joinedNodes: shared(joinedNodes),
      }),
  );
  return create(ReportSchema, {
    ...{ demands, capabilities, tiers, draining, multicast, peerAddress, lostNodes, missingNodes },
  });
}

/** A demand may report a Demand's uid only, and so on. */
export function selectReport(report: Report, resources: Resources): Selected<Report> {
  const refusedUids: string[] = [];
  const only = <T extends Reported>(kind: Desired["kind"], all: readonly T[]): T[] =>
    all.filter(({ resource }) => {
      const uid = resource?.uid ?? "";
      const isSelected = resources.get(uid)?.kind === kind;
      if (!isSelected) refusedUids.push(uid);
      return isSelected;
    });
  const kept = {
    ...report,
    demands: only("Demand", report.demands),
    capabilities: only("Capability", report.capabilities),
    tiers: only("SessionTier", report.tiers),
  };
  return { kept: refusedUids.length === 0 ? report : kept, refusedUids };
}

/** By uid; of two entries for one resource the later counts. */
export function selectAcknowledged(
  { resources: acknowledged }: Acknowledgement,
  resources: Resources,
): Selected<ReadonlyMap<string, AcknowledgedResource>> {
  const kept = new Map<string, AcknowledgedResource>();
  const refusedUids: string[] = [];
  for (const it of acknowledged) {
    const uid = it.resource?.uid ?? "";
    if (resources.has(uid)) kept.set(uid, it);
    else refusedUids.push(uid);
  }
  return { kept, refusedUids };
}

/** By uid: only what was asked to be quiet. */
export function selectQuiesced(
  { capabilities }: QuiesceConfirmation,
  asked: ReadonlySet<string>,
): ReadonlyMap<string, QuiescedCapability> {
  const kept = capabilities.filter(({ uid }) => asked.has(uid));
  return new Map(kept.map((it) => [it.uid, it]));
}
