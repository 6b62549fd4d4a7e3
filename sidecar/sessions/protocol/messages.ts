/** The messages of a channel between a front and a relief pod. A channel keeps their order. */
import type { Stamp } from "../../../runtime/pure/stamp.ts";
import type { RecordToWrite } from "./next-record.ts";
import { type Change, isRead, type Outcome, payloadBytesOf } from "./operations.ts";

/** Restricts a call to the keys of one Redis database. */
interface InDatabase {
  /** A key whose record lacks this prefix counts as not having the tag. */
  readonly ifPrefixed?: string | undefined;
}

/** A call about one key, which its primary carries out. */
export type KeyCall = { readonly key: string } & (
  | { readonly type: "read" }
  /**
   * A read that finds only a session with the tag. The front may not cache it. It is refused as
   * `ended` if the key retains the tag and no revocation has reached it, and otherwise as `none`.
   */
  | ({ readonly type: "peek"; readonly tag: string; readonly withValue: boolean } & InDatabase)
  | {
      readonly type: "write";
      readonly session: RecordToWrite;
      /** It conflicts unless the key is reserved for the session's tags. */
      readonly ifReserved?: boolean;
      /** The record is not a user's session, so it gives no event, and may outlive sessions. */
      readonly isInternal?: boolean;
    }
  /**
   * Reserves a key that has neither a session nor a tombstone, for 30 s. Reads do not see that. A
   * search for one of the tags, 1 … 4, finds the key, and `end` cancels the reservation. The
   * result is `ended` if the key is reserved now, and otherwise a conflict.
   */
  | { readonly type: "reserve"; readonly tags: readonly string[] }
  /**
   * Makes a key retain tags that it is about to inherit. A live session gets a new version, and is
   * the result. Any other key gets a tombstone, and the result is `ended`.
   */
  | ({ readonly type: "retain"; readonly tags: readonly string[] } & Pick<
      RecordToWrite,
      "expected" | "prefixes"
    >)
  /**
   * Without `ttlMs`, the session's own time to live is used. With `ifNoTtl`, it only extends a
   * session that has none, and shortens no life.
   */
  | { readonly type: "touch"; readonly ttlMs?: number | undefined; readonly ifNoTtl?: boolean }
  /** With `ifTagged`, a session that does not have this tag lives on. */
  | ({
      readonly type: "end";
      readonly revokes: boolean;
      readonly ifTagged?: string | undefined;
    } & InDatabase)
  /** The result is `session` if the key exists afterwards, and otherwise `ended`. */
  | ({ readonly type: "change" } & Change)
);

/** Lists the keys that may have a tag. Any relief pod carries it out. */
export interface SearchCall {
  readonly type: "search";
  readonly tag: string;
  /** `next` of the page before. */
  readonly after?: string | undefined;
}

/** Asks one owner for a page of its matches. The bytes are those of search.proto. */
export interface ScanCall {
  readonly type: "scan";
  /** Only the front knows it. Another pod is never tried. */
  readonly pod?: string;
  readonly request: Uint8Array;
}

/** A program's request. */
export type Call = KeyCall | SearchCall | ScanCall;

/** Whether a call may be sent again although it may have been carried out. */
export function isReadOnly(call: Call): boolean {
  if (call.type === "change") return call.operations.every(isRead);
  return call.type === "read" || call.type === "peek" || call.type === "search";
}

/** Whether a front drops its cache entry before it sends a call. It is then not invalidated. */
export function dropsOwnEntry(call: KeyCall): boolean {
  if (call.type === "change")
    return call.operations.some((it) => !isRead(it) && it.type !== "expire");
  return call.type === "write" || call.type === "end" || call.type === "reserve";
}

/** The value that a call writes last. Its response does not repeat it. */
export function writtenValueOf(call: KeyCall): Uint8Array | undefined {
  if (call.type === "change") return call.operations.at(-1)?.value;
  return call.type === "write" ? call.session.value : undefined;
}

/** Whether only the cache needs the `value` of a call's result. */
export function onlyCachesValue(call: KeyCall): boolean {
  if (call.type !== "change") return call.type === "touch" || call.type === "retain";
  return call.operations.every(({ type }) => ["read", "expire", "persist"].includes(type));
}

/** The size of the value in a result, or that of its outcomes if that is more. */
export function resultBytesOf(result: CallResult): number {
  if (result.type !== "session" && result.type !== "ended") return 0;
  let sizeBytes = 0;
  for (const it of result.outcomes ?? []) if (typeof it === "object") sizeBytes += it.value.length;
  return Math.max(sizeBytes, result.type === "session" ? (result.value?.length ?? 0) : 0);
}

