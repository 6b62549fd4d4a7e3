/** Finds rows for a call at the primary. search-line.ts decides when each statement runs. */
import { jobCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import { ambiguityOf } from "../../../runtime/pure/cron-rule.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { type JobState, jobStates } from "../core/job.ts";
import type { JobFilter } from "../jobs/job-filter.ts";
import { type AmbiguousSchedule, maxReportedSchedules } from "../queue/scheduling.ts";
import { rowIdOf } from "../window/index.ts";
import { parentArguments } from "./batch-calls.ts";
import type { RowCounts, TenantRows } from "./counts.ts";
import type { DemandRows } from "./demand-rows.ts";
import { DatabaseError } from "./problems.ts";
import { storable } from "./rows.ts";
import type { SearchCaller } from "./search-line.ts";
import { type Arguments, selectOf } from "./shared-calls.ts";

/**
 * A search waits until the adds that have come before it are merged, so a program sees its own. One
 * that only reads then goes on without the rest, as during an import. One for a change fails.
 */
const maxMergeMs = { read: 2_000, change: 8_000 } as const;

/** The records of this many schedules are read at once. */
const pageSchedules = 1_000;

export interface RowFilter extends JobFilter {
  /** The states that count if there is no `state`. @default all */
  readonly states?: readonly (JobState | "merged" | "dropped")[] | undefined;
  /** Any key. */
  readonly key?: string | undefined;
  /** Only rows of named tenants. */
  readonly hasTenant?: true | undefined;
  /** Only rows whose last delay was that of a retry. */
  readonly isRetry?: true | undefined;
  /** The result needs no row ids. */
  readonly isCount?: true | undefined;
  readonly isDescending?: true | undefined;
  /** Nothing is changed because of the result, so it may lack unmerged adds. */
  readonly isRead?: true | undefined;
}

/** The row ids above `after` and up to `through`, which by default is the last that exists. */
export interface RowRange {
  readonly after: number;
  readonly through?: number | undefined;
}

export interface FoundRows {
  readonly rowIds: readonly number[];
  readonly counts: RowCounts;
  /** The last row id that was tested. Null if no row follows. */
  readonly last: number | null;
  readonly through: number;
}

interface UnmergedRows {
  readonly addRowIds: readonly number[];
  readonly through: number;
}

export interface SearchComponents {
  readonly clock: Clock;
  /** Has the window merge these adds. Their write may still follow. */
  readonly merge: (addRowIds: readonly number[]) => Promise<unknown>;
  /** Whether the term has ended. */
  readonly isClosed: () => boolean;
}

/** All its methods may throw a `DatabaseError` or a `SearchRefused`. */
export class Search {
  readonly #demand: DemandRows;
  readonly #caller: SearchCaller;
  readonly #components: SearchComponents;

  constructor(demand: DemandRows, caller: SearchCaller, components: SearchComponents) {
    this.#demand = demand;
    this.#caller = caller;
    this.#components = components;
  }

  /** Finds up to `limit` rows with one statement, which tests a limited number of rows. */
  async find(filter: RowFilter, range: RowRange, limit: number): Promise<FoundRows> {
    const { state, states = jobStates, ...fields } = filter;
    const wanted = (state === undefined ? states : [state])
      // A done row has no code, and without those an index may find the rest.
      .filter((it) => it !== "done" || filter.code === undefined)
      .flatMap((it) => (it === "ready" ? [it, "blocked"] : [it]));
    const named = filter.ids?.flatMap((it) => rowIdOf(it) ?? []);
    const { id } = await this.#demand.registration();
    const { clock, merge, isClosed } = this.#components;
    const untilMs = clock.nowMs() + (filter.isRead ? maxMergeMs.read : maxMergeMs.change);
    let { through } = range;
    // A read has waited at its first page.
    let skipsUnmerged = range.after > 0 ? filter.isRead : undefined;
    while (!isClosed()) {
      const found = await this.#value<FoundRows | UnmergedRows>("find", {
        demand_id: id,
        filter: storableJson({ ...fields, skipsUnmerged }),
        states: wanted,
        named_row_ids: named,
        after_row_id: range.after,
        through_row_id: through,
        max_rows: limit,
      });
      if (found === undefined) throw new DatabaseError("AWAY", "The database has returned no row.");
      if ("rowIds" in found) return limit === 0 ? { ...found, last: range.after } : found;
      through = found.through;
      if (clock.nowMs() < untilMs) await merge(found.addRowIds);
      else if (filter.isRead) skipsUnmerged = true;
      else break;
    }
    throw new DatabaseError("AWAY", "Earlier adds with unique keys are not merged yet. Try again.");
  }

  /** The row ids of the first `limit` rows that match, or of all. It may take many statements. */
  async list(filter: RowFilter, range: RowRange, limit: number): Promise<number[]> {
    const read = { ...filter, isRead: true } as const;
    const rowIds: number[] = [];
    for (let rest = range; ;) {
      const { rowIds: found, last, through } = await this.find(read, rest, limit - rowIds.length);
      rowIds.push(...found);
      if (last === null || rowIds.length >= limit) return rowIds;
      rest = filter.isDescending ? { ...rest, through: last - 1 } : { after: last, through };
    }
  }

  /** Seals a batch as cancelled, so that no page follows. */
  async cancelBatch(batch: string): Promise<void> {
    const { id } = await this.#demand.registration();
    const parent = parentArguments(batch, this.#demand.name);
    await this.#value("cancel_batch", { demand_id: id, batch_id: batch, ...parent });
  }

  /** Whether no child of a batch has been deleted for its age so far. */
  async hasAllChildren(batch: string): Promise<boolean> {
    const { id } = await this.#demand.registration();
    const named = { demand_id: id, batch_id: storable(batch) };
    return (await this.#value<boolean>("has_all_children", named)) === true;
  }

  /** Call it after a pass of an erasure. sql/tombstones.sql explains it. */
  async finishTombstone(name: string): Promise<void> {
    const { id } = await this.#demand.registration();
    await this.#value("finish_tombstone", { demand_id: id, name });
  }

  /** Counts the rows of each of these tenants now. */
  async countTenants(tenants: readonly string[]): Promise<readonly TenantRows[]> {
    const { id } = await this.#demand.registration();
    return (await this.#value<TenantRows[]>("count_tenants", { demand_id: id, tenants })) ?? [];
  }

  /** Deletes those of these rows that have only keys left. */
  async eraseKeys(rowIds: readonly number[]): Promise<void> {
    await this.#value("erase_keys", { row_ids: rowIds });
  }

  /** The id of the row that this one waits for because of its ordering key. */
  async rowBefore(rowId: number): Promise<number | undefined> {
    return (await this.#value<number | null>("row_before", { waiting_row_id: rowId })) ?? undefined;
  }

  /** The tenant of one open job of a batch, other than these. */
  async tenantOfBatch(batch: string, except: readonly string[]): Promise<string | undefined> {
    const { id } = await this.#demand.registration();
    const named = { demand_id: id, batch_id: storable(batch), except_tenants: except };
    return (await this.#value<string | null>("tenant_of_batch", named)) ?? undefined;
  }

  /** Only a schedule's record has its present rule, so this reads them all. */
  async ambiguousSchedules(): Promise<AmbiguousSchedule[]> {
    const found: AmbiguousSchedule[] = [];
    const filter = { isSchedule: true, state: "delayed" } as const;
    for (let after = 0; found.length < maxReportedSchedules;) {
      const rowIds = await this.list(filter, { after }, pageSchedules);
      if (rowIds.length === 0) break;
      for (const record of (await this.#value<string[]>("records_of", { row_ids: rowIds })) ?? []) {
        const { options } = jobCodec.decode(Buffer.from(record, "base64"));
        const { uniqueKey, tenant, cron = "", timeZone = "UTC" } = options ?? {};
        if (ambiguityOf({ cron, timeZone })) found.push({ uniqueKey, tenant, cron, timeZone });
      }
      if (rowIds.length < pageSchedules) break;
      after = Math.max(...rowIds);
    }
    return found.slice(0, maxReportedSchedules);
  }

  /** How long the oldest transaction with a snapshot has been open. */
  async oldestSnapshotMs(): Promise<number | undefined> {
    return (await this.#value<number | null>("oldest_snapshot_ms", {})) ?? undefined;
  }

  async #value<Value>(name: string, named: Arguments): Promise<Value | undefined> {
    const { database, name: demand } = this.#demand;
    const query = selectOf(name, named);
    return (await database.searches.query<{ value: Value }>(demand, this.#caller, query))[0]?.value;
  }
}

function storableJson(value: object): string {
  return JSON.stringify(value, (_, it: unknown) =>
    typeof it === "string" ? storable(it.toWellFormed()) : it,
  );
}
