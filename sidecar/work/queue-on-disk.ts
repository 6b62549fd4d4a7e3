import { ItemSchema } from "../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Logger, WallClock } from "../../runtime/index.ts";
import type { Clock } from "../../runtime/pure/ports.ts";
import {
  type HandOverEffect,
  type HandOverInput,
  volumeRefusals,
  type WorkRefusal,
} from "./engine/index.ts";
import type { QueueStore } from "./host-components.ts";
import { tryDecode } from "./messages/try-decode.ts";
import { encodeItem } from "./messages/record-codec.ts";

type WriteEffect = Extract<HandOverEffect, { readonly type: "writeLog" }>;

export interface QueueOnDiskComponents {
  readonly store: QueueStore;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly logger: Logger;
}

/**
 * Stores the items of one queue in the write-ahead log. They are keyed by ticket, because tickets
 * survive a restart and sequence numbers do not.
 */
export class QueueOnDisk {
  readonly #queue: string;
  readonly #components: QueueOnDiskComponents;
  /**
   * The tickets of stored items, by sequence. The record of a deleted item has only its sequence.
   */
  readonly #tickets = new Map<number, string>();
  #hasFailed = false;

  constructor(queue: string, components: QueueOnDiskComponents) {
    this.#queue = queue;
    this.#components = components;
  }

  /** @returns the items that an earlier process left in the log, in any order. */
  restore(): Extract<HandOverInput, { readonly type: "restored" }>["items"] {
    const { store, clock, wallClock } = this.#components;
    const clockOffsetMs = wallClock.nowEpochMs() - clock.nowMs();
    return [...store.list(this.#queue)].flatMap(({ bytes, writtenAtMs }) => {
      const record = tryDecode(ItemSchema, bytes.slice());
      // If the wall clock was set back, the time of the write must still not be in the future.
      const recordedAtMs = Math.min(clock.nowMs(), writtenAtMs - clockOffsetMs);
      return record === undefined ? [] : { record, recordedAtMs, lease: undefined };
    });
  }

  /** Records the sequence that the queue has given to a restored item. */
  setTicket(sequence: number, ticket: string): void {
    this.#tickets.set(sequence, ticket);
  }

  /**
   * Reserves disk space for an add.
   * @returns the refusal, if any. Otherwise the caller must call `releaseAdd` later.
   */
  reserveAdd(sizeBytes: number): WorkRefusal | undefined {
    // Producers rely on an accepted item being on disk.
    if (this.#hasFailed) return volumeRefusals.unwritable;
    return this.#components.store.tryReserve(sizeBytes) ? undefined : volumeRefusals.full;
  }

  /**
   * Releases the reservation once the add has a reply. Many adds, such as repeats, store nothing.
   */
  releaseAdd(sizeBytes: number): void {
    void this.#components.store.release(sizeBytes);
  }

  /** Writes changed items, in the order of the calls. @returns whether the write succeeded. */
  async write({
    records,
    isSnapshot,
  }: Pick<WriteEffect, "records" | "isSnapshot">): Promise<boolean> {
    const { store, wallClock, logger } = this.#components;
    if (isSnapshot) this.#tickets.clear();
    const deleted: [number, string][] = [];
    try {
      const items = [];
      for (const { sequence, item } of records) {
        const number = Number(sequence);
        const key = this.#tickets.get(number) ?? item?.ticket;
        if (key === undefined) continue;
        if (item === undefined) deleted.push([number, key]);
        else this.#tickets.set(number, key);
        items.push({ key, bytes: item && encodeItem(item) });
      }
      for (const [sequence] of deleted) this.#tickets.delete(sequence);
      await store.write(this.#queue, { items, isSnapshot }, wallClock.nowEpochMs());
    } catch (error) {
      if (!this.#hasFailed)
        logger.error({ err: error, demand: this.#queue }, "cannot write a queue");
      this.#hasFailed = true;
      // The next attempt needs their tickets to delete them.
      for (const [sequence, key] of deleted) this.#tickets.set(sequence, key);
      return false;
    }
    this.#hasFailed = false;
    return true;
  }

  /** Deletes all items, because the queue was removed. */
  async clear(): Promise<void> {
    await this.write({ records: [], isSnapshot: true });
  }
}
