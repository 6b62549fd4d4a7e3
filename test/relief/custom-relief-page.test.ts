/** The programs of docs/sessions/custom-relief.md run unchanged. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { installPacked } from "../support/packed-package.ts";
import { repository } from "../support/running-folder.ts";
import { StandaloneNodes } from "../support/standalone-nodes.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { blocksOf } from "../tidy/page-rules.ts";

const blocks = blocksOf(readFileSync(join(repository, "docs/sessions/custom-relief.md"), "utf8"));

function run(cwd: string, ...args: string[]): string {
  return execFileSync(process.execPath, args, { cwd, encoding: "utf8" });
}

test("the SQLite store passes the contract suite under node:test", () => {
  const folder = temporaryFolder();
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(repository, join(folder, "node_modules/spillway"));
  for (const { text } of blocks) {
    const name = /^\/\/ (\S+\.ts)\n/.exec(text)?.[1];
    if (name !== undefined) writeFileSync(join(folder, name), text);
  }
  const report = run(folder, "--test", "--test-reporter=tap", "sqlite-store.test.ts");
  expect(report).toMatch(/^# pass \d\d\n# fail 0$/m);
});

test("without the command's package, a relief node asks for buf if it needs it", async () => {
  const nodes = await StandaloneNodes.create();
  rmSync(nodes.path("node_modules"), { recursive: true });
  installPacked(nodes.folder, [], ["spillway"]);
  for (const name of ["demand.yaml", "thumbnail.proto"]) {
    cpSync(join(repository, "examples/thumbnails", name), nodes.path(name));
  }
  writeFileSync(
    nodes.path("audit.cjs"),
    blocks.find(({ language }) => language === "js")?.text ?? "",
  );
  const { exited, output } = nodes.spawn("audit.cjs", "r1.yaml");
  expect(await exited).toBe(1);
  expect(output()).toContain("npm install @bufbuild/buf");
});

test("spillway/relief can be required", () => {
  const program = 'console.log(typeof require("spillway/relief").storeContract)';
  expect(run(repository, "--input-type=commonjs", "--eval", program)).toBe("function\n");
});
