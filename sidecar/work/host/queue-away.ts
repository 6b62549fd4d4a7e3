/** The reasons for `QUEUE_AWAY`, which means that a job was not found but may still exist. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Refusal } from "../../refusals/refusal.ts";

const tryAgain = "Try again. If this lasts, run `spillway status`.";

/**
 * @param primary of a replicated queue. Undefined if this pod knows of none.
 * @param problem why this pod cannot use the queue's database, if that is so.
 */
export function primaryAway(primary: NodeId | undefined, problem?: string): Refusal {
  if (problem !== undefined) {
    const detail = `${problem} A change may still have been made.`;
    return { code: "QUEUE_AWAY", detail, retryAfterMs: 1_000 };
  }
  const cause =
    primary === undefined
      ? "The Demand has no primary yet."
      : `The Demand's primary ${primary} does not respond, waits for its backup, or was ` +
        "replaced. A change may still have been made.";
  return { code: "QUEUE_AWAY", detail: `${cause} ${tryAgain}`, retryAfterMs: 1_000 };
}

export function issuerAway(issuer: NodeId): Refusal {
  const cause = `The job is in the queue of the pod ${issuer}, which cannot be reached.`;
  return { code: "QUEUE_AWAY", detail: `${cause} ${tryAgain}`, retryAfterMs: 1_000 };
}

/** It has no time for a retry, so waits end with it. */
export function issuerGone(issuer: NodeId): Refusal {
  const detail =
    `The job is in the queue of the pod ${issuer}, which has been unreachable for a minute and ` +
    "may be gone for good. If you add the job again, it may be done twice.";
  return { code: "QUEUE_AWAY", detail };
}
