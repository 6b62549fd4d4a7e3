/** After the operator sends QUIESCE, a capability takes no new jobs for a while. */
import { describe, expect, test } from "vitest";
import { CapabilityRig } from "../capability-rig.ts";

function quiesced() {
  const rig = new CapabilityRig({ concurrency: 2 });
  const demand = rig.join("web-0");
  const call = rig.pull(2, 60_000);
  demand.deliver(1);
  const [lease] = rig.pulled(call);
  rig.pull(1, 60_000);
  rig.handle({ type: "quiesce", quiesced: true });
  return { rig, demand, lease: lease?.lease ?? "" };
}

function creditOf(rig: CapabilityRig): number {
  return rig.snapshot().demands.reduce((sum, demand) => sum + demand.credit, 0);
}

describe("a capability whose application is restarted", () => {
  const error = { code: "KILLED", message: "", retryable: true, details: "" };

  function restarting() {
    const rig = new CapabilityRig({ concurrency: 2 });
    const demand = rig.join("web-0");
    const call = rig.pull(2, 60_000);
    demand.deliver(1);
    rig.pull(1, 60_000);
    rig.handle({ type: "restart", isRestarting: true });
    return { rig, demand, lease: rig.pulled(call)[0]?.lease ?? "" };
  }

  test.for([
    ["a failure", "release", { kind: "fail", error }],
    ["a hold", "fail", { kind: "fail", error, pauseTenantMs: 1_000 }],
    ["a rejection", "reject", { kind: "reject", error }],
    ["a result", "complete", { kind: "complete", result: new Uint8Array() }],
  ] as const)("sends %s as %s", ([, sent, settlement]) => {
    const { rig, demand, lease } = restarting();
    rig.leaseAction(lease, settlement);
    expect(demand.received(sent)).toHaveLength(1);
  });

  test("takes no jobs until the old process has gone, and then releases what that has left", () => {
    const { rig, demand } = restarting();
    demand.creditTaken();
    expect([creditOf(rig), demand.received("release").length]).toEqual([0, 0]);
    rig.handle({ type: "restart", isRestarting: false });
    expect([creditOf(rig), demand.received("release").length]).toEqual([1, 1]);
  });
});

describe("a quiesced capability", () => {
  test("revokes its credit, and counts it as zero only once the demand confirms", () => {
    const { rig, demand } = quiesced();
    expect(creditOf(rig)).toBe(1);
    demand.creditTaken();
    expect(creditOf(rig)).toBe(0);
    expect(rig.snapshot()).toMatchObject({ quiesced: true, running: 1 });
  });

  test("releases deliveries in flight without counting an attempt", () => {
    const { demand } = quiesced();
    demand.deliver(2);
    expect(demand.received("release")).toMatchObject([{ lease: { sequence: 2n } }]);
    expect(demand.received("fail")).toEqual([]);
  });

  test("finishes its running jobs, keeps its channels, and then is idle", () => {
    const { rig, demand, lease } = quiesced();
    demand.creditTaken();
    rig.elapse(1_000);
    expect(rig.snapshot().idleMs).toBe(0);
    rig.leaseAction(lease, { kind: "complete", result: new Uint8Array() });
    demand.settled(1);
    rig.elapse(3_000);
    expect(rig.snapshot()).toMatchObject({ running: 0, unsettled: 0, idleMs: 3_000 });
    expect(rig.effects.some(({ type }) => type === "closeChannel")).toBe(false);
  });

  test("gives credit again for a waiting pull when it resumes", () => {
    const { rig, demand } = quiesced();
    demand.creditTaken();
    rig.handle({ type: "quiesce", quiesced: false });
    expect(creditOf(rig)).toBe(1);
    demand.deliver(3);
    expect(rig.snapshot().running).toBe(2);
  });
});
