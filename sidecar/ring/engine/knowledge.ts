/** What a node knows of the ring. It never goes back to something older. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { type Epoch, type Owners, type Ring, ringOf } from "./owners.ts";

/**
 * What a message is based on. Who knows something newer refuses it and says so: the sender would
 * miss a node that has to know.
 */
export interface View {
  readonly epoch: Epoch;
  /** The start number of each owner as far as it is known; a node that started anew is empty. */
  readonly starts: ReadonlyMap<NodeId, number>;
}

/** Nodes whose starts are known: those of many epochs. A peer can name any number of others. */
const maxStarts = 1_024;

/** The newest epoch and starts that a node has heard of. */
export class Knowledge {
  #ring: Ring;
  /** What was sent of partitions since something changed. */
  readonly #views = new Map<number, View>();
  readonly #starts = new Map<NodeId, number>();

  constructor(epoch: Epoch) {
    this.#ring = ringOf(epoch);
  }

  get epoch(): Epoch {
    return this.#ring.epoch;
  }

  ownersOf(partition: number): Owners {
    return this.#ring.ownersOf(partition);
  }

  /** All partitions that have the same owners as this one. */
  alikeTo(partition: number): readonly number[] {
    return this.#ring.alikeTo(partition);
  }

  /** Partitions by their owners: one list for each set of owners that there is. */
  get groups(): readonly (readonly number[])[] {
    return this.#ring.groups;
  }

  /** What to send with a message about a partition. */
  viewOf(partition: number): View {
    const known = this.#views.get(partition);
    if (known !== undefined) return known;
    const { now, next } = this.ownersOf(partition);
    const starts = [...now, ...next].map((nodeId) => [nodeId, this.#startOf(nodeId)] as const);
    const view = { epoch: this.epoch, starts: new Map(starts) };
    this.#views.set(partition, view);
    return view;
  }

  /** What to send where all keys are meant. */
  whole(): View {
    return { epoch: this.epoch, starts: new Map(this.#starts) };
  }

  /** Whether a message is based on something that is out of date. */
  isNewerThan({ epoch, starts }: View): boolean {
    for (const [nodeId, start] of starts) if (start < this.#startOf(nodeId)) return true;
    return epoch.number < this.epoch.number;
  }

  /** @returns whether the epoch is another one now. */
  learn({ epoch, starts }: View): boolean {
    for (const [nodeId, start] of starts) {
      if (start <= this.#startOf(nodeId)) continue;
      if (this.#starts.size >= maxStarts && !this.#starts.has(nodeId)) continue;
      this.#starts.set(nodeId, start);
      this.#views.clear();
    }
    if (epoch.number <= this.epoch.number) return false;
    this.#ring = ringOf(epoch);
    this.#views.clear();
    return true;
  }

  #startOf(nodeId: NodeId): number {
    return this.#starts.get(nodeId) ?? 0;
  }
}
