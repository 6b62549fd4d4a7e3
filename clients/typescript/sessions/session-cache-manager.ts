/** The session API. All processes of a pod map the same table, and read it without a socket. */
import { setImmediate } from "node:timers/promises";
import { types } from "node:util";
import { ownBytes } from "../../../runtime/own-bytes.ts";
import {
  anyStamp,
  busy,
  conflict,
  type RemovalReason,
  noStamp,
  type SessionLifetime,
} from "../../../sidecar/sessions/table/index.ts";
import type {
  SearchOptions,
  SearchResults,
} from "../../../sidecar/sessions/service/search-options.ts";
import type {
  ListedSession,
  RevokedSessions,
  SessionsPage,
  SessionsToRevoke,
} from "../../../sidecar/sessions/service/session-values.ts";
import { currentProgram, type TestMode } from "../program.ts";
import { SdkError } from "../sdk-error.ts";
import { emitNodeWarning } from "../warning.ts";
import type {
  ManagedSessions,
  SessionEntry,
  SessionVersion,
  SessionWrite,
} from "./managed-sessions.ts";
import { RelayNode, type RelayOptions } from "./relay-node.ts";
import { checkPlatform, isOtherLayoutError, sessionError } from "./session-errors.ts";
import {
  eventOfRemoval,
  Listeners,
  type SessionEvent,
  type SessionListener,
  type SessionSubject,
} from "./session-events.ts";
import {
  fromLruOptions,
  invalid,
  isLruOptions,
  type LruOptions,
  type ResolvedSessionOptions,
  resolveSessionOptions,
  type SessionCacheOptions,
} from "./session-options.ts";
import {
  checkListOptions,
  checkSetOptions,
  type ListOptions,
  readLifetime,
  type SetOptions,
  checkRevokeSelector,
} from "./set-options.ts";
import { SharedSessions } from "./shared-sessions.ts";
import { findTier, pollTier } from "./sidecar-tier.ts";
import { TableSessions } from "./table-sessions.ts";
import { TierEvents, type TierSessionEvent, type TierSessionListener } from "./tier-events.ts";
import { unmappedTable } from "./unmapped-table.ts";

export type { SessionEntry, SessionVersion };

/** The page size of `list`. */
const listPageSize = 1_000;
/** How often `update` retries after a conflict. */
const maxUpdateAttempts = 100;
/** The pause before a tier is opened again for the sake of its listeners. */
const reopenMs = 1_000;

const otherLayoutMessage =
  "sessions: the sidecar's table has the layout of another version of Spillway, so every read " +
  "goes through the sidecar, which is slower. Install the sidecar's version in this program";

type OnArguments =
  | [event: SessionEvent, listener: SessionListener, options?: undefined]
  | [event: TierSessionEvent, listener: TierSessionListener, options: { readonly scope: "tier" }]
  | [event: "missed", listener: () => void, options: { readonly scope: "tier" }];

/**
 * Keeps sessions in shared memory, so that every process of a pod can read and write them. Ids and
 * tags have 1 to 255 bytes. Values are strings or bytes. Errors are `SdkError`s.
 * @example
 * const sessions = new SessionCacheManager({ sidecar: { tier: "sessions" } });
 * await sessions.set(id, JSON.stringify({ user: "ann" }));
 */
export class SessionCacheManager {
  /**
   * Resolves when the table is open, and rejects if it cannot be opened. Every call waits for it,
   * and tries again if it failed.
   */
  readonly ready: Promise<void>;
  readonly #program = currentProgram();
  readonly #options: ResolvedSessionOptions;
  readonly #node: RelayNode | undefined;
  #opening: Promise<ManagedSessions> | undefined;
  readonly #events = new Listeners<SessionEvent, SessionSubject>();
  readonly #tierEvents = new TierEvents();
  readonly #closing = new AbortController();
  /** Aborting it gives up the sessions that are open now. */
  #replaced = new AbortController();
  #sessions: ManagedSessions | undefined;
  /** Why the last opening failed. */
  #failure: unknown;

