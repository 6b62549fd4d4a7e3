/** Rules that keep tests from failing on a slow machine. */
import ts from "typescript";
import { lineOf, syntaxOf, walk } from "./source-rules.ts";
import type { Finding, SourceFile } from "./tree.ts";

const realClock = /\b(performance\.now|Date\.now|process\.hrtime(\.bigint)?)\(/;
const upperBound = /^toBe(LessThan|LessThanOrEqual|CloseTo)$/;

/** The default deadline of `eventually`. */
const hangsAfterMs = 60_000;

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
