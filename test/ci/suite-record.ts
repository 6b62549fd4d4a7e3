/** The record of a test run for the final report: counts, durations of files, and failures. */

/** One run of a suite, such as `npm run test:cluster`, or the part of it that ended. */
export interface SuiteRecord {
  readonly passed: number;
  /** Each with its file. */
  readonly skipped: readonly string[];
  readonly files: readonly FileTime[];
  readonly failures: readonly Failure[];
  /** Files that had begun and not ended: one of them may hang. */
  readonly unfinished: readonly string[];
}

/** How long a file took, with its hooks and imports. */
export interface FileTime {
  /** From the top of the repository. */
  readonly path: string;
  readonly tookMs: number;
}

/** A failed test, a file that did not load, or a step that failed. */
export interface Failure {
  readonly title: string;
  readonly message: string;
  /** Runs it again, and nothing else. */
  readonly command: string;
}

/** Lines of a failure's message that are printed. */
const messageLines = 16;

/** @returns a paragraph for a failure, with the command that runs it again. */
export function failureText({ title, message, command }: Failure): string {
  const lines = message.split("\n").filter((line) => line.trim() !== "");
  const body = lines.slice(0, messageLines).map((line) => `    ${line.trimEnd()}`);
  return [`FAILED ${title}`, ...body, `  Run it again: ${command}`].join("\n");
}

/** Suites whose tests need what the tests before them in the file have done. */
const orderedSuites = /^test\/(cluster|chart|pods)\//;

/**
 * @param script npm's name of what runs, such as `test:cluster`; undefined: npm did not start it.
 * @param path file of the test, from the top.
 * @param testName full name of the test; undefined for the whole file.
 * @returns a shell command that runs this test, or its file where tests build on each other.
 */
export function rerunCommand(script: string | undefined, path: string, testName?: string): string {
  const command = `${suiteCommand(script)} ${path}`;
  if (testName === undefined || orderedSuites.test(path)) return command;
  const pattern = testName.replace(/[.*+?^${}()|[\]\\]/g, "\\$&").replaceAll("'", ".");
  return `${command} -t '^${pattern}$'`;
}

function suiteCommand(script: string | undefined): string {
  const seed = process.env["SEED"] === undefined ? "" : `SEED=${process.env["SEED"]} `;
  if (script === "test") return `${seed}npm test --`;
  return seed + (script?.startsWith("test:") === true ? `npm run ${script} --` : "npx vitest run");
}