/** The size of the values in a call. */
export function valueBytesOf(call: Call | undefined): number {
  if (call?.type === "scan") return call.request.length;
  if (call?.type === "change") return payloadBytesOf(call.operations);
  return call?.type === "write" ? call.session.value.length : 0;
}

/** A live session. Only durations travel, so the clock of a front need not show the right date. */
export interface SessionResult {
  readonly type: "session";
  /**
   * Absent if it is `writtenValueOf` the call, and in the response to a peek without it. Also
   * absent if it is larger than a slot, and the call `onlyCachesValue`.
   */
  readonly value: Uint8Array | undefined;
  readonly version: Stamp;
  readonly expiresInMs: number;
  /** No touch moves the expiry beyond this. */
  readonly hardExpiresInMs: number;
  /** Undefined: the session has the tier's time to live. */
  readonly ownTtlMs: number | undefined;
  /** Since the session was created. */
  readonly ageMs: number;
  readonly isNew: boolean;
  /** As in `SessionRecord`. */
  readonly isHash?: boolean | undefined;
  /** For a change: one for each operation. */
  readonly outcomes?: readonly Outcome[] | undefined;
  /** For a change: whether a bar has kept one of its writes from being stored. */
  readonly isDropped?: boolean | undefined;
}

/** A page of the keys that may have a tag. */
export interface KeysResult {
  readonly type: "keys";
  readonly keys: readonly string[];
  readonly next: string | undefined;
  /** The store may evict keys by this policy, so the search may have missed some. */
  readonly evictionPolicy?: string | undefined;
}

/** How a call has ended. */
export type CallResult =
  | SessionResult
  | ({ readonly type: "ended"; readonly wasAlive: boolean } & Pick<
      SessionResult,
      "outcomes" | "isDropped"
    >)
  /**
   * Nothing was changed. `ended`: there is a tombstone, so no gateway is to be asked. `hash`: only
   * a change may replace one. `large`: a change exceeds its limits. `slow`: the disks lag.
   */
  | {
      readonly type: "refused";
      readonly reason:
        | "none"
        | "ended"
        | "revoked"
        | "conflict"
        | "full"
        | "slow"
        | "hash"
        | "large";
    }
  | KeysResult
  | { readonly type: "scanned"; readonly page: Uint8Array }
  /** This pod cannot serve the call now. It has had no effect, and may be sent again. */
  | { readonly type: "moved" }
  /** The response would exceed `maxResponseBytes`. The call has had no effect. */
  | { readonly type: "oversized"; readonly sizeBytes: number }
  /** The call could not start in time, and has had no effect. */
  | { readonly type: "overloaded" }
  /** The call may take effect, at most once, and perhaps much later. */
  | { readonly type: "unknown" };

/** A session is new, or a live one was deleted or revoked. */
export type EventKind = "arrive" | "delete" | "revoke";

/** A write that has its majority. events.ts explains the protocol. */
export interface KeyEvent {
  readonly type: "event";
  readonly kind: EventKind;
  readonly key: string;
}

/** From a front. */
export type FrontMessage =
  /** Without a call it only renews the lease. */
  | {
      readonly type: "request";
      readonly id: number;
      readonly call?: Call;
      /** For how long the call may wait for its turn. Absent: there is no limit. */
      readonly startWithinMs?: number | undefined;
      /** The limit of `resultBytesOf` its result. Absent: there is none. */
      readonly maxResponseBytes?: number | undefined;
    }
  /** The entries of the oldest unconfirmed invalidation are gone. */
  | { readonly type: "confirm" }
  /** Starts the events of this channel. The response is `missed`. */
  | { readonly type: "subscribe" }
  | { readonly type: "unsubscribe" }
  /** No program uses the lease any more. */
  | { readonly type: "goodbye" };

/** From a relief pod. */
export type ReliefMessage =
  /** Each response renews the lease. `mayCache`: the front is now a holder of the key. */
  | {
      readonly type: "response";
      readonly id: number;
      readonly result?: CallResult;
      readonly mayCache?: boolean;
      /** The entry may be used for this long after the request. Absent: until it is invalidated. */
      readonly maxCacheMs?: number | undefined;
    }
  | { readonly type: "invalidate"; readonly keys: readonly string[] }
  /** Invalidates all entries of these partitions that came from this pod. */
  | { readonly type: "recall"; readonly partitions: readonly number[] }
  | KeyEvent
  /** Earlier events may not have been sent. Later ones are. */
  | { readonly type: "missed" }
  /** The pod is shutting down. A write that is sent to it now might get no response. */
  | { readonly type: "leaving" }
  /** From a relay: the channel is to be opened elsewhere when its calls have ended. */
  | { readonly type: "reroute" };
