/**
 * Sessions that all pods of a tier share. Reads try the cache in this pod's table. Lists, searches
 * and events use HTTP, and everything else uses the sidecar's `Sessions` stream. A tier whose table
 * has an unknown layout is used in the same way, shared or not, without a cache.
 *
 * This process retains no session, and two reads never share a request: the second may have begun
 * after a write that the first has not seen. So its calls are as linearizable as the table.
 */
import type {
  RevokeSessions,
  WriteSession,
} from "../../../proto/gen/spillway/app/v1/sessions_pb.ts";
import {
  anyStamp,
  busy,
  conflict,
  formatHex64,
  noStamp,
  type SessionLifetime,
  parseHex64,
} from "../../../sidecar/sessions/table/index.ts";
import type {
  SearchOptions,
  SearchResult,
  SearchResults,
} from "../../../sidecar/sessions/service/search-options.ts";
import type {
  ListedSession,
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  TierListener,
} from "../../../sidecar/sessions/service/session-values.ts";
import type { RemovalListener } from "../../../sidecar/sessions/shm/index.ts";
import { sessionsMethod } from "../../../sidecar/sessions/api/grpc/method.ts";
import { tagAt } from "../../../sidecar/sessions/protocol/value-paths.ts";
import { pause } from "../retry.ts";
import { SdkError, type SdkErrorCode } from "../sdk-error.ts";
import { backgroundSocket, grpcEndpoint } from "../sidecar-backend/grpc-stream.ts";
import type {
  ManagedSessions,
  SessionEntry,
  SessionWrite,
  WrittenSession,
} from "./managed-sessions.ts";
import { sessionError } from "./session-errors.ts";
import type { TierPlace } from "./session-options.ts";
import {
  closedMessage,
  restart,
  type SessionResponse,
  SessionsClient,
  timedOut,
  unreachable,
} from "./sessions-client.ts";
import { keepsBars, type SetOptions, type StoreSetOptions } from "./set-options.ts";
import { followEvents } from "./sidecar-events.ts";
import { getJson, arrayField, field, reasonOf, stringField } from "./sidecar-get.ts";
import { handleIn, revokedWriteResult } from "./table-sessions.ts";
import type { CacheTable } from "./unmapped-table.ts";

/** No session has this version, because it is from 1970. */
const unusedStamp = { low: 1, high: 0 };

/** The SDK's code for each refusal of the sidecar. All others become `SESSIONS_AWAY`. */
const errorCodes: Readonly<Record<string, SdkErrorCode>> = {
  SESSION_TOO_LARGE: "SESSION_TOO_LARGE",
  STORAGE_FULL: "STORAGE_FULL",
  REVOCATIONS_FULL: "TABLE_FULL",
  REVOCATION_UNCERTAIN: "REVOCATION_UNCERTAIN",
  TABLE_BUSY: "TABLE_BUSY",
  TABLE_UNUSABLE: "TABLE_UNUSABLE",
  UNKNOWN_TIER: "TABLE_UNUSABLE",
  INVALID_ARGUMENT: "INVALID_OPTION",
  PAYLOAD_TOO_LARGE: "INVALID_OPTION",
  UNKNOWN_INDEX: "INVALID_OPTION",
  SEARCH_TOO_LARGE: "SEARCH_TOO_LARGE",
};

/** The timeout of a call about one session. The sidecar gives up on a read after 6 s. */
const callTimeoutMs = 7_000;
/** The timeout of a call about many sessions. */
const bulkTimeoutMs = 30_000;

const staleUpdate = "the relief pods do not respond. Nothing was changed. Try again in a second.";

interface SharedSettings {
  /** The tier's current settings. */
  readonly life: () => SessionLifetime & { readonly tagPaths?: readonly string[] };
  /** Writes are refused. */
  readonly readOnly: boolean;
  /** Only a shared tier has searches and events. */
  readonly isShared: boolean;
}

