/**
 * The state machine of a reflector, which keeps a cache in sync with a collection. It lists the
 * collection, and then watches from the list's version. A watch that ends is resumed, and one whose
 * version has expired starts over with a list. The caller sends the requests and reports the
 * results.
 *
 * States:
 * - idle: before `start`.
 * - listing: pages arrive. Left after the last one (watching), or on failure (waiting).
 * - streaming: a watch sends the existing objects first (a streamed list). Left by the bookmark
 *   that ends them (watching), if the server does not support this (listing), or on failure
 *   (waiting). After a 5xx status, an early end or an idle timeout, the next attempt reads pages.
 *   An API server with an old etcd responds with 500 every time. A 5xx status can also be
 *   transient, so a later list tries the stream again.
 * - watching: changes arrive. Left when the stream ends (watching again at once, or waiting if it
 *   was short), by `GONE` (a list), or by an idle timeout or a failure (waiting).
 * - waiting: left when the backoff has passed.
 * - stopped: final.
 *
 * Each list and watch has an attempt number. Input for an earlier attempt is ignored, because an
 * aborted stream may still have had events in flight.
 *
 * Source: k8s.io/client-go `tools/cache/reflector.go`; KEP-3157 (watch-list).
 */
import type { ApiErrorCode } from "../api-error.ts";
import type { Random } from "../../../runtime/pure/ports.ts";
import type { ApiObject } from "../resource-type.ts";
import type { WatchEvent } from "../watch-event.ts";
import { JitteredBackoff, type Backoff } from "../../../runtime/pure/backoff.ts";
import { isNotNewer } from "./object-store.ts";

export interface ListWatchOptions {
  /** Objects in a page of a list. @default 500 */
  readonly pageSize?: number;
  /**
   * A watch that receives nothing for this long is aborted, because its connection may be
   * half-open. The API server sends a bookmark about every minute. @default 100,000
   */
  readonly idleTimeoutMs?: number;
  /** The backoff after failures. @default 200 ms … 10 s */
  readonly backoff?: Backoff;
  /** Whether to try a streamed list first. @default true */
  readonly streamedList?: boolean;
}

/** Why a list or a watch failed. */
export interface ListWatchFailure {
  readonly code: ApiErrorCode;
  /** The server's `Retry-After`. */
  readonly retryAfterMs?: number | undefined;
}

/** `attempt` is the number of the effect that the input responds to. */
export type ListWatchInput<T extends ApiObject> =
  | { readonly type: "start" }
  | {
      readonly type: "listed";
      readonly attempt: number;
      readonly items: readonly T[];
      readonly resourceVersion: string;
      readonly continueToken: string | undefined;
    }
  | { readonly type: "event"; readonly attempt: number; readonly event: WatchEvent<T> }
  /** The server closed the watch normally. */
  | { readonly type: "ended"; readonly attempt: number }
  | { readonly type: "failed"; readonly attempt: number; readonly failure: ListWatchFailure }
  | { readonly type: "stop" };

/** An effect that the caller must carry out. */
export type ListWatchEffect<T extends ApiObject> =
  | {
      readonly type: "list";
      readonly attempt: number;
      readonly limit: number | undefined;
      readonly continueToken: string | undefined;
    }
  | {
      readonly type: "watch";
      readonly attempt: number;
      readonly resourceVersion: string;
      readonly initialEvents: boolean;
    }
  /** Abort the current list or watch. Its further input is ignored. */
  | { readonly type: "abort" }
  /** From here to `endReplace` every object of the collection is upserted. */
  | { readonly type: "beginReplace" }
  | { readonly type: "endReplace" }
  | { readonly type: "upsert"; readonly object: T }
  | { readonly type: "remove"; readonly object: T }
  /** The cache is complete for the first time. Emitted once. */
  | { readonly type: "synced" }
  /** For logs and metrics. */
  | {
      readonly type: "problem";
      readonly what: "failed" | "silent" | "gone" | "notStreamed" | "tooLong";
      readonly code: ApiErrorCode | undefined;
      readonly retryInMs: number;
    };

/** The next page to request. */
interface Page {
  /** Undefined requests everything at once, after a continue token has expired. */
  readonly limit: number | undefined;
  /** Undefined for the first page. */
  readonly continueToken: string | undefined;
}

/** The request that follows a backoff. A `list` is streamed if possible, and `pages` never is. */
type Next = "list" | "pages" | "watch";

type State =
  | { readonly type: "idle" }
  | ({ readonly type: "listing" } & Page)
  | { readonly type: "streaming" }
  | { readonly type: "watching"; readonly sinceMs: number; eventCount: number }
  | { readonly type: "waiting"; readonly untilMs: number; readonly next: Next }
  | { readonly type: "stopped" };

const defaultPolicy = { pageSize: 500, idleTimeoutMs: 100_000, streamedList: true } as const;
const defaultBackoff: Backoff = { initialMs: 200, maxMs: 10_000 };

/** A longer `Retry-After` is capped to this. */
const maxRetryAfterMs = 60_000;

