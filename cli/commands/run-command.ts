/** `spillway run` and `spillway ring`: nodes on machines without Kubernetes. */
import { type Command, Option } from "commander";
import type { LogLevel } from "../../runtime/index.ts";
import type { CommandContext } from "./command-context.ts";
import { exitCode, reportingErrors } from "../exit-code.ts";
import { printable } from "../printable.ts";
import { nodeEndpoint } from "../run/node-status.ts";
import { changeRing, formatRing, type Ring, selectRings } from "../run/ring.ts";

interface RingFlags {
  readonly tier?: string;
  readonly json?: true;
}

const changes = ["init", "add", "remove"] as const;

export function runCommand(program: Command, { host, onDone }: CommandContext): void {
  const levels: readonly LogLevel[] = ["debug", "info", "warn", "error"];
  program
    .command("run")
    .description("Run one node without Kubernetes: a sidecar, a relief node or a relay.")
    .argument("<file>", "the node's YAML file. SIGHUP reloads it")
    .addOption(
      new Option("--log-level <level>", "the lowest level that is logged")
        .choices(levels)
        .default("info"),
    )
    .option("--empty", "delete the queues that the last stop has saved")
    .action(async (file: string, flags: { readonly logLevel: LogLevel; readonly empty?: true }) => {
      const code = await reportingErrors(async () => {
        // No other command needs the engines.
        const { runNode } = await import("../run/run-node.ts");
        const isClean = await runNode(file, { environment: host.environment, ...flags });
        return isClean ? exitCode.done : exitCode.bad;
      });
      onDone(code);
    });
}

export function ringCommand(program: Command, { host, onDone }: CommandContext): void {
  const command: Command = program
    .command("ring")
    .description("Show the relief nodes that `spillway run` runs, or change the members.")
    .usage("[options] FILE | init FILE NAME... | add FILE NAME | remove FILE NAME")
    .argument("<words...>", "the change, the file of a relief node of this machine, and the names")
    .option("--tier <name>", "the SessionTier, if the node stores several")
    .option("--json", "print the rings as one JSON object")
    .action(async (words: string[], { tier, json }: RingFlags) => {
      const type = changes.find((it) => it === words[0]);
      const [file, ...names] = words.slice(type === undefined ? 0 : 1);
      const isComplete = type === "init" ? names.length > 0 : names.length === (type ? 1 : 0);
      if (file === undefined || !isComplete) command.error(`error: expected ${command.usage()}`);
      const print = (rings: readonly Ring[]): void => {
        const text = json
          ? `${JSON.stringify({ rings }, undefined, 2)}\n`
          : rings.map(formatRing).join("");
        process.stdout.write(printable(text));
      };
      const code = await reportingErrors(async () => {
        const endpoint = await nodeEndpoint(file, host.ownCommand);
        if (type === undefined) {
          const rings = await selectRings(endpoint, tier);
          print(rings);
          return rings.every(isHealthy) ? exitCode.done : exitCode.bad;
        }
        const { ring, problem } = await changeRing(endpoint, tier, { type, names });
        print([ring]);
        if (problem !== undefined) process.stderr.write(`spillway: ${printable(problem)}.\n`);
        return problem === undefined ? exitCode.done : exitCode.bad;
      });
      onDone(code);
    });
}

function isHealthy({ epoch, members }: Ring): boolean {
  return epoch > 0 && members.every(({ state }) => state === "inSync");
}
