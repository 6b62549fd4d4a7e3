/**
 * Gives this pod's programs access to the sessions of a shared tier. A read is served from the
 * table while its lease lasts. Every other call goes to the primary of its key.
 */
import type { SessionTierSettings } from "../../../resources/settings/index.ts";
import { Semaphore } from "../../../runtime/semaphore.ts";
import { stampMs } from "../../../runtime/pure/stamp.ts";
import { refusal, type Result } from "../../refusals/refusal.ts";
import { maxTags } from "../store/records/index.ts";
import type { SessionResult } from "../protocol/messages.ts";
import { type Change, isRead, type KeyValue } from "../protocol/operations.ts";
import { callTimeoutMs, type RouterResult } from "../protocol/router.ts";
import { expectedStamp } from "../local/session-calls.ts";
import { handleOf, handlePattern, keyOfHandle } from "../keys/session-handles.ts";
import { SessionKeys, toLatin1 } from "../keys/session-keys.ts";
import {
  versionConflict,
  revokedId,
  revokedSession,
  unknownSession,
  invalidCursor,
} from "../service/session-refusals.ts";
import type { TierSessions } from "../service/session-service.ts";
import type {
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  SessionToWrite,
  SessionView,
  TierListener,
} from "../service/session-values.ts";
import { formatHex64, resolveLifetime, parseHex64 } from "../table/index.ts";
import type { TierHost } from "../local/tier-host.ts";
import { tagBytes } from "../wire/wire.ts";
import { TierSearch } from "./tier-search.ts";
import { type FrontComponents, FrontHost, type FrontOptions } from "./front-host.ts";
import { Gateway, type GatewaySession } from "./gateway.ts";
import { type Ancestor, writeSuccessor } from "./inheritance.ts";
import { notAString, refusalOf, sessionsUnavailable, storageFull } from "./result-refusals.ts";
import { endTagged, listTagged, type TagInDatabase } from "./tagged-sessions.ts";

/** The settings of a shared tier that its front needs. */
export interface SharedTierOptions extends FrontOptions {
  /** The seed of the tables' hash, the same in every pod: 16 hex digits. */
  readonly hashSeed: string;
  /** The URL of another system that may have sessions, if there is one. */
  readonly gatewayUrl: string | undefined;
  /** With it, records store the prefixes of their keys, and can be searched. It never changes. */
  readonly redis?: SessionTierSettings["redis"];
  /** `spec.indexes`. @default none */
  readonly indexes?: SessionTierSettings["indexes"];
}

/** The lifetime of a key, as a response or a cache entry has it. */
type KeyLifetime = Pick<SessionResult, "expiresInMs" | "hardExpiresInMs" | "ownTtlMs">;

/** A read extends a key without a TTL only if that adds this share of its life. */
const minKeepAliveShare = 0.1;

const handleRegExp = new RegExp(handlePattern);

const missCodes: ReadonlySet<string> = new Set(["UNKNOWN_SESSION", "SESSION_REVOKED"]);

/** Lists with values that run at once. Each may hold a page and 32 of the largest values. */
const maxValueLists = 8;

const done = { ok: true, value: undefined } as const;

const notAdmitted = refusal(
  "SESSIONS_AWAY",
  "The gateway's session could not be stored just now. Try again in a second.",
);

/** The front of a shared tier. */
export class SharedTier implements TierSessions {
  readonly scope = "every pod";
  readonly keys: SessionKeys;
  readonly search: TierSearch | undefined;
  readonly #host: TierHost;
  readonly #components: FrontComponents;
  readonly #front: FrontHost;
  /** The ids whose background touch is in flight. */
  readonly #touching = new Set<string>();
  readonly #valueLists: Semaphore;
  #maxStalenessMs = 0;
  #entrySizeBytes = 0;
  #redis: SharedTierOptions["redis"];
  #gateway: Gateway | undefined;

