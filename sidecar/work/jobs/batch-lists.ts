/** A list by a batch's id is whole or refused, on both stores. */
import type { WorkRefusal } from "../core/refusal.ts";
import type { JobFilter } from "./job-filter.ts";

/** The refusal of a list by a batch's id that would lack some of its jobs. */
export const droppedChildren: WorkRefusal = {
  code: "OUTCOME_DROPPED",
  detail:
    "The queue no longer has all outcomes of this batch, or has never had the batch. Outcomes " +
    "stay until `retention.maxAge` after the parent has the batch's result, if they fit " +
    "`retention.maxBytes` and the memory. Raise these, or let the children store their results. " +
    "A list of its dead or open jobs still works.",
};

/** The batch of which a list needs all outcomes. A list of open or dead jobs needs none. */
export function listedBatch({ batch, state = "done" }: JobFilter): string | undefined {
  return state === "done" || state === "cancelled" || state === "expired" ? batch : undefined;
}
