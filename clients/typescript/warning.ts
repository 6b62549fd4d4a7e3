/** Warnings: problems that a program should know of, although none of its calls has failed. */
import { errorChain, formatStacks } from "./error-chain.ts";

/** The `code` of an {@link SdkWarning}. */
export type WarningCode =
  /** The development mode is on, so identities are not checked. */
  | "NO_CA_MODE"
  /** Jobs of `addWorkItem` were refused, and the program has read none of their tickets. */
  | "JOBS_REFUSED"
  /** An option in the code has no effect, because the sidecar follows its manifests. */
  | "OPTION_IGNORED"
  /** A Capability has replaced an older one of its name in this process, as in a hot reload. */
  | "CAPABILITY_REPLACED"
  /** The sidecar does not respond. The SDK keeps trying. */
  | "SIDECAR_UNREACHABLE"
  /** The sidecar has no such Demand or Capability for this program. The SDK keeps trying. */
  | "REFUSED"
  /**
   * The generated code of this program does not match the contract. The message names the field. No
   * jobs are sent until one of them has changed.
   */
  | "CONTRACT_MISMATCH"
  /** The handler of a Demand, or a listener, threw an error. The outcome counts as handled. */
  | "HANDLER_FAILED"
  /** The function of a Capability threw an unexpected error, or made a fatal mistake. */
  | "ATTEMPT_FAILED"
  /** The function of a Capability still holds its slot, although its `signal` has aborted. */
  | "ATTEMPT_STUCK"
  /** A Capability has no function for the kind of a job, and has given the job back. */
  | "UNKNOWN_KIND"
  /** The result of an attempt could not be sent, because its lease had ended. */
  | "RESULT_LOST"
  /** There is no space for a session table of the requested size. The existing one is used. */
  | "VOLUME_TOO_SMALL"
  /** The sidecar's table has a layout that this SDK does not know, so each read is a call. */
  | "OTHER_LAYOUT"
  /** A session was written with a longer lifetime than its table allows. */
  | "SESSION_ENDS_EARLY"
  /** A listener with `scope: "tier"` gets no events, because pods do not share these sessions. */
  | "NOT_SHARED"
  /** An error of the node that runs inside this program, when there is no sidecar. */
  | "NODE";

/** A warning. It never contains requests or responses. */
export interface SdkWarning {
  readonly code: WarningCode;
  readonly message: string;
  readonly cause?: unknown;
}

/** Gets warnings. It must not throw. */
export type WarningListener = (warning: SdkWarning) => void;

/** The default listener. It prints through `process.emitWarning`. */
export const emitNodeWarning: WarningListener = (warning) => {
  // The cause of a node's log entry is its fields, which would print as "[object Object]".
  const isLogEntry = warning.code === "NODE" && !(warning.cause instanceof Error);
  const cause = isLogEntry ? undefined : warning.cause;
  process.emitWarning(warning.message, {
    type: "SpillwayWarning",
    code: warning.code,
    ...(cause === undefined ? {} : { detail: formatStacks(errorChain(cause)) }),
  });
};
