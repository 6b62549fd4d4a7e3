import { CommanderError } from "commander";
import { packageVersion } from "../../runtime/process/package-version.ts";
import { createCommands } from "./commands.ts";
import { type ExitCode, exitCode } from "../exit-code.ts";
import { type ProcessView, readHostEnvironment } from "../host-environment.ts";

/** Runs the command in `argv` and returns its exit code. */
export async function runCommandLine(view: ProcessView): Promise<ExitCode> {
  let code: ExitCode = exitCode.done;
  const commands = createCommands({
    host: readHostEnvironment(view),
    version: packageVersion(),
    onDone: (done) => {
      code = done;
    },
  });
  try {
    await commands.parseAsync([...view.argv]);
    return code;
  } catch (error) {
    // commander has already printed the message. It also throws for --help and --version.
    if (error instanceof CommanderError) return error.exitCode === 0 ? code : exitCode.refused;
    throw error;
  }
}
