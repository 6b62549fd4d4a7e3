/** Converts the errors of a table to `SdkError`s. */
import { whyNoSessions } from "../../../runtime/process/sessions-platform.ts";
import { TableError, type TableErrorCode } from "../../../sidecar/sessions/table/index.ts";
import type { ShmErrorCode } from "../../../sidecar/sessions/shm/index.ts";
import { SdkError, type SdkErrorCode } from "../sdk-error.ts";

const codes: Readonly<Record<TableErrorCode | ShmErrorCode, SdkErrorCode>> = {
  OUT_OF_BOUNDS: "INVALID_OPTION",
  KEY_REFUSED: "INVALID_ID",
  TOO_MANY_TAGS: "INVALID_OPTION",
  ENTRY_TOO_LARGE: "SESSION_TOO_LARGE",
  TABLE_MISSING: "TABLE_UNUSABLE",
  TABLE_CORRUPT: "TABLE_UNUSABLE",
  OTHER_LAYOUT: "TABLE_UNUSABLE",
  GEOMETRY_DIFFERS: "TABLE_UNUSABLE",
  VOLUME_TOO_SMALL: "TABLE_UNUSABLE",
  MEMORY_LIMIT_TOO_SMALL: "TABLE_UNUSABLE",
  NO_SLOT_FREE: "TABLE_UNUSABLE",
  FILE_REFUSED: "TABLE_UNUSABLE",
  TABLE_BUSY: "TABLE_BUSY",
  READ_ONLY: "READ_ONLY",
};

/** @returns an `SdkError` for an error of a table, and any other value unchanged. */
export function sessionError(error: unknown): unknown {
  if (error instanceof TableError || isShmError(error)) {
    return new SdkError(codes[error.code], `sessions: ${error.message}`, { cause: error });
  }
  return error;
}

/** @throws {SdkError} `TABLE_UNUSABLE` outside Linux. */
export function checkPlatform(): void {
  const why = whyNoSessions();
  if (why !== undefined) throw new SdkError("TABLE_UNUSABLE", `sessions: ${why}`);
}

/** Whether a call has failed, without any effect, because its table is of another release. */
export function isOtherLayoutError(error: unknown): boolean {
  return (
    error instanceof SdkError && isShmError(error.cause) && error.cause.code === "OTHER_LAYOUT"
  );
}

/** Checks the name, because the class is loaded only with the table. */
function isShmError(error: unknown): error is Error & { readonly code: ShmErrorCode } {
  return error instanceof Error && error.name === "ShmError" && "code" in error;
}
