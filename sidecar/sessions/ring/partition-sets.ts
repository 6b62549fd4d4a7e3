/** Sets of partitions, with which one operation decides for all partitions at once. */

/** Bit `n` stands for partition `n`. Sets are combined with `&`, `|` and `& ~`. `0n` is empty. */
export type PartitionSet = bigint;

export function partitionSet(partitions: Iterable<number>): PartitionSet {
  let set = 0n;
  for (const partition of partitions) set |= 1n << BigInt(partition);
  return set;
}

/** Returns the partitions of a set in ascending order. */
export function partitionsIn(set: PartitionSet): number[] {
  const digits = set.toString(2);
  const partitions: number[] = [];
  for (let partition = 0; partition < digits.length; partition += 1) {
    if (digits[digits.length - 1 - partition] === "1") partitions.push(partition);
  }
  return partitions;
}

/**
 * Holds at most one value for each partition. It stores one set for each distinct value, so its
 * cost does not depend on the number of partitions.
 */
export class PartitionMap<Value extends number | string = number> {
  readonly #sets = new Map<Value, PartitionSet>();

  constructor(entries: Iterable<readonly [partition: number, value: Value]> = []) {
    for (const [partition, value] of entries) {
      this.#sets.set(value, this.with(value) | partitionSet([partition]));
    }
  }

  /** The sets are disjoint, and none is empty. */
  get byValue(): ReadonlyMap<Value, PartitionSet> {
    return this.#sets;
  }

  /** Returns the partitions that have this value. */
  with(value: Value): PartitionSet {
    return this.#sets.get(value) ?? 0n;
  }

  /** Returns the partitions whose value matches, or all that have one. */
  where(matches: (value: Value) => boolean = () => true): PartitionSet {
    let found = 0n;
    for (const [value, set] of this.#sets) if (matches(value)) found |= set;
    return found;
  }

  set(partitions: PartitionSet, value: Value): void {
    if (partitions === 0n) return;
    this.delete(partitions);
    this.#sets.set(value, this.with(value) | partitions);
  }

  /** Sets the value, except where it is higher already. */
  raise(partitions: PartitionSet, value: Value): void {
    this.set(partitions & ~this.where((it) => it >= value), value);
  }

  /** Deletes all other partitions, and gives the value to those of these that have none. */
  retain(partitions: PartitionSet, value: Value): void {
    const known = this.where();
    this.delete(known & ~partitions);
    this.set(partitions & ~known, value);
  }

  delete(partitions: PartitionSet): void {
    if (partitions === 0n) return;
    for (const [value, set] of this.#sets) {
      const rest = set & ~partitions;
      if (rest === 0n) this.#sets.delete(value);
      else this.#sets.set(value, rest);
    }
  }
}
