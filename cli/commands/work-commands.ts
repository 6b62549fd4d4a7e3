/** The commands `status`, `send`, `explain`, `redrive`, `lift-holds` and `sessions`. */
import { type Command, Option } from "commander";
import { clusterSections } from "../cluster/index.ts";
import { changeTickets } from "../console/item-changes.ts";
import { demandOfTicket } from "../console/item-views.ts";
import { openSource } from "../console/source.ts";
import {
  endSessions,
  explainItem,
  explainSession,
  liftHolds,
  listSessions,
  searchSessions,
  maxRedrive,
  redriveItems,
  assertValidJson,
  sendItem,
  type StatusSections,
  formatStatus,
} from "../inspect/index.ts";
import { folderSections, notRunning, statusOf } from "../up/index.ts";
import type { CommandContext } from "./command-context.ts";
import {
  reportingErrors,
  type ExitCode,
  exitCode,
  parseCount,
  parseWaitSeconds,
} from "../exit-code.ts";
import { printable } from "../printable.ts";
import { nodeSections, nodeStatus } from "../run/node-status.ts";
import type { HostEnvironment } from "../host-environment.ts";
import {
  addTargetOptions,
  takeTarget,
  type Target,
  withNamespace,
  withEndpoints,
} from "../target.ts";

/** The default of `send --wait`. */
const defaultWaitSeconds = 30;

interface JsonFlag {
  readonly json?: true;
}

interface SendFlags {
  readonly wait?: true | number;
}

interface RedriveFlags extends JsonFlag {
  readonly state?: "dead" | "delayed";
  readonly all?: true;
  readonly code?: string;
  readonly olderThan?: string;
  readonly limit: number;
}

interface ExplainFlags extends JsonFlag {
  readonly session?: string;
}

interface SessionsFlags extends JsonFlag {
  readonly end?: string;
  readonly index?: string;
}

export function workCommands(program: Command, context: CommandContext): void {
  statusCommand(program, context);
  sendCommand(program, context);
  explainCommand(program, context);
  redriveCommand(program, context);
  liftHoldsCommand(program, context);
  sessionsCommand(program, context);
}

function statusCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("status")
    .description("Show what runs: programs or pods, Demands, Capabilities, SessionTiers, problems.")
    .usage("[--json] FOLDER | -n NAMESPACE")
    .argument("[folder...]")
    .option("--json", "print the state as one JSON object");
  addTargetOptions(command).action(async (args: string[], flags: JsonFlag) => {
    const { target } = takeTarget(command, args, []);
    const code = await reportingErrors(async () => {
      const output = await fetchStatus(target, host);
      if (output === undefined) return exitCode.refused;
      print(flags.json === true ? output.json : formatStatus(output.sections));
      return output.sections.problems.length === 0 ? exitCode.done : exitCode.bad;
    });
    onDone(code);
  });
}

interface StatusOutput {
  readonly json: string;
  readonly sections: StatusSections;
}

/** Prints a message and returns undefined if the folder is not running. */
async function fetchStatus(
  target: Target,
  host: HostEnvironment,
): Promise<StatusOutput | undefined> {
  if (target.kind === "cluster") {
    const status = await withNamespace(target, (namespace) => namespace.status(Date.now()));
    return { json: formatJson(status), sections: clusterSections(status) };
  }
  if (target.kind === "node") {
    const status = await nodeStatus(target.file, host.ownCommand);
    return { json: formatJson(status), sections: nodeSections(status) };
  }
  const { folder } = target;
  const status = await statusOf(folder, host.stateRoots);
  if (status !== undefined) return { json: formatJson(status), sections: folderSections(status) };
  const { text, remedy } = notRunning(folder, host.ownCommand);
  process.stderr.write(`spillway: ${text}. ${remedy}\n`);
  return undefined;
}

function sendCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("send")
    .description("Add an item to the queue of a Demand.")
    .usage("[--wait [SECONDS]] FOLDER DEMAND JSON | -n NAMESPACE DEMAND JSON")
    .argument("[words...]", "the folder, the name of the Demand, and the request message as JSON")
    .option(
      "--wait [seconds]",
      `wait for the outcome (default: ${defaultWaitSeconds} s)`,
      parseWaitSeconds,
    );
  addTargetOptions(command).action(async (given: string[], flags: SendFlags) => {
    const { target, args } = takeTarget(command, given, ["DEMAND", "JSON"]);
    const [demand = "", json = ""] = args;
    const waitSeconds = flags.wait === true ? defaultWaitSeconds : flags.wait;
    const code = await reportingErrors(async () => {
      assertValidJson(json);
      return withEndpoints({ target, demand }, host, async (endpoints) => {
        const { body, good } = await sendItem(endpoints, { demand, json, waitSeconds });
        return printResult(formatJson(body), good);
      });
    });
    onDone(code);
  });
}

function explainCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("explain")
    .description(
      "Say why an item is not moving, with its pod and attempts, or whether a session exists.",
    )
    .usage("[options] FOLDER TICKET | -n NAMESPACE TICKET")
    .argument(
      "[words...]",
      "the folder, and the ticket that `spillway send` printed, or the id of a session",
    )
    .option("--session <tier>", "look for a session of this SessionTier, by its id")
    .option("--json", "print the explanation as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: ExplainFlags) => {
    const { session: tier } = flags;
    const { target, args } = takeTarget(command, given, [tier === undefined ? "TICKET" : "ID"]);
    const [argument = ""] = args;
    const code = await reportingErrors(() =>
      withEndpoints({ target }, host, async (endpoints) => {
        const { body, text, good } =
          tier === undefined
            ? await explainItem(endpoints, argument)
            : await explainSession(endpoints, { tier, id: argument });
        return printResult(flags.json === true ? formatJson(body) : text, good);
      }),
    );
    onDone(code);
  });
}

function redriveCommand(program: Command, { host, onDone }: CommandContext): void {
  const stateHelp = "delayed: the items that wait for a retry (default: dead)";
  const command = program
    .command("redrive")
    .description(
      "Try dead items again, or run those now that wait for a retry. The oldest go first.",
    )
    .usage("[options] FOLDER DEMAND|TICKET | -n NAMESPACE DEMAND|TICKET")
    .argument("[words...]", "the folder, and the name of the Demand or the ticket of one item")
    .addOption(new Option("--state <state>", stateHelp).choices(["dead", "delayed"]))
    .option("--code <code>", "only items whose last error has this code")
    .option("--older-than <duration>", "only items that failed this long ago, such as 1h")
    .addOption(new Option("--all", "all items that match").conflicts("limit"))
    .option(
      "--limit <count>",
      `most items to try again, up to ${String(maxRedrive)}. 0 only counts them`,
      (text) => parseCount(text, maxRedrive),
      100,
    )
    .option("--json", "print the counts as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: RedriveFlags) => {
    const { target, args } = takeTarget(command, given, ["DEMAND"]);
    const [demand = ""] = args;
    const { state, code, olderThan, all } = flags;
    const request = { demand, state, code, olderThan, limit: all ? Infinity : flags.limit };
    const exitStatus = await reportingErrors(async () => {
      const isTicket = demandOfTicket(demand) !== undefined;
      if (isTicket && ((state ?? code ?? olderThan) !== undefined || flags.limit === 0)) {
        command.error("error: a ticket names one item. Leave out the options that choose items");
      }
      const { body, text, good } = await (isTicket
        ? redriveTicket(target, host, demand)
        : withEndpoints({ target, demand }, host, (endpoints) => redriveItems(endpoints, request)));
      return printResult(flags.json === true ? formatJson(body) : text, good);
    });
    onDone(exitStatus);
  });
}

async function redriveTicket(target: Target, host: HostEnvironment, ticket: string) {
  const source = await openSource(target, host);
  const changing = changeTickets(source, { action: "redrive", tickets: [ticket] });
  const { changed, problems } = await changing.finally(() => source.close());
  const text = `${[`redriven ${changed} of 1 item`, ...problems].join("\n")}\n`;
  return { body: { redriven: changed, left: 1 - changed, problems }, text, good: changed === 1 };
}

function liftHoldsCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("lift-holds")
    .description("End the holds that workers have put on the fairness keys of a Demand.")
    .usage("[options] FOLDER DEMAND | -n NAMESPACE DEMAND")
    .argument("[words...]", "the folder, and the name of the Demand")
    .option("--key <key>", 'only this fairness key. "" means the items without one')
    .option("--json", "print the count as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: JsonFlag & { key?: string }) => {
    const { target, args } = takeTarget(command, given, ["DEMAND"]);
    const [demand = ""] = args;
    const code = await reportingErrors(() =>
      withEndpoints({ target, demand }, host, async (endpoints) => {
        const body = await liftHolds(endpoints, { demand, fairnessKey: flags.key });
        const title = `lifted ${body.lifted} ${body.lifted === 1 ? "hold" : "holds"} of ${demand}`;
        const text = `${[title, ...body.problems].join("\n")}\n`;
        return printResult(flags.json ? formatJson(body) : text, body.problems.length === 0);
      }),
    );
    onDone(code);
  });
}

function sessionsCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("sessions")
    .description("List the sessions with a tag, such as those of one user, or end them.")
    .usage("[options] FOLDER TIER TAG | -n NAMESPACE TIER TAG")
    .argument("[words...]", "the folder, the name of the SessionTier, and the tag")
    .option("--index <name>", "search this index: write a query in place of the tag")
    .option("--end <handle>", "end the session with this handle from the list, or `all`")
    .option("--json", "print the sessions as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: SessionsFlags) => {
    const { target, args } = takeTarget(command, given, ["TIER", "TAG"]);
    const [tier = "", tag = ""] = args;
    const code = await reportingErrors(() =>
      withEndpoints({ target }, host, async (endpoints) => {
        const { index, end } = flags;
        const { body, text, good } = await (index !== undefined
          ? searchSessions(endpoints, { tier, index, query: tag, end })
          : end === undefined
            ? listSessions(endpoints, { tier, tag, nowMs: Date.now() })
            : endSessions(endpoints, { tier, tag, which: end }));
        return printResult(flags.json === true ? formatJson(body) : text, good);
      }),
    );
    onDone(code);
  });
}

function printResult(text: string, good: boolean): ExitCode {
  print(text);
  return good ? exitCode.done : exitCode.bad;
}

function print(text: string): void {
  process.stdout.write(printable(text));
}

function formatJson(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
