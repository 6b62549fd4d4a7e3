/**
 * Prints the failures at the end of a test run, each with a command to rerun it. The run's record
 * is written to the file that `.ci/run` names in SUITE_RECORD, even if the run hangs.
 */
import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { Reporter, SerializedError, TestCase, TestModule } from "vitest/node";
import { top } from "../tidy/tree.ts";
import { type Failure, failureText, rerunCommand, type SuiteRecord } from "./suite-record.ts";

/** npm's name of the script that runs. */
const script = process.env["npm_lifecycle_event"];

export class SuiteReporter implements Reporter {
  readonly #begun = new Set<TestModule>();
  readonly #ended: TestModule[] = [];

  onTestModuleStart(module: TestModule): void {
    this.#begun.add(module);
    this.#write([]);
  }

  onTestModuleEnd(module: TestModule): void {
    this.#begun.delete(module);
    this.#ended.push(module);
    this.#write([]);
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    this.#begun.clear();
    this.#ended.splice(0, this.#ended.length, ...modules);
    const texts = this.#write(errors).failures.map(failureText);
    if (texts.length > 0) process.stderr.write(`\n${texts.join("\n")}\n`);
  }

  #write(errors: readonly SerializedError[]): SuiteRecord {
    const record = { ...recordOf(this.#ended, errors), unfinished: [...this.#begun].map(pathOf) };
    const file = process.env["SUITE_RECORD"];
    if (file !== undefined) writeFileSync(file, JSON.stringify(record));
    return record;
  }
}

function recordOf(
  modules: readonly TestModule[],
  errors: readonly SerializedError[],
): Omit<SuiteRecord, "unfinished"> {
  const tests = modules.flatMap((it) => [...it.children.allTests()]);
  const inState = (state: string) => tests.filter((it) => it.result().state === state);
  const failures = [...modules.flatMap(failuresOf), ...errors.map(failureBetweenTests)];
  return {
    passed: inState("passed").length,
    skipped: inState("skipped").map((it) => `${pathOf(it.module)}: ${it.fullName}`),
    files: modules.map((it) => ({ path: pathOf(it), tookMs: tookMs(it) })),
    failures,
  };
}

function pathOf(module: TestModule): string {
  return relative(top, module.moduleId);
}

function tookMs(module: TestModule): number {
  const it = module.diagnostic();
  const importMs = it.environmentSetupDuration + it.prepareDuration + it.collectDuration;
  return Math.round(importMs + it.setupDuration + it.duration);
}

/** Failed tests; also a file that did not load, and hooks that failed for tests that never ran. */
function failuresOf(module: TestModule): Failure[] {
  const path = pathOf(module);
  const around = [module, ...module.children.allSuites()].flatMap((it) => it.errors());
  const tests = [...module.children.allTests("failed")];
  return [
    ...around.map((error) => ({
      title: path,
      message: messageOf(error),
      command: rerunCommand(script, path),
    })),
    ...tests.map((test) => failureOf(test, path)),
  ];
}

function failureOf(test: TestCase, path: string): Failure {
  return {
    title: `${path}: ${test.fullName}`,
    message: (test.result().errors ?? []).map(messageOf).join("\n"),
    command: rerunCommand(script, path, test.fullName),
  };
}

/** The message, and where two values differ. */
function messageOf({ message, diff }: SerializedError): string {
  return stripVTControlCharacters(`${message}\n${typeof diff === "string" ? diff : ""}`);
}

/** An error that no test caught: a promise that nobody waited for, a callback, a lost worker. */
function failureBetweenTests(error: SerializedError): Failure {
  const { VITEST_TEST_PATH: file, message, stack, cause } = error;
  const path = typeof file === "string" ? relative(top, file) : "";
  return {
    title: `${path === "" ? "the run" : path}: an error outside of its tests`,
    message: [stack ?? message, cause?.message ?? ""].join("\n"),
    command: rerunCommand(script, path).trimEnd(),
  };
}
