import { setImmediate } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";
import {
  SdkError,
  type SessionCacheManager,
  type SessionVersion,
  type SetOptions,
} from "../index.ts";
import { keepsBars, readLifetime } from "../sessions/set-options.ts";
import { Ancestry } from "./ancestry.ts";
import { markAsRead, type Origin, originOf } from "./origin.ts";
import {
  type ExpiryAtRead,
  currentExpiry,
  cookieTtl,
  hasFixedExpiry,
  snapshotCookie,
  snapshotSession,
  type SessionCookie,
  type SessionData,
  parseSession,
  ttlRange,
} from "./session-data.ts";

/** Options of a `SpillwayStore`. */
export interface SpillwayStoreOptions<Data> {
  /** Where the sessions are stored. The store does not close it. */
  readonly sessions: SessionCacheManager;
  /**
   * Returns 0 to 4 tags, such as the user, by which the session can be listed and revoked. It is
   * called for each write, and when two writes conflict.
   * @default no tags
   */
  readonly tagsOf?: (session: Data) => readonly string[];
  /**
   * Refuse a save with `SESSION_CONFLICT` when another request changed the session since this one
   * read it. @default false: the later save wins
   */
  readonly compareAndSet?: boolean;
}

/** The callback of a store. It is called once, with an error or with nothing. */
export type Done = (error?: unknown) => void;

/** A framework may keep a session's id when it regenerates it, and count generations instead. */
export interface Generation {
  /** Whether a stored session is of the generation that the request has read. */
  readonly matches: (stored: object) => boolean;
  /** Whether this save begins the next generation. */
  readonly isEnding: boolean;
  /** The session that the request had before. */
  readonly predecessor: unknown;
}

/** The differences between Express and Fastify. */
interface Framework {
  /** The request to which a session belongs, if it has one. */
  readonly requestOf?: (session: object) => object | undefined;
  /** How the cookie of a new session is interpreted; see `cookieTtl`. */
  readonly newCookieExpiry?: ExpiryAtRead;
}

interface Write {
  readonly value: string;
  readonly options: SetOptions;
  readonly generation: Generation | undefined;
}

/** After the last of these checks a save has no condition, so that contention refuses none. */
const maxTagChecks = 4;
/** Each failed attempt means that another request has saved the session. */
const maxGenerationAttempts = 1_000;

/** The default callback, because frameworks allow callers to omit theirs. */
const noop = (): void => undefined;

/**
 * A store with the callback API of express-session and @fastify/session, on top of a
 * SessionCacheManager. Each callback is called once, even if it throws.
 */
export class CallbackStore<Data extends SessionData> {
  readonly #options: SpillwayStoreOptions<Data>;
  readonly #sessions: SessionCacheManager;
  readonly #isStrict: boolean;
  readonly #newCookieExpiry: ExpiryAtRead | undefined;
  readonly #requestOf: Framework["requestOf"];
  /** The last save of each id, while it is in flight. */
  readonly #saves = new Map<string, Promise<void>>();
  #tickEnd: Promise<void> | undefined;

  /** @throws {SdkError} `INVALID_OPTION`. */
  constructor(options: SpillwayStoreOptions<Data>, { requestOf, newCookieExpiry }: Framework = {}) {
    // Untyped programs may pass the options of another store.
    const given: Partial<SpillwayStoreOptions<Data>> | undefined = options;
    if (typeof given?.sessions?.getEntry !== "function") {
      const message = "SpillwayStore: `sessions` is missing. Pass a SessionCacheManager.";
      throw new SdkError("INVALID_OPTION", message);
    }
    this.#options = options;
    this.#sessions = options.sessions;
    this.#isStrict = options.compareAndSet === true;
    this.#newCookieExpiry = newCookieExpiry;
    this.#requestOf = requestOf;
  }

