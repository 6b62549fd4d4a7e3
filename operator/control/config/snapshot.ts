/**
 * Content-addressed snapshots of a set of keyed parts. Two snapshots with the same digest are
 * equal, whichever process built them. This lets a stream resume at another operator.
 */
import { createHash } from "node:crypto";

/** One member of a set. It is immutable, and shared by all snapshots that contain it. */
export interface Part<T> {
  /** Unique in its set. */
  readonly key: string;
  /** The SHA-256 of everything relevant in `value`, in hex. */
  readonly digest: string;
  readonly value: T;
}

export interface Snapshot<T> {
  /** The SHA-256 of the parts' keys and digests, in hex. It does not depend on their order. */
  readonly digest: string;
  readonly parts: ReadonlyMap<string, Part<T>>;
}

/** The changes that turn one snapshot into another. */
export interface Difference<T> {
  /** The values of added and changed parts. */
  readonly changed: readonly T[];
  /** The keys of removed parts. */
  readonly removed: readonly string[];
}

/** @returns SHA-256, hex. */
export function digestOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/** Builds a snapshot, which sorts the keys. If two parts have the same key, the later wins. */
export function snapshotOf<T>(parts: readonly Part<T>[]): Snapshot<T> {
  const byKey = new Map(parts.map((part) => [part.key, part]));
  const hash = createHash("sha256");
  for (const key of [...byKey.keys()].sort()) {
    // Keys and digests contain no zero byte, so the encoding is unambiguous.
    hash.update(`${key}\0${byKey.get(key)?.digest ?? ""}\0`);
  }
  return { digest: hash.digest("hex"), parts: byKey };
}

/** @param from Undefined stands for the empty set. */
export function difference<T>(from: Snapshot<T> | undefined, to: Snapshot<T>): Difference<T> {
  const changed: T[] = [];
  for (const part of to.parts.values()) {
    if (from?.parts.get(part.key)?.digest !== part.digest) changed.push(part.value);
  }
  const removed = [...(from?.parts.keys() ?? [])].filter((key) => !to.parts.has(key));
  return { changed, removed };
}

/** The number of snapshots in a history. Sidecars are usually only one or two behind. */
const maxHistoryLength = 4;

/**
 * The latest snapshots of one set, so that a sidecar that is slightly behind can get a delta.
 * Differences are cached, because many sidecars need the same one.
 */
export class SnapshotHistory<T> {
  #latest: Snapshot<T>;
  readonly #history = new Map<string, Snapshot<T>>();
  /** Differences to the latest snapshot, keyed by the digest that they start from. */
  readonly #differences = new Map<string, Difference<T>>();

  constructor(first: Snapshot<T>) {
    this.#latest = first;
    this.#history.set(first.digest, first);
  }

  get latest(): Snapshot<T> {
    return this.#latest;
  }

  /** @returns whether the snapshot differs from the previous one. */
  push(next: Snapshot<T>): boolean {
    if (next.digest === this.#latest.digest) return false;
    this.#latest = next;
    this.#differences.clear();
    this.#history.delete(next.digest);
    this.#history.set(next.digest, next);
    const [oldest] = this.#history.keys();
    if (this.#history.size > maxHistoryLength && oldest !== undefined) {
      this.#history.delete(oldest);
    }
    return true;
  }

  /** @returns undefined if the snapshot is not in the history. */
  find(digest: string): Snapshot<T> | undefined {
    return this.#history.get(digest);
  }

  /** @param from The snapshot that a sidecar has, or undefined if it has none. */
  toLatest(from: Snapshot<T> | undefined): Difference<T> {
    const key = from?.digest ?? "";
    const cached = this.#differences.get(key);
    if (cached !== undefined) return cached;
    const changes = difference(from, this.#latest);
    // A snapshot that has left the history belongs to one slow reader: do not cache for it.
    if (key === "" || this.#history.has(key)) this.#differences.set(key, changes);
    return changes;
  }
}
