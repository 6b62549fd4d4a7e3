/** Reconciles a SessionTier: the pods that serve it, and the sessions in their tables. */
import {
  formatWriteLoss,
  evictionClause,
  overloadClause,
  maxSum,
  type SessionTier,
  type SessionTierStatus,
} from "../../../resources/index.ts";
import { acceptance } from "../accepted.ts";
import type { ConditionValue } from "../conditions.ts";
import { withSessionLoss } from "../losses.ts";
import type { FrontReport, Observed } from "../observed.ts";
import { effectiveMembers, replicationFactor } from "./places.ts";
import { missingPods, redundancy } from "./redundancy.ts";
import { initialRing, isChanging, recordedPlaces, type ReliefPod, type Ring } from "./ring.ts";
import { createReconciler } from "../served.ts";
import {
  asExpected,
  authorityReplaced,
  notApplied,
  rollingOut,
  sidecarsMissing,
} from "../sidecar-conditions.ts";
import type { Move } from "./spreading.ts";
import { type StuckPods, syncedEpochOf } from "./stuck-relief-pods.ts";
import type { Survey } from "../survey.ts";

export interface ObservedTier extends Observed<FrontReport> {
  /** Absent if the tier is not shared. */
  readonly reliefPods?: readonly ReliefPod[];
  /** Absent if it is not shared, and until the relief pods are created. */
  readonly ring?: Ring;
  /** Absent if it is not shared. */
  readonly stuck?: StuckPods | undefined;
  /** Present if the operator has stopped moving relief pods apart. */
  readonly failedMove?: Move | undefined;
  /** The relief pods store the sessions in the user's Valkey. @default false */
  readonly usesValkey?: boolean;
  /** Absent without `relay`. */
  readonly relays?: ObservedRelays | undefined;
}

/** The numbers of a tier's relay pods. Those that are being deleted are not counted. */
export interface ObservedRelays {
  readonly desired: number;
  readonly active: number;
  readonly ready: number;
  /** Their label selector, as a string. */
  readonly selector: string;
}

type Counts = Omit<SessionTierStatus, "conditions" | "observedGeneration">;

export const reconcileTier = createReconciler<
  "SessionTier",
  SessionTier,
  FrontReport,
  Counts,
  SessionTierStatus,
  ObservedTier
>({
  accept: acceptance,
  countsOf,
  computeConditions: (surveyed, { refusal, read, observed }) => {
    const { reliefPods, ring, stuck, relays, usesValkey = false } = observed;
    const unapplied = notApplied(surveyed, read.ok ? read.resource.spec.front.selector : {});
    const members = {
      reliefPods: reliefPods ?? [],
      ring: ring ?? initialRing,
      isLeaderNew: surveyed.settlesAfterMs > 0,
    };
    const missing = missingPods(members, usesValkey);
    // New sessions are refused only if two of their owners are full.
    const full = (reliefPods ?? []).filter(isFull).length >= 2 ? storageFull : undefined;
    const served = reliefPods === undefined && surveyed.applied.length > 1 ? notShared : serving;
    const replaced = oldCaOf(surveyed, reliefPods, read.ok ? read.resource.spec.relief : {});
    const outage = unapplied ?? missing.ready ?? reliefUnreachable(surveyed);
    return {
      Ready: refusal ?? (outage && { ...outage, ...replaced }) ?? served,
      Progressing: membershipChange(ring) ?? rollingOut(surveyed),
      Degraded:
        stuck?.degraded ??
        (replaced && { status: "True", ...replaced }) ??
        sidecarsMissing(surveyed) ??
        full ??
        missing.degraded ??
        relaysMissing(relays) ??
        writesLost(reliefPods ?? []) ??
        overloaded(reliefPods ?? []) ??
        diskUnhealthy(reliefPods ?? []) ??
        storeMayEvict(reliefPods ?? []) ??
        asExpected,
      ...(reliefPods !== undefined &&
        !usesValkey && { Redundant: redundancy(members, observed.failedMove) }),
    };
  },
  statusOf: (counts, frame) => ({ ...counts, ...frame }),
  withLosses: (outcome, { reliefPods = [] }, before) =>
    withSessionLoss(outcome, inSyncOf(reliefPods), before),
});

