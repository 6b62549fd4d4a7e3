/** The files and commands of docs/jobs/testing.md, with the packages as a user installs them. */
import { readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { usersFolder } from "../../support/packed-package.ts";
import { runIn, writePageFiles } from "../../support/page-files.ts";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const page = readFileSync(join(top, "docs/jobs/testing.md"), "utf8");
const commands = blocksOf(page)
  .filter(({ language }) => language === "sh")
  .map(({ text }) => text);
const folder = usersFolder(["vitest", ".bin/vitest"]);

beforeAll(() => writePageFiles(page, folder));

const run = (command: string, own?: NodeJS.ProcessEnv) => runIn(folder, command, own);

test("each command of the page has a test here", () => {
  expect(commands).toHaveLength(3);
});

test("the tests for node:test pass without a warning, and their process ends", async () => {
  const output = await run(String(commands[0]));
  expect(output).toMatch(/pass 3\b/);
  expect(output).not.toContain("Warning");
});

test("the test for Vitest passes, although the environment names a sidecar", async () => {
  const output = await run(String(commands[2]), { SPILLWAY_SOCKET: "/nowhere" });
  expect(output).toMatch(/Tests +1 passed/);
});

skipUnless(hasPython(), needsPython)("Python", () => {
  test("the tests pass with the fixture of the installed client", async () => {
    const PATH = [dirname(pythonPath()), process.env["PATH"]].join(delimiter);
    const own = { PATH, PYTHONPATH: join(folder, "site") };
    await run(`python -m pip install --no-deps --target site ${top}/clients/python`, own);
    expect(await run(String(commands[1]), own)).toContain("2 passed");
  });
});
