import { type Problem, problem } from "./problem.ts";
import type { ReportedDemand } from "./sidecar-report.ts";

/** Names and tickets come from sidecars. Only safe ones go into a command that users paste. */
const shellSafe = /^\w[-\w.]{0,255}$/;

/**
 * Reports items that died recently. One bad input kills one item, and a bad release kills all.
 * @param queues The Demand's queues, one for each sidecar.
 * @param target The folder or namespace as a command argument: `demo`, `-n shop`.
 */
export function deadProblems(
  name: string,
  queues: readonly ReportedDemand[],
  target: string,
): Problem[] {
  const [last] = queues
    .flatMap(({ lastDead }) => lastDead ?? [])
    .sort((left, right) => left.ageSeconds - right.ageSeconds);
  const [dropped] = queues.flatMap(({ deadDropped }) => deadDropped ?? []);
  const problems: Problem[] = [];
  if (last !== undefined) {
    const dead = queues.reduce((sum, { counts }) => sum + counts.dead, 0);
    const [items, areDead] =
      dead === 1 ? ["1 item", "is dead,"] : [`${dead} items`, "are dead, the last"];
    const commands =
      `. spillway explain ${target} ${last.ticket} shows why. After you have corrected it, ` +
      `spillway redrive ${target} ${name} tries them again`;
    const areShellSafe = [last.ticket, name].every((word) => shellSafe.test(word));
    const text = `${items} of the Demand ${name} ${areDead} with ${last.code || "no code"}`;
    problems.push(problem("ITEMS_DEAD", areShellSafe ? `${text}${commands}` : text));
  }
  if (dropped !== undefined) {
    const text = `Dead items of the Demand ${name} were deleted because too many are kept: ${dropped}`;
    problems.push(problem("DEAD_ITEMS_DROPPED", text));
  }
  return problems;
}
