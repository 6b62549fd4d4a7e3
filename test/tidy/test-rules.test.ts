import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { nightlyParts } from "../ci/parts.ts";
import { timeLimitFindings, unitTestFindings, withHelpers } from "./test-rules.ts";
import { asLines, readFiles, top } from "./tree.ts";

/** Benchmarks measure time, and support.test.ts tests the deadline of `eventually`. */
const checked = /^test\/(?!bench\/|integration\/support\.test\.ts).*\.ts$/;

test("no test compares real elapsed time with a limit", () => {
  expect(asLines(readFiles(checked).flatMap(timeLimitFindings))).toEqual([]);
});

test.each([
  ["expect(performance.now() - startMs).toBeLessThan(500);", 1],
  ["expect.soft(Math.abs(Date.now() - atMs)).toBeLessThanOrEqual(limitMs);", 1],
  ["await eventually(isDone, { timeoutMs: 5_000 });", 1],
  ["await vi.waitFor(check);", 1],
  ["expect(performance.now() - startMs).toBeGreaterThan(500);", 0],
  ["expect(atMs).toBeLessThanOrEqual(Date.now());", 0],
  ["expect(clock.nowMs() - startMs).toBeLessThan(500);", 0],
  ["await eventually(() => call({ timeoutMs: 5 }), { timeoutMs: 180_000 });", 0],
])("`%s` has %i time limits", (text, count) => {
  expect(timeLimitFindings({ path: "test/snippet.test.ts", text })).toHaveLength(count);
});

const files = new Map(readFiles(/^test\/.*\.ts$/).map((file) => [file.path, file]));
const testsIn = (folders: RegExp) =>
  [...files.values()].filter(({ path }) => folders.test(path) && path.endsWith(".test.ts"));

test("unit tests and simulations start no process, never wait in real time, and are never skipped", () => {
  const tests = testsIn(/^test\/(unit|sim)\//);
  expect(tests.length).toBeGreaterThan(300);
  expect(asLines(tests.flatMap((it) => unitTestFindings(withHelpers(it, files))))).toEqual([]);
});

test.each([
  ['import { spawn } from "node:child_process";', 1],
  ['import { setTimeout as delay } from "node:timers/promises";', 1],
  ['import { eventually } from "../support/eventually.ts";', 1],
  ['import { compileProto } from "../support/compile-proto.ts";', 1],
  ["await new Promise((resolve) => setTimeout(resolve, 5));", 1],
  ['test.skipIf(!isRoot())("mounts", mount);', 1],
  ['import type { EventuallyOptions } from "../support/eventually.ts";', 0],
  ["time.setTimeout(fire, 5);", 0],
])("`%s` breaks %i rules of unit tests", (text, count) => {
  const file = { path: "test/unit/snippet.test.ts", text };
  expect(unitTestFindings(withHelpers(file, files))).toHaveLength(count);
});

test("every test file is in a folder that a script runs", () => {
  const projects =
    "unit sim conformance scenarios story tidy component integration relief nightly/[a-z]+";
  const ownConfigs = "chart cluster frameworks pods/[a-z-]+";
  const run = new RegExp(`^test/(${`${projects} ${ownConfigs}`.replaceAll(" ", "|")})/`);
  const others = testsIn(/^test\//).filter(({ path }) => !run.test(path));
  expect(others.map(({ path }) => path)).toEqual([
    "test/linearizability/porcupine.test.ts",
    "test/pods/audit.test.ts",
  ]);
});

test("CI calls npm test, and runs every project of vitest.config.ts but the nightly one once", () => {
  const scripts: Readonly<Record<string, string>> = manifest.scripts;
  const steps = readFileSync(join(top, ".ci/run"), "utf8").match(/(?<=--step ").+(?=")/g) ?? [];
  expect(steps).toContain("npm test");
  const commands = steps.map((step) => scripts[step.replace(/^npm (run )?/, "")] ?? step);
  const run = commands.flatMap((it) => it.match(/(?<=--project )\w+/g) ?? []);
  const config = readFileSync(join(top, "vitest.config.ts"), "utf8");
  const projects = config.match(/(?<=project\(")\w+/g) ?? [];
  expect(projects.filter((it) => !run.includes(it))).toEqual(["nightly"]);
  expect(run).toEqual([...new Set(run)]);
});

test("every folder of nightly files and of pod tests is run by a nightly part", () => {
  const commands = Object.values(nightlyParts).flat().join("\n");
  const folders = testsIn(/^test\/(nightly|pods)\/.+\//).map(({ path }) => `${dirname(path)}/`);
  expect(folders.filter((folder) => !commands.includes(folder))).toEqual([]);
});
