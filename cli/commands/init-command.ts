/** `spillway init FOLDER`: creates a starter folder from this package's example. */
import { cpSync, existsSync, mkdirSync, readdirSync, realpathSync, writeFileSync } from "node:fs";
import { createRequire, findPackageJSON } from "node:module";
import { dirname, join, relative, resolve } from "node:path";
import { type Command, Option } from "commander";
import { errorMessage } from "../../runtime/error-message.ts";
import type { CommandContext } from "./command-context.ts";
import { reportingErrors, exitCode } from "../exit-code.ts";
import { InputError } from "../input-error.ts";
import { shellWord } from "../printable.ts";

/** Each language has a folder in the example, with its programs. The manifests are shared. */
const languages = ["typescript", "python"] as const;

interface Starter {
  readonly language: (typeof languages)[number];
  readonly ownCommand: string;
}

export function initCommand(program: Command, { host, onDone }: CommandContext): void {
  const language = new Option("--language <language>", "the language of the programs");
  program
    .command("init")
    .description("Create a folder with a first Demand, a producer and a worker.")
    .argument("<folder>", "the new folder. It may exist if it has only hidden files")
    .addOption(language.choices(languages).default("typescript"))
    .action(async (folder: string, options: Pick<Starter, "language">) => {
      const code = await reportingErrors(async () => {
        const starter = { ...options, ownCommand: host.ownCommand };
        writeFirstDemand(folder, starter);
        process.stdout.write(nextSteps(folder, starter));
        return exitCode.done;
      });
      onDone(code);
    });
}

/**
 * Node treats .ts files as modules only if the nearest package.json says so. This file is not
 * written inside a checkout of this package: the package's own file applies there, and a second one
 * would prevent programs from resolving "spillway".
 */
const packageFile = `${JSON.stringify({ private: true, type: "module" }, undefined, 2)}\n`;

function isInside(outer: string, folder: string): boolean {
  return !relative(outer, realpathSync(folder)).startsWith("..");
}

/** @throws {InputError} when the folder is not empty, or cannot be written. */
function writeFirstDemand(folder: string, { language, ownCommand }: Starter): void {
  const packageFolder = dirname(findPackageJSON(import.meta.url) ?? "");
  const example = join(packageFolder, "examples/welcome-mails");
  try {
    mkdirSync(folder, { recursive: true });
    // A folder with only a new repository or a Python environment counts as empty.
    const [name] = readdirSync(folder).filter((it) => !it.startsWith("."));
    if (name !== undefined) {
      const remedy = `Write another name, for example: ${ownCommand} init first-demand`;
      throw new InputError("REFUSED", [`${folder} is not empty: it has ${name}. ${remedy}`]);
    }
    cpSync(join(example, language), folder, { recursive: true });
    for (const manifest of ["demand.yaml", "capability.yaml"]) {
      cpSync(join(example, manifest), join(folder, manifest));
    }
    if (language === "typescript" && !isInside(packageFolder, folder)) {
      writeFileSync(join(folder, "package.json"), packageFile);
    }
  } catch (error) {
    if (error instanceof InputError) throw error;
    const problem = `${folder} cannot be written: ${errorMessage(error)}. Write the name of another folder.`;
    throw new InputError("REFUSED", [problem], { cause: error });
  }
}

function nextSteps(folder: string, { language, ownCommand }: Starter): string {
  const missing = missingLibrary(folder, language);
  return [
    `${folder} has a first Demand, with a producer and a worker.`,
    ...(missing === undefined
      ? []
      : [`They need ${missing}. The tutorial says how to install it.`]),
    `Start them: ${ownCommand} up --watch ${shellWord(folder)}`,
    "",
  ].join("\n");
}

/** @returns what the programs lack. It names no command, since no registry has the libraries. */
function missingLibrary(folder: string, language: Starter["language"]): string | undefined {
  if (language === "python") {
    const environment = join(folder, ".venv");
    return existsSync(environment) ? undefined : `spillway-client in ${environment}`;
  }
  try {
    createRequire(join(resolve(folder), "worker.ts")).resolve("spillway");
    return undefined;
  } catch {
    return "the library spillway";
  }
}
