import { expect, test } from "vitest";
import { scheduleProblems } from "../../../../cli/inspect/schedule-status.ts";
import type { DemandReport } from "../../../../sidecar/reports/demand-report.ts";
import { facts } from "../message-facts.ts";

const problemsOf = (fields: Partial<DemandReport>) =>
  scheduleProblems({ name: "nightly", ...fields } as DemandReport, "-n shop");

test("status names a stored schedule whose rule has several readings", () => {
  const schedule = { uniqueKey: "report", tenant: "ann", cron: "@daily", timeZone: "BST" };
  const [problem] = problemsOf({ ambiguousSchedules: [schedule] });
  expect(problem?.code).toBe("SCHEDULES_AMBIGUOUS");
  expect(problem?.text).toMatch(facts('"report"', '"ann"', "goes on as before", "Europe/London"));
});

test("status names the paused tenant for which runs wait", () => {
  const [problem] = problemsOf({ awaitedTenants: [{ name: "bob", demand: "mails" }] });
  expect(problem?.code).toBe("RUNS_WAIT_FOR_TENANT");
  expect(problem?.text).toMatch(facts("nightly", '"bob"', "mails", "Later runs pass them"));
});