/**
 * A watch that ends sooner without events counts as failed. Retrying at once would be a hot loop.
 */
const shortWatchMs = 1_000;

/** Decides what to list and watch next. */
export class ListWatch<T extends ApiObject> {
  readonly #pageSize: number;
  readonly #idleTimeoutMs: number;
  readonly #backoff: JitteredBackoff;
  #streamedList: boolean;
  #state: State = { type: "idle" };
  #attempt = 0;
  /** All changes up to this version were seen. "" before the first list. */
  #resourceVersion = "";
  #lastActivityMs = -Infinity;
  #synced = false;

  constructor(options: ListWatchOptions, random: Random) {
    const { pageSize, idleTimeoutMs, streamedList } = { ...defaultPolicy, ...options };
    if (!Number.isInteger(pageSize) || pageSize < 1 || !(idleTimeoutMs > 0)) {
      throw new RangeError(
        `list-watch: pageSize ${pageSize} must be an integer ≥ 1, ` +
          `and idleTimeoutMs ${idleTimeoutMs} must be > 0`,
      );
    }
    this.#pageSize = pageSize;
    this.#idleTimeoutMs = idleTimeoutMs;
    this.#streamedList = streamedList;
    this.#backoff = new JitteredBackoff(options.backoff ?? defaultBackoff, random);
  }

  /** Whether the cache has been complete once. It stays true: a stale cache is better than none. */
  get synced(): boolean {
    return this.#synced;
  }

  /** For diagnostics. */
  get stateName(): State["type"] {
    return this.#state.type;
  }

