/** What the status and the events of a Demand say about its replicated queue. */
import type { ItemLoss, StoredTerm } from "../../resources/index.ts";
import type { TermDecision } from "../../runtime/pure/queue-term.ts";
import { type ConditionValue, formatTime } from "./conditions.ts";
import type { ObservedTerm, QueueReport, SelectedPod } from "./observed.ts";
import type { ReconcileEvent } from "./outcome.ts";
import { isFresh } from "./survey.ts";

export interface ReplicatedQueue {
  /** The primary, once it has reported in this role. Only its counts mean anything. */
  readonly primary: SelectedPod<QueueReport> | undefined;
  /** Why nothing can be added or done. */
  readonly outage: ConditionValue | undefined;
  readonly redundant: ConditionValue;
}

/** @param pods include those that are being deleted, because the primary may be one of them. */
export function replicatedQueueOf(
  observed: ObservedTerm,
  pods: readonly SelectedPod<QueueReport>[],
  nowMs: number,
): ReplicatedQueue {
  const { term, ended, eligiblePods } = observed;
  const selected = pods.find(({ pod }) => pod.uid === term?.primary.uid);
  const report = ended.includes("primary") ? undefined : selected?.report;
  if (term === undefined || report === undefined || !isFresh(report, nowMs)) {
    const missing = eligiblePods === 0 ? noEligiblePod : noPrimary;
    const outage = observed.awaitsSelector === true ? notSelected : missing;
    return { primary: undefined, outage, redundant: outage };
  }
  const role = report.part?.primary;
  const primary = (role?.term ?? 0) >= term.primarySince ? selected : undefined;
  const redundant = (): ConditionValue => {
    if (term.backup === undefined) return eligiblePods < 2 ? noSecondPod : noBackupYet;
    if (!report.connected) return primarySilent;
    const isConfirmed = role?.term === term.number && role.isRedundant;
    if (!isConfirmed || ended.includes("backup")) return notConfirming;
    return observed.sharesNode ? onSameNode : confirmed;
  };
  return { primary, outage: undefined, redundant: redundant() };
}

const noEligiblePod: ConditionValue = {
  status: "False",
  reason: "NoEligiblePod",
  message:
    "No pod runs that may keep the queue, so adds fail. Pods of Jobs never keep it. Start other pods, or use queue.dedicated.",
};

const noPrimary: ConditionValue = {
  status: "False",
  reason: "NoPrimary",
  message:
    "The queue has no primary that reports, so adds may wait. If it stays like this, look at the pods in status.term.",
};

const notSelected: ConditionValue = {
  status: "False",
  reason: "NoPrimary",
  message:
    "The queue waits, because the selector no longer matches the pods in status.term. Restore the selector or their labels within 10 minutes of the change, and it continues. After that, or when these pods have ended, its items are lost and a new queue begins.",
};

const noSecondPod: ConditionValue = {
  status: "False",
  reason: "PrimaryAlone",
  message:
    "No other pod runs that may keep the queue. Start a second one that is not part of a Job.",
};

const noBackupYet: ConditionValue = {
  status: "False",
  reason: "PrimaryAlone",
  message:
    "No other pod has a complete replica yet. If it stays like this, check that the pods reach each other and have free memory.",
};

const primarySilent: ConditionValue = {
  status: "Unknown",
  reason: "ReportsStale",
  message: "The primary is not connected to the operator.",
};

const notConfirming: ConditionValue = {
  status: "False",
  reason: "BackupNotConfirming",
  message: "The primary does not report that the backup in status.term confirms its changes.",
};

const onSameNode: ConditionValue = {
  status: "False",
  reason: "BackupOnSameNode",
  message:
    "The backup is on the primary's node. The primary is moving it to a pod on another node.",
};

const confirmed: ConditionValue = {
  status: "True",
  reason: "AsExpected",
  message: "The backup confirms every change, and takes over if the primary is lost.",
};

/** The change from one stored term to the next. */
interface TermChange {
  readonly before: StoredTerm | undefined;
  readonly after: StoredTerm;
  readonly cause: TermDecision["cause"];
  /** The primary's last report had no unfinished items. */
  readonly wasEmpty: boolean;
}

/** A planned change of places, and a new backup, cause no event. */
export function termEvents({ before, after, cause, wasEmpty }: TermChange): ReconcileEvent[] {
  const former = before === undefined ? "The primary" : `The primary ${before.primary.pod}`;
  const next = `Pod ${after.primary.pod}`;
  if (cause === "empty" || cause === "oldReplica") {
    const how = cause === "empty" ? "an empty queue" : "an older replica, without the last changes";
    const what = wasEmpty ? " No item was unfinished, as last reported." : "";
    const note = `${former} has ended, and no backup was left. ${next} continues with ${how}.${what}`;
    return [{ type: wasEmpty ? "Normal" : "Warning", reason: "QueueLost", note }];
  }
  if (before === undefined || before.primarySince === after.primarySince) return [];
  if (after.backup?.uid === before.primary.uid) return [];
  const note = `${former} has ended or does not respond. ${next} continues the queue with all items.`;
  return [{ type: "Warning", reason: "Failover", note }];
}

/** The record of the items that were lost with the members of a term. */
export function lossOfTerm(
  { primary }: StoredTerm,
  { items, hasOldReplica }: { readonly items: number; readonly hasOldReplica: boolean },
  nowMs: number,
): ItemLoss {
  const start = `${primary.uid}/${primary.incarnation}`;
  const cause = hasOldReplica ? "OldReplica" : "PairEnded";
  return { pod: primary.pod, start, cause, items, time: formatTime(nowMs) };
}