  /** Reads a session. The callback gets undefined if there is none. */
  get(id: string, callback: (error: unknown, session?: Data | null) => void): void {
    callBack(this.#read(id), callback);
  }

  /**
   * Writes a session. If it was deleted since the request read it, it stays deleted. That is an
   * error only if the save signs a user in: the callback then gets `SESSION_CONFLICT`.
   */
  set(id: string, session: Data, callback: Done = noop): void {
    const saved = this.#save(id, session);
    this.#saves.set(id, saved);
    callBack(saved, (error) => {
      if (this.#saves.get(id) === saved) this.#saves.delete(id);
      callback(error);
    });
  }

  /** Extends a session's lifetime, if the session still exists. */
  touch(id: string, session: Data, callback: Done = noop): void {
    callBack(this.#touch(id, session), callback);
  }

  /** Deletes a session. It waits for a save that has begun, which could create it again. */
  destroy(id: string, callback: Done = noop): void {
    const remove = async (): Promise<void> => void (await this.#sessions.delete(id));
    callBack(this.#saves.get(id)?.then(remove, remove) ?? remove(), callback);
  }

  /**
   * Deletes a session that a request replaces by one with a new id. Fails with `ENOENT` if it has
   * lost a tag since the request read it, because the request may carry its user over.
   * @param callback also learns whether the request may have a new session. After an error, it may
   *   only if the old one had no tags.
   */
  retire(id: string, session: Data, callback: (error: unknown, mayRenew: boolean) => void): void {
    const origin = originOf(session, id);
    let mayRenew = false;
    const retired = origin.runInOrder(async () => {
      const current = await this.#tagsIn(origin.value, session);
      await this.#recordDroppedTags(origin, session, current);
      mayRenew = current.length === 0;
      try {
        await this.#prepareAncestor(origin, session, current);
      } catch (error) {
        // Programs also regenerate a session to sign its user out.
        await this.#sessions.delete(id);
        throw error;
      }
      const existed = await this.#sessions.delete(id);
      if (!existed && !mayRenew) throw ended();
      mayRenew = true;
    });
    callBack(retired, (error) => callback(error, mayRenew));
  }

  /** Like `retire`, for a session that its own request has already destroyed or unset. */
  retireDestroyed(id: string, session: Data, callback: Done): void {
    const origin = originOf(session, id);
    const retired = origin.runInOrder(async () => {
      origin.value = undefined;
      await this.#recordDroppedTags(origin, session, []);
      await this.#sessions.delete(id);
    });
    callBack(retired, callback);
  }

  /** Writes like `set`, but fails with `ENOENT` unless the stored session is of the generation. */
  protected setIn(generation: Generation, id: string, session: Data, callback: Done): void {
    callBack(this.#save(id, session, generation), callback);
  }

  /**
   * The reads of one tick of the event loop begin together. A busy server then parses all its
   * requests, and then runs all their handlers, which took a fifth less CPU time than alternating.
   */
  async #read(id: string): Promise<Data | undefined> {
    await (this.#tickEnd ??= setImmediate().then(() => (this.#tickEnd = undefined)));
    const startMs = Date.now();
    const entry = await this.#sessions.getEntry(id);
    const session = entry && parseSession<Data>(entry.value);
    if (entry === undefined || session === undefined) return undefined;
    session.cookie.expires = currentExpiry(session.cookie, entry.ttlMs);
    const origin = markAsRead(session, id);
    origin.expiry = { readAtMs: Date.now(), expiresAtMs: session.cookie.expires?.getTime() };
    origin.endsAtMs = startMs + entry.ttlMs;
    origin.read = entry;
    origin.version = entry.version;
    origin.value = entry.value;
    origin.snapshot = snapshotSession(session);
    return session;
  }

  async #save(id: string, session: Data, generation?: Generation): Promise<void> {
    const origin = originOf(session, id, generation?.predecessor);
    // Serialize it now, because the request may continue to change it.
    const value = JSON.stringify(session);
    const snapshot = snapshotSession(session);
    const tags = this.#options.tagsOf?.(session);
    const wanted = cookieTtl(session.cookie, origin.expiry ?? this.#newCookieExpiry);
    /** @returns whether the save has taken effect. */
    const perform = async (): Promise<boolean> => {
      if (generation !== undefined) await this.#enter(generation, origin);
      const isSameCookie = origin.snapshot?.cookie === snapshot.cookie;
      // Frameworks also save sessions that were only read. Writing those would undo others'
      // changes.
      if (origin.snapshot?.members === snapshot.members && (isSameCookie || !this.#isStrict)) {
        await this.#extend(origin, session.cookie, isSameCookie);
        return true;
      }
      const lifetime = await this.#sessions[readLifetime]();
      const { ttlMs } = ttlRange(session.cookie, wanted.ttlMs, lifetime);
      const write = { value, options: { ttlMs, tags, renew: generation?.isEnding }, generation };
      origin.endsAtMs = Date.now() + ttlMs;
      if (this.#mayInherit(origin, session, generation)) {
        return (await this.#writeDescendant(origin, session, write)) !== undefined;
      }
      const version = await this.#write(origin, session, write);
      origin.firstSave = version && { value, version };
      return version !== undefined;
    };
    await origin.runInOrder(async () => {
      const isSaved = await perform().catch(async (error: unknown) => {
        origin.endsAtMs = 0;
        if (propertyOf(error, "code") === "ENOENT") await this.#failSignIn(origin, session, value);
        throw error;
      });
      if (!isSaved) {
        origin.endsAtMs = 0;
        await this.#failSignIn(origin, session, value);
      }
      origin.value = value;
      origin.snapshot = snapshot;
    });
  }

  /**
   * Throws if a save that was refused has a tag that is new to its request. The code must not be
   * `ENOENT`, after which @fastify/session sends the response of a successful sign-in.
   */
  async #failSignIn(origin: Origin, session: Data, value: string): Promise<void> {
    const current = await this.#tagsIn(origin.value, session);
    await this.#recordDroppedTags(origin, session, current);
    const ancestry = Ancestry.of(this.#ownerOf(session));
    const tags = await this.#tagsIn(value, session);
    if (tags.every((tag) => current.includes(tag) || ancestry.has(tag))) return;
    throw new SdkError(
      "SESSION_CONFLICT",
      "sessions: the sign-in was not saved, because its session was revoked, or has been ended or " +
        "regenerated by another request. Ask the user to sign in again",
    );
  }

  /** If the request has not read the session, its write is conditional on this read. */
  async #enter(generation: Generation, origin: Origin): Promise<void> {
    const entry = await this.#sessions.getEntry(origin.id);
    if (entry === undefined || !isOf(generation, entry.value)) throw ended();
    origin.hasSkippedVersion ||= origin.version === undefined;
    origin.version ??= entry.version;
  }

  /** It is false for the usual save, which is the only one of its request. */
  #mayInherit(origin: Origin, session: Data, generation: Generation | undefined): boolean {
    const hasSaved = origin.value !== origin.read?.value;
    return hasSaved || generation?.isEnding === true || Ancestry.exists(this.#ownerOf(session));
  }

  #ownerOf(session: Data): object {
    return this.#requestOf?.(session) ?? session;
  }

  /**
   * Records the tags of the first save, and those that the request has read and has lost since.
   * @param current The tags in `origin.value`.
   */
  async #recordDroppedTags(
    origin: Origin,
    session: Data,
    current: readonly string[],
  ): Promise<void> {
    const ancestry = Ancestry.of(this.#ownerOf(session));
    for (const earlier of [origin, ...[...ancestry.reloaded].toReversed()]) {
      const { id, firstSave, read } = earlier;
      if (firstSave !== undefined) {
        const isCurrent = firstSave.value === origin.value;
        const saved = isCurrent ? current : await this.#tagsIn(firstSave.value, session);
        ancestry.addRead(saved, id, firstSave.version);
        earlier.firstSave = undefined;
      }
      if (read !== undefined && read.value !== origin.value) {
        const tags = await this.#tagsIn(read.value, session);
        const dropped = tags.filter((tag) => !current.includes(tag));
        ancestry.addRead(dropped, id, read.version);
      }
      if (earlier !== origin) ancestry.reloaded.delete(earlier);
    }
  }

  /**
   * Adds a session's tags to the ancestry before it is regenerated, or fails if it has lost one.
   * The session is written again for that. It may be older than `tagsOf` or about to expire, and
   * nobody could then tell whether its tags were revoked.
   */
  async #prepareAncestor(origin: Origin, session: Data, tags: readonly string[]): Promise<void> {
    const { id } = origin;
    if (tags.length === 0) return;
    for (let attempt = 0; attempt < maxGenerationAttempts; attempt += 1) {
      const entry = await this.#sessions.getEntry(id);
      if (entry === undefined || (await this.#lacksAny(tags, entry.value, session))) throw ended();
      const options = { tags: this.#statedTagsIn(entry.value, session) };
      const version = await this.#sessions.compareAndSet(id, entry.version, entry.value, options);
      if (version === undefined) continue;
      if (isDeepStrictEqual(origin.version, entry.version)) origin.version = version;
      Ancestry.of(this.#ownerOf(session)).addStored(tags, id, version);
      return;
    }
    throw conflict();
  }

  /** Fails with `ENOENT` if the write brings back a tag that was revoked (ancestry.ts). */
  async #writeDescendant(origin: Origin, session: Data, write: Write) {
    const { renew = false } = write.options;
    const current = await this.#tagsIn(origin.value, session);
    await this.#recordDroppedTags(origin, session, current);
    if (renew) await this.#prepareAncestor(origin, session, current);
    const ancestry = Ancestry.of(this.#ownerOf(session));
    const tags = await this.#tagsIn(write.value, session);
    // A tag that has just been reloaded needs no ancestor, which may be hours old on a WebSocket.
    const isAsRead = origin.value === origin.read?.value;
    const held = isAsRead ? current : [];
    const regained = tags.filter((tag) => !held.includes(tag));
    const inherits = ancestry.inheritedBy(regained, renew ? origin.id : undefined);
    const options = inherits.length === 0 ? write.options : { ...write.options, inherits };
    try {
      const version = await this.#write(origin, session, { ...write, options });
      if (version !== undefined) ancestry.addStored(tags, origin.id, version);
      return version;
    } catch (error) {
      throw error instanceof SdkError && error.code === "ID_REVOKED" ? ended() : error;
    }
  }

  /** @returns undefined if nothing was written. */
  async #write(origin: Origin, session: Data, write: Write): Promise<SessionVersion | undefined> {
    const { id, version } = origin;
    const { value, options, generation } = write;
    if (version === undefined)
      return (origin.version = await this.#sessions.set(id, value, options));
    const tags = [...(options.tags ?? []), ...(await this.#sessions.tagsIn(value))];
    const isTagged = tags.length > 0 || options.inherits !== undefined;
    if (!this.#isStrict && generation === undefined && !isTagged) {
      return this.#sessions.replace(id, value, options);
    }
    const guarded = origin.hasSkippedVersion ? { ...options, [keepsBars]: true } : options;
    const written = await this.#sessions.compareAndSet(id, version, value, guarded);
    if (written !== undefined) return (origin.version = written);
    if (!this.#isStrict || options.renew) return this.#writeUnlessSignedOut(origin, session, write);
    const entry = await this.#sessions.getEntry(id);
    if (entry !== undefined) throw isDeepStrictEqual(entry.version, version) ? ended() : conflict();
    if (generation !== undefined) throw ended();
    return undefined;
  }

  /**
   * Replaces a session that another request has saved, unless that took away a tag that this one
   * has read and still has. Only this check stops such a late save in a table, which has forgotten
   * that the session had the tag. It lifts no bar, because the request has not read this version.
   */
  async #writeUnlessSignedOut(origin: Origin, session: Data, write: Write) {
    const { value, options, generation } = write;
    const read = await this.#tagsIn(origin.value, session);
    const tags = await this.#tagsIn(value, session);
    const carried = tags.filter((tag) => read.includes(tag));
    // A tag that the stored session still has is not barred, so most repetitions need no check.
    const guarded = { ...options, [keepsBars]: carried.length < tags.length };
    const { id } = origin;
    origin.hasSkippedVersion = true;
    let tried = origin.version;
    for (let attempt = 1; attempt <= maxGenerationAttempts; attempt += 1) {
      const entry = await this.#sessions.getEntry(id);
      // If the version that was refused is still there, a revocation has barred the write.
      if (isDeepStrictEqual(entry?.version, tried)) throw ended();
      if (generation !== undefined && !isOf(generation, entry?.value)) throw ended();
      if (entry === undefined || (await this.#lacksAny(carried, entry.value, session))) {
        if (options.renew) throw ended();
        return undefined;
      }
      const { version } = entry;
      // A write without a condition could replace the next generation.
      if (attempt === maxTagChecks && generation === undefined) {
        const others = options.inherits?.filter(({ tag }) => !carried.includes(tag)) ?? [];
        const inherits = [...others, ...carried.map((tag) => ({ tag, id, version }))];
        const replaced = await this.#sessions.replace(id, value, { ...options, inherits });
        // After a refusal, the next attempt finds out whether the session has ended or is barred.
        if (replaced !== undefined) return replaced;
      }
      tried = version;
      const written = await this.#sessions.compareAndSet(id, version, value, guarded);
      if (written !== undefined) return (origin.version = written);
    }
    throw conflict();
  }

  /** @param session lends its prototype, because `tagsOf` may call methods of the framework. */
  #statedTagsIn(json: Buffer | string, session: Data): readonly string[] | undefined {
    const data = parseSession<Data>(Buffer.from(json));
    if (data === undefined) return undefined;
    Reflect.setPrototypeOf(data, Reflect.getPrototypeOf(session));
    return this.#options.tagsOf?.(data);
  }

  async #tagsIn(json: Buffer | string | undefined, session: Data): Promise<readonly string[]> {
    if (json === undefined) return [];
    return [...(this.#statedTagsIn(json, session) ?? []), ...(await this.#sessions.tagsIn(json))];
  }

  async #lacksAny(tags: readonly string[], json: Buffer | undefined, session: Data) {
    const stored = await this.#tagsIn(json, session);
    return tags.some((tag) => !stored.includes(tag));
  }

  async #touch(id: string, session: Data): Promise<void> {
    const origin = originOf(session, id);
    const isSameCookie = origin.snapshot?.cookie === snapshotCookie(session.cookie);
    await this.#extend(origin, session.cookie, isSameCookie);
  }

  /** Also stores a changed cookie, for which express-session only calls `touch`. */
  async #extend(origin: Origin, cookie: SessionCookie, isSameCookie: boolean): Promise<void> {
    const { id, expiry = this.#newCookieExpiry } = origin;
    const wanted = cookieTtl(cookie, expiry);
    const { minMs, ttlMs } = ttlRange(cookie, wanted.ttlMs, await this.#sessions[readLifetime]());
    if (isSameCookie) {
      const remainingMs = origin.endsAtMs - Date.now();
      const isEnough = hasFixedExpiry(cookie) || (remainingMs >= minMs && remainingMs <= ttlMs);
      if (!isEnough) await this.#sessions.touch(id, { ttlMs });
      return;
    }
    const withCookie = (value: Buffer | undefined): string | undefined => {
      const stored = value && parseSession(value);
      return stored && JSON.stringify({ ...stored, cookie });
    };
    await this.#sessions.update(id, withCookie, { ttlMs });
  }
}

/**
 * Unlike `util.callbackify`, this does not wait for `process.nextTick`. express-session holds back
 * the last byte of a response until its touch is done. A touch that only needs the table then
 * finishes before Node flushes the socket, so the response takes one system call instead of two.
 */
function callBack<T>(
  call: Promise<T>,
  callback: (error: unknown, value?: NoInfer<T>) => void,
): void {
  call
    .then((value) => callback(null, value), callback)
    .catch((error: unknown) => {
      // The error of a callback is an uncaught exception, as with every other store.
      process.nextTick(() => {
        throw error;
      });
    });
}

function isOf(generation: Generation, json: Buffer | undefined): boolean {
  const stored = json && parseSession(json);
  return stored !== undefined && generation.matches(stored);
}

/** @fastify/session demands this code. It then clears the cookie. */
function ended(): Error {
  const message =
    "sessions: the session has ended or was revoked, or another request has signed it out or " +
    "regenerated it. Treat the user as signed out";
  return Object.assign(new Error(message), { code: "ENOENT" });
}

function conflict(): SdkError {
  return new SdkError(
    "SESSION_CONFLICT",
    "sessions: another request has changed the session. Reload it, and repeat your change",
  );
}