  /**
   * @param options may also be global_session's `manage_section` and `cache`.
   * @param relay shares the sessions of a SessionTier without a sidecar, through one or several of
   *   its relays or relief nodes. The process with `create` or `manage_section` connects to them
   *   until `close`, and the other processes of its machine and user go through it.
   * @throws {SdkError} `INVALID_OPTION`.
   */
  constructor(
    options: SessionCacheOptions | LruOptions,
    relay?: RelayOptions | readonly RelayOptions[],
  ) {
    const named = isLruOptions(options) ? fromLruOptions(options) : options;
    const isTest = this.#program.testMode !== undefined;
    const resolved = resolveSessionOptions(named, this.#program.config.socketPath);
    this.#program.addSessions();
    this.#node = relay === undefined || isTest ? undefined : new RelayNode(resolved, relay);
    const { readOnly, waitMs, ttlMs, maxAgeMs } = named;
    const sidecar = this.#node?.location;
    this.#options = sidecar
      ? resolveSessionOptions({ sidecar, readOnly, waitMs, ttlMs, maxAgeMs })
      : resolved;
    this.ready = this.#opened().then(() => undefined);
    // A program need not await `ready`, because each call reports the error too.
    this.ready.catch(() => undefined);
  }

  /**
   * Reads a session synchronously.
   * @param options `view`: return a view that is only valid until the next `getLocal`, which saves
   *   an allocation. @default false
   * @returns undefined if there is no such session, or `busy` if you should try again or use `get`.
   *   It is also `busy` before `ready`, and if pods share their sessions and this pod has no valid
   *   cache entry. It is always `busy` after the warning `OTHER_LAYOUT`.
   * @throws {SdkError} also `CLOSED`, or the error with which opening the table failed.
   */
  getLocal(
    id: string,
    { view = false }: { readonly view?: boolean } = {},
  ): Buffer | undefined | typeof busy {
    if (this.#sessions === undefined) return this.#notOpen();
    const found = this.#sessions.getLocal(id, view);
    return view || typeof found !== "object" ? found : ownBytes(found);
  }

  /**
   * Reads a session.
   * @returns undefined if there is no such session, or it has ended.
   * @example
   * const value = await sessions.get(id);
   * const session = value && JSON.parse(value.toString());
   */
  async get(id: string): Promise<Buffer | undefined> {
    return (await this.getEntry(id))?.value;
  }

  /** Reads a session with its version, for `compareAndSet`. */
  async getEntry(id: string): Promise<SessionEntry | undefined> {
    const entry = await this.#call((sessions) => sessions.get(id));
    return entry && { ...entry, value: ownBytes(entry.value) };
  }

  /**
   * Writes a session. An existing one with the same id is replaced.
   * @example
   * await sessions.set(id, JSON.stringify({ user: "ann" }), { tags: ["user:ann"] });
   */
  async set(
    id: string,
    value: Uint8Array | string,
    options: SetOptions = {},
  ): Promise<SessionVersion> {
    const written = await this.#set(id, { value: encodeValue(value) }, options);
    if (written === undefined) throw new Error("nothing was written");
    return written;
  }

  /**
   * Writes a session only if it still has the version that you read.
   * @param expected the version. Undefined: write only if there is no session.
   * @returns the new version. Undefined if the session has changed: then nothing was written.
   */
  async compareAndSet(
    id: string,
    expected: SessionVersion | undefined,
    value: Uint8Array | string,
    options: SetOptions = {},
  ): Promise<SessionVersion | undefined> {
    return this.#set(id, { value: encodeValue(value), expected: expected ?? noStamp }, options);
  }

  /**
   * Writes a session only if one with this id exists.
   * @returns the new version. Undefined if there is none: then nothing was written.
   */
  async replace(
    id: string,
    value: Uint8Array | string,
    options: SetOptions = {},
  ): Promise<SessionVersion | undefined> {
    return this.#set(id, { value: encodeValue(value), expected: anyStamp }, options);
  }

  /**
   * Changes a session safely, even if others change it at the same time.
   * @param change gets the current value and returns the new one, or undefined to change nothing.
   *   It is called again if others have changed the session.
   * @returns the value after the change.
   * @example
   * await sessions.update(id, (visits) => String(Number(visits?.toString() ?? 0) + 1));
   */
  async update(
    id: string,
    change: (value: Buffer | undefined) => Uint8Array | string | undefined,
    options: SetOptions = {},
  ): Promise<Buffer | undefined> {
    checkSetOptions(options);
    for (let tries = 0; tries < maxUpdateAttempts; tries += 1) {
      let result: Buffer | undefined;
      const next = (found: Buffer | undefined): Buffer | undefined => {
        result = found && ownBytes(found);
        const value = change(result);
        if (value === undefined) return undefined;
        result = ownBytes(encodeValue(value));
        return result;
      };
      const written = await this.#call((sessions) => sessions.change(id, next, options));
      if (written === conflict) continue;
      if (written?.isNew === true) this.#events.emit("arrive", { id });
      return result;
    }
    throw new SdkError(
      "SESSION_CONFLICT",
      `sessions: \`update\` gave up after ${String(maxUpdateAttempts)} tries, because others kept changing the session. Write it less often`,
    );
  }

  /**
   * Lets a session last for its TTL from now on. In a shared tier, each call is a replicated write.
   * @returns whether the session exists.
   */
  async touch(id: string, options: Pick<SetOptions, "ttlMs"> = {}): Promise<boolean> {
    checkSetOptions(options);
    return this.#call((sessions) => sessions.touch(id, options.ttlMs));
  }

  /** Deletes a session and overwrites its bytes. @returns whether it existed. */
  async delete(id: string): Promise<boolean> {
    return this.#call((sessions) => sessions.delete(id));
  }

  /**
   * Lists all sessions with a tag, for example those of one user. If pods share their sessions, it
   * lists those of every pod, otherwise those of this pod.
   * @example
   * const devices = await sessions.list({ tag: "user:ann" });
   */
  async list(options: ListOptions): Promise<ListedSession[]> {
    const { tag, values: withValues } = checkListOptions(options);
    const found: ListedSession[] = [];
    let cursor: string | undefined;
    do {
      const which = { tag, withValues, cursor, limit: listPageSize };
      const page: SessionsPage = await this.#call((sessions) => sessions.list(which));
      found.push(...page.sessions.map(withOwnValue));
      cursor = page.next;
      // A large table is scanned in pages. Yield to the event loop between them.
      await setImmediate();
    } while (cursor !== undefined);
    return found;
  }

  /**
   * Finds or counts the sessions that match a query, in a SessionTier with `redis`. The result is
   * complete, or the call rejects.
   * @throws {SdkError} `INVALID_OPTION` for an unknown index or a wrong query, `SEARCH_TOO_LARGE`,
   *   `SESSIONS_AWAY`.
   */
  async search(options: SearchOptions): Promise<SearchResults> {
    const sessions = await this.#opened();
    if (sessions.search !== undefined) return sessions.search(options);
    const message = "sessions: only a SessionTier with `redis` can be searched. Use `list` instead";
    throw new SdkError("INVALID_OPTION", message);
  }

  /**
   * Revokes one session, or all current sessions with a tag. The id of a revoked session cannot be
   * used again until the session would have ended.
   * @throws {SdkError} `REVOCATION_UNCERTAIN` for a tag, if the tier's Valkey may evict keys.
   * @example
   * await sessions.revoke({ tag: "user:ann" }); // This signs Ann out on every device.
   */
  async revoke(sessions: SessionsToRevoke): Promise<RevokedSessions> {
    const which = checkRevokeSelector(sessions);
    const revoked = await this.#call((sessions) => sessions.revoke(which));
    if ("tag" in which) this.#events.emit("revoke", which);
    return revoked;
  }

  /**
   * Calls the listener when this process adds or removes a session, or finds that one has ended.
   * @returns a function that removes the listener.
   */
  on(event: SessionEvent, listener: SessionListener): () => void;
  /**
   * Calls the listener when any pod adds, deletes or revokes a shared session. Expiry gives no
   * event. Listen for `missed` too. The listener keeps the process alive.
   * @returns a function that removes the listener.
   * @throws {SdkError} `INVALID_OPTION` if pods do not share the sessions. Before `ready`, that is
   *   reported as a warning.
   */
  on(
    event: TierSessionEvent,
    listener: TierSessionListener,
    options: { readonly scope: "tier" },
  ): () => void;
  /**
   * Calls the listener when events of the tier begin, and whenever some may have been lost. Read
   * again the sessions that you depend on.
   */
  on(event: "missed", listener: () => void, options: { readonly scope: "tier" }): () => void;
  on(...given: OnArguments): () => void {
    checkScope(given[0], given[2]?.scope);
    if (given[2] !== undefined && this.#opening === undefined)
      this.#opened().catch(() => undefined);
    if (given[0] === "missed") return this.#tierEvents.onMissed(given[1]);
    if (hasTierScope(given)) return this.#tierEvents.onChange(given[0], given[1]);
    const stop = this.#events.add(given[0], given[1]);
    this.#updateRemovalListener();
    return () => {
      stop();
      this.#updateRemovalListener();
    };
  }

  /**
   * The handle by which `list` and the events of the tier name a session. The session need not
   * exist.
   * @throws {SdkError} `INVALID_ID`, `CLOSED`, or `TABLE_BUSY` before `ready`.
   */
  handleOf(id: string): string {
    if (this.#sessions !== undefined) return this.#sessions.handleOf(id);
    this.#notOpen();
    throw new SdkError("TABLE_BUSY", "sessions: the table is not open yet. Await `ready` first");
  }

  /**
   * The tags that the SessionTier's `redis.tags` give a session with this value, beside those that
   * its write names. A change of that field shows here within 10 s.
   */
  async tagsIn(value: Uint8Array | string): Promise<readonly string[]> {
    return (await this.#opened()).tagsIn?.(encodeValue(value)) ?? [];
  }

  /** The timeouts of sessions that have none of their own. @internal */
  async [readLifetime](): Promise<SessionLifetime> {
    return (this.#sessions ?? (await this.#opened())).lifetime;
  }

  /**
   * Closes the table for this program. Others can still use it. In a worker thread, call it before
   * `terminate()`, or the memory of the table stays in use until the process ends.
   */
  async close(): Promise<void> {
    this.#closing.abort();
    const sessions = await this.#opening?.catch(() => undefined);
    this.#sessions = undefined;
    await sessions?.close();
    await this.#node?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #opened(): Promise<ManagedSessions> {
    if (this.#closing.signal.aborted) return Promise.reject(closed());
    this.#opening ??= this.#open();
    return this.#opening;
  }

  /** If the sidecar has restarted with a table of another layout, the call is made through it. */
  async #call<T>(act: (sessions: ManagedSessions) => Promise<T>): Promise<T> {
    const opening = this.#opened();
    try {
      return await act(await opening);
    } catch (error) {
      if (!isOtherLayoutError(error) || "table" in this.#options.location) throw error;
      if (this.#opening === opening) this.#replaced.abort();
      return act(await this.#opened());
    }
  }

  /** Retries opening too, because a program may only ever call `getLocal`. */
  #notOpen(): typeof busy {
    if (this.#closing.signal.aborted) throw closed();
    if (this.#opening === undefined) this.#opened().catch(() => undefined);
    if (this.#failure instanceof Error) throw this.#failure;
    return busy;
  }

  async #open(): Promise<ManagedSessions> {
    try {
      const sessions = await (this.#program.testMode === undefined
        ? this.#openShared()
        : this.#openInMemory(this.#program.testMode));
      this.#sessions = sessions;
      this.#updateRemovalListener();
      this.#tierEvents.attach(sessions);
      return sessions;
    } catch (error) {
      this.#opening = undefined;
      this.#failure = this.#closing.signal.aborted ? closed() : sessionError(error);
      setTimeout(() => this.#openForListeners(), reopenMs).unref();
      throw this.#failure;
    }
  }

  async #openShared(): Promise<ManagedSessions> {
    if (this.#node !== undefined) await this.#node.open();
    this.#replaced = new AbortController();
    this.#replaced.signal.addEventListener("abort", () => this.#reopen());
    return openSessions(this.#options, this.#closing.signal, this.#replaced);
  }

  #openInMemory(testMode: TestMode): Promise<ManagedSessions> {
    return testMode.openSessions(this.#options, () => {
      this.#reopen();
      return this.#opened().catch(() => undefined);
    });
  }

  /** The next call opens the tier that now has this name. */
  #reopen(): void {
    this.#sessions?.close().catch(() => undefined);
    this.#sessions = this.#opening = this.#failure = undefined;
    this.#tierEvents.attach(undefined);
    this.#openForListeners();
  }

  /** A program that only listens makes no call that would open the tier. */
  #openForListeners(): void {
    if (this.#tierEvents.hasListeners) this.#opened().catch(() => undefined);
  }

  /** The table reports removals only while there is a listener, because that slows each write. */
  #updateRemovalListener(): void {
    const onRemoved = (id: string, reason: RemovalReason): void => {
      const event = eventOfRemoval(reason);
      if (event !== undefined) this.#events.emit(event, { id });
    };
    this.#sessions?.setRemovalListener(this.#events.hasListeners ? onRemoved : undefined);
  }

  async #set(
    id: string,
    entry: SessionWrite,
    options: SetOptions,
  ): Promise<SessionVersion | undefined> {
    checkSetOptions(options);
    const written = await this.#call((sessions) => sessions.set(id, entry, options));
    if (written === conflict) return undefined;
    if (written.isNew) this.#events.emit("arrive", { id });
    return written.version;
  }
}

function withOwnValue(session: ListedSession): ListedSession {
  return session.value === undefined ? session : { ...session, value: ownBytes(session.value) };
}

function hasTierScope(given: OnArguments): given is Extract<OnArguments, { 2: object }> {
  return given[2]?.scope === "tier";
}

/** Untyped programs may name an event that would never come. */
function checkScope(event: string, scope: string | undefined): void {
  const isOfTier = ["arrive", "delete", "revoke", "missed"].includes(event);
  if (scope === undefined ? event !== "missed" : scope === "tier" && isOfTier) return;
  throw invalid(
    `there is no event "${event}" in the scope ${scope ?? "of this process"}. ` +
      'With `{ scope: "tier" }`, listen for "arrive", "delete", "revoke" or "missed"',
  );
}

function closed(): SdkError {
  return new SdkError("CLOSED", "sessions: the SessionCacheManager is closed");
}

/**
 * Waits for the table and maps it. Its path comes from the options or from the sidecar.
 * @param signal ends the wait, and later the polling of the sidecar.
 * @param replaced is aborted if the sidecar replaces the tier with another of the same name.
 * @throws {SdkError} `TABLE_UNUSABLE`. {ShmError | TableError} like `SharedTable.open`.
 */
async function openSessions(
  options: ResolvedSessionOptions,
  signal: AbortSignal,
  replaced: AbortController,
): Promise<ManagedSessions> {
  checkPlatform();
  const { location, readOnly, waitMs } = options;
  // The constructor does not throw this, so that a build needs no sidecar.
  if ("tier" in location && location.socketPath === "") {
    const message =
      "sessions: SPILLWAY_SOCKET is not set, so this program has no sidecar. Start it with " +
      "`spillway up` or in a pod that gets a sidecar, or pass `sidecar.socketPath`.";
    throw new SdkError("NOT_CONFIGURED", message);
  }
  // Loaded lazily, so that programs without sessions run on platforms without the native addon.
  const shm = await import("../../../sidecar/sessions/shm/index.ts");
  const whenFree = shm.retryWhileBusy;
  const map = async (file: string) => {
    const { create: isCreator, request, hashSeed } = options;
    const opening = { file, isCreator, isReadOnly: readOnly, waitMs, signal, request, hashSeed };
    const table = await shm.SharedTable.open(opening);
    if (table.outdated !== undefined) {
      const message = `sessions: ${table.outdated.message}`;
      emitNodeWarning({ code: "VOLUME_TOO_SMALL", message });
    }
    return table;
  };
  if ("table" in location) {
    const table = await map(location.table);
    return new TableSessions({ table, life: options.lifetime, whenFree });
  }
  const tier = await findTier(location, { waitMs, signal });
  const { file, isShared } = tier;
  const table = tier.isOtherLayout ? undefined : await map(file);
  const opened = { life: tier, whenFree };
  pollTier(location, AbortSignal.any([signal, replaced.signal]), (current) => {
    if (current.file === file) opened.life = current;
    else replaced.abort();
  });
  if (table !== undefined && !isShared) return new TableSessions(Object.assign(opened, { table }));
  if (table === undefined) emitNodeWarning({ code: "OTHER_LAYOUT", message: otherLayoutMessage });
  const cache =
    table ??
    unmappedTable({
      entrySizeBytes: () => opened.life.entrySizeBytes,
      isShared,
      seed: () => shm.seedOfTable(file),
    });
  return new SharedSessions(cache, location, { life: () => opened.life, readOnly, isShared });
}

/** Converts a session's value to bytes. @throws {SdkError} `INVALID_OPTION` for other types. */
function encodeValue(value: unknown): Uint8Array {
  if (typeof value === "string") return Buffer.from(value);
  if (types.isUint8Array(value)) return value;
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const remedy = types.isPromise(value)
    ? "await it first. The function that you pass to `update` must not be async"
    : "Convert it, for example with JSON.stringify";
  throw new SdkError(
    "INVALID_OPTION",
    `sessions: the value is of the type ${kind}. It must be a string or a Uint8Array. ${remedy}`,
  );
}
