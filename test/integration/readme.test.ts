/** The packed package: the README's programs run with it as they stand there. */
import { execFile } from "node:child_process";
import { globSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { usersFolder } from "../support/packed-package.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";

const run = promisify(execFile);
const cwd = usersFolder();
const page = readFileSync(join(top, "README.md"), "utf8");
const programs = blocksOf(page).filter(({ language }) => language === "ts");
/** What each prints: "It prints `a`, then `b`." */
const said = [...page.matchAll(/It prints (`[^`]+`(?:, then `[^`]+`)*)/g)].map(([, text = ""]) =>
  text.slice(1, -1).split("`, then `"),
);

test.each(programs.map(({ text }, index) => [index + 1, text, said[index]] as const))(
  "program %d in the README prints the documented output",
  async (_, program, lines) => {
    onTestFinished(() => {
      // The table of sessions stays for others.
      for (const file of globSync("/dev/shm/readme-sessions.*")) rmSync(file);
    });
    expect(program.split("\n").length, "a reader takes in ten lines").toBeLessThanOrEqual(11);
    const args = ["--input-type=module-typescript", "--eval", program];
    const { stdout } = await run(process.execPath, args, { cwd });
    expect(stdout.trim().split("\n")).toEqual(lines);
  },
);
