import type { ExitCode } from "./exit-code.ts";
import type { Surroundings } from "./surroundings.ts";

export interface CommandContext {
  readonly surroundings: Surroundings;
  readonly version: string;
  /** Receives the exit code of the command that ran. */
  readonly onDone: (code: ExitCode) => void;
}
