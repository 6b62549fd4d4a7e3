/**
 * The records of a tier in a Valkey or Redis. Each record is a string that begins with its
 * revision. Each tag has an index, a sorted set of the keys that have had the tag. A key enters
 * the index before its record is written.
 *
 * A server that evicts takes an index before its sessions, because reads do not touch the index.
 * Nothing shows that it is gone. So each search also reads the policy, which may just have changed.
 */
import type { WallClock } from "../../../runtime/index.ts";
import type { ValkeyAddress } from "./valkey-clients.ts";
import type { ReliefStore, StoreResult, StoreStatus, StoreWrite } from "./relief-store.ts";
import { isOutOfMemory, type ValkeyComponents, ValkeyConnection } from "./valkey-connection.ts";
import { indexScript, searchScript, writeScript } from "./valkey-scripts.ts";

const prefix = "spillway:";
/** A revision is stored in binary. */
export const revisionBytes = 24;

/** Loads, stores and searches records. Each method rejects if the server fails or times out. */
export class ValkeyStore implements ReliefStore {
  readonly #connection: ValkeyConnection;
  #onStatus: ((status: StoreStatus) => void) | undefined;

  /** @param tier The name of the SessionTier. */
  constructor(tier: string, address: ValkeyAddress, components: ValkeyComponents) {
    const probeKey = `${prefix}${tier}:probe`;
    const onStatus = (status: StoreStatus): void => this.#onStatus?.(status);
    this.#connection = new ValkeyConnection({ address, probeKey, onStatus }, components);
  }

  /** The server's time. It is known once a status has had a `runId`. */
  get clock(): WallClock {
    return this.#connection.clock;
  }

  get evictionPolicy(): string | undefined {
    return this.#connection.evictionPolicy;
  }

  watch(onStatus: (status: StoreStatus) => void): void {
    this.#onStatus = onStatus;
  }

  async load(key: string): Promise<Uint8Array | undefined> {
    return (await this.#connection.get(prefix + key))?.subarray(revisionBytes);
  }

  /** @returns `unknown` if no replica has confirmed the write. */
  async store(write: StoreWrite): Promise<StoreResult> {
    const { key, record, revision, over = "", retainUntilMs, isNewVersion } = write;
    const connection = this.#connection;
    // Reads may need a new term, and touches a new expiry. Both continue without a replica.
    if (isNewVersion && connection.isReplicaGone) return "rejected";
    const nowMs = this.clock.nowEpochMs();
    try {
      if (isNewVersion) await this.#index(write, nowMs);
      const written = await connection.run(writeScript, prefix + key, [
        Buffer.concat([Buffer.from(revision, "hex"), record]),
        String(Math.max(1, Math.ceil(retainUntilMs - nowMs))),
        Buffer.from(over, "hex"),
      ]);
      if (written !== 1) return "rejected";
    } catch (error) {
      if (isOutOfMemory(error)) return "full";
      throw error;
    }
    return !isNewVersion || (await connection.isReplicated()) ? "stored" : "unknown";
  }

  async search(tag: string, after: string | undefined, limit: number): Promise<readonly string[]> {
    const args = [after ?? "", String(limit)];
    const found = await this.#connection.run(searchScript, prefix + tag, args);
    await this.#connection.readEvictionPolicy();
    return Array.isArray(found) ? found.map((member) => String(member).replace(/ .*/, "")) : [];
  }

  close(): void {
    this.#connection.close();
  }

  #index({ key, tags, indexUntilMs }: StoreWrite, nowMs: number): Promise<unknown> {
    const args = [key, String(indexUntilMs), String(nowMs)];
    return Promise.all(tags.map((tag) => this.#connection.run(indexScript, prefix + tag, args)));
  }
}
