/**
 * Erases a tenant, on any store. Each step is committed before the next, and each can be repeated.
 * 1. The tenant is paused, so that none of its jobs starts. That is a record, and so outlasts a
 *    failover, and also a caller that gives up. It also gets a tombstone.
 * 2. A pass over its jobs cancels the open ones, and deletes all. It also seals the batches of
 *    parents, whose workers may be sending a page before they learn of the cancellation.
 * 3. A second pass deletes what has come during the first: adds that were in flight, and any job of
 *    the tenant "". There is no third, or a program that goes on adding those would never be done.
 * 4. The tombstone is renewed, and the tenant's record is removed.
 *
 * **The tombstone** has a hash of the name, and lasts 24 hours or until the tenant is resumed. A
 * job that still runs, a worker that was cut off, or a late webhook would otherwise bring the
 * tenant back. Meanwhile its adds are refused, and its jobs in a page count as cancelled. The
 * tenant "" gets none, because it stands for all jobs without a tenant.
 *
 * The receipts of its adds stay for their time, so that a repeat brings nothing back. They have
 * neither its name nor its data.
 */
import type { ChangeTenant } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Result } from "../../refusals/refusal.ts";
import { invalidCursor, refused } from "../core/refusal.ts";
import type { Bulk, BulkSlice, PlainResponse } from "../queue/demand-events.ts";
import type { DemandHost } from "./demand-host.ts";

/** Handles one slice. Its cursor is the number of the pass, and then that of the store, if any. */
export async function eraseSlice(host: DemandHost, bulk: Bulk): Promise<Result<BulkSlice>> {
  const { tenant = "" } = bulk.filter;
  const [, pass, cursor] = /^([12])(?:-(.+))?$/.exec(bulk.cursor ?? "1") ?? [];
  if (pass === undefined) return refused(invalidCursor);
  if (bulk.cursor === undefined) {
    const paused = await host.administer({ case: "beginErasure", value: tenant });
    const begun = paused.ok ? await setTombstone(host, tenant, true) : paused;
    if (!begun.ok) return begun;
  }
  const slice = await host.store.bulk({ ...bulk, cursor });
  if (!slice.ok) return slice;
  const { next } = slice.value;
  if (next !== undefined) return { ok: true, value: { ...slice.value, next: `${pass}-${next}` } };
  if (pass === "1") return { ok: true, value: { ...slice.value, next: "2" } };
  const renewed = await setTombstone(host, tenant, true);
  const ended = renewed.ok ? await host.administer({ case: "endErasure", value: tenant }) : renewed;
  return ended.ok ? slice : ended;
}

/** Repeats at a restored own queue the erasures whose tombstones other queues have passed on. */
export async function catchUp(host: DemandHost, nowMs: number): Promise<void> {
  const pod = host.ownStore?.pod;
  if (pod === undefined) return;
  for (const tenant of pod.queue.unerasedTenants(nowMs)) {
    let cursor: string | undefined;
    do {
      const slice = await eraseSlice(host, { action: "erase", filter: { tenant }, cursor });
      // Only a queue that has closed refuses.
      if (!slice.ok) return;
      cursor = slice.value.next;
    } while (cursor !== undefined);
  }
  pod.isBehind = false;
  await host.commit();
}

/** Configures, pauses or resumes a tenant. A resume also removes its tombstone. */
export async function changeTenant(
  host: DemandHost,
  change: ChangeTenant,
): Promise<Result<PlainResponse>> {
  const changed = await host.administer({ case: "changeTenant", value: change });
  if (!changed.ok || change.kind.case !== "resume") return changed;
  const hadTombstone = await setTombstone(host, change.name, false);
  if (!hadTombstone.ok) return hadTombstone;
  return hadTombstone.value ? { ok: true, value: { case: "hasChanged", value: true } } : changed;
}

async function setTombstone(
  { store }: DemandHost,
  tenant: string,
  isSet: boolean,
): Promise<Result<boolean>> {
  return tenant === "" ? { ok: true, value: false } : store.setTombstone(tenant, isSet);
}
