import { counter, type Counters, type RemovalReason } from "./counters.ts";
import type { Slots } from "./slots.ts";
import { maxKeyBytes } from "./table-key.ts";
import { ways } from "./table-limits.ts";

/** An entry that was removed from the table. */
export interface Removal {
  readonly reason: RemovalReason;
  /** UTF-8. */
  readonly key: Uint8Array;
}

/** More than one operation on a key can remove. Further removals are only counted. */
const maxRecorded = 2 * ways;

/**
 * The entries that this process has removed. Removals are always counted, and their keys are
 * recorded while there is a listener. Recording happens under a lock, so it never allocates or
 * calls back.
 */
export class RemovalLog {
  /** Whether keys are recorded. If so, the owner must call `drain` after each operation. */
  recordsKeys = false;
  readonly #slots: Slots;
  readonly #counters: Counters;
  readonly #reasons: RemovalReason[] = Array.from({ length: maxRecorded }, () => "evict");
  readonly #keys = new Uint8Array(maxRecorded * (maxKeyBytes + 1));
  readonly #lengths = new Uint8Array(maxRecorded);
  #count = 0;

  constructor(slots: Slots, counters: Counters) {
    this.#slots = slots;
    this.#counters = counters;
  }

  /** @param at The entry's slot, before it is overwritten. */
  record(reason: RemovalReason, at: number): void {
    this.#counters.add(counter[reason]);
    if (!this.recordsKeys || this.#count >= maxRecorded) return;
    this.#reasons[this.#count] = reason;
    this.#lengths[this.#count] = this.#slots.copyKey(
      at,
      this.#keys,
      this.#count * (maxKeyBytes + 1),
    );
    this.#count += 1;
  }

  /** Returns the removals since the last call. Call it with no lock held. */
  drain(): Removal[] {
    const found = Array.from({ length: this.#count }, (_, index): Removal => {
      const first = index * (maxKeyBytes + 1);
      return {
        reason: this.#reasons[index] ?? "evict",
        key: this.#keys.slice(first, first + (this.#lengths[index] ?? 0)),
      };
    });
    this.#count = 0;
    return found;
  }
}
