import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** The slots in a set. */
export const ways = 16;

/** The limits of a table's requested size, and of its entries. */
export const tableLimits = {
  maxEntryCount: 67_108_864,
  minEntrySizeBytes: 64,
  maxEntrySizeBytes: 1_048_576,
  /** For each entry. */
  maxTags: 4,
} as const;

/** The limits of a geometry that follow from `tableLimits`. */
export const geometryLimits = {
  maxSets: Math.ceil((tableLimits.maxEntryCount * 1.25) / ways),
  maxSlotBytes: tableLimits.maxEntrySizeBytes,
} as const;

/** Why a table refuses an operation. */
export type TableErrorCode =
  /** A number in the request is out of range. */
  | "OUT_OF_BOUNDS"
  /** A key or tag is empty, longer than 255 bytes, or not valid Unicode. */
  | "KEY_REFUSED"
  /** An entry has more than 4 tags. */
  | "TOO_MANY_TAGS"
  /** Key, value and tags do not fit into a slot. */
  | "ENTRY_TOO_LARGE";

/** The message gives the value, the limit and the remedy. */
export class TableError extends CodedError<TableErrorCode> {}

/** @throws {TableError} `ENTRY_TOO_LARGE`, `TOO_MANY_TAGS`. */
export function checkEntrySize(
  key: { readonly byteLength: number },
  value: Uint8Array,
  tags: readonly unknown[],
  payloadBytes: number,
): void {
  if (tags.length > tableLimits.maxTags) {
    throw new TableError(
      "TOO_MANY_TAGS",
      `the session has ${String(tags.length)} tags, but at most ${String(tableLimits.maxTags)} are allowed`,
    );
  }
  const sizeBytes = key.byteLength + value.length + 8 * tags.length;
  if (sizeBytes <= payloadBytes) return;
  throw new TableError(
    "ENTRY_TOO_LARGE",
    `the session has ${String(sizeBytes)} bytes with its id and tags, but at most ` +
      `${String(payloadBytes)} are allowed. Store less, or raise entrySizeBytes of the table`,
  );
}
