import { setImmediate } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { SdkError, type SessionCacheManager, type SetOptions } from "../index.ts";
import { markAsRead, type Origin, originOf } from "./origin.ts";
import {
  type ExpiryAtRead,
  currentExpiry,
  cookieTtl,
  snapshotCookie,
  snapshotSession,
  type SessionCookie,
  type SessionData,
  parseSession,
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
  #tickEnd: Promise<void> | undefined;

  /**
   * @param newCookieExpiry how the cookie of a new session is interpreted; see `cookieTtl`.
   * @throws {SdkError} `INVALID_OPTION`.
   */
  constructor(options: SpillwayStoreOptions<Data>, newCookieExpiry?: ExpiryAtRead) {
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
  }

  /** Reads a session. The callback gets undefined if there is none. */
  get(id: string, callback: (error: unknown, session?: Data | null) => void): void {
    callBack(this.#read(id), callback);
  }

  /**
   * Writes a session. If it was deleted since the request read it, it stays deleted, without an
   * error.
   */
  set(id: string, session: Data, callback: Done = noop): void {
    callBack(this.#save(id, session), callback);
  }

  /** Extends a session's lifetime, if the session still exists. */
  touch(id: string, session: Data, callback: Done = noop): void {
    callBack(this.#touch(id, session), callback);
  }

  /** Deletes a session. */
  destroy(id: string, callback: Done = noop): void {
    callBack(
      this.#sessions.delete(id).then(() => undefined),
      callback,
    );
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
      const read = await this.#tagsIn(origin.value, session);
      mayRenew = read.length === 0;
      const entry = mayRenew ? undefined : await this.#sessions.getEntry(id);
      const existed = await this.#sessions.delete(id);
      if (await this.#lacksAny(read, existed ? entry?.value : undefined, session)) throw ended();
      mayRenew = true;
    });
    callBack(retired, (error) => callback(error, mayRenew));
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
    const entry = await this.#sessions.getEntry(id);
    const session = entry && parseSession<Data>(entry.value);
    if (entry === undefined || session === undefined) return undefined;
    session.cookie.expires = currentExpiry(session.cookie, entry.ttlMs);
    const origin = markAsRead(session, id);
    origin.expiry = { readAtMs: Date.now(), expiresAtMs: session.cookie.expires?.getTime() };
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
    const options = {
      ...cookieTtl(session.cookie, origin.expiry ?? this.#newCookieExpiry),
      tags,
      renew: generation?.isEnding,
    };
    await origin.runInOrder(async () => {
      if (generation !== undefined) await this.#enter(generation, origin);
      const isSameCookie = origin.snapshot?.cookie === snapshot.cookie;
      // Frameworks also save sessions that were only read. Writing those would undo others'
      // changes.
      if (origin.snapshot?.members === snapshot.members && (isSameCookie || !this.#isStrict)) {
        await this.#extend(origin, session.cookie, isSameCookie);
      } else {
        await this.#write(origin, session, { value, options, generation });
      }
      origin.value = value;
      origin.snapshot = snapshot;
    });
  }

  /** If the request has not read the session, its write is conditional on this read. */
  async #enter(generation: Generation, origin: Origin): Promise<void> {
    const entry = await this.#sessions.getEntry(origin.id);
    if (entry === undefined || !isOf(generation, entry.value)) throw ended();
    origin.version ??= entry.version;
  }

  async #write(origin: Origin, session: Data, write: Write): Promise<void> {
    const { id, version } = origin;
    const { value, options, generation } = write;
    if (version === undefined) {
      origin.version = await this.#sessions.set(id, value, options);
    } else if (!this.#isStrict && generation === undefined && (options.tags ?? []).length === 0) {
      await this.#sessions.replace(id, value, options);
    } else {
      const written = await this.#sessions.compareAndSet(id, version, value, options);
      if (written !== undefined) origin.version = written;
      else if (!this.#isStrict || options.renew)
        await this.#writeUnlessSignedOut(origin, session, write);
      else if ((await this.#sessions.get(id)) !== undefined) throw conflict();
      else if (generation !== undefined) throw ended();
    }
  }

  /**
   * Replaces a session that another request has saved, unless that took away a tag that this one
   * has read and still has. A revocation of that tag could not have found the session since.
   * A regeneration needs every tag that it has read: the program may add the user again afterwards.
   */
  async #writeUnlessSignedOut(origin: Origin, session: Data, write: Write): Promise<void> {
    const { value, options, generation } = write;
    const read = await this.#tagsIn(origin.value, session);
    const carried = options.renew ? read : read.filter((tag) => options.tags?.includes(tag));
    const { id } = origin;
    let tried = origin.version;
    // A write without a condition could replace the next generation.
    const maxAttempts = generation === undefined ? maxTagChecks : maxGenerationAttempts;
    for (let attempt = 1; ; attempt += 1) {
      const entry = await this.#sessions.getEntry(id);
      // If the version that was refused is still there, a revocation has barred one of the tags.
      const isBarred = isDeepStrictEqual(entry?.version, tried);
      if (generation !== undefined && (isBarred || !isOf(generation, entry?.value))) throw ended();
      if (entry === undefined || (await this.#lacksAny(carried, entry.value, session))) {
        if (options.renew) throw ended();
        return;
      }
      if (attempt === maxAttempts) break;
      tried = entry.version;
      const written = await this.#sessions.compareAndSet(id, tried, value, options);
      if (written === undefined) continue;
      origin.version = written;
      return;
    }
    if (generation !== undefined) throw conflict();
    await this.#sessions.replace(id, value, options);
  }

  /** @param session lends its prototype, because `tagsOf` may call methods of the framework. */
  async #tagsIn(json: Buffer | string | undefined, session: Data): Promise<readonly string[]> {
    const data = json === undefined ? undefined : parseSession<Data>(Buffer.from(json));
    if (json === undefined || data === undefined) return [];
    Reflect.setPrototypeOf(data, Reflect.getPrototypeOf(session));
    return [...(this.#options.tagsOf?.(data) ?? []), ...(await this.#sessions.tagsIn(json))];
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
    const ttl = cookieTtl(cookie, expiry);
    if (isSameCookie) {
      await this.#sessions.touch(id, ttl);
      return;
    }
    const withCookie = (value: Buffer | undefined): string | undefined => {
      const stored = value && parseSession(value);
      return stored && JSON.stringify({ ...stored, cookie });
    };
    await this.#sessions.update(id, withCookie, ttl);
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
    "sessions: the session has ended, or another request has signed it out or regenerated it";
  return Object.assign(new Error(message), { code: "ENOENT" });
}

function conflict(): SdkError {
  return new SdkError(
    "SESSION_CONFLICT",
    "sessions: another request has changed the session. Reload it, and repeat your change",
  );
}
