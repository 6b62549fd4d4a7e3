/** The problems of a Demand's schedules, for `spillway status`. */
import { ambiguityOf, formatCronRefusal } from "../../runtime/pure/cron-rule.ts";
import type { DemandReport } from "../../sidecar/reports/demand-report.ts";
import { type Problem, problem, shellSafe } from "./problem.ts";

/** @param target The folder or namespace as a command argument: `demo`, `-n shop`. */
export function scheduleProblems(queue: DemandReport, target: string): Problem[] {
  return [...deadProblems(queue, target), ...ruleProblems(queue), ...tenantProblems(queue)];
}

function deadProblems({ name, deadSchedules }: DemandReport, target: string): Problem[] {
  if (!deadSchedules) return [];
  const text = `The Demand ${name} has dead schedules, which add no runs: ${deadSchedules}`;
  const commands =
    `. spillway jobs ${target} ${name} --schedules --state dead lists them. Add each again with ` +
    "a valid request, expression and zone, or discard it";
  return [problem("SCHEDULES_DEAD", shellSafe.test(name) ? text + commands : text)];
}

function ruleProblems({ name, ambiguousSchedules = [] }: DemandReport): Problem[] {
  return ambiguousSchedules.flatMap((it) => {
    const wrong = ambiguityOf(it);
    if (wrong === undefined) return [];
    const key = it.uniqueKey === undefined ? "A schedule" : `The schedule ${quoted(it.uniqueKey)}`;
    const tenant = it.tenant === undefined ? "" : ` of the tenant ${quoted(it.tenant)}`;
    const text =
      `${key}${tenant} in the Demand ${name} goes on as before, but may not mean what you think. ` +
      `Its ${formatCronRefusal(wrong).replace(/\.$/, "")}`;
    return problem("SCHEDULES_AMBIGUOUS", text);
  });
}

function tenantProblems({ name, awaitedTenants = [] }: DemandReport): Problem[] {
  return awaitedTenants.map((it) => {
    const tenant =
      it.name === undefined ? "a paused tenant" : `the paused tenant ${quoted(it.name)}`;
    const text =
      `Runs of a schedule of the Demand ${name} wait for ${tenant} of the Demand ${it.demand}. ` +
      "Later runs pass them. They end when you resume the tenant, or cancel its jobs";
    return problem("RUNS_WAIT_FOR_TENANT", text);
  });
}

function quoted(text: string): string {
  return JSON.stringify(text);
}
