/** A pod's knowledge of the members of the ring. It never goes back to an older epoch. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { type Epoch, membersOf, type Owners, type Ring, ringOf } from "./owners.ts";

/**
 * The membership on which a message is based. A pod that knows a newer one rejects the message,
 * because its sender would miss an owner, or count a store that has been replaced.
 */
export interface View {
  readonly epoch: Epoch;
  /** The generation of each owner's store (see owner.ts). 0: not known yet. */
  readonly generations: ReadonlyMap<NodeId, number>;
}

/** Enough for the members of many epochs. A peer can name any number of others. */
const maxGenerations = 1_024;

/** The newest epoch and generations that a pod has heard of. */
export class Membership {
  #ring: Ring;
  /** By partition. Cleared when something changes. */
  readonly #views = new Map<number, View>();
  #fullView: View | undefined;
  readonly #generations = new Map<NodeId, number>();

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
  groupOf(partition: number): readonly number[] {
    return this.#ring.groupOf(partition);
  }

  /** The partitions, grouped by their set of owners. */
  get groups(): readonly (readonly number[])[] {
    return this.#ring.groups;
  }

  /** @returns 0 if it is not known. */
  generationOf(nodeId: NodeId): number {
    return this.#generations.get(nodeId) ?? 0;
  }

  /** The view for a message about one partition. */
  viewOf(partition: number): View {
    const known = this.#views.get(partition);
    if (known !== undefined) return known;
    const { current, next } = this.ownersOf(partition);
    const view = this.#viewWith([...current, ...next]);
    this.#views.set(partition, view);
    return view;
  }

  /** The view for a message about all partitions. It names every member. */
  fullView(): View {
    return (this.#fullView ??= this.#viewWith([
      ...this.#generations.keys(),
      ...membersOf(this.epoch),
    ]));
  }

  /** Whether a message's view is outdated. */
  isNewerThan({ epoch, generations }: View): boolean {
    for (const [nodeId, it] of generations) if (it < this.generationOf(nodeId)) return true;
    return epoch.number < this.epoch.number;
  }

  /** Merges a view into this one, and returns whether anything was new. */
  learn({ epoch, generations }: View): boolean {
    let isNew = epoch.number > this.epoch.number;
    if (isNew) this.#ring = ringOf(epoch);
    for (const [nodeId, generation] of generations) {
      if (generation <= this.generationOf(nodeId)) continue;
      if (this.#generations.size >= maxGenerations && !this.#generations.has(nodeId)) continue;
      this.#generations.set(nodeId, generation);
      isNew = true;
    }
    if (!isNew) return false;
    this.#views.clear();
    this.#fullView = undefined;
    return true;
  }

  /** Forgets the generations of all other members. */
  forgetAllBut(self: NodeId): void {
    for (const nodeId of this.#generations.keys()) {
      if (nodeId !== self) this.#generations.delete(nodeId);
    }
    this.#views.clear();
    this.#fullView = undefined;
  }

  #viewWith(nodeIds: readonly NodeId[]): View {
    const generations = new Map(nodeIds.map((nodeId) => [nodeId, this.generationOf(nodeId)]));
    return { epoch: this.epoch, generations };
  }
}
