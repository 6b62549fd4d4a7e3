/**
 * Several nodes that each have an own queue (own-pod.ts) of one Demand.
 *
 * **The problem.** No authority can make one queue of them. Plain jobs need none. But a key, a
 * limit or a schedule holds only in the queue that has it.
 *
 * **The rule.** Once a node has heard of another queue of its Demand, no call succeeds for only a
 * part of the Demand.
 * - Adds with a program's keys or a schedule are refused, and so are limits for a tenant.
 * - A tenant that got a limit before can add only at the oldest queue.
 * - Every other call reaches each queue, or fails. ../pods/all-queues.ts sends it.
 * - A new queue gets the tombstones, pauses and settings of the older ones, and the adds of tenants
 *   wait for that (../pods/passed-state.ts). So do the jobs of a restored queue, which then erases
 *   the tenants that have a tombstone. It gives up a pause or settings that it has saved only if a
 *   queue that has run all the while lacks them.
 * - A Demand whose manifest has limits or schedules is *exclusive*, and its node announces that.
 *   Only the oldest node *serves* it. The others refuse all adds, and run no schedules. They finish
 *   the jobs that they took before they knew, and the oldest of them takes over when it is left.
 *
 * **Age** is that of the queue, because an old process may open a Demand late, and must not
 * displace a queue that has keys. All nodes compare the same announced times, so they agree even if
 * their clocks do not.
 *
 * **Failures.** A node learns of the others from discovery, and waits for that after its start. It
 * forgets a node that says goodbye, or that has been silent for 25 s: the queue of a crashed node
 * is gone, and nothing tells a crash from a partition. Until then, calls that need that node fail.
 * But a *lasting* queue is saved at a stop, and may return after the tombstones are gone. So each
 * queue that misses a lasting one does its part of an erasure, and then refuses.
 */
import type { ChangeTenant } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { AddOptions } from "../core/add-options.ts";
import type { WorkRefusal } from "../core/refusal.ts";
import type { DemandOptions } from "../jobs/demand-options.ts";

/** A queue, as its node announces it. */
export interface AnnouncedQueue {
  readonly nodeId: NodeId;
  /** When it began, by its node's clock. */
  readonly sinceEpochMs: number;
  readonly isExclusive: boolean;
  readonly isLasting?: boolean;
  /** False for a shared queue, and for an earlier version. They neither give nor take state. */
  readonly passesState?: boolean;
}

const remedy = "Give the Demand to one node, or use `store: Postgres` under `spillway run`.";

export function isExclusive({ maxRunning, rateLimit, schedules = [] }: DemandOptions): boolean {
  const limits = [...Object.values(maxRunning ?? {}), ...Object.values(rateLimit ?? {})];
  return schedules.length > 0 || limits.some((it) => it !== undefined);
}

/** Identifies a queue. An older one sorts first. */
export function queueKey({ nodeId, sinceEpochMs }: Omit<AnnouncedQueue, "isExclusive">): string {
  return `${sinceEpochMs.toString(36).padStart(11, "0")}.${nodeId}`;
}

/** The queues of a Demand that one node knows at one moment. */
export class OwnQueues {
  /** With the node's own. The oldest is first. */
  readonly all: readonly AnnouncedQueue[];
  /** Why this node does not serve the Demand, if it does not. */
  readonly notServed: WorkRefusal | undefined;
  /** The nodes that have announced a lasting queue, and have since left or fallen silent. */
  readonly away: readonly NodeId[];
  readonly #demand: string;
  /** Another node that takes adds. */
  readonly #rival: NodeId | undefined;
  /** The node with the oldest queue, unless it is this one. */
  readonly #oldest: NodeId | undefined;

  /** @param before what the node has known until now. */
  constructor(
    demand: string,
    own: AnnouncedQueue,
    others: readonly AnnouncedQueue[],
    before?: OwnQueues,
  ) {
    this.#demand = demand;
    this.all = [own, ...others].sort((one, other) => (queueKey(one) < queueKey(other) ? -1 : 1));
    const lasting = before?.all.filter((it) => it.isLasting).map((it) => it.nodeId) ?? [];
    this.away = [...(before?.away ?? []), ...lasting].filter((it) => !this.has(it));
    const older = this.all.slice(0, this.all.indexOf(own));
    this.#oldest = older[0]?.nodeId;
    const serving = older.find((it) => own.isExclusive || it.isExclusive);
    // A younger node whose Demand is exclusive yields to this one.
    this.#rival = others.find((it) => older.includes(it) || !it.isExclusive)?.nodeId;
    this.notServed =
      serving &&
      invalid(
        `The node ${own.nodeId} does not serve the Demand ${demand}, because the node ` +
          `${serving.nodeId} has an older queue of it, and its limits or schedules need a single one. ` +
          `Add jobs there, or stop that node. ${remedy}`,
      );
  }

  has(nodeId: NodeId): boolean {
    return this.all.some((it) => it.nodeId === nodeId);
  }

  addRefusal(
    options: AddOptions,
    queue: { hasLimit(tenant: string): boolean },
  ): WorkRefusal | undefined {
    if (this.#rival === undefined || this.notServed !== undefined) return this.notServed;
    const subject = needsSingleQueue(options);
    if (subject !== undefined) return this.#refuse(subject);
    if (this.#oldest === undefined || !queue.hasLimit(options.tenant ?? "")) return undefined;
    return invalid(
      `The tenant has a limit, which needs a single queue, and the node ${this.#oldest} has an ` +
        `older queue of the Demand ${this.#demand}. Add its jobs there. ${remedy}`,
    );
  }

  tenantRefusal({ kind }: ChangeTenant): WorkRefusal | undefined {
    const hasLimit = kind.case === "configure" && (kind.value.maxRunning ?? kind.value.rateLimit);
    const isSplit = this.#rival !== undefined && this.notServed === undefined;
    return hasLimit && isSplit ? this.#refuse("A tenant's limit") : undefined;
  }

  #refuse(subject: string): WorkRefusal {
    return invalid(
      `${subject} would hold for only a part of the Demand ${this.#demand}, because the node ` +
        `${this.#rival} has its own queue of it too. ${remedy}`,
    );
  }
}

function invalid(detail: string): WorkRefusal {
  return { code: "INVALID_ARGUMENT", detail };
}

/** @returns the option of an add that holds only in one queue, as the subject of a sentence. */
export function needsSingleQueue(options: AddOptions): string | undefined {
  if (options.cron !== undefined) return "A schedule";
  if (options.uniqueKey !== undefined) return "A unique key";
  if (options.orderingKey !== undefined) return "An ordering key";
  // A key that ends with its outcome is a library's random name for one job. Nobody repeats it.
  const isName = options.keyLifetime === "outcome";
  return options.idempotencyKey === undefined || isName ? undefined : "An idempotency key";
}
