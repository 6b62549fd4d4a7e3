/** Rules that keep tests from failing on a slow machine. */
import { dirname, join } from "node:path";
import ts from "typescript";
import { hangsAfterMs } from "../support/eventually.ts";
import { lineOf, syntaxOf, walk } from "./source-rules.ts";
import type { Finding, SourceFile } from "./tree.ts";

const realClock = /\b(performance\.now|Date\.now|process\.hrtime(\.bigint)?)\(/;
const upperBound = /^toBe(LessThan|LessThanOrEqual|CloseTo)$/;

/**
 * Finds upper bounds on a reading of a real clock, and waits that give up before `eventually` does.
 * A lower bound is allowed, because load cannot break it. A reading that passes through a variable
 * is not found.
 */
export function timeLimitFindings(file: SourceFile): Finding[] {
  const findings: Finding[] = [];
  walk(syntaxOf(file), (node) => {
    if (!ts.isCallExpression(node)) return;
    const place = { path: file.path, line: lineOf(node) };
    if (boundsRealTime(node)) {
      const remedy = "use a fake clock, assert an order or a count, or write a benchmark";
      findings.push({ ...place, message: "time limit: an upper bound on real time", remedy });
    } else if (isShortWait(node)) {
      const remedy = "use `eventually` with its default deadline";
      findings.push({ ...place, message: "time limit: a wait with a short deadline", remedy });
    }
  });
  return findings;
}

function boundsRealTime({ expression: matcher }: ts.CallExpression): boolean {
  if (!ts.isPropertyAccessExpression(matcher) || !upperBound.test(matcher.name.text)) return false;
  return realClock.test(matcher.expression.getText());
}

function isShortWait(call: ts.CallExpression): boolean {
  const callee = call.expression.getText();
  // These give up after a second by default.
  if (["vi.waitFor", "vi.waitUntil", "expect.poll"].includes(callee)) return true;
  if (callee !== "eventually") return false;
  const timeout = /\btimeoutMs: ([\d_]+)\s*[,}]/.exec(call.arguments[1]?.getText() ?? "")?.[1];
  return timeout !== undefined && Number(timeout.replaceAll("_", "")) < hangsAfterMs;
}

/**
 * Returns a test file and the files of test/ that it imports, also indirectly.
 * @param files all files of test/, by path.
 */
export function withHelpers(
  file: SourceFile,
  files: ReadonlyMap<string, SourceFile>,
): SourceFile[] {
  const found = new Set([file]);
  for (const importer of found) {
    for (const name of importsOf(importer)) {
      const helper = files.get(join(dirname(importer.path), name));
      if (helper !== undefined) found.add(helper);
    }
  }
  return [...found];
}

function importsOf(file: SourceFile): string[] {
  return syntaxOf(file)
    .statements.filter(ts.isImportDeclaration)
    .filter(({ importClause }) => importClause?.phaseModifier !== ts.SyntaxKind.TypeKeyword)
    .map(({ moduleSpecifier }) => moduleSpecifier.getText().slice(1, -1));
}

const notInUnitTests: readonly (readonly [RegExp, string])[] = [
  [/from "node:(child_process|cluster|worker_threads)"/, "starts a process or a thread"],
  [/(?<![.\w])(setTimeout|setInterval)\(|\bset(Timeout|Interval) as /, "waits in real time"],
  [/\b(Atomics\.wait|AbortSignal\.timeout)\(/, "waits in real time"],
  [/\b(test|it|describe)\.(skip|skipIf|runIf)\b|\bskipUnless\(/, "may skip a test"],
];

/** Finds child processes, real waits and skips in the files that `withHelpers` returns. */
export function unitTestFindings([test, ...helpers]: readonly SourceFile[]): Finding[] {
  if (test === undefined) return [];
  const remedy = "use a fake (test/support/fake-time.ts), or move the test to test/component";
  return [test, ...helpers].flatMap(({ path, text }) =>
    notInUnitTests
      .filter(([pattern]) => pattern.test(text))
      .map(([, what]) => ({ path: test.path, message: `unit test: ${path} ${what}`, remedy })),
  );
}