/** Sums the reports of fresh sidecars. An unknown count is omitted rather than shown as zero. */
function countsOf(
  { active, fresh, applied }: Survey<FrontReport>,
  {
    observed: { reliefPods, ring, relays, usesValkey = false },
  }: { readonly observed: ObservedTier },
): Counts {
  const tables = fresh.flatMap(({ report }) => report?.part ?? []);
  const pods = {
    selectedPods: active.length,
    fronts: applied.length,
    ...(reliefPods && { reliefPodsInSync: reliefPods.filter(isInSync).length }),
    ...(relays && {
      relays: relays.active,
      readyRelays: relays.ready,
      relaySelector: relays.selector,
    }),
  };
  if (tables.length === 0 && active.length > 0) return pods;
  const sum = (of: "entries" | "capacity" | "hits" | "misses" | "evictions"): number =>
    Math.min(
      maxSum,
      tables.reduce((total, table) => total + table[of], 0),
    );
  // With relief pods, the tables are only caches, so their entries are not counted.
  return {
    ...pods,
    ...(reliefPods === undefined
      ? { entries: sum("entries"), capacity: sum("capacity") }
      : storedTotals(usesValkey ? [] : reliefPods, ring)),
    hits: sum("hits"),
    misses: sum("misses"),
    evictions: sum("evictions"),
  };
}

/** The totals of a tier, from the mean of its relief pods. Each session is on three of them. */
function storedTotals(
  reliefPods: readonly ReliefPod[],
  ring = initialRing,
): Pick<Counts, "entries" | "capacity"> {
  const known = reliefPods.flatMap((it) => (isInSync(it) ? (it.stored ?? []) : []));
  if (known.length === 0) return {};
  const shareOf = (of: "entries" | "capacity", pods: number): number => {
    const mean = known.reduce((sum, stored) => sum + stored[of], 0) / known.length;
    return Math.min(maxSum, Math.round((mean * pods) / replicationFactor));
  };
  // The capacity is estimated from the size of the stored sessions, so it is 0 without any.
  const capacity = shareOf("capacity", effectiveMembers(recordedPlaces(ring).current));
  return { entries: shareOf("entries", reliefPods.length), ...(capacity > 0 && { capacity }) };
}

/** The relief pods that report having all their sessions, and how many sessions that makes. */
function inSyncOf(reliefPods: readonly ReliefPod[]): SessionTierStatus["lastInSync"] {
  const reporting = reliefPods.map((it) => ({ ...it, isReady: syncedEpochOf(it) > 0 }));
  const { entries } = storedTotals(reporting);
  const starts = reporting.flatMap(({ isReady, start }) => (isReady ? (start ?? []) : []));
  return entries === undefined ? undefined : { entries, starts };
}

/** A pod can have all its sessions and still not be ready, if their partitions have no primary. */
function isInSync(reliefPod: ReliefPod): boolean {
  return reliefPod.isReady || syncedEpochOf(reliefPod) > 0;
}

/** `Progressing` while the membership of the ring changes. */
function membershipChange(ring: Ring | undefined): ConditionValue | undefined {
  if (ring !== undefined && ring.members === ring.next && isChanging(ring)) {
    const message =
      "Sessions are being copied, so that their replicas are on different nodes and zones.";
    return { status: "True", reason: "SessionsMove", message };
  }
  if (ring === undefined || ring.members === ring.pods) return undefined;
  const { members, next, pods } = ring;
  const message =
    members === next
      ? `${String(members)} of ${String(pods)} pods keep the sessions. The others are starting or stopping.`
      : `Sessions are being copied: ${String(next)} pods will keep them instead of ${String(members)}.`;
  return { status: "True", reason: "SessionsMove", message };
}

function isFull({ stored }: ReliefPod): boolean {
  return stored !== undefined && stored.entries > 0 && stored.entries >= stored.capacity;
}

const storageFull: ConditionValue = {
  status: "True",
  reason: "StorageFull",
  message:
    "The pods that keep the sessions are full, so nobody new can sign in. Raise spec.relief.expansion.memory, enlarge their disks, or lower spec.ttl.idle.",
};

