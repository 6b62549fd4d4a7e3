import { describe, expect, test } from "vitest";
import { PodsRig } from "./pods-rig.ts";

/** The rig runs a tick every 100 ms, so the restore of these jobs takes about 20 s. */
function longQueue(): PodsRig {
  const rig = new PodsRig({ lease: { durationMs: 5_000 } }, { sliceRecords: 1 });
  rig.give("b", ...Array.from({ length: 100 }, () => rig.addInput()));
  return rig;
}

function waitForPrimary(rig: PodsRig, nodeId: string): void {
  for (let count = 0; count < 1_000 && rig.pod(nodeId).queue === undefined; count++) rig.wait(100);
}

describe("a takeover in slices", () => {
  test("the backup does not take the queue back, and a pod that stops stays", () => {
    const rig = longQueue();
    rig.set("stopping", "a");
    rig.give("a", { type: "drain" });
    const { number } = rig.term;
    rig.wait(15_000);
    expect([rig.pod("c").phase, rig.term.number]).toEqual(["restoring", number]);
    expect(rig.pod("a").isDrained).toBe(false);
    waitForPrimary(rig, "c");
    expect(rig.queue.openJobs).toBe(100);
  });

  test("the records are freed as they are restored", () => {
    const rig = longQueue();
    rig.set("ended", "a");
    rig.wait(15_000);
    expect(rig.pod("c").replicaRecords).toBeGreaterThan(0);
    expect(rig.pod("c").replicaRecords).toBeLessThan(60);
  });

  test("an add and a worker that arrive meanwhile are served afterwards", () => {
    const rig = longQueue();
    rig.set("ended", "a");
    rig.wait(10_000);
    const reply = rig.add("b");
    rig.connectWorker();
    expect([reply(), rig.all("send"), rig.all("closeChannel")]).toEqual([undefined, [], []]);
    waitForPrimary(rig, "c");
    expect(reply()).toMatchObject({ kind: "added" });
    expect(rig.all("send").map(({ message }) => message.kind.case)).toContain("admit");
  });

  test("a lease lasts a whole duration from the end of the restore", () => {
    const rig = longQueue();
    rig.connectWorker()({ case: "credit", value: { limit: 1n, revision: 1n } });
    rig.set("ended", "a");
    waitForPrimary(rig, "c");
    rig.wait(4_500);
    expect(rig.queue.tally().running).toBe(1);
    rig.wait(1_000);
    expect(rig.queue.tally().running).toBe(0);
  });

  test("a pod that stops does not take the queue back from one that pauses", () => {
    const rig = longQueue();
    rig.set("ended", "b");
    rig.set("stopping", "a");
    waitForPrimary(rig, "c");
    const { number } = rig.term;
    rig.frozen = "c";
    rig.wait(11_000);
    expect(rig.term).toMatchObject({ number, primary: { nodeId: "c" } });
  });

  test("a pod that stops does not take the queue back from one that cannot reconnect", () => {
    const rig = longQueue();
    rig.set("stopping", "a");
    rig.wait(1_000);
    rig.carry = () => undefined;
    rig.give("c", { type: "podDisconnected", nodeId: "a" });
    rig.wait(15_000);
    rig.set("ended", "a");
    waitForPrimary(rig, "c");
    expect([rig.term.primary.nodeId, rig.queue.openJobs]).toEqual(["c", 100]);
    expect(rig.term.primarySince).toBe(rig.term.number - 1);
  });

  test("a primary that hears nobody goes on before its stopping backup does", () => {
    const rig = longQueue();
    rig.carry = () => undefined;
    rig.set("stopping", "c");
    rig.wait(14_000);
    expect(rig.term).toMatchObject({ primary: { nodeId: "a" }, backup: undefined });
  });

  test("it begins when the pod is deleted, although the preStop hook comes later", () => {
    const rig = longQueue();
    rig.delete("a");
    rig.wait(100);
    expect(rig.pod("c").phase).toBe("restoring");
  });

  test("a pod that hangs half-way is replaced, and then has a whole replica again", () => {
    const rig = longQueue();
    rig.set("stopping", "a");
    rig.wait(15_000);
    rig.isHeld = (_, __, { kind }) => kind.case === "changes";
    rig.frozen = "c";
    rig.wait(16_000);
    expect(rig.term.primary.nodeId).toBe("a");
    rig.frozen = undefined;
    rig.wait(100);
    rig.set("ended", "a");
    expect(rig.review()).toBe("oldReplica");
    waitForPrimary(rig, "c");
    expect(rig.queue.openJobs).toBe(100);
  });

  test("a former primary confirms while it copies, and the copy undoes no change", () => {
    const rig = longQueue();
    const last = rig.queue.sequences().at(-1) ?? 0;
    rig.set("ended", "b");
    rig.set("stopping", "a");
    rig.frozen = "a";
    waitForPrimary(rig, "c");
    rig.frozen = undefined;
    rig.give("c", { type: "cancel", call: 999, sequence: last });
    expect(rig.all("reply").at(-1)?.reply).toMatchObject({ kind: "cancelled" });
    expect(rig.pod("a").hasSlicesLeft).toBe(true);
    rig.set("ended", "c");
    waitForPrimary(rig, "a");
    expect([rig.queue.openJobs, rig.queue.job(last)?.state]).toEqual([99, "cancelled"]);
  });
});
