import type { FoundEntries } from "./messages.ts";
import { partitionOf } from "./owners.ts";
import { newerRecord, type SessionRecord } from "./record.ts";

/**
 * Merges the search results of several owners. It keeps the newest record of each key, and ends
 * where the first incomplete result ends.
 */
export function joinFound(parts: readonly FoundEntries[]): FoundEntries {
  const newest = new Map<string, SessionRecord>();
  for (const [key, record] of parts.flatMap(({ entries }) => entries)) {
    newest.set(key, newerRecord(record, newest.get(key)) ?? record);
  }
  const places = new Map([...newest.keys()].map((key) => [key, placeText(key)]));
  const ends = parts.flatMap(({ entries, isWhole }) => {
    const last = entries.at(-1);
    return isWhole || last === undefined ? [] : [places.get(last[0]) ?? ""];
  });
  const found = [...newest].flatMap(([key, record]) => {
    const place = places.get(key) ?? "";
    return ends.some((end) => place > end) ? [] : [{ key, record, place }];
  });
  found.sort((one, other) => (one.place < other.place ? -1 : 1));
  return { entries: found.map(({ key, record }) => [key, record]), isWhole: ends.length === 0 };
}

/** A string that sorts by partition, then by key. */
function placeText(key: string): string {
  return String.fromCharCode(partitionOf(key)) + key;
}
