import { create } from "@bufbuild/protobuf";
import {
  type QueueStatuses as StatusesMessage,
  QueueStatusesSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { PodStatus } from "../../terms/term-authority.ts";
import { statusToMessage } from "../../terms/term-messages.ts";
import { controlLimits } from "./control-limits.ts";

/**
 * The replicated queues' statuses, as reported to the operator. A change is sent at once. Changes
 * that follow it closely share a message, so that they stay below the operator's rate limit.
 */
export class QueueStatuses {
  /** By the name of the Demand. */
  readonly #statuses = new Map<string, PodStatus>();
  #isChanged = false;
  #sentAtMs = -Infinity;

  /** @param status undefined if the sidecar has closed the queue. */
  set(demand: string, status: PodStatus | undefined): void {
    const request = status?.request ?? this.#statuses.get(demand)?.request;
    if (status === undefined) this.#statuses.delete(demand);
    else this.#statuses.set(demand, { report: status.report, request });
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
    const queues = [...this.#statuses].flatMap(([demand, status]) => {
      const uid = uidOf(demand);
      return uid === undefined ? [] : [statusToMessage(uid, status)];
    });
    this.repeat();
    this.#isChanged = false;
    this.#sentAtMs = nowMs;
    return create(QueueStatusesSchema, { queues });
  }
}
