/**
 * The records of a tier in a Valkey or Redis. Each record is a string. Each tag has an index, a
 * sorted set of the keys that have had the tag, ordered by their hard expiry.
 *
 * A key enters the index before its record is written, and leaves it only by age. So a search also
 * finds a session whose tag is just being removed, and records need no former tags here.
 */
import { createHash } from "node:crypto";
import type { WallClock } from "../../runtime/index.ts";
import { compareStamps } from "../../runtime/pure/stamp.ts";
import type { Entry, SessionRecord } from "./records/index.ts";
import { encodeRecord, decodeRecord, type RecordLayout } from "./record-bytes.ts";
import {
  isOutOfMemory,
  type ValkeyComponents,
  ValkeyConnection,
  type ValkeyConnectionOptions,
} from "./valkey-connection.ts";
import { indexScript, searchScript, writeScript } from "./valkey-scripts.ts";

/** The settings of a store. */
export interface ValkeyStoreOptions extends Omit<ValkeyConnectionOptions, "probeKey"> {
  /** The name of the SessionTier. */
  readonly tier: string;
  /** The hash seed of the tier's tables. With another seed, the same sessions have other keys. */
  readonly hashSeed: string;
}

/** A record is retained this long after its expiry, because clocks differ. */
const retainedMs = 10_000;
/** The keys in one page of a search. */
const pageSize = 1_000;
const emptyValue = Buffer.alloc(0);

/** Loads, stores and searches records. Each method rejects if the server fails or times out. */
export class ValkeyStore {
  readonly #connection: ValkeyConnection;
  readonly #prefix: string;

  constructor({ tier, hashSeed, ...options }: ValkeyStoreOptions, components: ValkeyComponents) {
    const digest = createHash("sha256").update(hashSeed).digest("hex").slice(0, 16);
    this.#prefix = `spillway:${tier}:${digest}:`;
    const probeKey = `${this.#prefix}probe`;
    this.#connection = new ValkeyConnection({ ...options, probeKey }, components);
  }

  /** The server's time. It is known once a status has had a `runId`. */
  get clock(): WallClock {
    return this.#connection.clock;
  }

  async load(key: string): Promise<SessionRecord | undefined> {
    const bytes = await this.#connection.get(this.#keyOf("session", key));
    if (bytes === null) return undefined;
    const record = decodeRecord(bytes);
    if (record === undefined) throw new Error("the server has a record that cannot be decoded");
    return record;
  }

  /**
   * Writes a record if the server still has `over`.
   * @returns `rejected` or `full` if nothing was written. `unknown` if no replica has confirmed it.
   */
  async store(
    [key, record]: Entry,
    over: SessionRecord | undefined,
    layout?: RecordLayout,
  ): Promise<"stored" | "rejected" | "full" | "unknown"> {
    const connection = this.#connection;
    // Reads may need a new term, and touches a new expiry. Both continue without a replica.
    const isNewVersion = over === undefined || compareStamps(over.version, record.version) !== 0;
    if (isNewVersion && connection.isReplicaGone) return "rejected";
    const nowMs = this.clock.nowEpochMs();
    try {
      if (isNewVersion) await this.#index([key, record], nowMs);
      const written = await connection.run(writeScript, this.#keyOf("session", key), [
        encodeRecord({ ...record, formerTags: undefined }, layout),
        String(Math.max(1, Math.ceil(record.expiresAtMs - nowMs) + retainedMs)),
        over === undefined
          ? emptyValue
          : encodeRecord({ ...over, value: over.value && emptyValue }, layout),
      ]);
      if (written !== 1) return "rejected";
    } catch (error) {
      if (isOutOfMemory(error)) return "full";
      throw error;
    }
    return !isNewVersion || (await connection.isReplicated()) ? "stored" : "unknown";
  }

  /**
   * Lists the keys that may have a tag.
   * @param after `next` of the previous page.
   */
  async search(
    tag: string,
    after = "",
  ): Promise<{ readonly keys: readonly string[]; readonly next: string | undefined }> {
    const args = [Buffer.from(after, "latin1"), String(pageSize)];
    const found = await this.#connection.run(searchScript, this.#keyOf("tag", tag), args);
    const keys = (Array.isArray(found) ? found : [])
      .filter((it) => Buffer.isBuffer(it))
      .map((it) => it.toString("latin1"));
    return { keys, next: keys.length < pageSize ? undefined : keys.at(-1) };
  }

  close(): void {
    this.#connection.close();
  }

  #index([key, { tags = [], hardExpiresAtMs }]: Entry, nowMs: number): Promise<unknown> {
    const untilMs = Math.ceil(hardExpiresAtMs) + retainedMs;
    const args = [Buffer.from(key, "latin1"), String(untilMs), String(nowMs)];
    return Promise.all(
      tags.map((tag) => this.#connection.run(indexScript, this.#keyOf("tag", tag), args)),
    );
  }

  #keyOf(kind: "session" | "tag", name: string): Buffer {
    return Buffer.from(`${this.#prefix}${kind}:${name}`, "latin1");
  }
}