/** The sessions of a shared tier. */
export class SharedSessions implements ManagedSessions {
  readonly search?: ManagedSessions["search"];
  readonly subscribe?: ManagedSessions["subscribe"];
  readonly #table: CacheTable;
  readonly #location: TierPlace;
  readonly #client: SessionsClient;
  readonly #closing = new AbortController();
  readonly #settings: SharedSettings;
  #onRemoved: RemovalListener | undefined;

  constructor(table: CacheTable, location: TierPlace, settings: SharedSettings) {
    this.#table = table;
    this.#location = location;
    const endpoint = grpcEndpoint(() => backgroundSocket(location.socketPath), sessionsMethod);
    this.#client = new SessionsClient(endpoint, location.tier);
    this.#settings = settings;
    if (!settings.isShared) return;
    this.search = (options) => this.#search(options);
    this.subscribe = (listener) => this.#subscribe(listener);
  }

  get lifetime(): SessionLifetime {
    return this.#settings.life();
  }

  /** A cache miss is `busy`, because only the relief pods know that a session does not exist. */
  getLocal(id: string, isView: boolean): Buffer | undefined | typeof busy {
    return this.#withTable((table) => table.getCached(id, isView)) ?? busy;
  }

  async get(id: string): Promise<SessionEntry | undefined> {
    // A program that has not awaited its own write still expects to read it.
    const earlier = this.#client.lastChange(id);
    if (earlier !== undefined) await earlier;
    const value = this.getLocal(id, false);
    if (Buffer.isBuffer(value)) {
      return { value, version: this.#table.readVersion, ttlMs: this.#table.readCachedTtlMs };
    }
    this.#checkId(id);
    const response = await this.#client.call({ case: "read", value: id }, callTimeoutMs);
    if (isGone(response)) return undefined;
    if (response.case !== "found") throw errorOf(response, "read");
    const found = response.value;
    return {
      value: Buffer.from(found.value.buffer, found.value.byteOffset, found.value.length),
      version: parseHex64(found.version),
      ttlMs: Number(found.ttlMs),
      ...(found.stale && { isStale: true }),
    };
  }

  async set(
    id: string,
    { value, expected }: SessionWrite,
    { ttlMs, maxAgeMs, tags, renew, inherits, [keepsBars]: mayNotSignIn }: StoreSetOptions,
  ): Promise<WrittenSession | typeof conflict> {
    this.#checkWritable();
    this.#withTable((table) => {
      table.checkSession(id, value, tags ?? []);
    });
    const write = {
      id,
      value,
      ttlMs: uint64Of(ttlMs),
      maxAgeMs: uint64Of(maxAgeMs),
      // Untyped programs may pass null.
      tags: tags ? { tags: [...tags] } : undefined,
      condition: conditionOf(expected),
      renew: renew === true,
      inherits: inherits?.map((it) => ({ ...it, version: formatHex64(it.version) })),
    };
    const send = (it: typeof write) =>
      this.#client.change(id, { case: "write", value: it }, callTimeoutMs);
    if (mayNotSignIn === true && write.condition.case === "ifVersion") {
      // A primary reports a bar before a conflict, so a write that cannot succeed asks for one.
      // A bar that is set after this probe changes the version, and so fails the real write.
      const probe = await send({ ...write, condition: conditionOf(unusedStamp), inherits: [] });
      if (codeOf(probe) === "ID_REVOKED") return conflict;
      if (codeOf(probe) !== "VERSION_CONFLICT") throw errorOf(probe, "change");
    }
    const response = await send(write);
    if (codeOf(response) === "VERSION_CONFLICT") return conflict;
    if (codeOf(response) === "ID_REVOKED") return revokedWriteResult(expected);
    if (response.case !== "written") throw errorOf(response, "change");
    return { version: parseHex64(response.value.version), isNew: response.value.created };
  }

  async change(
    id: string,
    next: (found: Buffer | undefined) => Uint8Array | undefined,
    options: SetOptions,
  ): Promise<WrittenSession | typeof conflict | undefined> {
    const found = await this.get(id);
    if (found?.isStale === true) throw sdkError("SESSIONS_AWAY", staleUpdate);
    const value = next(found?.value);
    return value && this.set(id, { value, expected: found?.version ?? noStamp }, options);
  }

  async touch(id: string, ttlMs: number | undefined): Promise<boolean> {
    this.#checkWritable();
    const touch = { ttlMs, lifetime: this.lifetime };
    if (this.#withTable((table) => table.isNeedlessTouch(id, touch))) return true;
    this.#checkId(id);
    const value = { id, ttlMs: uint64Of(ttlMs) };
    const response = await this.#client.call({ case: "touch", value }, callTimeoutMs);
    if (isGone(response)) return false;
    if (response.case !== "done") throw errorOf(response, "change");
    return true;
  }

  async delete(id: string): Promise<boolean> {
    this.#checkWritable();
    this.#checkId(id);
    const response = await this.#client.change(id, { case: "delete", value: id }, callTimeoutMs);
    if (response.case !== "done") throw errorOf(response, "change");
    if (response.value.existed) this.#onRemoved?.(id, "delete");
    return response.value.existed;
  }

  async list({ tag, limit, cursor, withValues }: SessionsToList): Promise<SessionsPage> {
    this.#withTable((table) => {
      table.checkTag(tag);
    });
    const query = new URLSearchParams({ tag, limit: String(limit), values: String(withValues) });
    if (cursor !== undefined) query.set("cursor", cursor);
    const tier = encodeURIComponent(this.#location.tier);
    const json = await this.#getPage(`/v1/tiers/${tier}/sessions?${String(query)}`);
    const sessions = arrayField(json, "sessions").map(listedSession);
    const next = stringField(json, "next");
    return next === undefined ? { sessions } : { sessions, next };
  }

  async #search(options: SearchOptions): Promise<SearchResults> {
    const tier = encodeURIComponent(this.#location.tier);
    const json = await this.#getPage(`/v1/tiers/${tier}/search`, JSON.stringify(options));
    const results = arrayField(json, "results").map(searchResult);
    return { total: Number(field(json, "total")), results };
  }

  async revoke(which: SessionsToRevoke): Promise<RevokedSessions> {
    this.#checkWritable();
    this.#withTable((table) => {
      if ("tag" in which) table.checkTag(which.tag);
      else if ("id" in which) table.checkId(which.id);
    });
    const command = { case: "revoke", value: { which: oneofOf(which) } } as const;
    const response = await ("id" in which
      ? this.#client.change(which.id, command, callTimeoutMs)
      : this.#client.call(command, "tag" in which ? bulkTimeoutMs : callTimeoutMs));
    if (response.case !== "revoked") throw errorOf(response, "change");
    if ("id" in which) this.#onRemoved?.(which.id, "revoke");
    const { revokedAtMs, count } = response.value;
    return {
      revokedAtMs: Number(revokedAtMs),
      count: count === undefined ? undefined : Number(count),
    };
  }

  handleOf(id: string): string {
    return handleIn(this.#table, id);
  }

  tagsIn(value: Uint8Array): readonly string[] {
    return (this.#settings.life().tagPaths ?? []).flatMap((path) => tagAt({ value }, path) ?? []);
  }

  #subscribe(listener: TierListener): () => void {
    const stop = new AbortController();
    const signal = AbortSignal.any([stop.signal, this.#closing.signal]);
    void followEvents(this.#location, listener, signal);
    return () => stop.abort();
  }

  setRemovalListener(listener: RemovalListener | undefined): void {
    this.#onRemoved = listener;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#client.close(), this.#table.close()]);
  }

  /** Enforced here, because the sidecar would perform the write. */
  #checkWritable(): void {
    if (!this.#settings.readOnly) return;
    const message =
      "sessions: the SessionCacheManager was created with `readOnly`. Leave it out to write";
    throw new SdkError("READ_ONLY", message);
  }

  /** Converts the table's errors, so that a shared tier refuses the same input as a local one. */
  #withTable<T>(act: (table: CacheTable) => T): T {
    try {
      return act(this.#table);
    } catch (error) {
      throw sessionError(error);
    }
  }

  #checkId(id: string): void {
    this.#withTable((table) => {
      table.checkId(id);
    });
  }

  /** Waits for a sidecar that restarts, as the calls on the stream do. */
  async #getPage(path: string, body?: string): Promise<unknown> {
    const timeout = AbortSignal.timeout(bulkTimeoutMs);
    const signal = AbortSignal.any([this.#closing.signal, timeout]);
    const deadlineMs = performance.now() + restart.waitMs;
    for (;;) {
      const response = await getJson(this.#location.socketPath, path, signal, body);
      if (response.kind === "aborted") {
        throw sdkError("SESSIONS_AWAY", timeout.aborted ? timedOut(bulkTimeoutMs) : closedMessage);
      }
      if (response.kind === "response") {
        if (response.status < 400) return response.json;
        throw sdkError(stringField(response.json, "code") ?? "", reasonOf(response));
      }
      if (performance.now() > deadlineMs)
        throw sdkError("SESSIONS_AWAY", unreachable(response.reason));
      await pause(restart.retryMs, signal);
    }
  }
}

function sdkError(code: string, message: string): SdkError {
  return new SdkError(errorCodes[code] ?? "SESSIONS_AWAY", `sessions: ${message}`);
}

/** The error for a response that is not the one that the command expects. */
function errorOf(response: SessionResponse, command: "read" | "change"): SdkError {
  const { code, message } =
    response.case === "refused" || response.case === "failed"
      ? response.value
      : { code: "INTERNAL", message: "the sidecar's response does not match the command." };
  // The sidecar's own SESSIONS_AWAY says whether the change may take effect.
  const mayHaveApplied = response.case === "failed" ? response.isSent : code !== "SESSIONS_AWAY";
  const isUncertain = command === "change" && mayHaveApplied && errorCodes[code] === undefined;
  return sdkError(code, isUncertain ? `${message} The write may have been saved.` : message);
}

function listedSession(json: unknown): ListedSession {
  const timeOf = (name: string): number => Date.parse(stringField(json, name) ?? "");
  const value = stringField(json, "value");
  return {
    handle: stringField(json, "handle") ?? "",
    createdAtMs: timeOf("createdAt"),
    lastUsedAtMs: timeOf("lastUsedAt"),
    expiresAtMs: timeOf("expiresAt"),
    value: value === undefined ? undefined : Buffer.from(value, "base64"),
  };
}

function searchResult(json: unknown): SearchResult {
  const handle = stringField(json, "handle");
  const values = field(json, "values");
  const entries = Object.entries(values ?? {}).map(([name, it]: [string, unknown]) => {
    return [name, typeof it === "string" || typeof it === "number" ? it : null] as const;
  });
  return {
    ...(handle !== undefined && { handle }),
    ...(values !== undefined && { values: Object.fromEntries(entries) }),
  };
}

function codeOf(response: SessionResponse): string | undefined {
  return response.case === "refused" ? response.value.code : undefined;
}

/** Whether the session does not exist or was revoked. */
function isGone(response: SessionResponse): boolean {
  const code = codeOf(response);
  return code === "UNKNOWN_SESSION" || code === "SESSION_REVOKED";
}

function conditionOf(expected: SessionWrite["expected"]): WriteSession["condition"] {
  if (expected === undefined) return { case: undefined };
  if (expected === noStamp) return { case: "ifExists", value: false };
  if (expected === anyStamp) return { case: "ifExists", value: true };
  return { case: "ifVersion", value: formatHex64(expected) };
}

function oneofOf(which: SessionsToRevoke): RevokeSessions["which"] {
  if ("id" in which) return { case: "id", value: which.id };
  return "tag" in which
    ? { case: "tag", value: which.tag }
    : { case: "handle", value: which.handle };
}

function uint64Of(ms: number | undefined): bigint | undefined {
  return ms === undefined ? undefined : BigInt(Math.ceil(ms));
}
