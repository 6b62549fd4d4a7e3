/** The reasons for `QUEUE_AWAY`, which means that an item was not found but may still exist. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Refusal } from "../../http/refusal.ts";
import type { QueuesOfDemand } from "./queue-directory.ts";

/** The maximum number of pods that one refusal lists. */
const maxListedPods = 5;

function away(detail: string): Refusal {
  return { code: "QUEUE_AWAY", detail, retryAfterMs: 1_000 };
}

/** The item may be between two queues, or in one that this pod is about to discover. */
export const inTransit = away(
  "The item may be moving to another pod, or this pod does not know all others yet. Try again.",
);

/** Each project of `spillway up` has its own state directory. */
export const inOtherProject = away(
  "Another project issued this ticket, and may still have the item. A project is known by the " +
    "`name` in apps.yaml, or else by the real path of its folder. If one of these has changed, " +
    "run `spillway up` with the earlier one.",
);

const onUnknownClaim = away(
  "No running pod has the item, but it may be on the claim of a pod that is gone. Start that " +
    "pod again. `spillway status` names the claims of removed replicas. If no pod of the Demand " +
    "had a claim, look for the event ItemsLost.",
);

/** @param primary of a replicated queue. Undefined if this pod knows of none. */
export function primaryAway(primary: NodeId | undefined): Refusal {
  const cause =
    primary === undefined
      ? "The Demand has no primary yet."
      : `The Demand's primary ${primary} does not respond, waits for its backup, or was ` +
        "replaced. A change may still have been made.";
  return away(`${cause} Try again. If this lasts, run \`spillway status\`.`);
}

/** The refusal if these unreachable pods may have the item. */
export function unavailableAt(nodeIds: readonly NodeId[]): Refusal {
  const more = nodeIds.length > maxListedPods ? ` and ${nodeIds.length - maxListedPods} more` : "";
  return away(
    `The item may be in a queue that does not respond: ${nodeIds.slice(0, maxListedPods).join(", ")}` +
      `${more}. Try again. If this lasts, run \`spillway status\`.`,
  );
}

/**
 * @returns why an item may exist although no present pod has it. Undefined if there is no doubt.
 */
export function doubtOf(
  host: { readonly expectsItems: boolean; readonly isOnDisk: boolean },
  { missing, hasRoster }: QueuesOfDemand,
): Refusal | undefined {
  if (host.expectsItems) return inTransit;
  if (missing.length > 0) return unavailableAt(missing);
  return host.isOnDisk && !hasRoster ? onUnknownClaim : undefined;
}
