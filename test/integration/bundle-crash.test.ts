import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { expect, test } from "vitest";
import { compactOutput } from "../../rolldown.config.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("a bundled program that crashes prints its error and stack, and not its source", async () => {
  const dir = temporaryFolder();
  const input = join(dir, "source.js");
  const crash = "setImmediate(function crash() { throw new Error('broken'); });";
  writeFileSync(input, `globalThis.padding = "${"x".repeat(500_000)}";\n${crash}`);
  await build({ input, output: { ...compactOutput, dir, entryFileNames: "main.mjs" } });
  const { status, stderr } = spawnSync(process.execPath, [join(dir, "main.mjs")]);
  expect(status).toBe(1);
  expect(stderr.toString()).toMatch(/^Error: broken\n +at .*crash/);
});
