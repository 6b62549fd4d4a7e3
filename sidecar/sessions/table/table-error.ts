import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** What a table refuses. */
export type TableErrorCode =
  /** A number of the request is out of its bounds. */
  | "OUT_OF_BOUNDS"
  /** A key or tag is empty, longer than 255 bytes, or no well-formed text. */
  | "KEY_REFUSED"
  /** An entry has more than 4 tags. */
  | "TOO_MANY_TAGS"
  /** Key, value and tags do not fit into a slot. */
  | "ENTRY_TOO_LARGE";

/** A refusal: what, the value, the bound, and what to do. */
export class TableError extends CodedError<TableErrorCode> {}
