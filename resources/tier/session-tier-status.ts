/** The status of a SessionTier, which the operator aggregates from the sidecars' reports. */
import { z } from "zod";
import { lastInSyncField, sessionLossField } from "../losses.ts";
import {
  conditionsField,
  countField,
  generationField,
  sumField,
  type WithConditions,
} from "../status.ts";

export const sessionTierStatus = z
  .strictObject({
    observedGeneration: generationField.optional(),
    shared: z.boolean().optional().meta({ description: "Whether the pods share their sessions." }),
    selectedPods: countField("Pods that the selector in spec.front matches."),
    fronts: countField(
      "Selected pods whose sidecar uses this generation of the spec. Each has a table.",
    ),
    reliefPodsInSync: countField(
      "Relief pods that have all their sessions, or that reach the Valkey. Absent if the sessions are not shared.",
    ),
    relays: countField("Relay pods that are starting or running. Absent without spec.relay."),
    readyRelays: countField("Relay pods that the fronts may use. Absent without spec.relay."),
    relaySelector: z.string().max(128).optional().meta({
      description: "Label selector of the relay pods, for autoscalers. Absent without spec.relay.",
    }),
    entries: sumField("Number of sessions. A session that several pods share counts once."),
    capacity: sumField("Number of sessions for which there is room."),
    hits: sumField("Reads that found a session, since the tables were created."),
    misses: sumField("Reads that found no session, since the tables were created."),
    evictions: sumField(
      "Sessions that were removed early because a table was full, since the tables were created.",
    ),
    lastInSync: lastInSyncField,
    loss: sessionLossField,
    conditions: conditionsField,
  })
  .meta({ description: "The state of the resource. Only the operator writes it." });

export type SessionTierStatus = WithConditions<z.output<typeof sessionTierStatus>>;

/** The message about writes that may be lost. @param tier A noun phrase. */
export function formatWriteLoss(tier: string): string {
  return (
    `Replicas of ${tier} lost power or their stores together in the last hour. Recent writes and ` +
    "sign-outs may be lost: with disks, those of the last 5 s. Revoke again the sessions that matter."
  );
}

/** What a relief pod reports of a store that may evict keys. The clause lacks its article. */
export function evictionClause(policy: string): string {
  return (
    `store has the eviction policy ${policy}, so a revocation by tag may miss sessions, and ` +
    "fails. Turn eviction off: in Valkey or Redis, set maxmemory-policy to noeviction"
  );
}

/** What an overloaded relief pod reports. */
export const overloadClause =
  "calls were refused in the last minute, because the tier is overloaded. Give the relief pods " +
  "more CPU: raise spec.relief.pods.resources.requests.cpu, and remove any limit";