  constructor(host: TierHost, options: SharedTierOptions, components: FrontComponents) {
    this.#host = host;
    this.#components = components;
    this.keys = new SessionKeys(parseHex64(options.hashSeed));
    this.#front = new FrontHost(host, options, components);
    const { machineClock: clock, timers } = components;
    const deadline = { maxWaitMs: callTimeoutMs, timers };
    this.#valueLists = new Semaphore({ permits: maxValueLists, deadline });
    this.search =
      options.redis &&
      new TierSearch(
        { keys: this.keys, tagPaths: options.redis.tags },
        { front: this.#front, clock, timers },
      );
    this.configure(options);
  }

  configure(options: SharedTierOptions): void {
    const { gatewayUrl: url } = options;
    this.#maxStalenessMs = options.maxStalenessMs;
    this.#entrySizeBytes = options.entrySizeBytes;
    this.#redis = options.redis;
    this.search?.indexes.declare(options.indexes ?? []);
    if (url !== this.#gateway?.url) {
      this.#gateway = url === undefined ? undefined : new Gateway(url, this.#components.logger);
    }
    this.#front.configure(options);
  }

  /** Whether calls have found no primary for longer than a failover takes. */
  get isUnavailable(): boolean {
    return this.#front.isUnavailable;
  }

  /** Whether the tier has relays, and this front is connected to none. */
  get lacksRelay(): boolean {
    return this.#front.lacksRelay;
  }

  get isClosed(): boolean {
    return this.#front.isClosed;
  }

  /** The paths of `redis.tags`. */
  get tagPaths(): readonly string[] {
    return this.#redis?.tags ?? [];
  }

  get entrySizeBytes(): number {
    return this.#entrySizeBytes;
  }

  /** How many reads have found a session that is too large for the cache. */
  get oversizedReads(): number {
    return this.#front.oversizedReads;
  }

  /**
   * A string or a hash from the table, without waiting.
   * @param mayBeStale whether `maxStalenessMs` applies, because a call has failed.
   */
  readCachedKey(id: string, mayBeStale: boolean): KeyValue | undefined {
    const { table } = this.#host;
    const found = table?.getCachedKey(id, mayBeStale ? this.#maxStalenessMs : 0);
    if (table !== undefined && found !== undefined) this.#keepAlive(id, table.readKeyLifetime);
    return found;
  }

  /** Has the primary of a session apply operations. It never rejects. */
  async change(id: string, change: Change): Promise<RouterResult> {
    const result = await this.#front.call({ type: "change", key: this.#keyOf(id), ...change }, id);
    if (result.type !== "session" && result.type !== "ended") return result;
    if (result.type === "session") this.#keepAlive(id, result);
    const read = result.type === "session" ? "hit" : "miss";
    this.#host.table?.count(change.operations.every(isRead) ? read : "write");
    return result;
  }

  /** @returns whether there was a session. */
  revokeHandle(handle: string): Promise<Result<boolean>> {
    return this.#end(toLatin1(keyOfHandle(handle)), true);
  }

  /** The table counts its own hits. This counts the reads that it could not serve. */
  async read(id: string): Promise<Result<SessionView>> {
    const found = await this.#find(id);
    if (found.ok) {
      if (found.value.source === "relief") this.#host.table?.count("hit");
      return found;
    }
    if (missCodes.has(found.refusal.code)) this.#host.table?.count("miss");
    const mayBeStale = found.refusal.code === "SESSIONS_AWAY" && this.#maxStalenessMs > 0;
    const stale = mayBeStale ? await this.#readCache(id, this.#maxStalenessMs) : done;
    return stale.ok && stale.value !== undefined ? { ok: true, value: stale.value } : found;
  }

  /** @param ifReserved as in a `write` call. */
  async write(
    id: string,
    session: SessionToWrite,
    ifReserved = false,
  ): Promise<Result<{ readonly version: string; readonly created: boolean }>> {
    const { value, tags, expected, ttlMs, maxAgeMs, renew, inherits } = session;
    const checked = await this.#host.run((table, lifetime) => {
      table.checkSession(id, value, tags ?? []);
      // Refuses one that would outlive the tier's sessions.
      resolveLifetime(session, lifetime);
      return done;
    });
    if (!checked.ok) return checked;
    const room = maxTags - this.tagPaths.length;
    if (tags !== undefined && tags.length > room) {
      const detail = `The session has ${tags.length} tags, but redis.tags leaves room for ${room}. Use fewer.`;
      return refusal("INVALID_ARGUMENT", detail);
    }
    const toWrite = {
      value,
      ttlMs,
      maxAgeMs,
      renew,
      tags: tags?.map((tag) => this.#tagOf(tag)),
      inheritedTags: inherits?.map(({ tag }) => this.#tagOf(tag)),
      expected: expectedStamp(expected),
      prefixes: this.#redis && this.keys.prefixesOf(0, id),
    };
    const call = { type: "write", key: this.#keyOf(id), session: toWrite, ifReserved } as const;
    const ancestors = inherits?.filter((it) => it.id !== id).map((it) => this.#ancestorOf(it));
    const result = await (ancestors?.length
      ? writeSuccessor(this.#front, call, id, ancestors)
      : this.#front.call(call, id));
    if (result.type !== "session") return refusalOf(result, revokedId);
    this.#host.table?.count("write");
    return { ok: true, value: { version: formatHex64(result.version), created: result.isNew } };
  }

  async touch(id: string, ttlMs?: number): Promise<Result<void>> {
    const isNeedless = (staleMs: number) =>
      this.#host.run((table, lifetime) => ({
        ok: true,
        value: table.isNeedlessTouch(id, { ttlMs, lifetime, staleMs }),
      }));
    const skipped = await isNeedless(0);
    if (!skipped.ok) return skipped;
    if (skipped.value) return done;
    const result = await this.#front.call({ type: "touch", key: this.#keyOf(id), ttlMs }, id);
    if (result.type === "session") return done;
    const stale = result.type === "refused" ? undefined : await isNeedless(this.#maxStalenessMs);
    return stale?.ok === true && stale.value ? done : refusalOf(result, revokedSession);
  }

  delete(id: string): Promise<Result<boolean>> {
    return this.#endId(id, false);
  }

  /** @param database The only Redis database that it covers. Absent: all. */
  async list(which: SessionsToList, database?: number): Promise<Result<SessionsPage>> {
    const { tag, cursor } = which;
    if (cursor !== undefined && !handleRegExp.test(cursor)) return invalidCursor;
    const after = cursor === undefined ? undefined : toLatin1(keyOfHandle(cursor));
    const tier = { ttlMs: this.#host.lifetime.ttlMs, entrySizeBytes: this.#entrySizeBytes };
    const request = { ...which, ...this.#tagIn(tag, database), cursor: after };
    const list = () => listTagged(this.#front, request, tier);
    if (!which.withValues) return list();
    const listed = await this.#valueLists.run(list, which.signal);
    if (listed.type === "done") return listed.value;
    return sessionsUnavailable("Nothing was listed.", this.isUnavailable ? "silent" : "overloaded");
  }

  /** @param database The only Redis database that a tag covers. Absent: all. */
  async revoke(which: SessionsToRevoke, database?: number): Promise<Result<RevokedSessions>> {
    if ("tag" in which) return this.#revokeTag(which.tag, database);
    const ended = await ("id" in which
      ? this.#endId(which.id, true)
      : this.revokeHandle(which.handle));
    return ended.ok ? { ok: true, value: { revokedAtMs: Date.now() } } : ended;
  }

  handleOf(id: string): Result<string> {
    return { ok: true, value: handleOf(this.keys.forId(id)) };
  }

  subscribe(listener: TierListener, onEnd?: () => void): Result<() => void> {
    return { ok: true, value: this.#front.subscribe(listener, onEnd) };
  }

  /** Call it while the table and the channels are still open. */
  close(): void {
    this.#front.close();
  }

  /**
   * Extends a Redis key that was used, if it has the tier's idle timeout. The response renews its
   * cache entry, so the next touch is due after a tenth of that time. If it fails, the next use
   * sends another.
   */
  #keepAlive(id: string, { expiresInMs, hardExpiresInMs, ownTtlMs }: KeyLifetime): void {
    if (ownTtlMs !== undefined) return;
    const wantedMs = Math.min(this.#host.lifetime.ttlMs, hardExpiresInMs);
    if (wantedMs - expiresInMs < minKeepAliveShare * wantedMs || this.#touching.has(id)) return;
    this.#touching.add(id);
    const touched = this.#front.call({ type: "touch", key: this.#keyOf(id), ifNoTtl: true }, id);
    void touched.then(() => this.#touching.delete(id));
  }

  async #find(id: string): Promise<Result<SessionView>> {
    const found = await this.#readStored(id);
    const gateway = this.#gateway;
    // The gateway gets no request for a session that was ended here: its user stays signed out.
    if (found !== unknownSession || gateway === undefined) return found;
    return gateway.admit(id, (session) => this.#admit(id, session));
  }

  async #readStored(id: string): Promise<Result<SessionView>> {
    const cached = await this.#readCache(id, 0);
    if (!cached.ok) return cached;
    if (cached.value !== undefined) return { ok: true, value: cached.value };
    const result = await this.#front.call({ type: "read", key: this.#keyOf(id) }, id);
    if (result.type !== "session" || result.value === undefined) {
      return refusalOf(result, revokedSession);
    }
    if (result.isHash === true) return notAString;
    const { value, version, expiresInMs: ttlMs } = result;
    return { ok: true, value: { value, version: formatHex64(version), ttlMs, source: "relief" } };
  }

  #readCache(id: string, staleMs: number): Promise<Result<SessionView | undefined>> {
    return this.#host.run<SessionView | undefined>((table) => {
      const value = table.getCached(id, false, staleMs);
      if (value === undefined) return done;
      const version = formatHex64(table.readVersion);
      const source = staleMs === 0 ? "front" : "stale";
      return { ok: true, value: { value, version, ttlMs: table.readCachedTtlMs, source } };
    });
  }

  /**
   * Stores a session of the gateway, unless it was ended, or one of its tags was revoked after it
   * began. A revocation records its time and then ends the keys of the tag. This reserves the key
   * under its tags and then looks for that record again. So when the two overlap, either the record
   * is found here, or the revocation cancels the reservation or ends the session. The session is
   * written last, so no failure leaves one behind that was not checked.
   */
  async #admit(id: string, session: GatewaySession): Promise<Result<SessionView>> {
    // This first check keeps revoked sessions from costing a write with each read.
    const before = await this.#refusalByTags(session);
    if (before !== undefined) return before;
    const key = this.#keyOf(id);
    const tags = session.tags?.map((tag) => this.#tagOf(tag)) ?? [];
    // A reservation needs a tag. The key's last bytes are one that is never searched for.
    if (tags.length === 0) tags.push(key.slice(-tagBytes));
    const reserved = await this.#front.call({ type: "reserve", key, tags });
    const refused =
      reserved.type === "ended"
        ? await this.#refusalByTags(session)
        : refusalOf(reserved, revokedId);
    // A session must not outlive the record of a revocation, so the gateway is asked again then.
    const { maxAgeMs, maxAgeYields = false } = this.#host.lifetime;
    const limit = maxAgeYields && { maxAgeMs: Math.min(session.maxAgeMs ?? Infinity, maxAgeMs) };
    const written = refused ?? (await this.write(id, { ...session, ...limit }, true));
    if (!written.ok && written !== versionConflict) return written;
    // After a conflict, another pod has stored or ended the session meanwhile.
    const found = await this.#readStored(id);
    return found === unknownSession && !written.ok ? notAdmitted : found;
  }

  /** @returns undefined if no tag of the session was revoked since it began. */
  async #refusalByTags({ tags = [], createdAtMs }: GatewaySession) {
    const refusalBy = (result: RouterResult) => {
      // A version is the time of its write, by the clock on which the relief pods agree.
      if (result.type === "session")
        return createdAtMs > stampMs(result.version) ? undefined : revokedSession;
      const refused = refusalOf(result, revokedSession);
      return refused === unknownSession ? undefined : refused;
    };
    const reads = tags.map((tag) =>
      this.#front.call({ type: "read", key: toLatin1(this.keys.forRevocation(tag)) }),
    );
    return (await Promise.all(reads)).map(refusalBy).find((refused) => refused !== undefined);
  }

  /** The record is an empty session that lives for the tier's maximum age. */
  async #recordRevocation(tag: string): Promise<Result<void>> {
    const { maxAgeMs } = this.#host.lifetime;
    const key = toLatin1(this.keys.forRevocation(tag));
    const session = { value: new Uint8Array(0), ttlMs: maxAgeMs, maxAgeMs };
    const result = await this.#front.call({ type: "write", key, session, isInternal: true });
    return result.type === "session" ? done : refusalOf(result, revokedId);
  }

  async #revokeTag(tag: string, database?: number): Promise<Result<RevokedSessions>> {
    const recorded = this.#gateway && (await this.#recordRevocation(tag));
    // A tier that is too full for the record still ends the sessions that it has.
    if (recorded?.ok === false && recorded !== storageFull) return recorded;
    const ended = await endTagged(this.#front, this.#tagIn(tag, database), this.#fenceKeyOf(tag));
    if (recorded?.ok === false) return recorded;
    return ended.ok ? { ok: true, value: { revokedAtMs: Date.now(), count: ended.value } } : ended;
  }

  async #endId(id: string, revokes: boolean): Promise<Result<boolean>> {
    // The tombstone of an unknown id is soon forgotten, and the gateway would be asked again.
    if (this.#gateway !== undefined) {
      const found = await this.#find(id);
      // A session that is too large can never be admitted.
      const isAbsent = (code: string) => missCodes.has(code) || code === "SESSION_TOO_LARGE";
      if (!found.ok && !isAbsent(found.refusal.code)) return found;
    }
    return this.#end(this.#keyOf(id), revokes);
  }

  /** @returns whether there was a session. */
  async #end(key: string, revokes: boolean): Promise<Result<boolean>> {
    const result = await this.#front.call({ type: "end", key, revokes });
    if (result.type !== "ended") return refusalOf(result, revokedSession);
    return { ok: true, value: result.wasAlive };
  }

  #keyOf(id: string): string {
    return toLatin1(this.keys.forId(id));
  }

  #ancestorOf({ id, tag }: { readonly id: string; readonly tag: string }): Ancestor {
    return { key: this.#keyOf(id), tag: this.#tagOf(tag), fenceKey: this.#fenceKeyOf(tag) };
  }

  #fenceKeyOf(tag: string): string {
    return toLatin1(this.keys.forFence(tag));
  }

  #tagIn(tag: string, database: number | undefined): TagInDatabase {
    const [ifPrefixed] = database === undefined ? [] : this.keys.prefixesOf(database, "");
    return { tag: this.#tagOf(tag), ifPrefixed };
  }

  #tagOf(tag: string): string {
    return toLatin1(this.keys.forTag(tag));
  }
}
