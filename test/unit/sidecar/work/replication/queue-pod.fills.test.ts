/** Tests when a fill, the initial sync of a backup, is abandoned, and when none is needed. */
import { expect, test } from "vitest";
import { noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { FillBudget } from "../../../../../sidecar/work/replication/fill-budget.ts";
import { PodsRig } from "./pods-rig.ts";

const jobs = 20;

function loaded(rig = new PodsRig()): PodsRig {
  for (let count = 0; count < jobs; count++) rig.add("a", {}, 200_000);
  rig.wait(1_000);
  rig.effects.length = 0;
  return rig;
}

function changesTo(rig: PodsRig, nodeId: string) {
  return rig
    .all("sendToPod")
    .flatMap(({ to, message: { kind } }) =>
      to === nodeId && kind.case === "changes" ? [kind.value] : [],
    );
}

const recordsTo = (rig: PodsRig, nodeId: string) =>
  changesTo(rig, nodeId).flatMap(({ records }) => records?.records ?? []);

test.for([
  ["goes on after a pause of 8 s", 8_000, "b"],
  ["is abandoned after 10 s without progress", 11_000, undefined],
] as const)("a large fill %s", ([, pauseMs, backup]) => {
  const rig = loaded();
  rig.isHeld = (_, to, { kind }) => to === "b" && kind.case === "changes" && kind.value.index > 5;
  rig.set("ended", "c");
  rig.wait(pauseMs);
  rig.release();
  expect(rig.term.backup?.nodeId).toBe(backup);
  expect(changesTo(rig, "b").filter(({ index }) => index === 1)).toHaveLength(1);
});

test("a pod that falls silent at the end of its fill holds adds up for only 3 s", () => {
  const rig = loaded();
  rig.isHeld = (from, _, { kind }) =>
    from === "b" && kind.case === "confirmed" && kind.value.index > jobs;
  rig.set("ended", "c");
  rig.carry = (message) => (message.kind.case === "changes" ? undefined : message);
  rig.add("a");
  rig.release();
  const reply = rig.add("a");
  expect(reply()).toBeUndefined();
  rig.wait(3_500);
  expect(reply()?.kind).toBe("added");
});

test("a pod that declines a fill is sent no records, and the next pod is filled at once", () => {
  const rig = loaded();
  rig.set("stopping", "b", "c");
  rig.wait(4_000);
  expect(rig.term.backup).toBeUndefined();
  rig.limits.set("c", noCharge);
  rig.set("running", "b", "c");
  expect(rig.all("fillDeclined")).toMatchObject([{ at: "c" }]);
  expect(rig.term.backup?.nodeId).toBe("b");
  expect(recordsTo(rig, "c")).toEqual([]);
});

test("a switchover that the authority grants late copies nothing back", () => {
  const rig = loaded();
  rig.isAuthorityAway = true;
  rig.set("stopping", "a");
  rig.wait(3_000);
  expect(rig.pod("a").phase).toBe("primary");
  rig.isAuthorityAway = false;
  rig.wait(1_000);
  expect(rig.term.primary.nodeId).toBe("c");
  expect(recordsTo(rig, "a")).toEqual([]);
});

/** `b` would be a better backup, but another Demand, which has none, sends it a gigabyte. */
function withWaitingFill(): PodsRig {
  const budget = new FillBudget();
  const onTurn = () => undefined;
  const rig = loaded(new PodsRig({}, { fills: { budget, onTurn } }));
  budget.set({ onTurn }, [{ peer: { nodeId: "b", incarnation: 1 }, inFlightBytes: 0, rank: 1e9 }]);
  rig.place("c", "a");
  rig.wait(2_000);
  return rig;
}

test("the fill of a better backup waits for a longer one of a queue without a backup", () => {
  const rig = withWaitingFill();
  expect(changesTo(rig, "b")).not.toEqual([]);
  expect(recordsTo(rig, "b")).toEqual([]);
});

test("a stopping primary abandons the fill of a better backup, and switches over at once", () => {
  const rig = withWaitingFill();
  rig.set("stopping", "a");
  expect(rig.term.primary.nodeId).toBe("c");
});

/** Twenty new pods run, which reach none of the old ones. */
function brokenRollout(): PodsRig {
  const broken = Array.from({ length: 20 }, (_, index) => `new-${index}`);
  const rig = new PodsRig({}, {}, broken);
  rig.isHeld = (from, to) => broken.includes(from) !== broken.includes(to);
  rig.set("running", ...broken);
  return rig;
}

test("however many new pods are unreachable, an old one has the queue after 4 s", () => {
  const rig = brokenRollout();
  rig.set("stopping", "a", "c");
  rig.wait(4_000);
  expect(rig.term.primary.nodeId).toBe("b");
});

test("unreachable pods that would be better backups do not prevent a switchover", () => {
  const rig = brokenRollout();
  for (const nodeId of ["b", "c"]) rig.place(nodeId, "a");
  rig.set("stopping", "a");
  rig.wait(4_000);
  expect(rig.term.primary.nodeId).toBe("c");
});
