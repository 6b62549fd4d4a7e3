/** The sessions of a shared tier as the keys of Redis. listener.ts explains the rules. */
import { isUtf8 } from "node:buffer";
import type { Timers } from "../../../../runtime/index.ts";
import type { Clock } from "../../../../runtime/pure/ports.ts";
import { noStamp } from "../../../../runtime/pure/stamp.ts";
import type { CallResult } from "../../protocol/messages.ts";
import {
  changeLimits,
  isRead,
  type KeyValue,
  type Operation,
  type Outcome,
  payloadBytesOf,
} from "../../protocol/operations.ts";
import type { RouterResult } from "../../protocol/router.ts";
import { handlePattern } from "../../keys/session-handles.ts";
import type { SharedTier } from "../../front/shared-tier.ts";
import { maxKeyBytes, maxSharedValueBytes } from "../../table/index.ts";
import { CommandError } from "./command-error.ts";

/** A key in a database. */
export interface Key {
  readonly database: number;
  readonly text: string;
  /** The id of its session. Undefined: nothing can be stored under it. */
  readonly id: string | undefined;
  /** The command under which a dropped write is counted. */
  readonly command: string;
}

/** The dependencies of a keyspace. */
export interface KeyspaceComponents {
  readonly timers: Timers;
  readonly clock: Clock;
  /** A command's write to a barred key was dropped. */
  readonly onDropped: (command: string) => void;
}

/** A read has failed. Any reply would be taken for "no session", so the connection is closed. */
export class ReadFailure extends Error {}

/** The only read that the table may serve. */
export const plainRead: Operation = { type: "read" };
/** The only operation that accepts a handle. */
export const plainDelete: Operation = { type: "delete" };

/** A key as its primary has reported it. */
export type Applied = Extract<CallResult, { type: "session" | "ended" }>;

const readTimeoutMs = 10_000;
const retryMs = 100;
/** After scripts have run for this long, the front's other work gets a turn. */
const scriptSliceMs = 20;
const maxRenameAttempts = 16;
/** A key that begins with this and ends with a handle names a session without being its id. */
export const handlePrefix = "handle:";
const handleRegExp = new RegExp(handlePattern);

const texts = {
  key: `ERR a key must have 1 to ${maxKeyBytes} bytes of UTF-8, and must not be a handle`,
  full:
    "OOM the relief pods of this SessionTier are more than 95 % full, and evict nothing. " +
    "Raise relief.expansion.memory, or use shorter TTLs",
  barred: "ERR the new key was revoked, and is still barred. Nothing was changed. Use another key",
  busy: `ERR the script's key was busy for ${readTimeoutMs / 1_000} s. Nothing was changed. Try again, or use plain commands such as INCR`,
  unavailable: "ERR the relief pods do not respond. Nothing was changed. Try again in a second",
  slowDisks: "ERR the relief pods' disks are too slow. Nothing was changed. Try again in a second",
  overloaded: "ERR the relief pods are overloaded. Nothing was changed. Try again in a second",
  unknown:
    "ERR the relief pods do not respond. The change may have been saved, or may still take effect",
} as const;

/** Its methods reject with a `CommandError` or a `ReadFailure`. */
export class Keyspace {
  readonly #tier: SharedTier;
  readonly #components: KeyspaceComponents;
  /** The last RENAME or script of each key that has one in progress. */
  readonly #lastOfKey = new Map<Key["id"], Promise<unknown>>();
  /** The time that scripts have taken since the last pause. */
  #scriptsMs = 0;
  #pause: Promise<void> | undefined;

  constructor(tier: SharedTier, components: KeyspaceComponents) {
    this.#tier = tier;
    this.#components = components;
  }

  keyOf(database: number, bytes: Buffer, command = ""): Key {
    const text = bytes.length > maxKeyBytes ? "" : bytes.toString();
    const isValid = text !== "" && (!text.includes("\uFFFD") || isUtf8(bytes));
    const isStorable = isValid && handleIn(text) === undefined;
    return {
      database,
      text,
      command,
      id: isStorable ? this.#tier.keys.idOf(database, text) : undefined,
    };
  }

  /** @returns undefined if the table cannot tell. */
  readCached({ id }: Key): KeyValue | undefined {
    return id === undefined ? undefined : this.#tier.readCachedKey(id, false);
  }

