import {
  busy,
  conflict,
  full,
  resolveLifetime,
  noStamp,
  revoked,
  type SessionLifetime,
} from "../../../sidecar/sessions/table/index.ts";
import type {
  RemovalListener,
  SharedTable,
  retryWhileBusy,
} from "../../../sidecar/sessions/shm/index.ts";
import { listTable, revokeInTable } from "../../../sidecar/sessions/local/listed-sessions.ts";
import { handleOf } from "../../../sidecar/sessions/keys/session-handles.ts";
import { SessionKeys } from "../../../sidecar/sessions/keys/session-keys.ts";
import type {
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
} from "../../../sidecar/sessions/service/session-values.ts";
import { SdkError } from "../sdk-error.ts";
import { emitNodeWarning } from "../warning.ts";
import type {
  ManagedSessions,
  SessionEntry,
  SessionVersion,
  SessionWrite,
  WrittenSession,
} from "./managed-sessions.ts";
import { sessionError } from "./session-errors.ts";
import type { SetOptions } from "./set-options.ts";

/** An open table and the lifetimes of its sessions. */
export interface OpenTable {
  readonly table: SharedTable;
  /** The current lifetimes. Those of a tier may change. */
  readonly life: SessionLifetime;
  readonly whenFree: typeof retryWhileBusy;
}

type Attempt<T> = (table: SharedTable, life: SessionLifetime) => T | typeof busy;

/** The sessions of a local table, which this process reads and writes directly. */
export class TableSessions implements ManagedSessions {
  readonly #opened: OpenTable;
  #hasWarnedOfMaxAge = false;

  constructor(opened: OpenTable) {
    this.#opened = opened;
  }

  get lifetime(): SessionLifetime {
    return this.#opened.life;
  }

  getLocal(id: string, isView: boolean): Buffer | undefined | typeof busy {
    try {
      const found = this.#opened.table.get(id, isView);
      return found === revoked ? undefined : found;
    } catch (error) {
      throw sessionError(error);
    }
  }

  get(id: string): Promise<SessionEntry | undefined> {
    return this.#retryWhileBusy((table) => entryOf(table, id));
  }

  async set(
    id: string,
    entry: SessionWrite,
    options: SetOptions,
  ): Promise<WrittenSession | typeof conflict> {
    const written = await this.#write(id, options, () => entry);
    if (written === undefined) throw new Error("nothing was written");
    return written;
  }

  change(
    id: string,
    next: (found: Buffer | undefined) => Uint8Array | undefined,
    options: SetOptions,
  ): Promise<WrittenSession | typeof conflict | undefined> {
    return this.#write(id, options, (table) => {
      const found = entryOf(table, id);
      if (found === busy) return busy;
      const value = next(found?.value);
      return value && { value, expected: found?.version ?? noStamp };
    });
  }

  /**
   * Writes what `next` returns, or nothing for undefined. `next` and the write run synchronously
   * together, so no other call of this process comes between them.
   */
  async #write(
    id: string,
    options: SetOptions,
    next: (table: SharedTable) => SessionWrite | undefined | typeof busy,
  ): Promise<WrittenSession | typeof conflict | undefined> {
    let isNew = false;
    let expected: SessionVersion | undefined;
    const written = await this.#retryWhileBusy((table, life) => {
      const entry = next(table);
      if (entry === busy || entry === undefined) return entry;
      this.#warnIfBeyondMaxAge(options, life);
      ({ expected } = entry);
      const outcome = table.set(id, {
        ...resolveLifetime(options, life),
        ...entry,
        tags: options.tags,
        inherits: options.inherits,
      });
      isNew = table.isNew;
      return outcome;
    });
    if (written === undefined || written === conflict) return written;
    return written === revoked ? revokedWriteResult(expected) : { version: written, isNew };
  }

  touch(id: string, ttlMs: number | undefined): Promise<boolean> {
    return this.#retryWhileBusy((table, life) => table.touch(id, ttlMs, life));
  }

  delete(id: string): Promise<boolean> {
    return this.#retryWhileBusy((table) => table.delete(id));
  }

  list(which: SessionsToList): Promise<SessionsPage> {
    return this.#retryWhileBusy((table, life) => listTable(table, life, which));
  }

  async revoke(which: SessionsToRevoke): Promise<RevokedSessions> {
    const revokedAtMs = await this.#retryWhileBusy((table, { maxAgeMs }) =>
      revokeInTable(table, which, maxAgeMs),
    );
    if (revokedAtMs === full) throw tableFull();
    return { revokedAtMs };
  }

  handleOf(id: string): string {
    return handleIn(this.#opened.table, id);
  }

  setRemovalListener(listener: RemovalListener | undefined): void {
    this.#opened.table.setRemovalListener(listener);
  }

  close(): Promise<void> {
    return this.#opened.table.close();
  }

  /** Warns once if a TTL exceeds the maximum age, which would sign users out unexpectedly early. */
  #warnIfBeyondMaxAge({ ttlMs = 0 }: SetOptions, life: SessionLifetime): void {
    const { maxAgeMs, maxAgeYields = false } = life;
    if (ttlMs <= maxAgeMs || maxAgeYields || this.#hasWarnedOfMaxAge) return;
    this.#hasWarnedOfMaxAge = true;
    const message =
      `sessions: a session should last ${formatDays(ttlMs)}, but every session ends after ` +
      `${formatDays(maxAgeMs)}. Raise \`maxAgeMs\` of the SessionCacheManager, or ` +
      "`spec.ttl.absolute` of the SessionTier.";
    emitNodeWarning({ code: "SESSION_ENDS_EARLY", message });
  }

  async #retryWhileBusy<T>(attempt: Attempt<T>): Promise<T> {
    const { table, whenFree } = this.#opened;
    try {
      return await whenFree(
        // Read for each attempt, because the tier's lifetimes may change.
        () => attempt(table, this.#opened.life),
        () => table.refusal,
        () => table.isMigrating,
      );
    } catch (error) {
      throw sessionError(error);
    }
  }
}

/** The handle of an id. It depends only on the table's seed, which the pods of a tier share. */
export function handleIn(table: Pick<SharedTable, "hashSeed">, id: string): string {
  try {
    return handleOf(new SessionKeys(table.hashSeed).forId(id));
  } catch (error) {
    throw sessionError(error);
  }
}

function entryOf(table: SharedTable, id: string): SessionEntry | undefined | typeof busy {
  const found = table.get(id);
  if (typeof found !== "object") return found === busy ? busy : undefined;
  return { value: found, version: table.readVersion, ttlMs: table.readTtlMs };
}

function formatDays(ms: number): string {
  const days = Math.round((ms / 86_400_000) * 10) / 10;
  return `${String(days)} ${days === 1 ? "day" : "days"}`;
}

/**
 * The result of a write to a revoked id. A write that expected a session conflicts, as if that
 * session had been deleted.
 * @throws {SdkError} `ID_REVOKED` for any other write.
 */
export function revokedWriteResult(expected: SessionVersion | undefined): typeof conflict {
  if (expected !== undefined && expected !== noStamp) return conflict;
  throw new SdkError(
    "ID_REVOKED",
    "sessions: the id was revoked, or a tag that the session has had. " +
      "Sign the user in again, with a new id",
  );
}

function tableFull(): SdkError {
  return new SdkError(
    "TABLE_FULL",
    "sessions: the table has no room for another revocation. Make it larger, or try again later",
  );
}
