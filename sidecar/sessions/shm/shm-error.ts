import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** Why a table cannot be opened or written. */
export type ShmErrorCode =
  /** No process created the table in time. */
  | "TABLE_MISSING"
  /** The existing file is damaged, or belongs to another user. */
  | "TABLE_CORRUPT"
  /** The existing table has the layout of another release. */
  | "OTHER_LAYOUT"
  /** The existing table does not have the requested sizes. */
  | "GEOMETRY_DIFFERS"
  /** The file system has no space for the table. */
  | "VOLUME_TOO_SMALL"
  /** The table does not fit into this container's memory limit. */
  | "MEMORY_LIMIT_TOO_SMALL"
  /** 255 processes and worker threads are attached. */
  | "NO_SLOT_FREE"
  /** A paused process has held a lock for too long. */
  | "TABLE_BUSY"
  /** The table was opened read-only. */
  | "READ_ONLY"
  /** A system call failed. See the error's cause. */
  | "FILE_REFUSED";

/** The message gives the values and the remedy. */
export class ShmError extends CodedError<ShmErrorCode> {
  /** Subclasses keep this name, because the SDK recognizes the error without loading the class. */
  override readonly name = "ShmError";
}

/** There is not enough memory for a new table. Nothing was changed. */
export class NoSpaceError extends ShmError {
  readonly missingBytes: number;

  constructor(
    code: "VOLUME_TOO_SMALL" | "MEMORY_LIMIT_TOO_SMALL",
    message: string,
    missingBytes: number,
  ) {
    super(code, message);
    this.missingBytes = missingBytes;
  }
}
