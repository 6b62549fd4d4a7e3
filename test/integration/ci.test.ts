/** Tests how `.ci/run` reports failures, and that a hung step cannot block it. */
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { processesOf } from "../support/up-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { runReport } from "../ci/run-report.ts";
import { runStep } from "../ci/run-step.ts";
import { rerunCommand } from "../ci/suite-record.ts";

const failure = {
  title: "a.test.ts: adds",
  message: "expected 1 to be 2",
  command: "npm test -- a",
};

test("the report lists each failure with its command, and ends with the totals", () => {
  const record = { passed: 5, skipped: [], files: [], failures: [failure], unfinished: [] };
  const { lines } = runReport([
    { command: "npm test", tookMs: 2_000, failure: "ended with 1", record },
    { command: "npm run test:cluster", tookMs: 9_000, record: { ...record, failures: [] } },
  ]);
  expect(lines.slice(-2)).toEqual([
    "FAILED a.test.ts: adds\n    expected 1 to be 2\n  Run it again: npm test -- a",
    "10 passed, 1 failed, 0 skipped",
  ]);
});

test("steps and files are listed, the slowest first", () => {
  const files = [
    { path: "quick.test.ts", tookMs: 100 },
    { path: "slow.test.ts", tookMs: 61_000 },
  ];
  const record = { passed: 2, skipped: [], files, failures: [], unfinished: [] };
  const { lines } = runReport([
    { command: "npm ci", tookMs: 1_000 },
    { command: "npm test", tookMs: 62_000, record },
  ]);
  const listed = lines.filter((line) => / s {2}/.test(line)).map((line) => line.trim());
  expect(listed).toEqual([
    "62.0 s  npm test",
    "1.0 s  npm ci",
    "61.0 s  slow.test.ts",
    "0.1 s  quick.test.ts",
  ]);
});

test("a step that fails without a failed test counts as a failure", () => {
  const { lines } = runReport([{ command: "npm run torture", tookMs: 1, failure: "ended with 7" }]);
  expect(lines.at(-1)).toBe("0 passed, 1 failed, 0 skipped");
  expect(lines.at(-2)).toContain("FAILED npm run torture\n    ended with 7");
});

test("the rerun command of a failed test is escaped for the shell and for a regex", () => {
  expect(rerunCommand("test", "test/unit/a.test.ts", "a > it's (1 of 2)")).toBe(
    "npm test -- test/unit/a.test.ts -t '^a > it.s \\(1 of 2\\)$'",
  );
  // Tests on a cluster build on each other: the file runs whole.
  expect(rerunCommand("test:pods", "test/pods/install/story.test.ts", "an upload")).toBe(
    "npm run test:pods -- test/pods/install/story.test.ts",
  );
});

test("a suite that hangs counts as one more failure, which names the unfinished files", () => {
  const record = {
    passed: 3,
    skipped: [],
    files: [],
    failures: [failure],
    unfinished: ["b.test.ts"],
  };
  const { lines } = runReport([{ command: "npm test", tookMs: 1, failure: "ended", record }]);
  expect(lines.at(-1)).toBe("3 passed, 2 failed, 0 skipped");
  expect(lines.at(-2)).toContain("b.test.ts");
});

test("skipped tests are reported by name as a failure, even if their suite passed", () => {
  const skipped = ["a.test.ts: adds", "b.test.ts: removes"];
  const record = { passed: 3, skipped, files: [], failures: [], unfinished: [] };
  const { lines, hasFailed } = runReport([{ command: "npm test", tookMs: 1, record }]);
  expect([hasFailed, lines.at(-1)]).toEqual([true, "3 passed, 1 failed, 2 skipped"]);
  for (const title of skipped) expect(lines.at(-2)).toContain(title);
});

const { PATH } = process.env;

test("a step that hangs is killed with all its child processes", async () => {
  const folder = temporaryFolder();
  const env = { PATH, FOLDER: `${folder}/` };
  // One of them does not listen, and the step itself ends well.
  const command = `(trap "" TERM; sleep 300; sleep 300) & trap "exit 0" TERM; sleep 300 & wait`;
  const result = await runStep(command, { limitMs: 500, env });
  expect(result.failure).toContain("no more time");
  await eventually(() => processesOf(folder).length === 0);
});

test("a step with a non-zero exit code fails and reports its last error output", async () => {
  const options = { limitMs: 60_000, env: { PATH } };
  const failed = await runStep("echo no cluster >&2; exit 3", options);
  expect(failed.failure).toBe("ended with 3\nno cluster");
  expect((await runStep("true", options)).failure).toBeUndefined();
});

test("a step does not start if no time is left", async () => {
  const { failure, tookMs } = await runStep("exit 0", { limitMs: 0, env: { PATH } });
  expect([tookMs, failure]).toEqual([0, "not run: the run has no more time"]);
});
