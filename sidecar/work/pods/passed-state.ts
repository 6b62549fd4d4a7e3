/**
 * Gives a new own queue the *state* that calls have left in the older ones: tombstones, pauses and
 * settings. The two oldest send it, so that a crash of one delays nothing, and they repeat that
 * until it has worked. A queue that has the state declines, so a successor undoes nothing.
 */
import type { Tombstones } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Timers } from "../../../runtime/index.ts";
import { type AnnouncedQueue, queueKey } from "../replication/index.ts";

export interface PassedStateComponents {
  readonly own: Omit<AnnouncedQueue, "isExclusive">;
  readonly timers: Timers;
  /** The other queues of the Demand. */
  readonly others: () => readonly AnnouncedQueue[];
  /** @returns whether that queue has the state afterwards. */
  readonly passOn: (to: NodeId) => Promise<boolean>;
}

const senders = 2;
const retryDelayMs = 5_000;
/** It is longer than a crashed node is remembered. */
const maxHoldMs = 30_000;

/** What one own queue has got and given. */
export class PassedState {
  readonly #components: PassedStateComponents;
  readonly #ownKey: string;
  /** The keys of the queues that have the state, or are getting it from here. */
  #given = new Set<string>();
  /** The key of the oldest queue when the state arrived. An even older one brings its own. */
  #sourceKey: string;
  #isAwaited = true;
  #held: PromiseWithResolvers<void> | undefined;
  #isClosed = false;
  readonly #cancels = new Set<() => void>();

  constructor(components: PassedStateComponents) {
    this.#components = components;
    this.#ownKey = this.#sourceKey = queueKey(components.own);
  }

  /**
   * @param needsState whether the add depends on the state. Others wait only to keep their order.
   * @returns undefined if the add need not wait.
   */
  hold(needsState: boolean): Promise<void> | undefined {
    if (needsState && this.#isAwaited && this.#held === undefined) {
      this.#held = Promise.withResolvers();
      this.#after(maxHoldMs, () => this.#release());
    }
    return this.#held?.promise;
  }

  /** @returns whether this queue takes the message, because it has lacked the state. */
  receive({ isLast }: Tombstones): boolean {
    const [oldest = this.#ownKey] = this.#olderKeys();
    if (this.#sourceKey <= oldest) return false;
    if (isLast) this.#sourceKey = oldest;
    return true;
  }

  /** Call it after discovery, whenever the state has arrived or the other queues have changed. */
  refresh(): void {
    const older = this.#olderKeys();
    if (this.#isClosed || older.some((it) => it < this.#sourceKey)) return;
    this.#release();
    if (older.length >= senders) return;
    const younger = this.#others().filter((it) => queueKey(it) > this.#ownKey);
    const given = this.#given;
    this.#given = new Set(younger.map(queueKey));
    for (const queue of younger) if (!given.has(queueKey(queue))) void this.#give(queue);
  }

  /** Tries again after a delay, for as long as the queue is open. */
  async repeatUntilDone(attempt: () => Promise<boolean>): Promise<void> {
    if ((await attempt()) || this.#isClosed) return;
    this.#after(retryDelayMs, () => void this.repeatUntilDone(attempt));
  }

  close(): void {
    this.#isClosed = true;
    for (const cancel of this.#cancels) cancel();
    this.#release();
  }

  async #give(queue: AnnouncedQueue): Promise<void> {
    if ((await this.#components.passOn(queue.nodeId)) || this.#isClosed) return;
    this.#after(retryDelayMs, () => {
      this.#given.delete(queueKey(queue));
      this.refresh();
    });
  }

  #release(): void {
    this.#isAwaited = false;
    this.#held?.resolve();
    this.#held = undefined;
  }

  #others(): AnnouncedQueue[] {
    return this.#components.others().filter((it) => it.passesState !== false);
  }

  /** The oldest is first. */
  #olderKeys(): string[] {
    const keys = this.#others().map(queueKey);
    return keys.filter((it) => it < this.#ownKey).sort();
  }

  #after(delayMs: number, run: () => void): void {
    const cancel = this.#components.timers.after(delayMs, () => {
      this.#cancels.delete(cancel);
      run();
    });
    this.#cancels.add(cancel);
  }
}
