/** The conditions about the replicas of a tier's sessions: which are missing, and which at risk. */
import type { ConditionValue } from "../conditions.ts";
import { placesOf, replicationFactor, shareNoPartition } from "./places.ts";
import { hasRoom, recordedPlaces, type ReliefPod, type Ring } from "./ring.ts";
import { describeFailedMove, type Move } from "./spreading.ts";
import { syncedEpochOf } from "./stuck-relief-pods.ts";

/** The current members of a ring. */
export interface ObservedMembers {
  readonly reliefPods: readonly ReliefPod[];
  readonly ring: Ring;
  /** Healthy pods may not have connected to this leader yet. */
  readonly isLeaderNew: boolean;
}

/**
 * A pod is not ready while one of its partitions has no primary, and a pod on a dead node stays
 * ready for 50 s. So readiness shows an outage, but points at the pods that have survived it.
 * @returns `affected`: the pods that do not serve. `faulty`: those of them that are the cause.
 */
function unavailablePods({ reliefPods, isLeaderNew }: ObservedMembers) {
  // A pod that is being deleted is about to stop, even if it is still ready.
  const notReady = reliefPods.filter((it) => !it.isReady || it.deletion !== undefined);
  const waiting = notReady.filter(
    (it) => it.deletion === undefined && it.isOnLostNode !== true && syncedEpochOf(it) > 0,
  );
  const isSuspect = ({ start }: ReliefPod): boolean =>
    start === undefined && waiting.length > 0 && !isLeaderNew;
  const affected = reliefPods.filter((it) => notReady.includes(it) || isSuspect(it));
  return { affected, faulty: affected.filter((it) => !waiting.includes(it)) };
}

/** Whether every partition has two of its three owners without these pods. */
function survives({ reliefPods, ring }: ObservedMembers, lost: readonly ReliefPod[]): boolean {
  const { current, next } = recordedPlaces(ring);
  const ordinals = lost.map((it) => reliefPods.indexOf(it));
  return shareNoPartition(current, ordinals) && shareNoPartition(next, ordinals);
}

function namesOf(pods: readonly ReliefPod[]): string {
  return pods.map(({ pod }) => pod).join(", ");
}

/** The conditions `Ready` and `Degraded`, as far as missing relief pods decide them. */
export function missingPods(
  members: ObservedMembers,
  usesValkey: boolean,
): { readonly ready?: ConditionValue; readonly degraded?: ConditionValue } {
  const { affected, faulty } = unavailablePods(members);
  if (affected.length === 0) return {};
  const [refusal = ""] = members.reliefPods.flatMap(({ pod, stored }) =>
    stored?.unknownFormat === undefined ? [] : ` At ${pod}, ${stored.unknownFormat}.`,
  );
  const reason = usesValkey ? "ValkeyAway" : "CopiesMissing";
  if (survives(members, affected)) {
    const message =
      faulty.length === 0
        ? `These relief pods have their sessions, but are still starting or do not reach enough others: ${namesOf(affected)}. Do not delete them, and do not start a rollout now.`
        : `These relief pods are not ready: ${namesOf(affected)}.${refusal} Sessions work, but not if another pod stops, so do not start a rollout now.`;
    return { degraded: { status: "True", reason, message } };
  }
  const [cause, check] =
    faulty.length === 0
      ? [
          "The relief pods do not reach each other, or a node has just been lost.",
          "Do not delete any of them. Check their nodes and the network between them.",
        ]
      : [
          `These relief pods are not ready, or do not report: ${namesOf(faulty)}.`,
          "Check whether these pods run and reach the others.",
        ];
  const remedy = usesValkey
    ? "Check whether the Valkey of spec.relief.valkey can be reached, and read the logs of these pods."
    : check;
  const message = `${cause}${refusal} So sessions have no primary, and their reads and writes fail with SESSIONS_AWAY. ${remedy}`;
  return {
    ready: { status: "False", reason: usesValkey ? reason : "NoPrimary", message },
    degraded: { status: "True", reason, message },
  };
}

/** The condition `Redundant`: whether the tier survives the loss of any one Kubernetes node. */
export function redundancy(members: ObservedMembers, failedMove?: Move): ConditionValue {
  const { reliefPods, ring } = members;
  const { affected, faulty } = unavailablePods(members);
  if (affected.length > 0) {
    const cause =
      faulty.length === 0
        ? "relief pods are not ready"
        : `these pods are missing: ${namesOf(faulty)}`;
    const message = `Sessions have fewer than ${String(replicationFactor)} copies, because ${cause}.`;
    return { status: "False", reason: "CopiesMissing", message };
  }
  const byNode = Map.groupBy(reliefPods, ({ nodeName }) => nodeName);
  const hasEnoughNodes = byNode.size >= replicationFactor;
  if (hasEnoughNodes && [...byNode.values()].every((it) => survives(members, it))) return redundant;
  if (hasEnoughNodes && hasRoom(ring, placesOf(reliefPods), reliefPods)) return following;
  const [cause, remedy] = hasEnoughNodes
    ? [
        "are spread so unevenly that the node with the fewest has no room for its share of the sessions",
        "Delete a relief pod of the fullest node, or raise spec.relief.expansion.minReplicas or memory.",
      ]
    : [
        `run only on ${[...byNode.keys()].join(" and ")}`,
        "Add a node, or run spillway status to see whether one is free.",
      ];
  const message = `The ${String(reliefPods.length)} relief pods ${cause}. If a node with several of them fails, sessions lose several replicas at once. ${failedMove === undefined ? remedy : describeFailedMove(failedMove)}`;
  return { status: "False", reason: "TooFewMachines", message };
}

const redundant: ConditionValue = {
  status: "True",
  reason: "AsExpected",
  message: "Each session has three copies, on three nodes.",
};

const following: ConditionValue = {
  status: "False",
  reason: "SessionsMove",
  message:
    "Some sessions have two replicas on one node, because relief pods have moved. They are being copied apart.",
};
