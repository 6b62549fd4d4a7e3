/**
 * Follows a page as its reader does: each command and each edit in its order. What the page shows
 * has to be what the reader sees.
 */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { expect, onTestFinished } from "vitest";
import { type Block, blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";
import { eventually } from "./eventually.ts";

/** Where a reader works. */
export interface Terminal {
  readonly folder: string;
  /** Starts shell commands in the folder, in a process group of their own, which gets Ctrl-C. */
  start(commands: string): ChildProcessWithoutNullStreams;
}

/** npm and pip install from a registry that may be slow. */
const commandMs = 300_000;

/** @returns the standard output of commands. They must succeed, and get no input. */
export async function runIn(terminal: Terminal, commands: string): Promise<string> {
  const child = terminal.start(commands);
  child.stdin.end();
  const timer = setTimeout(() => process.kill(-(child.pid ?? NaN), "SIGKILL"), commandMs);
  const [stdout, stderr, [code]] = await Promise.all([
    textOf(child.stdout),
    textOf(child.stderr),
    once(child, "close"),
  ]).finally(() => clearTimeout(timer));
  expect(code, `${commands}\n${stdout}${stderr}`).toBe(0);
  return stdout;
}

/** These parts of the output vary between runs and between hosts. */
const changing: readonly (readonly [pattern: RegExp, instead: string])[] = [
  [/\bKg[\w-]{30,}/g, "JOB_ID"],
  [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME"],
  [/\bafter \d+ ms/g, "after N ms"],
  [/[^\s=]+\/spillway-[^/\s]+\//g, "STATE/"],
  [/\b(pid|sidecar) \d+/g, "$1 N"],
  // Either producer may become the primary.
  [/\b(primary|backup|queue of) producer-\d/g, "$1 producer"],
  // Whichever worker is free takes the next mail.
  [/\bworker-\d/g, "worker"],
  [/ +/g, " "],
];

/** Lines as they are compared. Their order is not: two workers write at once. */
function linesOf(text: string): string[] {
  const plain = changing.reduce((rest, [pattern, by]) => rest.replaceAll(pattern, by), text);
  return plain
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "")
    .sort();
}

const socketVariable = /SPILLWAY_SOCKET=\S+/;
const databaseVariable = /DATABASE_URL='[^']+'/;

/** Who follows the page, with two terminals. */
class Reader {
  readonly #terminal: Terminal;
  #up: ChildProcessWithoutNullStreams | undefined;
  /** The output of `up` since the last edit. */
  #news = "";
  #id = "";
  /** The assignment that `up` has printed for an app without a command. */
  #socket = "";
  /** The same for the database that `up` has started. */
  #database = "";
  /** What the reader has exported in the second terminal. */
  #exports = "";

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** Types commands. @param shown what the page says that they print. */
  async type(commands: string, shown: string | undefined): Promise<void> {
    if (/^(\w+=\S+ )*npx --no -- spillway up /.test(commands)) {
      await this.pressCtrlC();
      this.#startUp(commands);
      await this.see(shown ?? "ready");
      this.#socket = socketVariable.exec(this.#news)?.[0] ?? "";
      this.#database = databaseVariable.exec(this.#news)?.[0] ?? "";
      return;
    }
    if (commands.startsWith("export DATABASE_URL=")) {
      this.#exports = `${commands.replace(databaseVariable, () => this.#database)}\n`;
      return;
    }
    const command = commands.replaceAll("JOB_ID", this.#id).replace(socketVariable, this.#socket);
    // Asking again harms nobody, and the workers may need another moment.
    const isQuestion = /^(cat|tail|npx --no -- spillway (status|explain)) /.test(command);
    const look = async (): Promise<true> => {
      const printed = await this.#print(command);
      if (shown !== undefined) expect(linesOf(printed), command).toEqual(linesOf(shown));
      return true;
    };
    await (isQuestion ? eventually(look, { what: command }) : look());
  }

  async #print(command: string): Promise<string> {
    const stdout = await runIn(this.#terminal, this.#exports + command);
    this.#id = /"id": "([\w-]+)"/.exec(stdout)?.[1] ?? this.#id;
    return stdout;
  }

  #startUp(command: string): void {
    this.#news = "";
    this.#up = this.#terminal.start(command);
    this.#up.once("close", () => (this.#up = undefined));
    for (const stream of [this.#up.stdout, this.#up.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => (this.#news += text));
    }
  }

  /** Waits until `up` has printed these lines. */
  async see(shown: string): Promise<void> {
    const seen = (): true => {
      expect(linesOf(this.#news)).toEqual(expect.arrayContaining(linesOf(shown)));
      return true;
    };
    await eventually(seen, { what: "what the page shows of up" });
  }

  /** Carries out a diff: after the name of a file, lines that stand there once. */
  edit(diff: string): void {
    this.#news = "";
    for (const change of diff.split(/^--- /m).slice(1)) {
      const [name = "", ...lines] = change.trimEnd().split("\n");
      const side = (sign: string): string =>
        lines
          .flatMap((it) => (it[0] === " " || it[0] === sign ? [`${it.slice(1)}\n`] : []))
          .join("");
      const file = join(this.#terminal.folder, name);
      const parts = readFileSync(file, "utf8").split(side("-"));
      expect(parts, `${name} has these lines once:\n${side("-")}`).toHaveLength(2);
      writeFileSync(file, parts.join(side("+")));
    }
  }

  /** Ends `up`, if it runs. */
  async pressCtrlC(): Promise<void> {
    const up = this.#up;
    if (up?.pid === undefined) return;
    const ended = once(up, "close");
    process.kill(-up.pid, "SIGINT");
    await ended;
    expect(this.#news).toContain("stopped");
  }
}

/** The file that a block of a page is, by the words before it: "`words.ts`:". */
export function nameOf(page: string, { line }: { readonly line: number }): string | undefined {
  const before = page
    .split("\n")
    .slice(0, line - 1)
    .findLast((text) => text !== "");
  return /`([\w/.-]+\.(?:json|proto|py|sql|ts|yaml))`[^`]*:$/.exec(before ?? "")?.[1];
}

function isInstallStep({ text }: Block): boolean {
  return /\$RELEASE\/|\$REPOSITORY\b/.test(text);
}

/** @returns the commands of a page that install Spillway from a folder of packages, or from Git. */
export function installStep(path: string, from: "$RELEASE" | "$REPOSITORY" = "$RELEASE"): string {
  const steps = blocksOf(readFileSync(join(top, path), "utf8")).filter(
    (block) => isInstallStep(block) && block.text.includes(from),
  );
  expect(steps, `${path} installs in one block`).toHaveLength(1);
  return steps[0]?.text ?? "";
}

/**
 * Follows a page, except for its `installStep`: the terminal's folder must be prepared.
 * @param until the heading at which it stops. @default none
 */
export async function followPage(path: string, terminal: Terminal, until?: string): Promise<void> {
  const reader = new Reader(terminal);
  onTestFinished(() => reader.pressCtrlC());
  const [page = ""] = readFileSync(join(top, path), "utf8").split(`\n## ${until}\n`);
  const blocks = blocksOf(page).filter((block) => !isInstallStep(block));
  for (const [index, block] of blocks.entries()) {
    const { language, text } = block;
    const name = ["diff", "sh", "text"].includes(language) ? undefined : nameOf(page, block);
    if (name !== undefined) writeFileSync(join(terminal.folder, name), `${text}\n`);
    const next = blocks[index + 1];
    const shown = next?.language === "text" ? next.text : undefined;
    if (language === "sh") await reader.type(text, shown);
    if (language !== "diff") continue;
    reader.edit(text);
    if (shown !== undefined) await reader.see(shown);
  }
  await reader.pressCtrlC();
}