  /** @throws {CommandError} if one of the values is too large. */
  checkValues(values: readonly Uint8Array[]): void {
    if (values.some(({ length }) => length > this.#maxValueBytes)) throw this.#tooLarge(1);
  }

  /** Applies operations to a key as one change. */
  async apply(key: Key, operations: readonly Operation[]): Promise<readonly Outcome[]> {
    const only = operations.length === 1 ? operations[0] : undefined;
    const cached = only === plainRead ? this.readCached(key) : undefined;
    if (cached !== undefined) return [cached];
    const handle = only === plainDelete ? handleIn(key.text) : undefined;
    if (handle !== undefined) return [await this.#revoke(handle)];
    const { outcomes = [] } = await this.#change(key, operations);
    return outcomes;
  }

  /**
   * Writes the new key, and deletes the old one if it is unchanged. So a crash leaves both, never
   * neither. If the old key was deleted meanwhile, its user has signed out, and the copy goes too.
   * @returns whether the old key existed.
   */
  rename(from: Key, to: Key): Promise<boolean> {
    // A client repeats a RENAME after it has reconnected. If both ran at once, the slower would
    // take the other's deletion for a sign-out, and delete the new key.
    return this.#inOrder(from, () => this.#rename(from, to));
  }

  /**
   * Reads a key, and applies the operations that `decide` makes of it if it is still unchanged.
   * Otherwise `decide` is called again. The updates of one front take turns, so only fronts race.
   */
  update<T extends { readonly operations: readonly Operation[] }>(
    key: Key,
    decide: (found: Applied) => T,
  ): Promise<T> {
    const { clock } = this.#components;
    const deadlineMs = clock.nowMs() + readTimeoutMs;
    return this.#inOrder(key, async () => {
      let found: Applied | undefined;
      while (clock.nowMs() < deadlineMs) {
        found ??= await this.#change(key, [{ type: "watch" }]);
        while (this.#pause !== undefined) await this.#pause;
        const decision = this.#timed(decide, found);
        if (decision.operations.length === 0) return decision;
        const [expiry] = found.outcomes ?? [];
        const operand = Buffer.from(String(typeof expiry === "number" ? expiry : 0));
        const ifVersion = found.type === "session" ? found.version : noStamp;
        const watch: Operation = { type: "watch", ifVersion, operand };
        found = await this.#change(key, [watch, ...decision.operations]);
        if (found.outcomes?.length !== 1) return decision;
      }
      throw new CommandError(texts.busy);
    });
  }

  /** Many scripts may be ready at once. They must not keep the front from renewing its leases. */
  #timed<T>(decide: (found: Applied) => T, found: Applied): T {
    const { clock, timers } = this.#components;
    const startMs = clock.nowMs();
    try {
      return decide(found);
    } finally {
      this.#scriptsMs += clock.nowMs() - startMs;
      if (this.#scriptsMs >= scriptSliceMs) {
        this.#scriptsMs = 0;
        const paused = new Promise<void>((resolve) => void timers.after(0, resolve));
        this.#pause = paused.then(() => (this.#pause = undefined));
      }
    }
  }

  #inOrder<T>({ id }: Key, run: () => Promise<T>): Promise<T> {
    const ended = this.#lastOfKey.get(id)?.then(run, run) ?? run();
    this.#lastOfKey.set(id, ended);
    return ended.finally(() => {
      if (this.#lastOfKey.get(id) === ended) this.#lastOfKey.delete(id);
    });
  }

  async #rename(from: Key, to: Key): Promise<boolean> {
    let found = await this.#change(from, [{ type: "ttl" }], false);
    if (found.type === "ended" || from.id === to.id) return found.type === "session";
    for (let attempt = 0; attempt < maxRenameAttempts; attempt += 1) {
      const { value, isHash = false, ownTtlMs, expiresInMs, version: ifVersion } = found;
      const ttlMs = ownTtlMs === undefined ? undefined : expiresInMs;
      const copy = await this.#change(to, [{ type: isHash ? "setHash" : "set", value, ttlMs }]);
      // A result has a value only if that is not the written one.
      if (copy.type === "ended" || copy.value !== undefined) throw new CommandError(texts.barred);
      const next: Applied = await this.#change(from, [{ type: "delete", ifVersion }]);
      const [outcome] = next.outcomes ?? [];
      if (outcome === 1) return true;
      if (outcome === undefined || next.type === "ended") {
        await this.#change(to, [{ type: "delete", ifVersion: copy.version }]);
        return false;
      }
      found = next;
    }
    await this.#change(to, [plainDelete]);
    throw new CommandError(
      `ERR the key changed ${maxRenameAttempts} times during RENAME. Try again`,
    );
  }

