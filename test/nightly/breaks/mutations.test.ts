import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { brokenSource } from "../../sim/breaks/install-break.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { type Mutation, mutations } from "./mutations.ts";

const vitest = join(import.meta.dirname, "../../../node_modules/vitest/vitest.mjs");
const config = join(import.meta.dirname, "mutations.config.ts");

interface Report {
  readonly success: boolean;
  readonly testResults: { assertionResults: { failureMessages: string[] }[] }[];
}

/** Python finds a damaged copy of the client before the checkout's. */
function pythonVariables(mutation?: Mutation) {
  if (mutation?.file.endsWith(".py") !== true) return {};
  const copy = temporaryFolder();
  const sources = "clients/python/src";
  cpSync(join(import.meta.dirname, "../../..", sources), join(copy, sources), { recursive: true });
  writeFileSync(join(copy, mutation.file), brokenSource(mutation));
  return { PYTHONPATH: join(copy, sources) };
}

function runFile(file: string, mutation?: Mutation) {
  const outputFile = join(temporaryFolder(), "report.json");
  const args = ["run", file, `--config=${config}`, "--reporter=json", `--outputFile=${outputFile}`];
  if (mutation?.tests !== undefined) args.push("-t", mutation.tests);
  const env = { ...process.env, ...pythonVariables(mutation), MUTATION: mutation?.name };
  spawnSync(process.execPath, [vitest, ...args], { env, timeout: 120_000 });
  const { success, testResults } = JSON.parse(readFileSync(outputFile, "utf8")) as Report;
  const tests = testResults.flatMap((it) => it.assertionResults);
  return { success, failures: tests.flatMap((it) => it.failureMessages) };
}

test.each([...new Set(mutations.map((it) => it.checker))])("%s passes unmutated", (file) => {
  expect(runFile(file)).toEqual({ success: true, failures: [] });
});

test.each(mutations)("an assertion fails with the mutation $name", (mutation) => {
  expect(() => brokenSource(mutation)).not.toThrow();
  const { failures } = runFile(mutation.checker, mutation);
  expect(failures).toContainEqual(expect.stringContaining("AssertionError"));
});
