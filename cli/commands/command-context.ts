import type { ExitCode } from "../exit-code.ts";
import type { HostEnvironment } from "../host-environment.ts";

export interface CommandContext {
  readonly host: HostEnvironment;
  readonly version: string;
  /** Receives the exit code of the command that ran. */
  readonly onDone: (code: ExitCode) => void;
}
