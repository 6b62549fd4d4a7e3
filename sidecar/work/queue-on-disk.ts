/** The items of one queue on the node's disk, by their tickets, which they keep over starts. */
import { ItemSchema } from "../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Logger, WallClock } from "../../runtime/index.ts";
import type { Clock } from "../../runtime/pure/ports.ts";
import type { LastingEffect, LastingInput, WorkRefusal } from "./engine/index.ts";
import type { QueueStore } from "./host-components.ts";
import { messageOfBytes } from "./messages/message-of-bytes.ts";
import { bytesOfItem } from "./messages/record-codec.ts";

const isFull: WorkRefusal = {
  code: "STORAGE_FULL",
  detail:
    "The volume of the queue is nearly full. Start more providers, or make the volume larger.",
};
const isBad: WorkRefusal = {
  code: "STORAGE_FULL",
  detail: "The volume of the queue cannot be written. The sidecar's log says why. Try again later.",
};

type Keep = Extract<LastingEffect, { readonly type: "keep" }>;

/** What it works with. */
export interface QueueOnDiskComponents {
  readonly store: QueueStore;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly logger: Logger;
}

/** See the head of the file. */
export class QueueOnDisk {
  readonly #queue: string;
  readonly #components: QueueOnDiskComponents;
  /** Of items that are there: one that is gone from the queue has its number only. */
  readonly #tickets = new Map<number, string>();
  #isBad = false;

  constructor(queue: string, components: QueueOnDiskComponents) {
    this.#queue = queue;
    this.#components = components;
  }

  /** @returns what an earlier start left, in any order. */
  restored(): Extract<LastingInput, { readonly type: "restored" }>["items"] {
    const { store, clock, wallClock } = this.#components;
    const agoMs = wallClock.nowEpochMs() - clock.nowMs();
    return [...store.list(this.#queue)].flatMap(({ bytes, writtenAtMs }) => {
      const record = messageOfBytes(ItemSchema, bytes.slice());
      // A clock that was put back does not make items younger.
      const toldAtMs = Math.min(clock.nowMs(), writtenAtMs - agoMs);
      return record === undefined ? [] : { record, toldAtMs, lease: undefined };
    });
  }

  /** The queue has an item of an earlier start by this number. */
  name(sequence: number, ticket: string): void {
    this.#tickets.set(sequence, ticket);
  }

  /** @returns why nothing can be added; undefined: it can, and `addEnded` is to follow. */
  refuseAdd(sizeBytes: number): WorkRefusal | undefined {
    // Who adds relies on it.
    if (this.#isBad) return isBad;
    return this.#components.store.hasRoomFor(sizeBytes) ? undefined : isFull;
  }

  /** The add has its answer: many add nothing, such as one that is sent again. */
  addEnded(sizeBytes: number): void {
    void this.#components.store.release(sizeBytes);
  }

  /** Writes changed items, in the order of the calls. @returns whether they are there. */
  async keep({ records, isWhole }: Pick<Keep, "records" | "isWhole">): Promise<boolean> {
    const { store, wallClock, logger } = this.#components;
    if (isWhole) this.#tickets.clear();
    const gone: [number, string][] = [];
    try {
      const items = [];
      for (const { sequence, item } of records) {
        const number = Number(sequence);
        const key = this.#tickets.get(number) ?? item?.ticket;
        if (key === undefined) continue;
        if (item === undefined) gone.push([number, key]);
        else this.#tickets.set(number, key);
        items.push({ key, bytes: item && bytesOfItem(item) });
      }
      for (const [sequence] of gone) this.#tickets.delete(sequence);
      await store.write(this.#queue, { items, isWhole }, wallClock.nowEpochMs());
    } catch (error) {
      if (!this.#isBad) logger.error({ err: error, demand: this.#queue }, "cannot write a queue");
      this.#isBad = true;
      // They are to go at the next try.
      for (const [sequence, key] of gone) this.#tickets.set(sequence, key);
      return false;
    }
    this.#isBad = false;
    return true;
  }

  /** Another pod goes on with the queue, or nobody. */
  async forget(): Promise<void> {
    await this.keep({ records: [], isWhole: true });
  }
}
