/** Failures in which users are signed out or cannot sign in. */
import type { Situation } from "./situation.ts";

/** The rows. */
export const sessionSituations: readonly Situation[] = [
  {
    name: "too-large",
    what: "The table of a SessionTier does not fit into the pod's shared memory, so no session can be stored.",
    says: {
      condition: "Degraded=True VolumeTooSmall",
      status: ["TIER_NOT_SERVING", "keeps no sessions"],
      readyz: "the table of the session tier",
    },
    next: "Set the annotation `spillway.dev/shm-size` of the pods and create them again, or lower `spec.table`.",
    reproducedBy: "pods",
  },
  {
    name: "grown",
    what: "There is no room for the changed table beside the old one, so the old one is still used.",
    says: {
      condition: "Degraded=True RestartNeeded",
      status: ["CONDITION", "(RestartNeeded)"],
      readyz: "the table of the session tier",
    },
    next: "Create the pods that the message names again. Their sessions end.",
    reproducedBy: "pods",
  },
  {
    name: "crowded",
    what: "A table is full. Users who have not been active for a while are signed out.",
    says: {
      status: ["SESSIONS_EVICTED", "sessions removed early"],
      alert: "SpillwaySessionsEvicted",
    },
    next: "Lower `spec.ttl.idle`, or raise `spec.table.entryCount`.",
    reproducedBy: "folder",
  },
  {
    name: "apart",
    what: "A user who signs in or out at one pod is not signed in or out at the others.",
    says: { condition: "Ready=True NotShared" },
    next: "Each pod stores its own sessions. Delete the SessionTier and create it again without `perPod`, or send each user to the same pod every time.",
    reproducedBy: "pods",
  },
  {
    name: "full",
    what: "The pods that store the shared sessions are full. Nobody new can sign in.",
    says: {
      condition: "Degraded=True StorageFull",
      alert: "SpillwaySessionStorageNearlyFull",
    },
    next: "Raise `spec.relief.expansion.memory`, enlarge their disks, or lower `spec.ttl.idle`. Users who are signed in stay signed in.",
    reproducedBy: {
      file: "test/unit/operator/reconcile/tier/session-tier.test.ts",
      test: "is Degraded with StorageFull once it reaches its capacity",
    },
  },
  {
    name: "damaged",
    what: "The disk of a relief pod is too slow, or its store was damaged. Reads work. With slow disks, a power cut loses more than 5 s, and writes may be refused.",
    says: {
      condition: "Degraded=True DiskUnhealthy",
      status: ["DISK_UNHEALTHY", "the file with its sessions was damaged"],
    },
    next: "Give the pods [faster disks](sizing.md#disks-of-relief-pods). A [damaged store](../sessions/backup.md#damaged-files) is copied again by itself, but check its disk.",
    reproducedBy: "folder",
  },
  {
    name: "tier-overloaded",
    what: "The relief pods get more calls than they can handle. Calls wait, and those that cannot start within 4.5 s are refused and change nothing.",
    says: {
      condition: "Degraded=True Overloaded",
      status: ["TIER_OVERLOADED", "the tier is overloaded"],
    },
    next: "Give the relief pods [more CPU](../sessions/running.md#when-the-tier-is-overloaded).",
    reproducedBy: {
      file: "test/unit/operator/reconcile/tier/session-tier.test.ts",
      test: "is Degraded with Overloaded while a relief pod refuses calls that waited too long",
    },
  },
  {
    name: "store-may-evict",
    what: "The Valkey of a tier may evict keys. Reads and writes work, but a revocation by tag may miss sessions, and fails.",
    says: {
      condition: "Degraded=True StoreMayEvict",
      status: ["STORE_MAY_EVICT", "has the eviction policy"],
    },
    next: "Set [`maxmemory-policy noeviction`](../sessions/running.md#store-sessions-in-valkey-or-redis).",
    reproducedBy: "folder",
  },
  {
    name: "oversized",
    what: "The Redis listener refuses commands, for example because values are too large, or drops writes to a revoked key. Many libraries hide that.",
    says: { status: ["COMMANDS_REFUSED", "refused"] },
    next: "The message names the commands, and says what to do.",
    reproducedBy: "folder",
  },
  {
    name: "relief-away",
    what: "A pod cannot reach the relief pods. Its reads and writes of sessions fail, and nobody is signed out. The condition reports it only if no pod can reach them.",
    says: { condition: "Ready=False ReliefUnreachable", alert: "SpillwaySessionsAway" },
    next: "Check whether these pods run, and whether the network policies allow port 17077.",
    reproducedBy: "promtool",
  },
  {
    name: "few-copies",
    what: "A relief pod does not run, is still copying, or is cut off. Sessions still work, but they stop if a second pod fails.",
    says: { condition: "Degraded=True CopiesMissing", alert: "SpillwaySessionCopiesMissing" },
    next: "Look at the pods that the message names, and at the events of their StatefulSet. During a rollout this is normal.",
    reproducedBy: {
      file: "test/unit/operator/reconcile/tier/session-tier.test.ts",
      test: "is Degraded with one relief pod missing, and not Ready with two missing",
    },
  },
  {
    name: "no-primary",
    what: "Two or more relief pods with the same sessions are missing, or cannot reach each other. Reads and writes of sessions fail, and nobody is signed out.",
    says: { condition: "Ready=False NoPrimary", alert: "SpillwaySessionsWithoutPrimary" },
    next: "Bring back the pods that the message names. Do not delete the ones that still run.",
    reproducedBy: {
      file: "test/unit/operator/reconcile/tier/session-tier.test.ts",
      test: "is Degraded with one relief pod missing, and not Ready with two missing",
    },
  },
  {
    name: "dead-nodes",
    what: "Relief pods stay `Terminating` on dead nodes. The operator does not replace them, because they have claims or another one with the same sessions is missing too.",
    says: {
      condition: "Degraded=True ReliefPodsStuck",
      status: ["CONDITION", "switched off"],
    },
    next: "First switch the nodes off. Then run the `kubectl delete pod` command in the message.",
    reproducedBy: {
      file: "test/cluster/dead-nodes.test.ts",
      test: "spillway status prints the command that removes stuck relief pods",
    },
  },
  {
    name: "few-machines",
    what: "The relief pods run on fewer than three nodes. If one node fails, sessions may lose two or all three replicas.",
    says: { condition: "Redundant=False TooFewMachines", status: ["CONDITION", "TooFewMachines"] },
    next: "Add a node. The operator then moves a pod there.",
    reproducedBy: "pods",
  },
  {
    name: "shared-node",
    what: "The relief pods use fewer than three nodes although another one is free, for example after a drain. If all three share it and it fails, every user is signed out.",
    says: { status: ["RELIEF_PODS_SHARE_NODE", "share the node"], check: "share the node" },
    next: "The operator moves one of them, unless it has `watchNamespaces`. Otherwise delete the pod that the message names. If it comes back to the same node, look at the free CPU and memory of the others, and at the zone of its disk.",
    reproducedBy: "three nodes",
  },
  {
    name: "valkey-away",
    what: "The Valkey server with the sessions does not answer, or refuses the pods. Reads and writes of sessions fail, and nobody is signed out.",
    says: {
      condition: "Ready=False ValkeyAway",
      status: ["CONDITION", "Check whether the Valkey of spec.relief.valkey can be reached"],
    },
    next: "Check whether the server runs, whether the Secret `TIER-valkey` is correct, and whether the network policies let the pods of `TIER-relief` reach it.",
    reproducedBy: "pods",
  },
  {
    name: "signed-out",
    what: "All pods that store the shared sessions were lost together, so everybody is signed out.",
    says: { status: ["SESSIONS_LOST", "lost its sessions"], alert: "SpillwaySessionsLost" },
    next: "Spread the pods of `TIER-relief` over three nodes, or give them disks.",
    reproducedBy: {
      file: "test/cluster/losses.test.ts",
      test: "SessionsLost is reported when all relief pods are lost at once",
    },
  },
];
