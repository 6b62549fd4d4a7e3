/** `spillway console`: serves the console until Ctrl-C. */
import type { Command } from "commander";
import type { CommandContext } from "./command-context.ts";
import { openBrowser } from "../console/open-browser.ts";
import { exitCode, reportingErrors } from "../exit-code.ts";
import { addTargetOptions, takeTarget } from "../target.ts";
import { stopRequest } from "./up-command.ts";

interface ConsoleFlags {
  readonly readOnly?: true;
  readonly open: boolean;
}

export function consoleCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("console")
    .description("Show in a browser what waits, what failed, and at which worker. Ctrl-C stops it.")
    .usage("[options] FOLDER | -n NAMESPACE")
    .argument("[folder...]")
    .option("--read-only", "refuse to cancel, redrive or discard jobs, and to end sessions")
    .option("--no-open", "only print the address, and do not open a browser");
  addTargetOptions(command).action(async (args: string[], flags: ConsoleFlags) => {
    const { target } = takeTarget(command, args, []);
    const code = await reportingErrors(async () => {
      // Loading Fastify would slow down every other command.
      const { startConsole } = await import("../console/start-console.ts");
      const server = await startConsole(target, host, flags.readOnly === true);
      const stopRequested = stopRequest(() => process.exit(exitCode.bad));
      const opens = flags.open && host.isTerminal;
      const removeFile = opens
        ? openBrowser(server.url, host.stateRoots.temporaryFolder)
        : undefined;
      process.stdout.write(`${server.url}\n`);
      process.stderr.write("Keep this address to yourself. Ctrl-C stops the console.\n");
      await stopRequested;
      removeFile?.();
      await server.close();
      return exitCode.done;
    });
    onDone(code);
  });
}
