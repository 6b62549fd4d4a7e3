import { Command } from "commander";
import { configMapYaml, loadManifests } from "../up/index.ts";
import { adminCommands } from "./admin-commands.ts";
import { certsCommand } from "./certs-command.ts";
import { checkCommand } from "./check-command.ts";
import type { CommandContext } from "./command-context.ts";
import { consoleCommand } from "./console-command.ts";
import { reportingErrors, exitCode, exitCodeHelp } from "../exit-code.ts";
import { printable } from "../printable.ts";
import { initCommand } from "./init-command.ts";
import { injectCommand } from "./inject-command.ts";
import { jobsCommand } from "./jobs-command.ts";
import { postgresCommand } from "./postgres-command.ts";
import { ringCommand, runCommand } from "./run-command.ts";
import { tableCommand } from "./table-command.ts";
import { tenantsCommand } from "./tenants-command.ts";
import { folderHelp } from "../target.ts";
import { parseReliefCount, runUp, type UpFlags } from "./up-command.ts";
import { workCommands } from "./work-commands.ts";

/** Builds all commands of `spillway`, with their help. */
export function createCommands(context: CommandContext): Command {
  const program = new Command("spillway")
    .description("Run work on other pods without a message broker, and share sessions.")
    .version(context.version)
    .addHelpText("after", exitCodeHelp)
    .showHelpAfterError("(spillway help lists the commands)")
    .exitOverride();
  initCommand(program, context);
  upCommand(program, context);
  workCommands(program, context);
  jobsCommand(program, context);
  tenantsCommand(program, context);
  adminCommands(program, context);
  consoleCommand(program, context);
  contractCommand(program, context);
  certsCommand(program, context);
  runCommand(program, context);
  ringCommand(program, context);
  postgresCommand(program, context);
  checkCommand(program, context);
  injectCommand(program, context);
  tableCommand(program, context);
  return program;
}

function upCommand(program: Command, { host, onDone }: CommandContext): void {
  program
    .command("up")
    .description("Run the programs of a folder, each with a sidecar. Ctrl-C stops them.")
    .argument("<folder>", folderHelp)
    .option("--json", "print one JSON object per line, also all logs of the sidecars")
    .option("--console", "also serve the console, and print its address")
    .option("--empty", "delete the queues in memory and the sessions of earlier runs")
    .option("--watch", "restart a program when its source files change")
    .option(
      "--relief <count>",
      "number of sidecars that keep shared sessions: 1, or 3 to 9",
      parseReliefCount,
      1,
    )
    .action(async (folder: string, flags: UpFlags) => {
      onDone(await runUp(folder, flags, host));
    });
}

function contractCommand(program: Command, { host, onDone }: CommandContext): void {
  program
    .command("contract")
    .description("Print the ConfigMaps that replace the .proto files in a cluster.")
    .argument("<folder>", folderHelp)
    .action(async (folder: string) => {
      const code = await reportingErrors(async () => {
        const loaded = await loadManifests(folder, host.environment);
        for (const warning of loaded.contractWarnings) {
          process.stderr.write(`spillway: warning: ${printable(warning)}\n`);
        }
        if (loaded.configMaps.length === 0) {
          process.stderr.write("spillway: no contract of this folder needs a ConfigMap.\n");
        }
        process.stdout.write(configMapYaml(loaded.configMaps));
        return exitCode.done;
      });
      onDone(code);
    });
}
