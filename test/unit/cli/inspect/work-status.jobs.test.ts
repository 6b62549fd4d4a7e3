import { expect, test } from "vitest";
import { workStatus } from "../../../../cli/inspect/index.ts";
import type { DemandReport } from "../../../../sidecar/reports/demand-report.ts";
import { noJobs } from "../../../../sidecar/work/jobs/kinds.ts";
import { DemandRig } from "../../../support/demand-rig.ts";
import { withFacts } from "../message-facts.ts";

function problemsOf(queue: Partial<DemandReport>) {
  const rig = new DemandRig({ desiredProviders: 1 });
  rig.worker("worker");
  const demands = [{ ...rig.queue.report(0), ...queue }];
  const report = { ok: true, demands, capabilities: [], tiers: [], peers: [] } as const;
  return workStatus([{ name: "web", nodeId: "web", report }], "-n shop").problems;
}

test("a pause has its cause, its start and its remedy", () => {
  const pausedBy = (by: string) => ({
    paused: true,
    pauses: [{ by, since: "2030-01-31T09:00:00.000Z" }],
  });
  expect(problemsOf(pausedBy("call"))).toEqual([
    {
      code: "DEMAND_PAUSED",
      text: withFacts("a call", "2030-01-31T09:00:00Z", "spillway resume -n shop thumbs"),
    },
  ]);
  const [byManifest] = problemsOf(pausedBy("manifest"));
  expect(byManifest?.text).toEqual(withFacts("manifest", "spec.paused"));
  expect(byManifest?.text).not.toContain("resume");
});

test("the kinds that workers lack are named", () => {
  expect(problemsOf({ unknownKinds: ["resize", "crop"] })).toEqual([
    { code: "KIND_UNKNOWN", text: withFacts("have no code for crop, resize", "--kind=crop") },
  ]);
  expect(problemsOf({ unknownKinds: ["$(reboot)"] })[0]?.text).not.toContain("spillway");
});

test("a stalled batch is a problem, unless its jobs only wait for their times", () => {
  const batch = { id: "1.CgYIARIB.0.send", open: 3, idleSeconds: 720 };
  const waiting = { ...noJobs(), ready: 3 };
  const sleeping = { ...noJobs(), delayed: 3 };
  expect(problemsOf({ counts: waiting, stalledBatches: [batch] })).toEqual([
    {
      code: "BATCH_STALLED",
      text: withFacts("has not moved", "12 min", "spillway explain -n shop CgYIARIB"),
    },
  ]);
  expect(problemsOf({ counts: sleeping, stalledBatches: [batch] })).toEqual([]);
  const withoutRoom = { counts: sleeping, stalledBatches: [{ ...batch, id: "", open: 0 }] };
  expect(problemsOf(withoutRoom)).toMatchObject([{ text: withFacts("no room") }]);
});

test("the jobs of a removed Demand are reported, also if another pod has a new one of its name", () => {
  const fresh = new DemandRig().queue.report(0);
  const removed = { ...fresh, counts: { ...noJobs(), ready: 3 }, droppedInSeconds: 540 };
  const observed = Object.entries({ web: fresh, worker: removed }).map(([name, demand]) => {
    const report = { ok: true, demands: [demand], capabilities: [], tiers: [], peers: [] } as const;
    return { name, nodeId: name, report };
  });
  expect(workStatus(observed, "-n shop").problems).toContainEqual({
    code: "DEMAND_REMOVED",
    text: withFacts("(3)", "9 min"),
  });
});

test("an unserved Demand is named in a command only if that is the name of a Demand", () => {
  const unservedDemands = ["mails", "$(reboot)"].map((name) => ({
    name,
    jobs: 3,
    idleSeconds: 20,
  }));
  const audit = { publicRoutines: 0, writerRoles: [], unservedDemands };
  expect(problemsOf({ database: { audit } })).toEqual([
    { code: "DEMAND_UNSERVED", text: withFacts("(3)", "spillway postgres drop mails ") },
  ]);
});
