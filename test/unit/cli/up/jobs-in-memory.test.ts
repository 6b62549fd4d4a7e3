import { expect, test } from "vitest";
import { jobsInMemoryMessage } from "../../../../cli/up/jobs-in-memory.ts";
import type { DemandReport } from "../../../../sidecar/reports/demand-report.ts";

test("a queue is not taken for empty if a sidecar that may have it was silent", () => {
  const last = { demands: ["mails"], deadOfClosed: new Map() };
  expect(jobsInMemoryMessage({ ...last, sidecars: [[], []] })).toBeUndefined();
  expect(jobsInMemoryMessage({ ...last, sidecars: [[], undefined] })).toContain("mails");
  expect(jobsInMemoryMessage({ ...last, demands: [], sidecars: [undefined] })).toBeUndefined();
});

test("a queue is not taken for empty in the middle of a switchover", () => {
  const replication = { role: "backup", term: 3, primary: "worker-0", backup: "web-0" } as const;
  const report = { name: "mails", replication } as DemandReport;
  const last = { demands: ["mails"], sidecars: [[report], [report]], deadOfClosed: new Map() };
  expect(jobsInMemoryMessage(last)).toContain("mails");
});

test("the manifest's schedules are not jobs that end with spillway up", () => {
  const counts = { ready: 0, delayed: 1, running: 0, dead: 0 };
  const messageOf = (schedules: readonly object[]) => {
    const report = { name: "mails", counts, schedules } as DemandReport;
    return jobsInMemoryMessage({
      demands: ["mails"],
      sidecars: [[report]],
      deadOfClosed: new Map(),
    });
  };
  expect(messageOf([{ name: "nightly" }])).toBeUndefined();
  expect(messageOf([])).toContain("mails");
});
