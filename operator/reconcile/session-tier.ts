/** A SessionTier: who serves it, and what is in the tables. */
import { maxSum, type SessionTier, type SessionTierStatus } from "../../resources/index.ts";
import { acceptance } from "./accepted.ts";
import type { Judgement } from "./conditions.ts";
import { withSessionLoss } from "./losses.ts";
import type { FrontReport, Observed } from "./observed.ts";
import type { Keeper, Ring } from "./ring.ts";
import { reconcilerOf } from "./served.ts";
import { asExpected, notApplied, rollingOut, sidecarsMissing } from "./sidecar-judgement.ts";
import type { Survey } from "./survey.ts";

/** What is seen of a SessionTier. */
export interface ObservedTier extends Observed<FrontReport> {
  /** Absent: each pod keeps its own sessions. */
  readonly keepers?: readonly Keeper[];
  /** Absent: as `keepers`, or they are not made yet. */
  readonly ring?: Ring;
  /** The keepers are the way to a server that somebody else runs. @default false */
  readonly isElsewhere?: boolean;
}

/** Copies of each session. */
const copies = 3;

type Counts = Omit<SessionTierStatus, "conditions" | "observedGeneration">;

/** Decides about a SessionTier. */
export const reconcileTier = reconcilerOf<
  "SessionTier",
  SessionTier,
  FrontReport,
  Counts,
  SessionTierStatus,
  ObservedTier
>({
  accept: acceptance,
  countsOf,
  judge: (surveyed, { refusal, read, observed: { keepers, ring, isElsewhere = false } }) => {
    const unapplied = notApplied(surveyed, read.ok ? read.resource.spec.front.selector : {});
    const fewCopies = isElsewhere ? waysMissing(keepers ?? []) : copiesMissing(keepers ?? []);
    // New sessions are refused only if two of their pods are full.
    const full = (keepers ?? []).filter(isFull).length >= 2 ? storageFull : undefined;
    const served = keepers === undefined && surveyed.applied.length > 1 ? notShared : serving;
    const isAnswered = fewCopies?.isAnswered !== false;
    return {
      Ready: refusal ?? unapplied ?? (isAnswered ? served : fewCopies.ready),
      Progressing: moving(ring) ?? rollingOut(surveyed),
      Degraded: sidecarsMissing(surveyed) ?? full ?? fewCopies?.degraded ?? asExpected,
      ...(keepers !== undefined && !isElsewhere && { Redundant: redundancy(keepers) }),
    };
  },
  statusOf: (counts, frame) => ({ ...counts, ...frame }),
  withLosses: (outcome, { keepers = [] }, before) =>
    withSessionLoss(outcome, inSyncOf(keepers), before),
});

/** Sums over the fresh sidecars; what nobody knows is left out, it is not zero. */
function countsOf(
  { living, fresh, applied }: Survey<FrontReport>,
  { observed: { keepers, isElsewhere = false } }: { readonly observed: ObservedTier },
): Counts {
  const tables = fresh.flatMap(({ report }) => report?.part ?? []);
  const pods = {
    selectedPods: living.length,
    fronts: applied.length,
    ...(keepers && { reliefPodsInSync: keepers.filter(({ isReady }) => isReady).length }),
  };
  if (tables.length === 0 && living.length > 0) return pods;
  const sum = (of: keyof FrontReport): number =>
    Math.min(
      maxSum,
      tables.reduce((total, table) => total + table[of], 0),
    );
  // Each of those that keep sessions has all of them; the tables have copies.
  return {
    ...pods,
    ...(keepers === undefined
      ? { entries: sum("entries"), capacity: sum("capacity") }
      : keptBy(isElsewhere ? [] : keepers)),
    hits: sum("hits"),
    misses: sum("misses"),
    evictions: sum("evictions"),
  };
}

/** Each session is on three pods, and the tables have further copies. */
function keptBy(keepers: readonly Keeper[]): Pick<Counts, "entries" | "capacity"> {
  const known = keepers.flatMap((it) => (it.isReady ? (it.kept ?? []) : []));
  if (known.length === 0) return {};
  const shareOf = (of: "entries" | "capacity"): number => {
    const mean = known.reduce((sum, kept) => sum + kept[of], 0) / known.length;
    return Math.min(maxSum, Math.round((mean * keepers.length) / copies));
  };
  // Room is estimated from the size of the sessions that are there.
  const capacity = shareOf("capacity");
  return { entries: shareOf("entries"), ...(capacity > 0 && { capacity }) };
}

