/** The metadata of an HTTP delivery, as JSON fields and as headers. */
import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import type { PulledItem } from "./work-service.ts";

/** The fields of a pull in JSON. Those that are undefined are left out of it. */
export function deliveryFields(item: PulledItem) {
  const { ticket, lease, attempt, isLastAttempt, holds, deadlineMs, traceparent } = item;
  const atMs = item.scheduledEpochMs;
  const deadline = deadlineMs === undefined ? undefined : formatDurationMs(deadlineMs);
  const scheduledAt = atMs === undefined ? undefined : new Date(atMs).toISOString();
  return { ticket, lease, attempt, isLastAttempt, holds, deadline, scheduledAt, traceparent };
}

/** The same as headers, for a push and for a pull whose body is the request. */
export function deliveryHeaders(item: PulledItem): Record<string, string> {
  const { ticket, lease, attempt, isLastAttempt, holds, deadline, scheduledAt, traceparent } =
    deliveryFields(item);
  return {
    "spillway-ticket": ticket,
    "spillway-lease": lease,
    "spillway-attempt": String(attempt),
    ...(isLastAttempt && { "spillway-is-last-attempt": "true" }),
    ...(holds !== undefined && { "spillway-holds": String(holds) }),
    ...(deadline !== undefined && { "spillway-deadline": deadline }),
    ...(scheduledAt !== undefined && { "spillway-scheduled-at": scheduledAt }),
    ...(traceparent !== undefined && { traceparent }),
  };
}