  /** The refusal of a value or a transaction that is too large. */
  #tooLarge(count: number): CommandError {
    const orAll = `. The values that a transaction writes, or reads, may have ${changeLimits.moreBytes} bytes more in all`;
    return new CommandError(
      `ERR the value is too large: it may have ${this.#maxValueBytes} bytes. Nothing was changed. Store less` +
        (count > 1 ? orAll : ""),
    );
  }

  get #maxValueBytes(): number {
    return maxSharedValueBytes(this.#tier.entrySizeBytes);
  }

  async #revoke(handle: string): Promise<number> {
    const revoked = await this.#tier.revokeHandle(handle);
    if (!revoked.ok) throw new CommandError(`ERR ${revoked.refusal.detail}`);
    return Number(revoked.value);
  }

  /** @param isReadCommand whether the client waits for a value, which no error may replace. */
  async #change(
    key: Key,
    operations: readonly Operation[],
    isReadCommand = operations.every((it) => isRead(it) || isRefreshingRead(it)),
  ): Promise<Applied> {
    const { id, database, text } = key;
    if (id === undefined) return missingKeyResult(operations);
    const { keys } = this.#tier;
    const maxValueBytes = this.#maxValueBytes;
    if (payloadBytesOf(operations) > maxValueBytes + changeLimits.moreBytes)
      throw this.#tooLarge(operations.length);
    const prefixes = operations.some(storesValue) ? keys.prefixesOf(database, text) : [];
    const send = () => this.#tier.change(id, { operations, prefixes, maxValueBytes });
    const result = await (isReadCommand ? this.#read(id, operations, send) : send());
    if (result.type === "session" || result.type === "ended") {
      if (result.isDropped === true) this.#components.onDropped(key.command);
      return result;
    }
    if (result.type === "refused" && isReadCommand && operations.some(isRefreshingRead)) {
      // Reads go on while writes are refused, so the key keeps the TTL that it has.
      const read: Operation = { type: "read", returnsString: true };
      const reads = operations.map((it) => (isRefreshingRead(it) ? read : it));
      return this.#change(key, reads);
    }
    if (result.type === "refused" && result.reason === "large")
      throw this.#tooLarge(operations.length);
    if (result.type === "refused") {
      throw new CommandError(result.reason === "slow" ? texts.slowDisks : texts.full);
    }
    if (isReadCommand) throw new ReadFailure();
    if (result.type !== "unavailable") throw new CommandError(texts.unknown);
    throw new CommandError(result.cause === "overloaded" ? texts.overloaded : texts.unavailable);
  }

  /** Sends a read again while it surely has had no effect, until its time is up. */
  async #read(
    id: string,
    operations: readonly Operation[],
    send: () => Promise<RouterResult>,
  ): Promise<RouterResult> {
    const { clock, timers } = this.#components;
    const deadlineMs = clock.nowMs() + readTimeoutMs;
    let result = await send();
    if (result.type !== "unavailable") return result;
    const isPlain = operations.length === 1 && operations[0] === plainRead;
    const stale = isPlain ? this.#tier.readCachedKey(id, true) : undefined;
    if (stale !== undefined) return { type: "ended", wasAlive: true, outcomes: [stale] };
    const timeout = Promise.withResolvers<RouterResult>();
    const cancel = timers.after(deadlineMs - clock.nowMs(), () =>
      timeout.resolve({ type: "unknown" }),
    );
    while (result.type === "unavailable" && !this.#tier.isClosed) {
      const retried = new Promise<void>((resolve) => void timers.after(retryMs, resolve));
      await Promise.race([retried, timeout.promise]);
      if (clock.nowMs() >= deadlineMs) break;
      result = await Promise.race([timeout.promise, send()]);
    }
    cancel();
    return result;
  }
}

/** The handle in a key of the form that search results have. */
function handleIn(text: string): string | undefined {
  const handle = text.startsWith(handlePrefix) ? text.slice(handlePrefix.length) : "";
  return handle !== "" && handleRegExp.test(handle) ? handle : undefined;
}

/** GETEX, with which phpredis may read a session. */
function isRefreshingRead({ type, returnsString }: Operation): boolean {
  return (type === "expire" || type === "persist") && returnsString === true;
}

/** Whether an operation stores a value, which needs the prefixes of its key. */
function storesValue(operation: Operation): boolean {
  return operation.value !== undefined;
}

/** The result for a key under which nothing can be stored. */
function missingKeyResult(operations: readonly Operation[]): Applied {
  if (operations.some((it) => storesValue(it) && it.type !== "deleteFields")) {
    throw new CommandError(texts.key);
  }
  const outcomes = operations.map((it) =>
    isRead(it) || it.returnsString === true ? undefined : 0,
  );
  return { type: "ended", wasAlive: false, outcomes };
}