  /** Handles one input. Input that is late, duplicated or follows `stop` is ignored. */
  handle(input: ListWatchInput<T>, nowMs: number): ListWatchEffect<T>[] {
    if (this.#state.type === "stopped") return [];
    if (input.type === "start") return this.#state.type === "idle" ? this.#list(nowMs) : [];
    if (input.type === "stop") return this.#stop();
    if (input.attempt !== this.#attempt || this.#state.type === "waiting") return [];
    this.#lastActivityMs = nowMs;
    switch (input.type) {
      case "listed":
        return this.#state.type === "listing" ? this.#listed(this.#state, input, nowMs) : [];
      case "event":
        return this.#event(input.event, nowMs);
      case "ended":
        return this.#ended(nowMs);
      case "failed":
        return this.#failed(input.failure, nowMs);
      default: {
        const unknown: never = input;
        throw new Error(`unreachable: ${JSON.stringify(unknown)}`);
      }
    }
  }

  /** When to call `advance`. Infinity if only an input can change anything. */
  nextDeadlineMs(): number {
    switch (this.#state.type) {
      case "waiting":
        return this.#state.untilMs;
      case "streaming":
      case "watching":
        return this.#lastActivityMs + this.#idleTimeoutMs;
      default:
        // A list is limited by the timeout of its request.
        return Infinity;
    }
  }

  advance(nowMs: number): ListWatchEffect<T>[] {
    if (nowMs < this.nextDeadlineMs()) return [];
    if (this.#state.type === "waiting") {
      const { next } = this.#state;
      return next === "watch" ? this.#watch(nowMs) : this.#list(nowMs, next);
    }
    const next = this.#state.type === "streaming" ? "pages" : "watch";
    return [{ type: "abort" }, ...this.#wait("silent", { next, nowMs })];
  }

  #list(nowMs: number, how: "list" | "pages" = "list"): ListWatchEffect<T>[] {
    this.#attempt += 1;
    this.#lastActivityMs = nowMs;
    const attempt = this.#attempt;
    if (this.#streamedList && how === "list") {
      this.#state = { type: "streaming" };
      return [
        { type: "beginReplace" },
        { type: "watch", attempt, resourceVersion: "", initialEvents: true },
      ];
    }
    return [
      { type: "beginReplace" },
      this.#page({ limit: this.#pageSize, continueToken: undefined }),
    ];
  }

  #page(page: Page): ListWatchEffect<T> {
    this.#state = { type: "listing", ...page };
    return { type: "list", attempt: this.#attempt, ...page };
  }

  #watch(nowMs: number): ListWatchEffect<T>[] {
    this.#attempt += 1;
    this.#lastActivityMs = nowMs;
    this.#state = { type: "watching", sinceMs: nowMs, eventCount: 0 };
    const resourceVersion = this.#resourceVersion;
    return [{ type: "watch", attempt: this.#attempt, resourceVersion, initialEvents: false }];
  }

  #listed(
    { limit = this.#pageSize }: Page,
    { items, resourceVersion, continueToken }: Extract<ListWatchInput<T>, { type: "listed" }>,
    nowMs: number,
  ): ListWatchEffect<T>[] {
    const upserts = items.map((object): ListWatchEffect<T> => ({ type: "upsert", object }));
    if (continueToken !== undefined) {
      const next = { limit: Math.min(limit * 2, this.#pageSize), continueToken };
      return [...upserts, this.#page(next)];
    }
    return [...upserts, ...this.#listComplete(resourceVersion), ...this.#watch(nowMs)];
  }

  /** The cache is complete as of this version. */
  #listComplete(resourceVersion: string): ListWatchEffect<T>[] {
    this.#resourceVersion = resourceVersion;
    this.#backoff.reset();
    if (this.#synced) return [{ type: "endReplace" }];
    this.#synced = true;
    return [{ type: "endReplace" }, { type: "synced" }];
  }

  #event(event: WatchEvent<T>, nowMs: number): ListWatchEffect<T>[] {
    if (event.type === "tooLong") return [problem("tooLong", undefined, 0)];
    if (this.#state.type === "streaming") return this.#initialEvent(event, nowMs);
    if (this.#state.type !== "watching") return [];
    this.#state.eventCount += 1;
    this.#backoff.reset();
    if (event.type === "bookmark") {
      this.#resourceVersion = event.resourceVersion;
      return [];
    }
    const version = event.object.metadata.resourceVersion;
    // Versions increase along a watch, so an event that is not newer is a duplicate.
    if (isNotNewer(version, this.#resourceVersion)) return [];
    this.#resourceVersion = version ?? this.#resourceVersion;
    return [toStore(event)];
  }

  /** Until the bookmark that ends a streamed list, events are ordered by name, not by version. */
  #initialEvent(
    event: Exclude<WatchEvent<T>, { type: "tooLong" }>,
    nowMs: number,
  ): ListWatchEffect<T>[] {
    if (event.type !== "bookmark") return [toStore(event)];
    if (!event.initialEventsEnd) return [];
    this.#state = { type: "watching", sinceMs: nowMs, eventCount: 1 };
    return this.#listComplete(event.resourceVersion);
  }

  #ended(nowMs: number): ListWatchEffect<T>[] {
    if (this.#state.type === "streaming") return this.#wait("failed", { next: "pages", nowMs });
    if (this.#state.type !== "watching") return [];
    const { sinceMs, eventCount } = this.#state;
    if (eventCount > 0 || nowMs - sinceMs >= shortWatchMs) return this.#watch(nowMs);
    return this.#wait("failed", { next: "watch", nowMs });
  }

  #failed(failure: ListWatchFailure, nowMs: number): ListWatchEffect<T>[] {
    const state = this.#state;
    if (state.type === "streaming" && isUnsupported(failure.code)) {
      this.#streamedList = false;
      return [problem("notStreamed", failure.code, 0), ...this.#list(nowMs)];
    }
    if (state.type === "streaming" && failure.code === "SERVER_ERROR") {
      return this.#wait("notStreamed", { next: "pages", nowMs, failure });
    }
    // Use smaller pages, so that a few huge objects cannot keep the others from being listed.
    if (state.type === "listing" && failure.code === "ANSWER_TOO_LARGE") {
      const { limit = 1, continueToken } = state;
      if (limit > 1) return [this.#page({ limit: Math.ceil(limit / 8), continueToken })];
    }
    if (failure.code !== "GONE") {
      const next = state.type === "watching" ? "watch" : "list";
      return this.#wait("failed", { next, nowMs, failure });
    }
    // The continue token has expired. List everything again in one response.
    if (state.type === "listing" && state.limit !== undefined) {
      this.#attempt += 1;
      const all = this.#page({ limit: undefined, continueToken: undefined });
      return [problem("gone", "GONE", 0), { type: "beginReplace" }, all];
    }
    // Relist at once if the watch worked for a while. Otherwise back off, to avoid a hot loop.
    const worked = state.type === "watching" && nowMs - state.sinceMs >= shortWatchMs;
    if (worked) return [problem("gone", "GONE", 0), ...this.#list(nowMs)];
    return this.#wait("gone", { next: "list", nowMs, failure });
  }

  #wait(
    what: "failed" | "silent" | "gone" | "notStreamed",
    after: {
      readonly next: Next;
      readonly nowMs: number;
      readonly failure?: ListWatchFailure;
    },
  ): ListWatchEffect<T>[] {
    const { next, nowMs, failure } = after;
    const retryAfterMs = Math.min(failure?.retryAfterMs ?? 0, maxRetryAfterMs);
    const retryInMs = Math.max(this.#backoff.nextMs(), retryAfterMs);
    this.#state = { type: "waiting", untilMs: nowMs + retryInMs, next };
    return [problem(what, failure?.code, retryInMs)];
  }

  #stop(): ListWatchEffect<T>[] {
    this.#state = { type: "stopped" };
    return [{ type: "abort" }];
  }
}

/** A server without streamed lists refuses their query. */
function isUnsupported(code: ApiErrorCode): boolean {
  return code === "BAD_REQUEST" || code === "INVALID";
}

function toStore<T extends ApiObject>(
  event: Extract<WatchEvent<T>, { readonly object: T }>,
): ListWatchEffect<T> {
  return { type: event.type === "upserted" ? "upsert" : "remove", object: event.object };
}

function problem(
  what: Extract<ListWatchEffect<ApiObject>, { type: "problem" }>["what"],
  code: ApiErrorCode | undefined,
  retryInMs: number,
) {
  return { type: "problem", what, code, retryInMs } as const;
}
