/**
 * Pages for newcomers as a reader does them: the packed package in a new folder, then each command
 * and each edit of the page in its order. What the page shows has to be what the reader sees.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { hasPython, needsPython } from "../../support/python.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { processesOf } from "../../support/up-process.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const run = promisify(execFile);

/** npm installs 180 packages, from a registry that may be slow. */
const installMs = 300_000;

/** What differs from one run to the next, and from one machine to the other. */
const changing: readonly (readonly [pattern: RegExp, instead: string])[] = [
  [/\bKg[\w-]{30,}/g, "TICKET"],
  [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME"],
  [/\bafter \d+ ms/g, "after N ms"],
  [/\S+\/spillway-[^/\s]+\//g, "STATE/"],
  [/\b(pid|sidecar) \d+/g, "$1 N"],
  // Either producer may become the primary.
  [/\b(primary|backup|queue of) producer-\d/g, "$1 producer"],
  // Whichever worker is free takes the next mail.
  [/\bworker[.-](ts|sh)(-0(\.[0-9a-f]{8})?)?/g, "worker"],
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

/** The environment of a terminal: without what npm and the tests add to it. */
function terminalEnvironment(runtimeFolder: string): NodeJS.ProcessEnv {
  const ours = /^(npm_(package|lifecycle|command|config_.*prefix)|VITEST|NODE_ENV|NODE_OPTIONS)/;
  const kept = Object.entries(process.env).filter(([name]) => !ours.test(name));
  const folders = (process.env["PATH"] ?? "")
    .split(delimiter)
    .filter((folder) => !folder.endsWith("node_modules/.bin"));
  return {
    ...Object.fromEntries(kept),
    PATH: [dirname(process.execPath), ...folders].join(delimiter),
    // Most of the packages are in npm's cache, since this repository uses them too.
    npm_config_prefer_offline: "true",
    npm_config_audit: "false",
    XDG_RUNTIME_DIR: runtimeFolder,
  };
}

/** Who follows the page, with two terminals. */
class Reader {
  readonly #folder: string;
  readonly #environment: NodeJS.ProcessEnv;
  #up: ChildProcess | undefined;
  /** What `up` has printed since the last edit. */
  #news = "";
  #ticket = "";

  constructor(folder: string, runtimeFolder: string) {
    this.#folder = folder;
    this.#environment = terminalEnvironment(runtimeFolder);
  }

  /** Types commands. @param shown what the page says that they print. */
  async type(commands: string, shown: string | undefined): Promise<void> {
    if (commands.startsWith("npx --no spillway up ")) {
      await this.pressCtrlC();
      this.#startUp(commands);
      if (shown !== undefined) await this.see(shown);
      return;
    }
    const typed = commands.replaceAll("TICKET", this.#ticket);
    const isRefused = shown?.startsWith("spillway: ") === true;
    const command = isRefused ? `! ${typed.trim()} 2>&1` : typed;
    // Asking again harms nobody, and the workers may need another moment.
    const isQuestion = /^(cat|tail|npx --no spillway (status|explain)) /.test(command);
    const look = async (): Promise<true> => {
      const printed = await this.#print(command);
      if (shown !== undefined) expect(linesOf(printed), command).toEqual(linesOf(shown));
      return true;
    };
    await (isQuestion ? eventually(look, { what: command }) : look());
  }

  async #print(command: string): Promise<string> {
    const options = { cwd: this.#folder, env: this.#environment, timeout: installMs };
    const { stdout } = await run("sh", ["-ec", command], options);
    this.#ticket = /"ticket": "([\w-]+)"/.exec(stdout)?.[1] ?? this.#ticket;
    return stdout;
  }

  #startUp(command: string): void {
    this.#news = "";
    // In a process group of its own, as a terminal does it, for Ctrl-C.
    const options = { cwd: this.#folder, env: this.#environment, detached: true } as const;
    this.#up = spawn("sh", ["-c", command], { ...options, stdio: ["ignore", "pipe", "pipe"] });
    this.#up.once("close", () => (this.#up = undefined));
    for (const stream of [this.#up.stdout, this.#up.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => (this.#news += text));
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
      const file = join(this.#folder, name);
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
function nameOf(page: string, { line }: { readonly line: number }): string | undefined {
  const before = page
    .split("\n")
    .slice(0, line - 1)
    .findLast((text) => text !== "");
  return /`([\w/-]+\.(?:proto|ts))`[^`]*:$/.exec(before ?? "")?.[1];
}

test.for(["docs/tutorial.md", "docs/sdk.md"])(
  "the examples in %s work as shown",
  { timeout: 600_000 },
  async (path, { skip }) => {
    skip(path === "docs/tutorial.md" && !hasPython(), needsPython);
    const base = temporaryFolder();
    const [folder, runtimeFolder] = [join(base, "empty"), join(base, "run")];
    for (const path of [folder, runtimeFolder]) mkdirSync(path);
    const reader = new Reader(folder, runtimeFolder);
    onTestFinished(async () => {
      await reader.pressCtrlC();
      await eventually(() => processesOf(runtimeFolder).length === 0, { what: "the end of all" });
    });
    // The tests have built it already.
    await run("npm", ["pack", "--ignore-scripts", "--pack-destination", folder], { cwd: top });

    const page = readFileSync(join(top, path), "utf8");
    const generator = "@bufbuild/protoc-gen-es";
    const { devDependencies } = JSON.parse(readFileSync(join(top, "package.json"), "utf8"));
    expect(page, "the generator fits our protobuf").toContain(
      `${generator}@${devDependencies[generator]}\n`,
    );
    const blocks = blocksOf(page);
    for (const [index, block] of blocks.entries()) {
      const { language, text } = block;
      const name = nameOf(page, block);
      if (name !== undefined) writeFileSync(join(folder, name), text);
      const next = blocks[index + 1];
      const shown = next?.language === "text" ? next.text : undefined;
      if (language === "sh") await reader.type(text, shown);
      if (language !== "diff") continue;
      reader.edit(text);
      if (shown !== undefined) await reader.see(shown);
    }
    await reader.pressCtrlC();
    expect(processesOf(runtimeFolder)).toEqual([]);
  },
);
