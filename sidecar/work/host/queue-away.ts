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

/** @param isKnown whether discovery still lists the node, so that a repeat may reach it. */
export function ownQueueAway(nodeId: NodeId, isKnown: boolean): Refusal {
  const detail =
    `The node ${nodeId} has its own queue of the Demand, and ` +
    `${isKnown ? "does not respond" : "has just left"}. A change may have been made at some ` +
    "nodes, so repeat the call. With `store: Postgres`, all nodes share one queue.";
  return { code: "QUEUE_AWAY", detail, ...(isKnown && { retryAfterMs: 1_000 }) };
}

/** Nobody can tell whether the node will return, so a person must decide. */
export function unerasedQueue(nodeId: NodeId): Refusal {
  const detail =
    `The node ${nodeId} is away, and its own queue of the Demand may still have the tenant. ` +
    "Start it, and repeat the erasure. If it is gone for good, or has given up the Demand, first " +
    "restart the other nodes of the Demand. With `store: Postgres`, all nodes share one queue.";
  return { code: "QUEUE_AWAY", detail };
}
