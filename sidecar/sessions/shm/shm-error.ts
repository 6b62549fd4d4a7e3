import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** Why a table cannot be opened or written. */
export type ShmErrorCode =
  /** Nobody made the table in time. */
  | "TABLE_MISSING"
  /** What is there was damaged, or is another release's or somebody else's; says what was found. */
  | "TABLE_CORRUPT"
  /** The table that is there has other sizes than were asked for. */
  | "GEOMETRY_DIFFERS"
  /** The file system has no room for the table. */
  | "VOLUME_TOO_SMALL"
  /** The memory that this container may use has no room for the table. */
  | "MEMORY_LIMIT_TOO_SMALL"
  /** 255 processes and worker threads are attached. */
  | "NO_SLOT_FREE"
  /** A part of the table stayed busy: somebody who holds it does not run. */
  | "TABLE_BUSY"
  /** Opened for reading only. */
  | "READ_ONLY"
  /** The operating system refused something; the cause says what. */
  | "FILE_REFUSED";

/** A refusal: what, the values, and what to do. */
export class ShmError extends CodedError<ShmErrorCode> {
  /** Subclasses keep this name, because the SDK recognizes the error without loading the class. */
  override readonly name = "ShmError";
}

/** There is no room for a table; everything is as it was. */
export class NoRoomError extends ShmError {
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
