import { CodedError } from "../../runtime/pure/coded-error.ts";

/**
 * The errors of this module.
 * - `TOKEN_UNREADABLE`: the token file is missing, empty or too long.
 * - `BUNDLE_UNREADABLE`: the trust bundle holds no certificate.
 * - `STATE_UNWRITABLE`: the state folder cannot be written.
 */
export type ControlErrorCode = "TOKEN_UNREADABLE" | "BUNDLE_UNREADABLE" | "STATE_UNWRITABLE";

export class ControlError extends CodedError<ControlErrorCode> {}
