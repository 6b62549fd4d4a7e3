import { checkOptions } from "./option-types.ts";
import { SdkError } from "./sdk-error.ts";

/** Options of `close`. */
export interface CloseOptions {
  /** Longest time to wait for current work, in ms, 0 to 3,600,000. @default 25,000 */
  readonly graceMs?: number;
}

/** Validates `graceMs` and applies its default. @throws {SdkError} `INVALID_OPTION`. */
export function resolveGraceMs(options: CloseOptions): number {
  checkOptions("close", options, { graceMs: "number" });
  const graceMs = options.graceMs ?? 25_000;
  if (!(graceMs >= 0 && graceMs <= 3_600_000)) {
    throw new SdkError(
      "INVALID_OPTION",
      `close: graceMs is ${graceMs}. It must be a number from 0 to 3600000.`,
    );
  }
  return graceMs;
}
