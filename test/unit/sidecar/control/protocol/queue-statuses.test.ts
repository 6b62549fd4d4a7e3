import { expect, test } from "vitest";
import { ControlEngineRig } from "../control-engine-rig.ts";
import { controlResource } from "../control-resource.ts";

const resources = [controlResource({ kind: "Demand", uid: "uid-mails", name: "mails" })];
const primary = { nodeId: "uid-1", incarnation: 3 };
const term = { number: 1, queueId: 100, primary, primarySince: 1, backup: undefined };
const report = { term, replica: undefined, isCurrent: false };
const request = { after: term, primary, backup: undefined };

function say(
  rig: ControlEngineRig,
  status: { request?: typeof request; report?: typeof report } = {},
): void {
  rig.handle({ type: "queueStatus", demand: "mails", status: { report, ...status } });
}

/** For each message, whether its status had a request. */
function requests(rig: ControlEngineRig): boolean[] {
  return rig.sent("queueStatuses").map(({ queues: [it] }) => it?.request !== undefined);
}

test("a queue status is sent at once, and those that follow closely share one message", () => {
  const rig = new ControlEngineRig().running({ resources });
  say(rig);
  expect(rig.sent("queueStatuses")).toMatchObject([{ queues: [{ demandUid: "uid-mails" }] }]);
  say(rig, { request });
  say(rig);
  expect(requests(rig)).toEqual([false]);
  rig.elapse(100);
  expect(requests(rig)).toEqual([false, true]);
  rig.elapse(5_000);
  expect(requests(rig)).toHaveLength(2);
});

test("every message has a term request until it is answered, or the pod stops repeating it", () => {
  const rig = new ControlEngineRig().running({ resources });
  const later = { report: { ...report, term: { ...term, number: 2 } } };
  for (const status of [{ request }, {}, {}, { request }, later]) {
    say(rig, status);
    rig.elapse(600);
  }
  expect(requests(rig)).toEqual([true, true, false, true, false]);
});

test("a new stream resends the report, but not a term request made while disconnected", () => {
  const rig = new ControlEngineRig().running({ resources });
  rig.closeStream();
  say(rig, { request });
  rig.elapse(5_000);
  rig.welcome();
  expect(rig.sent("queueStatuses")).toMatchObject([{ queues: [{ term: { number: 1 } }] }]);
  expect(requests(rig)).toEqual([false]);
});

test("a term notice waits until its Demand is applied, and one for another Demand is dropped", () => {
  const rig = new ControlEngineRig().running();
  rig.config(2, { resources });
  for (const demandUid of ["uid-mails", "uid-other"]) {
    rig.receive({ case: "termNotice", value: { demandUid, term } });
  }
  expect(rig.all("termNotice")).toEqual([]);
  rig.configured();
  expect(rig.all("termNotice")).toMatchObject([{ demand: "mails", notice: { term } }]);
});
