import { CodedError } from "../../../runtime/pure/coded-error.ts";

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
