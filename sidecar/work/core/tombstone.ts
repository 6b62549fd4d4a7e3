/** What both stores know of a tombstone. ../host/erasure.ts explains it. */
import type { WorkRefusal } from "./refusal.ts";

/** How long the adds of an erased tenant are refused. */
export const tombstoneLifetimeMs = 24 * 3_600_000;

/** The refusal of an add whose tenant has a tombstone. */
export const erasedTenant: WorkRefusal = {
  code: "TENANT_ERASED",
  detail:
    "The job's tenant was erased in the last 24 hours, so nothing was added. Drop the job, or " +
    "resume the tenant if it has come back.",
};
