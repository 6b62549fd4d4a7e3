import { CodedError } from "../runtime/pure/coded-error.ts";

export type InputErrorCode =
  /** A file cannot be read. */
  | "INPUT_UNREADABLE"
  /** Its content is invalid. */
  | "INPUT_INVALID"
  /** The input is valid, but the request is refused. */
  | "REFUSED";

/** The user's input cannot be used. */
export class InputError extends CodedError<InputErrorCode> {
  /** @param problems One sentence each, with a remedy. */
  constructor(code: InputErrorCode, problems: readonly string[], options?: ErrorOptions) {
    super(code, problems.join("\n"), options);
  }
}
