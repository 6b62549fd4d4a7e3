/** Applications that install the packed library and real tools from the registry. */
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { afterAll, beforeAll, expect } from "vitest";
import { writeFiles } from "../../support/mail-queue.ts";
import { packedArchive } from "../../support/packed-package.ts";
import { runIn } from "../../support/page-reader.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const frameworksPage = "docs/clients/frameworks.md";

/** @returns the file of this name that a page shows. */
export function fileOf(path: string, name: string): string {
  const page = readFileSync(join(top, path), "utf8");
  const lines = page.split("\n");
  const block = blocksOf(page).find(({ line }) => lines[line - 3]?.endsWith(`\`${name}\`:`));
  expect(block, `${path} has ${name}`).toBeDefined();
  return block?.text ?? "";
}

/** @returns the files of docs/clients/frameworks.md that have these names. */
export function filesOfPage(...names: string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, fileOf(frameworksPage, name)]));
}

/** @returns the command of a page that begins with these words. */
export function commandOfPage(start: string, path = frameworksPage): string {
  const blocks = blocksOf(readFileSync(join(top, path), "utf8"));
  return blocks.find(({ text }) => text.startsWith(start))?.text ?? "false";
}

/** A folder with installed packages. */
export interface Application {
  readonly folder: string;
  /** @returns both outputs of shell commands, which must succeed and end by themselves. */
  readonly run: (commands: string, variables?: NodeJS.ProcessEnv) => Promise<string>;
}

/** @param packages are installed with the library before the tests of a file. */
export function application(
  packages: readonly string[],
  files: Record<string, string>,
): Application {
  const folder = mkdtempSync(join(tmpdir(), "sw-stack-"));
  const paths = [join(folder, "node_modules/.bin"), dirname(process.execPath), process.env["PATH"]];
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(VITEST|NODE_ENV$|npm_(?!config_registry))/.test(name),
  );
  const run: Application["run"] = (commands, variables) => {
    const env = { ...Object.fromEntries(inherited), PATH: paths.join(delimiter), ...variables };
    const options = { cwd: folder, env: { ...env, NO_COLOR: "1" }, detached: true };
    const start = (script: string) => spawn("sh", ["-ec", `exec 2>&1; ${script}`], options);
    return runIn({ folder, start }, commands);
  };
  beforeAll(async () => {
    writeFiles(folder, { "package.json": "{}", ...files });
    await run(`npm install --no-audit ${packedArchive("spillway")} ${packages.join(" ")}`);
  }, 600_000);
  afterAll(() => rmSync(folder, { recursive: true }));
  return { folder, run };
}

/** @returns the text of the response to a mail for Ann. */
export async function postMail(url: string): Promise<string> {
  const response = await fetch(`${url}/mails`, { method: "POST", body: '{"to":"ann"}' });
  return response.text();
}
