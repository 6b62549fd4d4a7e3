/** `spillway init FOLDER`: creates a starter folder from this package's example. */
import { cpSync, mkdirSync, readdirSync, realpathSync, writeFileSync } from "node:fs";
import { createRequire, findPackageJSON } from "node:module";
import { dirname, join, relative, resolve } from "node:path";
import type { Command } from "commander";
import { errorMessage } from "../../runtime/error-message.ts";
import type { CommandContext } from "./command-context.ts";
import { reportingErrors, exitCode } from "../exit-code.ts";
import { InputError } from "../input-error.ts";

export function initCommand(program: Command, { host, onDone }: CommandContext): void {
  program
    .command("init")
    .description("Create a folder with a first Demand, a producer and two workers.")
    .argument("<folder>", "the new folder. It may exist if it is empty")
    .action(async (folder: string) => {
      const code = await reportingErrors(async () => {
        const { ownCommand } = host;
        const packageFolder = dirname(findPackageJSON(import.meta.url) ?? "");
        writeFirstDemand(folder, { packageFolder, ownCommand });
        const tutorial = relative(process.cwd(), join(packageFolder, "docs/tutorial.md"));
        // Without "./", pip could take a path for the name of a package.
        const client = `./${relative(process.cwd(), join(packageFolder, "clients/python"))}`;
        process.stdout.write(nextSteps(folder, { ownCommand, tutorial, client }));
        return exitCode.done;
      });
      onDone(code);
    });
}

/**
 * Node treats .ts files as modules only if the nearest package.json says so. This file is not
 * written inside this package (`npx --no spillway` in a checkout): the package's own file applies there,
 * and a second one would prevent programs from resolving "spillway".
 */
const packageFile = `${JSON.stringify({ private: true, type: "module" }, undefined, 2)}\n`;

function isInside(outer: string, folder: string): boolean {
  return !relative(outer, realpathSync(folder)).startsWith("..");
}

/** @throws {InputError} when the folder is not empty, or cannot be written. */
function writeFirstDemand(
  folder: string,
  { packageFolder, ownCommand }: { readonly packageFolder: string; readonly ownCommand: string },
): void {
  try {
    mkdirSync(folder, { recursive: true });
    // A new repository counts as empty.
    const [name] = readdirSync(folder).filter((it) => it !== ".git");
    if (name !== undefined) {
      const remedy = `Write another name, for example: ${ownCommand} init first-demand`;
      throw new InputError("REFUSED", [`${folder} is not empty: it has ${name}. ${remedy}`]);
    }
    cpSync(join(packageFolder, "examples/welcome-mails"), folder, { recursive: true });
    if (!isInside(packageFolder, folder)) writeFileSync(join(folder, "package.json"), packageFile);
  } catch (error) {
    if (error instanceof InputError) throw error;
    const problem = `${folder} cannot be written: ${errorMessage(error)}. Write the name of another folder.`;
    throw new InputError("REFUSED", [problem], { cause: error });
  }
}

function nextSteps(
  folder: string,
  { ownCommand, tutorial, client }: Readonly<Record<"ownCommand" | "tutorial" | "client", string>>,
): string {
  const from = createRequire(join(resolve(folder), "worker.ts"));
  return [
    `${folder} has a first Demand, with a producer and two workers.`,
    ...(isInstalled("spillway", from)
      ? []
      : ["worker.ts needs spillway: install it there with npm first."]),
    "Install the Python client for producer.py, and start them:",
    "",
    `  python3 -m venv ${join(folder, ".venv")}`,
    `  ${join(folder, ".venv/bin/pip")} install ${client}`,
    `  ${ownCommand} up ${folder}`,
    "",
    `What each file does: ${tutorial}`,
    "",
  ].join("\n");
}

function isInstalled(name: string, from: NodeJS.Require): boolean {
  try {
    from.resolve(name);
    return true;
  } catch {
    return false;
  }
}
