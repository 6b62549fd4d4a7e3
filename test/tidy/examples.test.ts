/** The examples in the docstrings of the TypeScript SDK compile against the built package. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runTool } from "./run-tool.ts";
import { readFiles, top } from "./tree.ts";
import { writeTree } from "./write-tree.ts";

const imported =
  `AddManyError Capability Demand JobError RejectError StepError RetryableError SdkError
  SessionCacheManager WorkerError`.split(/\s+/);

/** An example may use these names without declaring them. */
const given = `
import type * as spillway from "spillway";
declare global {
  ${imported.map((name) => `const ${name}: typeof spillway.${name};`).join("\n")}
  type Kinds<Functions> = spillway.Kinds<Functions>;
  type Mail = { to: string };
  type Photo = { id: string };
  type Size = { width: number };
  const mails: spillway.Demand<Mail, string>;
  const sessions: spillway.SessionCacheManager;
  const client: import("pg").PoolClient;
  const id: string, to: string, secret: string;
  function send(mail: Mail): Promise<string>;
  function record(receipt: string): Promise<void>;
  function importPage(page: number): Promise<void>;
}`;

const tsconfig = JSON.stringify({
  extends: join(top, "tsconfig.json"),
  // Without an outDir, the compiler reads the package's declarations and not all its sources.
  compilerOptions: { noUnusedLocals: false, outDir: null },
  include: ["*.ts"],
});

test("every example in a docstring of the SDK compiles", async () => {
  const examples = readFiles(/^clients\/typescript\/.*\.ts$/).flatMap(({ path, text }) =>
    [...text.matchAll(/@example\n([^]*?)\*\//g)].map(({ 1: code = "", index }) => {
      const line = text.slice(0, index).split("\n").length;
      return [`${basename(path, ".ts")}-line-${line}.ts`, code.replaceAll(/^ *\*/gm, "")] as const;
    }),
  );
  expect(examples.length).toBeGreaterThan(20);
  // Only a file below the repository finds the package by its name.
  mkdirSync(join(top, "tmp"), { recursive: true });
  const folder = mkdtempSync(join(top, "tmp/examples-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = { ...Object.fromEntries(examples), "given.ts": given, "tsconfig.json": tsconfig };
  writeTree(folder, files, []);
  const { output, exitCode } = await runTool("node_modules/@typescript/native/bin/tsc", [], folder);
  expect(exitCode, output).toBe(0);
});
