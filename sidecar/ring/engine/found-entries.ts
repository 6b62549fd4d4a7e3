import type { FoundEntries } from "./messages.ts";
import { partitionOf } from "./owners.ts";
import { newerRecord, type SessionRecord } from "./record.ts";

/**
 * Merges the search results of several owners. It keeps the newest record of each key, and ends
 * where the first incomplete result ends.
 */
export function mergeSearchResults(parts: readonly FoundEntries[]): FoundEntries {
  const newest = new Map<string, SessionRecord>();
  for (const [key, record] of parts.flatMap(({ entries }) => entries)) {
    newest.set(key, newerRecord(record, newest.get(key)) ?? record);
  }
  const sortKeys = new Map([...newest.keys()].map((key) => [key, sortKeyOf(key)]));
  const ends = parts.flatMap(({ entries, isComplete }) => {
    const last = entries.at(-1);
    return isComplete || last === undefined ? [] : [sortKeys.get(last[0]) ?? ""];
  });
  const found = [...newest].flatMap(([key, record]) => {
    const sortKey = sortKeys.get(key) ?? "";
    return ends.some((end) => sortKey > end) ? [] : [{ key, record, place: sortKey }];
  });
  found.sort((one, other) => (one.place < other.place ? -1 : 1));
  return { entries: found.map(({ key, record }) => [key, record]), isComplete: ends.length === 0 };
}

/** A string that sorts by partition, then by key. */
function sortKeyOf(key: string): string {
  return String.fromCharCode(partitionOf(key)) + key;
}
