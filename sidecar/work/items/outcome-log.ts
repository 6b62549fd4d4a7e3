import { assertNever } from "../../../runtime/pure/ports.ts";
import type { DemandSettings } from "../../../resources/settings/index.ts";
import {
  checkpointBytes,
  EndedItem,
  type KnownItem,
  type Item,
  type Outcome,
} from "../core/item.ts";
import { attemptBytes } from "./item-attempts.ts";

/** The memory of an entry without its payloads: the item and its map entries. */
const entryOverheadBytes = 512;
/** The memory of a `Uint8Array`, without its bytes. */
const viewOverheadBytes = 128;

/**
 * Outcomes beyond the count limit are evicted together, once they exceed this share of it or none
 * has come for this long. Otherwise each would cause a tick, and a round trip to the backup.
 */
const evictionBatch = { share: 0.01, delayMs: 1_000 } as const;

/** A dead item, which can still be redriven or discarded. */
interface DeadEntry {
  readonly outcomeNumber: number;
  readonly item: Item;
  readonly atMs: number;
}

/** A removed entry leaves its outcome number behind, because the binary search needs it. */
type Tombstone = number;

type LiveEntry = EndedItem | DeadEntry;
type Entry = LiveEntry | Tombstone;

/**
 * Ended items in the order of their outcomes, limited by count, bytes and age. The oldest are
 * evicted first. Excerpts (see `EndedItem`) get only the bytes that the outcomes leave free.
 */
export class OutcomeLog {
  /** The slots before `#first` are cleared, so that evicted items can be garbage collected. */
  #entries: (Entry | undefined)[] = [];
  #first = 0;
  #live = 0;
  #bytes = 0;
  #payloadBytes = 0;
  #excerptBytes = 0;
  /** No entry up to this outcome number has an excerpt. */
  #strippedThrough = 0;
  #dropped = 0;
  #overflowAtMs = -Infinity;
  #batchDueAtMs = -Infinity;

  /** The number of entries that were evicted by a limit. */
  get dropped(): number {
    return this.#dropped;
  }

  /** When an entry was last evicted by the count or byte limit, and not by age. */
  get overflowAtMs(): number {
    return this.#overflowAtMs;
  }

  /** The most recent dead item, and when it died. */
  lastDead(): { readonly item: Item; readonly atMs: number } | undefined {
    return this.#entries.findLast(isDead);
  }

  /** The number of entries, without tombstones. */
  get size(): number {
    return this.#live;
  }

  /** Without the excerpts. */
  get sizeBytes(): number {
    return this.#bytes;
  }

  /** The part of `sizeBytes` that is not on the heap: results, and the payloads of dead items. */
  get payloadBytes(): number {
    return this.#payloadBytes;
  }

  get excerptBytes(): number {
    return this.#excerptBytes;
  }

