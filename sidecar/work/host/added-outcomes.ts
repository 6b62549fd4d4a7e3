import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import { SequenceMap } from "../../../runtime/pure/collections/sequence-map.ts";
import type { DemandOptions } from "../items/demand-options.ts";
import type { ItemInfo } from "../core/item.ts";
import type { OutcomeEntry } from "../core/snapshot.ts";
import type { OutcomeSource } from "./outcome-streams.ts";

/** The memory of an entry without its result or error. */
const entryOverheadBytes = 512;

interface Entry {
  readonly number: number;
  readonly atMs: number;
  item: ItemInfo;
}

/**
 * The outcomes of the items of a replicated queue that this pod has awaited, in the order in which
 * they arrived. An outcome stream resumes from here, so a failover does not disturb it.
 *
 * Readers get other objects than the stored ones, because the JSON of an item is cached for as long
 * as its object lives (http/item-json.ts).
 */
export class AddedOutcomes implements OutcomeSource {
  readonly #entries = new SequenceMap<Entry>();
  readonly #unacknowledged = new ChurnMap<string, Entry>();
  #first = 1;
  #next = 1;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  add(item: ItemInfo, nowMs: number): OutcomeEntry {
    const entry = { number: this.#next, atMs: nowMs, item: { ...item } };
    this.#next += 1;
    this.#entries.set(entry.number, entry);
    if (item.submitter !== undefined) this.#unacknowledged.set(item.ticket, entry);
    this.#bytes += sizeOf(item);
    return { number: entry.number, item };
  }

  acknowledge(ticket: string): void {
    const entry = this.#unacknowledged.get(ticket);
    if (entry === undefined) return;
    this.#unacknowledged.delete(ticket);
    entry.item = { ...entry.item, submitter: undefined };
  }

  outcomes(after: number, limit: number): readonly OutcomeEntry[] {
    const first = Math.max(after + 1, this.#first);
    const length = Math.max(0, Math.min(limit, this.#next - first));
    const entries = Array.from({ length }, (_, index) => this.#entries.get(first + index) ?? []);
    return entries.flat().map(({ number, item }) => ({ number, item: { ...item } }));
  }

  /** Evicts the oldest entries beyond these limits. */
  trim({ maxItems, maxBytes, maxAgeMs }: DemandOptions["retention"], nowMs: number): void {
    for (let it = this.#entries.get(this.#first); it; it = this.#entries.get(this.#first)) {
      const fits = this.#entries.size <= maxItems && this.#bytes <= maxBytes;
      if (fits && nowMs < it.atMs + maxAgeMs) return;
      const { ticket } = it.item;
      if (this.#unacknowledged.get(ticket) === it) this.#unacknowledged.delete(ticket);
      this.#entries.delete(this.#first);
      this.#first += 1;
      this.#bytes -= sizeOf(it.item);
    }
  }
}

function sizeOf({ outcome }: ItemInfo): number {
  if (outcome?.kind === "result") return entryOverheadBytes + outcome.result.length;
  const error = outcome?.kind === "error" ? outcome.error : undefined;
  return entryOverheadBytes + (error ? 2 * (error.message.length + error.details.length) : 0);
}