/** The relief pods may be ready and still be of no use, as behind a NetworkPolicy. */
function reliefUnreachable({ applied }: Survey<FrontReport>): ConditionValue | undefined {
  if (applied.some(({ report }) => report.part?.isUnavailable !== true)) return undefined;
  const message =
    "No front gets responses from enough relief pods, so reads and writes fail with SESSIONS_AWAY. Check that the fronts can reach the relief pods and relay pods, and read the logs of their sidecars.";
  return { status: "False", reason: "ReliefUnreachable", message };
}

/** Names the fronts and relief pods that trust only a replaced CA, and what ends with them. */
function oldCaOf(
  { lost }: Survey<FrontReport>,
  reliefPods: readonly ReliefPod[] | undefined,
  relief: { readonly aging?: unknown; readonly valkey?: unknown } | undefined,
) {
  if (reliefPods === undefined) return authorityReplaced(lost, "Their sessions end with them.");
  const own = reliefPods.map(({ pod: name, restart }) => ({ pod: { name }, restart }));
  if (own.every(({ restart }) => restart === undefined)) return authorityReplaced(lost);
  const fate =
    (relief?.aging ?? relief?.valkey) === undefined
      ? "All sessions are lost then, so everybody must sign in again."
      : "The sessions stay, because they are not only in memory.";
  return authorityReplaced([...own, ...lost], `The relief pods must end together. ${fate}`);
}

function writesLost(reliefPods: readonly ReliefPod[]): ConditionValue | undefined {
  if (!reliefPods.some(({ stored }) => stored?.hasLostWrites)) return undefined;
  return { status: "True", reason: "WritesLost", message: formatWriteLoss("these sessions") };
}

function overloaded(reliefPods: readonly ReliefPod[]): ConditionValue | undefined {
  const pods = reliefPods.flatMap(({ pod, stored }) => (stored?.isOverloaded === true ? pod : []));
  if (pods.length === 0) return undefined;
  const message = `At ${pods.join(", ")}, ${overloadClause}.`;
  return { status: "True", reason: "Overloaded", message };
}

function diskUnhealthy(reliefPods: readonly ReliefPod[]): ConditionValue | undefined {
  const [problem] = reliefPods.flatMap(({ stored }) => stored?.diskProblem ?? []);
  if (problem === undefined) return undefined;
  const pods = reliefPods.flatMap(({ pod, stored }) =>
    stored?.diskProblem === problem ? pod : [],
  );
  return { status: "True", reason: "DiskUnhealthy", message: `At ${pods.join(", ")}, ${problem}.` };
}

function storeMayEvict(reliefPods: readonly ReliefPod[]): ConditionValue | undefined {
  const [policy] = reliefPods.flatMap(({ stored }) => stored?.evictionPolicy ?? []);
  if (policy === undefined) return undefined;
  return { status: "True", reason: "StoreMayEvict", message: `The ${evictionClause(policy)}.` };
}

/** Missing relays never make a tier unready, because fronts can connect to the relief pods. */
function relaysMissing(relays: ObservedRelays | undefined): ConditionValue | undefined {
  if (relays === undefined || relays.ready >= relays.desired) return undefined;
  const { ready, desired, selector } = relays;
  const effect = ready === 0 ? "The fronts connect to the relief pods directly." : "Sessions work.";
  const message = `${String(ready)} of ${String(desired)} relay pods are ready. ${effect} If it stays like this, look at the Deployment and the pods with the label ${selector}.`;
  return { status: "True", reason: "RelaysMissing", message };
}

const serving: ConditionValue = {
  status: "True",
  reason: "Serving",
  message: "Selected sidecars use this generation of the spec.",
};

/** Healthy, but surprising to a user who expects a session store to be shared. */
const notShared: ConditionValue = {
  status: "True",
  reason: "NotShared",
  message:
    "Each pod keeps its own sessions, so a sign-in or a revocation counts in that pod only. Delete the SessionTier and create it again without perPod, or send each user to the same pod every time.",
};
