/**
 * The steps of `.ci/run`, which has installed what they need: `node test/ci/main.ts SECONDS`, the
 * time that installing took. Every step runs, whatever the ones before it found.
 *
 * By default the tests that find the most faults per minute; with CI_FULL=1 all of them.
 */
import { clusterPrograms } from "../cluster/programs-folder.ts";
import { runReport, type StepResult } from "./run-report.ts";
import { runStep } from "./run-step.ts";

const isFull = process.env["CI_FULL"] === "1";

const steps = [
  "node_modules/.bin/node test/pods/programs.ts",
  "npm test",
  "npm run test:python",
  "npm run test:frameworks",
  "npm run sim -- sessions --seeds 300",
  "npm run test:porcupine",
  `npm run torture -- linearizability --histories ${isFull ? 100 : 12}`,
  "npm run test:cluster",
  // What the chart renders needs no API server.
  isFull ? "npm run test:chart" : "npm run test:chart -- --project rendered",
  isFull ? "npm run test:pods" : "npm run test:pods -- story",
];

const moreSteps = [
  // Writers of a session table are killed while they write; then with process ids of their own.
  "npm run torture -- table --kills 300",
  "npm run torture -- table --kills 40 --own-pids",
  "npm run torture -- sessions --sessions 20000 --kills 8",
  "npm run torture -- streams --kills 40",
  "npm run torture -- operations",
  // This only checks that the benchmarks run. Their speed on a shared machine means little.
  ..."table transport sidecar work control operator pods sessions redis console"
    .split(" ")
    .map((name) => `npm run bench -- ${name} --size small`),
];

/**
 * CI ends the default run after 90 minutes, and then nothing says which test hung. A person starts
 * the full run, which takes two hours on a slow machine, so its limit only ends a step that hangs.
 */
const runLimitMs = (isFull ? 240 : 85) * 60_000;

const env = {
  ...process.env,
  CI: "true",
  KUBEBUILDER_ASSETS: clusterPrograms,
  PATH: `${clusterPrograms}:${process.env["PATH"] ?? ""}`,
};

const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.on(signal, () => interrupt.abort());
}

const installedMs = Number(process.argv[2] ?? 0) * 1_000;
const results: StepResult[] = [{ command: "installing packages", tookMs: installedMs }];
for (const command of isFull ? [...steps, ...moreSteps] : steps) {
  if (interrupt.signal.aborted) break;
  const usedMs = results.reduce((sum, { tookMs }) => sum + tookMs, 0);
  process.stdout.write(`\n=== ${command}\n`);
  const { signal } = interrupt;
  results.push(await runStep(command, { limitMs: runLimitMs - usedMs, signal, env }));
}
const { lines, hasFailed } = runReport(results);
process.stdout.write(`\n${lines.join("\n")}\n`);
process.exitCode = hasFailed ? 1 : 0;
