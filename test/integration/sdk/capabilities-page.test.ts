import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { repository } from "../../support/running-folder.ts";
import { blocksOf } from "../../tidy/page-rules.ts";

test("the example of spillway/capabilities prints the output in its comments", () => {
  const blocks = blocksOf(readFileSync(join(repository, "docs/reference/negotiation.md"), "utf8"));
  const program = blocks.find(({ text }) => text.includes("spillway/capabilities"))?.text ?? "";
  const shown = [...program.matchAll(/^console\.log.* \/\/ (.+)$/gm)].map(([, text]) => text);
  const args = ["--input-type=module-typescript", "--eval", program];
  const output = execFileSync(process.execPath, args, { cwd: repository, encoding: "utf8" });
  expect(output.trim().split("\n")).toEqual(shown);
});
