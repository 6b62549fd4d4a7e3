import { expect, test } from "vitest";
import { deadProblems, roomProblems } from "../../../../cli/inspect/work-status.ts";
import type { DemandReport } from "../../../../sidecar/reports/demand-report.ts";
import { facts } from "../message-facts.ts";

function told(name: string, id: string): string | undefined {
  const counts = { ready: 0, running: 0, delayed: 0, done: 0, dead: 1 };
  const queue = { name, counts, lastDead: { jobId: id, code: "INVALID", ageSeconds: 1 } };
  return deadProblems(queue as DemandReport, "-n shop")[0]?.text;
}

test("the problem of dead jobs suggests explain and redrive commands", () => {
  expect(told("thumbs", "CgYIARIB_-A")).toMatch(
    facts("spillway explain -n shop CgYIARIB_-A", "spillway redrive -n shop thumbs"),
  );
});

test("the problem of dead jobs suggests their list if the sidecar names no id", () => {
  expect(told("thumbs", "")).toContain("spillway jobs -n shop thumbs --state dead");
});

test("no redrive is suggested if only schedules are dead", () => {
  const lastDead = { jobId: "CgYIARIB", code: "INVALID_PAYLOAD", ageSeconds: 1 };
  const problemsWith = (dead: number) =>
    deadProblems({ name: "a", counts: { dead }, deadSchedules: 1, lastDead } as DemandReport, ".");
  expect(problemsWith(1)).toEqual([]);
  expect(problemsWith(2)).toMatchObject([{ code: "JOBS_DEAD" }]);
});

test.each([
  ["thumbs", "$(touch /tmp/PWNED)"],
  ["thumbs", "a\ntouch /tmp/PWNED"],
  ["thumbs", "--folder=x"],
  ["x; touch /tmp/PWNED #", "CgYIARIB"],
])("no command is suggested for an unsafe name or job id from a sidecar: %s, %s", (name, id) => {
  expect(told(name, id)).toMatch(facts("1 job", name, "dead", "INVALID"));
  expect(told(name, id)).not.toMatch(/spillway|explain|redrive/);
  expect(told(name, id)).not.toContain(id);
});

test("status warns when keys or dead jobs take 80 % of their room", () => {
  const problemsAt = (usedShare: number, name = "mails") => {
    const room = { count: 900, usedShare };
    return roomProblems({ name, keyRoom: room, deadRoom: room } as DemandReport, "-n shop");
  };
  expect(problemsAt(0.79)).toEqual([]);
  const [keys, dead] = problemsAt(0.8);
  expect([keys?.code, dead?.code]).toEqual(["KEYS_NEARLY_FULL", "DEAD_JOBS_FILL_QUEUE"]);
  expect(keys?.text).toMatch(facts("80 %", "new keys are refused", "retention.keys.maxAge"));
  expect(dead?.text).toMatch(facts("Redrive or discard them", "spillway discard -n shop mails"));
  expect(problemsAt(1, "x; touch y")[1]?.text).not.toContain("spillway");
});
