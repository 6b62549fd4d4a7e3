/**
 * The backend whose records are stored by an external server: Valkey, Redis or a custom store. The
 * relief pods elect primaries and invalidate cache entries as relief-engine.ts explains, but their
 * own stores hold no records.
 *
 * **Fencing.** The server does not know the terms, so a write of an old primary may arrive at any
 * time, even after that primary has died. Three rules make it harmless:
 * - Each call reads the server, and a write is a compare-and-set on the record that was read. It
 *   compares term, version and expiry. The expiry is needed because a touch keeps the other two.
 * - A record of another term is written again under the current one before it is shown. From then
 *   on, every delayed write of an earlier term fails its comparison.
 * - A write whose outcome is unknown ends the term, so no delayed write belongs to a current one.
 *
 * **Terms** start above the server's time in ms. The records outlive the relief pods: if all of
 * these lose their stores, a term that a record still has must not be used again.
 *
 * **Failures.**
 * - A pod loses the server: it ends its terms and does not run for election. It still votes, so a
 *   pod that reaches the server takes over.
 * - The server restarts or fails over, and may have lost acknowledged writes: its `run_id` changes,
 *   which ends the terms and so recalls all cache entries.
 * - The server loses records silently, by eviction or FLUSHALL: a cache entry is used for 5 s
 *   at most, counted from the front's request.
 * - The server may evict the index of a tag: each search says so, and a revocation then fails after
 *   it has ended the sessions that it found.
 *
 * So 5 s after a loss no pod serves a value that the server no longer has, and calls are
 * linearizable again.
 */
import { indexedTagsOf, latestExpiryMs, type SessionRecord } from "../store/records/index.ts";
import type {
  Backend,
  BackendClient,
  BackendInput,
  LoadRequest,
  OnSearched,
  ServerEffect,
  ServerRequest,
  ServerResponse,
  StoreRequest,
} from "./backend.ts";
import type { SearchCall } from "./messages.ts";

/** The dependencies of an external server's backend. */
export interface ServerBackendOptions {
  readonly client: BackendClient;
  /** The server's time, ms since 1970, for a time of the monotonic clock. */
  readonly epochMsOf: (nowMs: number) => number;
  /** False while `epochMsOf` may be wrong. @default it is always right */
  readonly knowsTime?: (() => boolean) | undefined;
  readonly endTerms: (nowMs: number) => void;
  readonly emit: (effect: ServerEffect) => void;
}

type OnResponse = (response: ServerResponse, nowMs: number) => void;

/** A record is retained this long after its expiry, because clocks differ. */
const retainedMs = 10_000;

/** What a server stores for a record, and for how long. The fields are as in `StoreWrite`. */
export function serverWriteOf(written: SessionRecord) {
  // A key leaves the index of a tag only by age, so records need no former tags here.
  const record = { ...written, formerTags: undefined };
  const tags = [...new Set(indexedTagsOf(record))];
  // A revocation must reach a key until its latest expiry, even if a thief has shortened its life.
  const isRevocable = tags.length > 0 || record.barredUntilMs !== undefined;
  const untilMs = isRevocable ? latestExpiryMs(record) : record.expiresAtMs;
  return {
    record,
    tags,
    retainUntilMs: Math.ceil(untilMs) + retainedMs,
    indexUntilMs: Math.ceil(Math.max(untilMs, record.hardExpiresAtMs)) + retainedMs,
  };
}

/** Loads and stores records at an external server. */
export class ServerBackend implements Backend {
  readonly #options: ServerBackendOptions;
  readonly #inFlight = new Map<number, OnResponse>();
  #lastId = 0;
  #runId: string | undefined;

  constructor(options: ServerBackendOptions) {
    this.#options = options;
  }

  load({ key }: LoadRequest): void {
    this.#send({ type: "load", key }, (response, nowMs) =>
      this.#options.client.loaded(key, response.type === "loaded" ? response : undefined, nowMs),
    );
  }

  store({ entry, over }: StoreRequest): void {
    this.#send({ type: "store", entry, over }, (response, nowMs) => {
      const result = response.type === "stored" ? response.result : "unknown";
      this.#options.client.stored(entry[0], result, nowMs);
    });
  }

  search(call: SearchCall, onResult: OnSearched, nowMs: number): void {
    if (this.#runId === undefined) onResult({ type: "moved" }, nowMs);
    else {
      this.#send(call, (response, atMs) =>
        onResult(response.type === "keys" ? response : { type: "moved" }, atMs),
      );
    }
  }

  termFloor(nowMs: number): number {
    if (this.#options.knowsTime?.() === false) return Infinity;
    return this.#runId === undefined ? Infinity : Math.ceil(this.#options.epochMsOf(nowMs));
  }

  handle(input: BackendInput, nowMs: number): void {
    if (input.type === "serverResponse") this.#finish(input.id, input.response, nowMs);
    else if (input.type === "server" && input.runId !== this.#runId) {
      this.#runId = input.runId;
      this.#options.endTerms(nowMs);
      if (input.runId !== undefined) return;
      // The votes are released only when the running calls have ended.
      for (const id of this.#inFlight.keys()) this.#finish(id, { type: "failed" }, nowMs);
    }
  }

  nextDeadlineMs(): number {
    return Infinity;
  }

  advance(): void {
    // The host limits the time of each request.
  }

  #finish(id: number, response: ServerResponse, nowMs: number): void {
    const onResponse = this.#inFlight.get(id);
    this.#inFlight.delete(id);
    onResponse?.(response, nowMs);
  }

  #send(request: ServerRequest, onResponse: OnResponse): void {
    this.#lastId += 1;
    this.#inFlight.set(this.#lastId, onResponse);
    this.#options.emit({ type: "serverRequest", id: this.#lastId, request });
  }
}
