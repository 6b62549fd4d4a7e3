/**
 * Erases a tenant, on any store. Each step is committed before the next, and each can be repeated.
 * 1. The tenant is paused, so that none of its jobs starts. That is a record, and so outlasts a
 *    failover, and also a caller that gives up.
 * 2. A pass over its jobs cancels the open ones, and deletes all. It also seals the batches of
 *    parents, whose workers may be sending a page before they learn of the cancellation.
 * 3. A second pass deletes what has come during the first: those pages, and the adds of jobs that
 *    were still running. There is no third, or a tenant that goes on adding would never be done.
 * 4. The tenant's record is removed.
 *
 * The receipts of its adds stay for their time, so that a repeat brings nothing back. They have
 * neither its name nor its data.
 */
import type { Result } from "../../refusals/refusal.ts";
import { invalidCursor, refused } from "../core/refusal.ts";
import type { Bulk, BulkSlice } from "../queue/demand-events.ts";
import type { DemandHost } from "./demand-host.ts";

/** Handles one slice. Its cursor is the number of the pass, and then that of the store, if any. */
export async function eraseSlice(host: DemandHost, bulk: Bulk): Promise<Result<BulkSlice>> {
  const { tenant = "" } = bulk.filter;
  const [, pass, cursor] = /^([12])(?:-(.+))?$/.exec(bulk.cursor ?? "1") ?? [];
  if (pass === undefined) return refused(invalidCursor);
  if (bulk.cursor === undefined) {
    const begun = await host.administer({ case: "beginErasure", value: tenant });
    if (!begun.ok) return begun;
  }
  const slice = await host.store.bulk({ ...bulk, cursor });
  if (!slice.ok) return slice;
  const { next } = slice.value;
  if (next !== undefined) return { ok: true, value: { ...slice.value, next: `${pass}-${next}` } };
  if (pass === "1") return { ok: true, value: { ...slice.value, next: "2" } };
  const ended = await host.administer({ case: "endErasure", value: tenant });
  return ended.ok ? slice : ended;
}
