import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { brokenSource } from "../../sim/breaks/install-break.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { mutations } from "./mutations.ts";

const vitest = join(import.meta.dirname, "../../../node_modules/vitest/vitest.mjs");
const config = join(import.meta.dirname, "mutations.config.ts");

interface Report {
  readonly success: boolean;
  readonly testResults: { assertionResults: { failureMessages: string[] }[] }[];
}

function runUnitFile(file: string, mutation = "") {
  const outputFile = join(temporaryFolder(), "report.json");
  const args = ["run", file, `--config=${config}`, "--reporter=json", `--outputFile=${outputFile}`];
  const env = { ...process.env, MUTATION: mutation };
  spawnSync(process.execPath, [vitest, ...args], { env, timeout: 120_000 });
  const { success, testResults } = JSON.parse(readFileSync(outputFile, "utf8")) as Report;
  const tests = testResults.flatMap((it) => it.assertionResults);
  return { success, failures: tests.flatMap((it) => it.failureMessages) };
}

test.each([...new Set(mutations.map((it) => it.checker))])("%s passes unmutated", (file) => {
  expect(runUnitFile(file)).toEqual({ success: true, failures: [] });
});

test.each(mutations)("an assertion fails with the mutation $name", (mutation) => {
  expect(() => brokenSource(mutation)).not.toThrow();
  const { failures } = runUnitFile(mutation.checker, mutation.name);
  expect(failures).toContainEqual(expect.stringContaining("AssertionError"));
});