/** The relief pods that say they have all their sessions, and how many sessions that makes. */
function inSyncOf(keepers: readonly Keeper[]): SessionTierStatus["lastInSync"] {
  // A pod stays ready for a while after its node has died, so its sidecar's word counts.
  const reporting = keepers.map((it) => {
    return { ...it, isReady: it.start !== undefined && (it.kept?.wholeEpoch ?? 0) > 0 };
  });
  const { entries } = keptBy(reporting);
  const starts = reporting.flatMap(({ isReady, start }) => (isReady ? (start ?? []) : []));
  return entries === undefined ? undefined : { entries, starts };
}

/** Whether other pods are to keep the sessions. */
function moving(ring: Ring | undefined): Judgement | undefined {
  if (ring === undefined || ring.members === ring.pods) return undefined;
  const { members, next, pods } = ring;
  const message =
    members === next
      ? `${String(members)} of ${String(pods)} pods keep the sessions. The others are starting or stopping.`
      : `Sessions are being copied: ${String(next)} pods will keep them instead of ${String(members)}.`;
  return { status: "True", reason: "SessionsMove", message };
}

/** Whether there is no room for a further session. */
function isFull({ kept }: Keeper): boolean {
  return kept !== undefined && kept.entries > 0 && kept.entries >= kept.capacity;
}

const storageFull: Judgement = {
  status: "True",
  reason: "StorageFull",
  message:
    "The pods that keep the sessions are full, so nobody new can sign in. Raise spec.relief.expansion.memory, enlarge their disks, or lower spec.ttl.idle.",
};

/** What it means that some of those are missing who keep the sessions; undefined: none is. */
function copiesMissing(keepers: readonly Keeper[]) {
  const missing = notReady(keepers);
  // Some sessions are on any two of them.
  const isAnswered = missing.length < 2;
  const outcome = isAnswered ? "The others work, but each session has one copy fewer." : onlyCopies;
  return missingPods("CopiesMissing", missing, { isAnswered, outcome });
}

/** Whether everything would go on if any one pod, or machine, were lost. */
function redundancy(keepers: readonly Keeper[]): Judgement {
  const missing = notReady(keepers);
  const machines = new Set(keepers.flatMap(({ machine }) => machine ?? []));
  if (missing.length > 0) {
    const message = `Sessions have fewer than ${String(copies)} copies, because these pods are missing: ${missing.join(", ")}.`;
    return { status: "False", reason: "CopiesMissing", message };
  }
  // Replicas are placed without regard to nodes, so any two pods have some sessions in common.
  if (machines.size >= Math.max(copies, keepers.length)) return redundant;
  const message = `The ${String(keepers.length)} relief pods run only on ${[...machines].join(" and ")}. If a node with several of them fails, sessions lose several replicas at once. Add a node, or run spillway status to see whether one is free.`;
  return { status: "False", reason: "TooFewMachines", message };
}

const redundant: Judgement = {
  status: "True",
  reason: "AsExpected",
  message: "Each session has three copies, on three nodes.",
};

/** The same of those who are the way to a server that keeps them. */
function waysMissing(keepers: readonly Keeper[]) {
  const missing = notReady(keepers);
  const isAnswered = missing.length < keepers.length;
  const outcome = isAnswered
    ? "The others work."
    : `${onlyCopies} Check whether the Valkey of spec.relief.valkey can be reached, and read the logs of these pods.`;
  return missingPods("ValkeyAway", missing, { isAnswered, outcome });
}

const onlyCopies = "Programs can only read the copies that their pods have.";

function notReady(keepers: readonly Keeper[]): readonly string[] {
  return keepers.filter(({ isReady }) => !isReady).map(({ pod }) => pod);
}

function missingPods(
  reason: "CopiesMissing" | "ValkeyAway",
  missing: readonly string[],
  { isAnswered, outcome }: { readonly isAnswered: boolean; readonly outcome: string },
) {
  if (missing.length === 0) return undefined;
  const message = `These pods cannot keep sessions now: ${missing.join(", ")}. ${outcome}`;
  const judgement = { reason, message } as const;
  return {
    isAnswered,
    ready: { status: "False", ...judgement },
    degraded: { status: "True", ...judgement },
  } as const;
}

const serving: Judgement = {
  status: "True",
  reason: "Serving",
  message: "Selected sidecars use this generation of the spec.",
};

/** Healthy, and not what somebody expects who knows session stores. */
const notShared: Judgement = {
  status: "True",
  reason: "NotShared",
  message:
    "Each pod keeps its own sessions, so a sign-in or a revocation counts in that pod only. Create another SessionTier with relief: {}, or send each user to the same pod every time.",
};