  /** Appends an item that has just received its outcome. */
  add(known: KnownItem, nowMs: number): void {
    const { outcomeNumber } = known;
    this.#entries.push(
      known instanceof EndedItem ? known : { outcomeNumber, item: known, atMs: nowMs },
    );
    if (known instanceof EndedItem) this.#batchDueAtMs = nowMs + evictionBatch.delayMs;
    this.#live += 1;
    this.#count(known, 1);
    this.#excerptBytes += excerptSizeOf(known);
  }

  /** Replaces the item's entry with a tombstone. Call this before clearing the item's outcome. */
  remove(item: KnownItem): void {
    this.#entries[this.#lowerBound(item.outcomeNumber - 1)] = item.outcomeNumber;
    this.#live -= 1;
    this.#count(item, -1);
    this.#excerptBytes -= excerptSizeOf(item);
    this.#compact();
  }

  /**
   * Evicts the entries that exceed the limits.
   * @returns their items, oldest first.
   */
  trim(limits: Omit<DemandSettings["retention"], "keys">, nowMs: number): readonly KnownItem[] {
    if (this.#isBatching(limits) && nowMs < this.nextDeadlineMs(limits)) return noItems;
    let out: KnownItem[] | undefined;
    for (;;) {
      const entry = this.#head();
      if (entry === undefined) break;
      if (entry.atMs + limits.maxAgeMs > nowMs) {
        if (!this.#exceeds(limits)) break;
        this.#overflowAtMs = nowMs;
      }
      const known = itemOf(entry);
      this.#dropFirst();
      this.#live -= 1;
      this.#count(known, -1);
      this.#excerptBytes -= excerptSizeOf(known);
      this.#dropped += 1;
      out ??= [];
      out.push(known);
    }
    if (out === undefined) return noItems;
    this.#compact();
    return out;
  }

  /**
   * Drops the oldest excerpts, until the others take at most `maxBytes`.
   * @returns their items.
   */
  trimExcerpts(maxBytes: number): readonly KnownItem[] {
    const limitBytes = Math.max(0, maxBytes);
    if (this.#excerptBytes <= limitBytes) return noItems;
    const out: KnownItem[] = [];
    let index = this.#lowerBound(this.#strippedThrough);
    for (; this.#excerptBytes > limitBytes && index < this.#entries.length; index++) {
      const entry = this.#entries[index];
      if (!(entry instanceof EndedItem) || excerptSizeOf(entry) === 0) continue;
      this.#excerptBytes -= excerptSizeOf(entry);
      this.#strippedThrough = entry.outcomeNumber;
      entry.request = entry.fairnessKey = entry.uniqueKey = undefined;
      out.push(entry);
    }
    return out;
  }

  /** When `trim` is next needed, or Infinity. */
  nextDeadlineMs(limits: Omit<DemandSettings["retention"], "keys">): number {
    const entry = this.#head();
    if (entry === undefined) return Infinity;
    const expiresAtMs = entry.atMs + limits.maxAgeMs;
    if (!this.#exceeds(limits)) return expiresAtMs;
    return this.#isBatching(limits) ? Math.min(expiresAtMs, this.#batchDueAtMs) : entry.atMs;
  }

  #count(known: KnownItem, change: 1 | -1): void {
    const requestBytes =
      (known instanceof EndedItem ? 0 : known.request.length) + checkpointBytes(known);
    const resultBytes = known.outcome?.kind === "result" ? known.outcome.result.length : 0;
    this.#bytes += change * sizeOf(known);
    this.#payloadBytes += change * (requestBytes + resultBytes);
  }

  /** Whether an excess may wait. That of dead items never does. */
  #isBatching({ maxItems, maxBytes }: Omit<DemandSettings["retention"], "keys">): boolean {
    const isSlight = this.#live < maxItems * (1 + evictionBatch.share) && this.#bytes <= maxBytes;
    return isSlight && this.#batchDueAtMs > -Infinity;
  }

  #exceeds(limits: Omit<DemandSettings["retention"], "keys">): boolean {
    return this.#live > limits.maxItems || this.#bytes > limits.maxBytes;
  }

  #head(): LiveEntry | undefined {
    for (;;) {
      const entry = this.#entries[this.#first];
      if (typeof entry !== "number") return entry;
      this.#dropFirst();
    }
  }

  #dropFirst(): void {
    this.#entries[this.#first] = undefined;
    this.#first += 1;
  }

  /** The first index whose outcome number is above `after`. Entries are sorted by that number. */
  #lowerBound(after: number): number {
    let low = this.#first;
    let high = this.#entries.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const entry = this.#entries[middle];
      if (entry !== undefined && numberOf(entry) <= after) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Removes cleared slots and tombstones once they make up half of the array. */
  #compact(): void {
    if (this.#entries.length < 256 || this.#entries.length < 2 * this.#live) return;
    this.#entries = this.#entries.filter(isLive);
    this.#first = 0;
  }
}

const noItems: readonly KnownItem[] = [];

function itemOf(entry: LiveEntry): KnownItem {
  return entry instanceof EndedItem ? entry : entry.item;
}

function numberOf(entry: Entry): number {
  return typeof entry === "number" ? entry : entry.outcomeNumber;
}

function isLive(entry: Entry | undefined): entry is LiveEntry {
  return entry !== undefined && typeof entry !== "number";
}

function isDead(entry: Entry | undefined): entry is DeadEntry {
  return isLive(entry) && !(entry instanceof EndedItem);
}

function sizeOf(known: KnownItem): number {
  const dead = known instanceof EndedItem ? undefined : known;
  const ownKeyChars = (dead?.fairnessKey?.length ?? 0) + (dead?.uniqueKey?.length ?? 0);
  const ownBytes = (dead?.request.length ?? 0) + checkpointBytes(known) + 2 * ownKeyChars;
  const { orderingKey = "", kind = "", batch = "" } = known;
  const keyBytes = 2 * (orderingKey.length + kind.length + batch.length);
  return (
    entryOverheadBytes + ownBytes + keyBytes + attemptBytes(known) + outcomeBytes(known.outcome)
  );
}

function excerptSizeOf(known: KnownItem): number {
  if (!(known instanceof EndedItem)) return 0;
  const { request, fairnessKey = "", uniqueKey = "" } = known;
  const requestBytes = request === undefined ? 0 : viewOverheadBytes + request.length;
  return requestBytes + 2 * (fairnessKey.length + uniqueKey.length);
}

function outcomeBytes(outcome: Outcome | undefined): number {
  if (outcome === undefined) return 0;
  switch (outcome.kind) {
    case "result":
      return outcome.result.length;
    case "error":
      return 2 * (outcome.error.message.length + outcome.error.details.length);
    case "system":
      return 2 * outcome.system.message.length;
    default:
      return assertNever(outcome);
  }
}
