/** Adds pages to batches and polls batches for a sidecar's programs. See sql/batches.sql. */
import type { Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { parseBatchId } from "../core/batch-id.ts";
import { refused, type WorkRefusal, type WorkResult } from "../core/refusal.ts";
import { parseJobId } from "../core/job-id.ts";
import { unknownBatch } from "../jobs/batches.ts";
import { ancestorKeyRefusal, batchTooLarge } from "../queue/batch-calls.ts";
import { optionsOfAdd, pageBytes } from "../queue/job-validation.ts";
import { rowIdOf } from "../window/index.ts";
import { addArguments } from "./add-statement.ts";
import type { DemandRows } from "./demand-rows.ts";
import { DatabaseError } from "./problems.ts";
import { type Arguments, selectOf } from "./shared-calls.ts";

const pendingLimits = { calls: 1_000, bytes: 64 * 1_048_576 } as const;

/** A call whose statement has not begun in this time is refused. */
const timeoutMs = 10_000;

/** The cursor is in base64, because text cannot have a NUL. */
type Called = Partial<Batch> & {
  readonly ancestorKey?: string;
  readonly isTooLarge?: true;
  readonly inserted?: number;
};

/** The calls share the connection of the adds. They take it one at a time, so adds pass them. */
export class BatchCalls {
  /** The jobs of the pages that this pod has added. */
  addedJobs = 0;
  readonly #demand: DemandRows;
  readonly #clock: Clock;
  readonly #pending = { calls: 0, bytes: 0 };
  #last: Promise<unknown> = Promise.resolve();

  constructor(demand: DemandRows, clock: Clock) {
    this.#demand = demand;
    this.#clock = clock;
  }

  /** The caller has validated the call. */
  async call(call: BatchCall, contractTag: number): Promise<WorkResult<Batch>> {
    const pending = this.#pending;
    const sizeBytes = pageBytes(call.page?.jobs ?? []);
    if (pending.calls >= pendingLimits.calls || pending.bytes + sizeBytes > pendingLimits.bytes) {
      return refused(tooMany(pending.calls));
    }
    pending.calls += 1;
    pending.bytes += sizeBytes;
    const timeoutAtMs = this.#clock.nowMs() + timeoutMs;
    const result = this.#last.then(() => {
      if (this.#clock.nowMs() < timeoutAtMs) return this.#run(call, contractTag);
      return refused(away(this.#demand.problem ?? "The database has not responded."));
    });
    this.#last = result.catch(() => undefined);
    return result.finally(() => {
      pending.calls -= 1;
      pending.bytes -= sizeBytes;
    });
  }

  async #run(call: BatchCall, contractTag: number): Promise<WorkResult<Batch>> {
    const demand = this.#demand;
    try {
      const { id } = await demand.registration();
      const query = selectOf("call_batch", {
        demand_id: id,
        ...this.#argumentsOf(call, contractTag),
      });
      const [row] = await demand.database.adds.query<{ value: Called }>(query.text, query.values);
      const { ancestorKey, isTooLarge, inserted = 0, cursor, ...batch } = row?.value ?? {};
      if (ancestorKey !== undefined) return refused(ancestorKeyRefusal(ancestorKey));
      if (isTooLarge) return refused(batchTooLarge);
      this.addedJobs += inserted;
      const decoded = cursor && Buffer.from(cursor, "base64").toString();
      return { ok: true, value: { ...unknownBatch, ...batch, cursor: decoded } };
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      if (error.code !== "BUSY") demand.forgetRegistration();
      const detail = error.message;
      return refused(error.code === "FULL" ? { code: "STORAGE_FULL", detail } : away(detail));
    }
  }

  #argumentsOf({ id, page, isSaved }: BatchCall, contractTag: number): Arguments {
    const { number, next, jobs = [] } = page ?? {};
    const adds = jobs.map((it) => ({
      request: it.request,
      options: optionsOfAdd(it),
      contractTag,
    }));
    return {
      batch_id: id,
      saves: isSaved,
      ...parentArguments(id, this.#demand.name),
      page_number: number,
      next_cursor: next === undefined ? undefined : Buffer.from(next),
      ...addArguments([adds]),
    };
  }
}

/** The arguments that name the row of a batch's parent. */
export function parentArguments(batch: string, demand: string): Arguments {
  const { parentId = "" } = parseBatchId(batch) ?? {};
  const rowId = rowIdOf(parentId);
  const isOwn = parseJobId(parentId)?.demand === demand;
  return {
    parent_row_id: isOwn ? rowId : undefined,
    other_parent_row_id: isOwn ? undefined : rowId,
  };
}

function away(cause: string): WorkRefusal {
  const detail = `${cause} Send the call again: a page is added only once.`;
  return { code: "QUEUE_AWAY", detail, retryAfterMs: 1_000 };
}

function tooMany(value: number): WorkRefusal {
  const { calls, bytes } = pendingLimits;
  const detail =
    `${String(value)} calls about batches already wait for the database. Allowed are ` +
    `${String(calls)} calls and ${String(bytes)} bytes. Try again later.`;
  return { code: "TOO_MANY_WAITERS", detail, bound: calls, value, retryAfterMs: 1_000 };
}
