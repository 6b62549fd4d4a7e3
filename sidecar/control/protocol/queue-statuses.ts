import { create } from "@bufbuild/protobuf";
import {
  type QueueStatuses as StatusesMessage,
  QueueStatusesSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { isLaterTerm } from "../../terms/queue-term.ts";
import type { PodStatus } from "../../terms/term-authority.ts";
import { statusToMessage } from "../../terms/term-messages.ts";
import { controlLimits } from "./control-limits.ts";

/** A pod repeats a request sooner than this, as long as it needs the term. */
const requestLifetimeMs = 1_000;

interface Entry extends PodStatus {
  /** Set when the request is first sent. */
  requestEndsAtMs?: number;
}

/**
 * The replicated queues' statuses, as reported to the operator. A change is sent at once. Changes
 * that follow it closely share a message, so that they stay below the operator's rate limit.
 *
 * A message may replace the one before it before the operator has looked at all its Demands. So
 * each message has all requests that are still open.
 */
export class QueueStatuses {
  /** By the name of the Demand. */
  readonly #statuses = new Map<string, Entry>();
  #isChanged = false;
  #sentAtMs = -Infinity;

  /** @param status undefined if the sidecar has closed the queue. */
  set(demand: string, status: PodStatus | undefined): void {
    if (status === undefined) this.#statuses.delete(demand);
    else if (status.request !== undefined) this.#statuses.set(demand, { ...status });
    else this.#statuses.set(demand, { ...this.#statuses.get(demand), report: status.report });
    this.#isChanged = true;
  }

  /** Sends all reports again. Requests are dropped, because they may no longer be wanted. */
  repeat(): void {
    for (const [demand, { report }] of this.#statuses) this.#statuses.set(demand, { report });
    this.#isChanged ||= this.#statuses.size > 0;
  }

  nextDeadlineMs(): number {
    return this.#isChanged ? this.#sentAtMs + controlLimits.queueStatusesIntervalMs : Infinity;
  }

  /** @param uidOf returns undefined for a Demand that is not applied yet. */
  takeDue(nowMs: number, uidOf: (name: string) => string | undefined): StatusesMessage | undefined {
    if (!this.#isChanged || nowMs < this.nextDeadlineMs()) return undefined;
    const queues = [...this.#statuses].flatMap(([demand, entry]) => {
      const uid = uidOf(demand);
      entry.requestEndsAtMs ??= nowMs + requestLifetimeMs;
      const isOpen = nowMs < entry.requestEndsAtMs && !isAnswered(entry);
      const status = isOpen ? entry : { report: entry.report };
      return uid === undefined ? [] : [statusToMessage(uid, status)];
    });
    this.#isChanged = false;
    this.#sentAtMs = nowMs;
    return create(QueueStatusesSchema, { queues });
  }
}

function isAnswered({ report: { term }, request }: PodStatus): boolean {
  return term !== undefined && isLaterTerm(term, request?.after);
}
