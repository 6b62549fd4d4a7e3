/** The commands `status`, `send`, `explain`, `redrive` and `sessions`. */
import type { Command } from "commander";
import { clusterSections } from "./cluster/index.ts";
import {
  endSessions,
  explainItem,
  explainSession,
  listSessions,
  maxRedrive,
  redriveItems,
  refuseBadJson,
  sendItem,
  type StatusSections,
  statusText,
} from "./inspect/index.ts";
import { folderSections, notRunning, statusOf } from "./up/index.ts";
import type { CommandContext } from "./command-context.ts";
import { answering, type ExitCode, exitCode, parseCount, parseWaitSeconds } from "./exit-code.ts";
import { printable } from "./printable.ts";
import type { Surroundings } from "./surroundings.ts";
import { addTargetOptions, takeTarget, type Target, withNamespace, withPlaces } from "./target.ts";

/** The default of `send --wait`. */
const defaultWaitSeconds = 30;

interface JsonFlag {
  readonly json?: true;
}

interface SendFlags {
  readonly wait?: true | number;
}

interface RedriveFlags extends JsonFlag {
  readonly code?: string;
  readonly olderThan?: string;
  readonly limit: number;
}

interface ExplainFlags extends JsonFlag {
  readonly session?: string;
}

interface SessionsFlags extends JsonFlag {
  readonly end?: string;
}

export function workCommands(program: Command, context: CommandContext): void {
  statusCommand(program, context);
  sendCommand(program, context);
  explainCommand(program, context);
  redriveCommand(program, context);
  sessionsCommand(program, context);
}

function statusCommand(program: Command, { surroundings, onDone }: CommandContext): void {
  const command = program
    .command("status")
    .description("Show what runs: programs or pods, Demands, Capabilities, SessionTiers, problems.")
    .usage("[--json] FOLDER | -n NAMESPACE")
    .argument("[folder...]")
    .option("--json", "print the state as one JSON object");
  addTargetOptions(command).action(async (words: string[], flags: JsonFlag) => {
    const { target } = takeTarget(command, words, []);
    const code = await answering(async () => {
      const seen = await lookAt(target, surroundings);
      if (seen === undefined) return exitCode.refused;
      print(flags.json === true ? seen.json : statusText(seen.sections));
      return seen.sections.problems.length === 0 ? exitCode.done : exitCode.bad;
    });
    onDone(code);
  });
}

interface Seen {
  readonly json: string;
  readonly sections: StatusSections;
}

/** Prints a message and returns undefined if the folder is not running. */
async function lookAt(target: Target, surroundings: Surroundings): Promise<Seen | undefined> {
  if (target.kind === "cluster") {
    const status = await withNamespace(target, (namespace) => namespace.status(Date.now()));
    return { json: jsonText(status), sections: clusterSections(status) };
  }
  const { folder } = target;
  const status = await statusOf(folder, surroundings.stateRoots);
  if (status !== undefined) return { json: jsonText(status), sections: folderSections(status) };
  const { text, remedy } = notRunning(folder, surroundings.ownCommand);
  process.stderr.write(`spillway: ${text}. ${remedy}\n`);
  return undefined;
}

function sendCommand(program: Command, { surroundings, onDone }: CommandContext): void {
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
    const { target, words } = takeTarget(command, given, ["DEMAND", "JSON"]);
    const [demand = "", json = ""] = words;
    const waitSeconds = flags.wait === true ? defaultWaitSeconds : flags.wait;
    const code = await answering(async () => {
      refuseBadJson(json);
      return withPlaces({ target, demand }, surroundings, async (places) => {
        const { body, good } = await sendItem(places, { demand, json, waitSeconds });
        return told(jsonText(body), good);
      });
    });
    onDone(code);
  });
}

function explainCommand(program: Command, { surroundings, onDone }: CommandContext): void {
  const command = program
    .command("explain")
    .description("Say why an item is not moving, or whether a session exists.")
    .usage("[options] FOLDER TICKET | -n NAMESPACE TICKET")
    .argument(
      "[words...]",
      "the folder, and the ticket that `spillway send` printed, or the id of a session",
    )
    .option("--session <tier>", "look for a session of this SessionTier, by its id")
    .option("--json", "print the sidecar's answer as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: ExplainFlags) => {
    const { session: tier } = flags;
    const { target, words } = takeTarget(command, given, [tier === undefined ? "TICKET" : "ID"]);
    const [word = ""] = words;
    const code = await answering(() =>
      withPlaces({ target }, surroundings, async (places) => {
        const { body, text, good } =
          tier === undefined
            ? await explainItem(places, word)
            : await explainSession(places, { tier, id: word });
        return told(flags.json === true ? jsonText(body) : text, good);
      }),
    );
    onDone(code);
  });
}

function redriveCommand(program: Command, { surroundings, onDone }: CommandContext): void {
  const command = program
    .command("redrive")
    .description("Try dead items of a Demand again, the oldest first.")
    .usage("[options] FOLDER DEMAND | -n NAMESPACE DEMAND")
    .argument("[words...]", "the folder, and the name of the Demand")
    .option("--code <code>", "only items whose outcome has this code")
    .option("--older-than <duration>", "only items that have been dead for this long, such as 1h")
    .option(
      "--limit <count>",
      `most items to try again, up to ${String(maxRedrive)}. 0 only counts them`,
      (text) => parseCount(text, maxRedrive),
      100,
    )
    .option("--json", "print the counts as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: RedriveFlags) => {
    const { target, words } = takeTarget(command, given, ["DEMAND"]);
    const [demand = ""] = words;
    const { code, olderThan, limit } = flags;
    const ended = await answering(() =>
      withPlaces({ target, demand }, surroundings, async (places) => {
        const answer = await redriveItems(places, { demand, code, olderThan, limit });
        return told(flags.json === true ? jsonText(answer.body) : answer.text, answer.good);
      }),
    );
    onDone(ended);
  });
}

function sessionsCommand(program: Command, { surroundings, onDone }: CommandContext): void {
  const command = program
    .command("sessions")
    .description("List the sessions with a tag, such as those of one user, or end them.")
    .usage("[options] FOLDER TIER TAG | -n NAMESPACE TIER TAG")
    .argument("[words...]", "the folder, the name of the SessionTier, and the tag")
    .option("--end <handle>", "end the session with this handle from the list, or `all`")
    .option("--json", "print the sessions as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: SessionsFlags) => {
    const { target, words } = takeTarget(command, given, ["TIER", "TAG"]);
    const [tier = "", tag = ""] = words;
    const code = await answering(() =>
      withPlaces({ target }, surroundings, async (places) => {
        const { body, text, good } =
          flags.end === undefined
            ? await listSessions(places, { tier, tag, nowMs: Date.now() })
            : await endSessions(places, { tier, tag, which: flags.end });
        return told(flags.json === true ? jsonText(body) : text, good);
      }),
    );
    onDone(code);
  });
}

function told(text: string, good: boolean): ExitCode {
  print(text);
  return good ? exitCode.done : exitCode.bad;
}

function print(text: string): void {
  process.stdout.write(printable(text));
}

function jsonText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
