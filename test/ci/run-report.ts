/** The last lines of `.ci/run`: what took longest, each failure, and the line that CI reads. */
import { type Failure, failureText, type SuiteRecord } from "./suite-record.ts";

/** How a step of the run ended. */
export interface StepResult {
  /** What a person types to run it alone. */
  readonly command: string;
  readonly tookMs: number;
  /** Why it failed; undefined when it did not. */
  readonly failure?: string;
  /** Of a suite that began. */
  readonly record?: SuiteRecord;
}

/** What is printed, and whether the run was good. */
export interface RunReport {
  /** The last one is `N passed, N failed, N skipped`. */
  readonly lines: readonly string[];
  readonly hasFailed: boolean;
}

/** Files that are listed. */
const slowestFiles = 30;

/** Every test must run here, so that a skipped one is a failure. */
export function runReport(steps: readonly StepResult[]): RunReport {
  const records = steps.flatMap(({ record }) => record ?? []);
  const failures = steps.flatMap(failuresOf);
  const sum = (count: (record: SuiteRecord) => number) =>
    records.reduce((total, record) => total + count(record), 0);
  const skipped = sum((it) => it.skipped.length);
  const files = records.flatMap((it) => it.files);
  const lines = [
    "Steps, the slowest first:",
    ...slowest(steps.map(({ command, tookMs }) => [command, tookMs])),
    `The slowest ${slowestFiles} test files, with their hooks and imports:`,
    ...slowest(files.map(({ path, tookMs }) => [path, tookMs])).slice(0, slowestFiles),
    ...failures.map(failureText),
    `${sum((it) => it.passed)} passed, ${failures.length} failed, ${skipped} skipped`,
  ];
  return { lines, hasFailed: failures.length > 0 };
}

/** The failed tests of a step; the step itself where none of its tests says why it failed. */
function failuresOf({ command, failure, record }: StepResult): readonly Failure[] {
  const failures = record?.failures ?? [];
  const unfinished = record?.unfinished ?? [];
  if (unfinished.length > 0) {
    const message = `${failure ?? "It ended"}\nThese files had not ended: ${unfinished.join(", ")}`;
    return [...failures, { title: command, message, command }];
  }
  if (failures.length > 0) return failures;
  if (failure !== undefined) return [{ title: command, message: failure, command }];
  const { skipped = [] } = record ?? {};
  if (skipped.length === 0) return [];
  const message = ["Every test must run in CI, but these were skipped:", ...skipped].join("\n");
  return [{ title: command, message, command }];
}

function slowest(times: readonly (readonly [string, number])[]): string[] {
  return times
    .toSorted(([, a], [, b]) => b - a)
    .map(([name, tookMs]) => `${(tookMs / 1_000).toFixed(1).padStart(8)} s  ${name}`);
}
