/**
 * Executes a relief engine's requests against a `ReliefStore`: Valkey or a custom store. It
 * translates records into bytes and keys into ASCII, and guarantees what the engine relies on: each
 * request gets one response, in time, whatever the store does.
 */
import { createHash } from "node:crypto";
import type { Logger, Timers, WallClock } from "../../../runtime/index.ts";
import { compareStamps } from "../../../runtime/pure/stamp.ts";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";
import {
  checkLayout,
  decodeRecord,
  encodeRecord,
  keyBytes,
  type RecordLayout,
} from "../store/record-bytes.ts";
import type { Entry, SessionRecord } from "../store/records/index.ts";
import type { ReliefStore, StoreResult, StoreStatus } from "../store/relief-store.ts";
import type { ServerRequest, ServerResponse } from "../protocol/backend.ts";
import { serverWriteOf } from "../protocol/server-backend.ts";

/** The tier whose records a store has. */
export interface ExternalStoreOptions {
  /** The name of the SessionTier. */
  readonly tier: string;
  /** The hash seed of the tier's tables. With another seed, the same sessions have other keys. */
  readonly hashSeed: string;
  /** It is called only after the constructor has returned, and not after `close`. */
  readonly onStatus: (status: StoreStatus) => void;
}

interface Components {
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The keys in one page of a search. */
const pageSize = 1_000;
const storeTimeoutMs = 5_000;
/** A record of an unknown layout is reported for this long after a call has met it. */
const unknownFormatMs = 60_000;
const results: ReadonlySet<string> = new Set<StoreResult>(["stored", "rejected", "full"]);

/** The records of one tier in an open store. */
export class ExternalStore {
  /** Why a record was refused lately. */
  unknownFormat: string | undefined;
  #cancelReport: (() => void) | undefined;
  readonly #store: ReliefStore;
  readonly #tier: string;
  readonly #prefixes: Readonly<Record<"session" | "tag", string>>;
  readonly #components: Components;
  /** The types of request that failed last time. Only the first failure in a row is logged. */
  readonly #failing = new Set<ServerRequest["type"]>();
  #isClosed = false;

  constructor(store: ReliefStore, options: ExternalStoreOptions, components: Components) {
    const { tier, hashSeed, onStatus } = options;
    const digest = createHash("sha256").update(hashSeed).digest("hex").slice(0, 16);
    this.#store = store;
    this.#tier = tier;
    this.#prefixes = { session: `${tier}:${digest}:session:`, tag: `${tier}:${digest}:tag:` };
    this.#components = components;
    const report = (status: StoreStatus): void =>
      queueMicrotask(() => {
        if (!this.#isClosed) onStatus(status);
      });
    if (store.watch === undefined) report({ runId: "" });
    else store.watch(report);
  }

  /** The store's own time, if it has one. */
  get clock(): WallClock | undefined {
    return this.#store.clock;
  }

  /** The policy by which the store may evict keys. The operator refuses a longer name. */
  get evictionPolicy(): string | undefined {
    return this.#store.evictionPolicy?.slice(0, 64);
  }

  /** Never rejects. */
  async request(request: ServerRequest, layout?: RecordLayout): Promise<ServerResponse> {
    const { promise, resolve, reject } = Promise.withResolvers<ServerResponse>();
    const cancel = this.#components.timers.after(storeTimeoutMs, () =>
      reject(new Error(`it has not responded within ${storeTimeoutMs} ms`)),
    );
    this.#carryOut(request, layout).then(resolve, reject);
    try {
      const response = await promise;
      this.#failing.delete(request.type);
      return response;
    } catch (error) {
      if (!this.#isClosed && !this.#failing.has(request.type))
        this.#logFailure(request.type, error);
      this.#failing.add(request.type);
      if (error instanceof UnknownFormatError && !this.#isClosed) this.#report(error);
      return { type: "failed" };
    } finally {
      cancel();
    }
  }

  /** Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelReport?.();
    try {
      await this.#store.close?.();
    } catch (error) {
      this.#logFailure("close", error);
    }
  }

  async #carryOut(request: ServerRequest, layout?: RecordLayout): Promise<ServerResponse> {
    if (request.type === "load") return { type: "loaded", record: await this.#load(request.key) };
    if (request.type === "store") {
      const result = await this.#write(request.entry, request.over, layout);
      return { type: "stored", result: results.has(result) ? result : "unknown" };
    }
    const after = request.after && this.#nameOf("session", request.after);
    const names = await this.#store.search(this.#nameOf("tag", request.tag), after, pageSize);
    const keys = names.map((name) => this.#keyOf(name));
    const next = keys.length < pageSize ? undefined : keys.at(-1);
    return { type: "keys", keys, next, evictionPolicy: this.evictionPolicy };
  }

  async #load(key: string): Promise<SessionRecord | undefined> {
    const bytes = await this.#store.load(this.#nameOf("session", key));
    if (bytes === undefined) return undefined;
    const record = decodeRecord(bytes);
    if (record !== undefined) return record;
    checkLayout(bytes);
    throw new Error("it has a record that cannot be decoded");
  }

  #write([key, written]: Entry, over: SessionRecord | undefined, layout?: RecordLayout) {
    const { record, tags, retainUntilMs, indexUntilMs } = serverWriteOf(written);
    // A touch with a long TTL may move the hard expiry, until which the index must list the key.
    const outlivesIndex = tags.length > 0 && record.hardExpiresAtMs > (over?.hardExpiresAtMs ?? 0);
    const isSameVersion = over !== undefined && compareStamps(over.version, record.version) === 0;
    return this.#store.store({
      key: this.#nameOf("session", key),
      record: encodeRecord(record, layout),
      revision: revisionOf(record),
      over: over && revisionOf(over),
      retainUntilMs,
      tags: tags.map((tag) => this.#nameOf("tag", tag)),
      indexUntilMs,
      isNewVersion: !isSameVersion || outlivesIndex,
    });
  }

  #nameOf(kind: "session" | "tag", latin1: string): string {
    return this.#prefixes[kind] + Buffer.from(latin1, "latin1").toString("hex");
  }

  #keyOf(name: string): string {
    const key = Buffer.from(name.slice(this.#prefixes.session.length), "hex");
    if (key.length !== keyBytes) throw new Error("it has listed a key that was never written");
    return key.toString("latin1");
  }

  #report({ message }: UnknownFormatError): void {
    this.unknownFormat = message;
    this.#cancelReport?.();
    const forget = (): void => (this.unknownFormat = undefined);
    this.#cancelReport = this.#components.timers.after(unknownFormatMs, forget);
  }

  #logFailure(call: string, error: unknown): void {
    // Only the message: the errors of database clients carry the arguments of their command.
    const reason = error instanceof Error ? error.message : String(error);
    const fields = { tier: this.#tier, call, reason };
    this.#components.logger.warn(fields, "a call to the store of a SessionTier failed");
  }
}

/** Term, version and expiry: what a write compares. It does not depend on the record's layout. */
function revisionOf({ term = 0, version, expiresAtMs }: SessionRecord): string {
  const bytes = Buffer.allocUnsafe(24);
  bytes.writeDoubleBE(term, 0);
  bytes.writeInt32BE(version.high | 0, 8);
  bytes.writeInt32BE(version.low | 0, 12);
  bytes.writeDoubleBE(expiresAtMs, 16);
  return bytes.toString("hex");
}
