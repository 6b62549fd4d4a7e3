/**
 * Runs each `--step`, and the steps of the nightly parts that its arguments name. Every step
 * runs, whatever the ones before it found.
 */
import { parseArgs } from "node:util";
import { clusterPrograms } from "../cluster/programs-folder.ts";
import { nightlyParts } from "./parts.ts";
import { runReport, type StepResult } from "./run-report.ts";
import { runStep } from "./run-step.ts";

const { values, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: {
    "installed-seconds": { type: "string", default: "0" },
    step: { type: "string", multiple: true, default: [] },
  },
});

function stepsOf(part: string): readonly string[] {
  if (Object.hasOwn(nightlyParts, part)) return nightlyParts[part] ?? [];
  const known = Object.keys(nightlyParts).join(", ");
  process.stderr.write(`there is no nightly part "${part}". The parts are ${known}\n`);
  process.exit(2);
}

const steps = new Set([...values.step, ...parts.flatMap(stepsOf)]);

/** CI ends a run after 90 minutes, and then nothing says which test hung. */
const runLimitMs = 85 * 60_000 * Math.max(1, parts.length);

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

const installedMs = Number(values["installed-seconds"]) * 1_000;
const results: StepResult[] = [{ command: "installing packages", tookMs: installedMs }];
for (const command of steps) {
  if (interrupt.signal.aborted) break;
  const usedMs = results.reduce((sum, { tookMs }) => sum + tookMs, 0);
  process.stdout.write(`\n=== ${command}\n`);
  const { signal } = interrupt;
  results.push(await runStep(command, { limitMs: runLimitMs - usedMs, signal, env }));
}
const { lines, hasFailed } = runReport(results);
process.stdout.write(`\n${lines.join("\n")}\n`);
process.exitCode = hasFailed ? 1 : 0;
