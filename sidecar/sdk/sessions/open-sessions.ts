import { emitNodeWarning } from "../warning.ts";
import type { ManagedSessions } from "./managed-sessions.ts";
import type { ResolvedSessionOptions } from "./session-options.ts";
import { SharedSessions } from "./shared-sessions.ts";
import { findTier, pollTier } from "./sidecar-tier.ts";
import { TableSessions } from "./table-sessions.ts";

/**
 * Waits for the table and maps it. Its path comes from the options or from the sidecar.
 * @param signal ends the wait, and later the polling of the sidecar.
 * @param onReplaced called once if the sidecar replaces the tier with another of the same name.
 * @throws {SdkError} `TABLE_UNUSABLE`. {ShmError | TableError} like `SharedTable.open`.
 */
export async function openSessions(
  options: ResolvedSessionOptions,
  signal: AbortSignal,
  onReplaced: () => void,
): Promise<ManagedSessions> {
  const { location, create, readOnly, request, hashSeed, waitMs } = options;
  const tier =
    "table" in location
      ? { ...options, file: location.table, isShared: false }
      : await findTier(location, { waitMs, signal });
  // Loaded lazily, so that programs without sessions run on platforms without the native addon.
  const shm = await import("../../sessions/shm/index.ts");
  const table = await shm.SharedTable.open({
    file: tier.file,
    isCreator: create,
    isReadOnly: readOnly,
    waitMs,
    signal,
    request,
    hashSeed,
  });
  if (table.outdated !== undefined) {
    const message = `sessions: ${table.outdated.message}`;
    emitNodeWarning({ code: "VOLUME_TOO_SMALL", message });
  }
  const { ttlMs, maxAgeMs } = tier;
  const opened = { table, life: { ttlMs, maxAgeMs }, whenFree: shm.retryWhileBusy };
  if (!("tier" in location)) return new TableSessions(opened);
  const replaced = new AbortController();
  pollTier(location, AbortSignal.any([signal, replaced.signal]), (current) => {
    if (current.file === tier.file) opened.life = current;
    else {
      replaced.abort();
      onReplaced();
    }
  });
  return tier.isShared
    ? new SharedSessions(table, location, { life: () => opened.life, readOnly })
    : new TableSessions(opened);
}
