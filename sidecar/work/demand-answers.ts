import type { Refusal, Result } from "../http/refusal.ts";
import type { DemandReply } from "./engine/index.ts";
import { refusalOf, type NoReply } from "./pending-calls.ts";
import type { AddOptions, ItemView } from "./work-service.ts";

/** Converts the engine's reply to an add. */
export function addResultOf(
  reply: DemandReply | NoReply,
  { origin }: AddOptions,
): Result<Pick<ItemView, "ticket" | "state">> {
  if (reply.kind !== "added") return refusalOf(reply, origin === undefined ? noReply : uncommitted);
  return { ok: true, value: { ticket: reply.ticket, state: reply.state } };
}

/** The refusal of a call that got no reply. */
export const noReply: Refusal = {
  code: "DRAINING",
  detail: "The caller disconnected, or the queue ended, before the answer.",
};

/** The same for an add that can be repeated. `DRAINING` would imply that no item was created. */
const uncommitted: Refusal = {
  code: "QUEUE_AWAY",
  detail: "The queue ended before it had answered the add. The item may exist. Repeat the add.",
  retryAfterMs: 1_000,
};
