/** Tests the worker's side of presence, lease renewal, reconnection and draining. */
import { describe, expect, test } from "vitest";
import { NotReadyKind, SettledStatus } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { CapabilityRig, firstDelivery, type RigDemand } from "../capability-rig.ts";
import { rigContract } from "../../../../support/demand-rig.ts";
import { poolOptions } from "../../../../support/engine-options.ts";

/** A pool whose application, with a presence, works on jobs 1 … count of web-0. */
function present(count = 1): {
  rig: CapabilityRig;
  demand: RigDemand;
  leases: readonly string[];
} {
  const rig = new CapabilityRig({ concurrency: count });
  const demand = rig.join("web-0");
  rig.handle({ type: "presenceOpened", presence: "app" });
  const call = rig.pull(count, 1_000, "app");
  demand.deliver(...Array.from({ length: count }, (_, index) => index + 1));
  return { rig, demand, leases: rig.pulled(call).map(({ lease }) => lease) };
}

describe("a presence", () => {
  test("renews leases in time, also when the demand makes them shorter", () => {
    const { rig, demand } = present();
    demand.send({ case: "admit", value: { leaseDurationMs: 3_000 } });
    // Not once for each such message of a tick.
    expect(demand.received("renew")).toHaveLength(0);
    rig.elapse(0);
    expect(demand.received("renew")).toHaveLength(1);
    rig.elapse(1_000);
    expect(demand.received("renew")).toHaveLength(2);
  });

  test("renews its leases every third of their duration, with one message per channel", () => {
    const { rig, demand } = present(3);
    rig.elapse(60_000);
    const renewals = demand.received("renew");
    expect(renewals).toHaveLength(12);
    for (const { leases, progress } of renewals) {
      expect(leases).toHaveLength(3);
      expect(progress).toBe(false);
    }
    expect(rig.effects.some(({ type }) => type === "leaseEnded")).toBe(false);
  });

  test("fails its started jobs when it closes", () => {
    const { rig, demand } = present();
    rig.handle({ type: "presenceClosed", presence: "app" });
    expect(demand.received("fail")).toMatchObject([
      { lease: { sequence: 1n }, error: { code: "APPLICATION_GONE", retryable: true } },
    ]);
    expect(rig.snapshot().running).toBe(0);
  });

  test("completes its waiting pulls and revokes their credit when it closes", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    rig.handle({ type: "presenceOpened", presence: "app" });
    const call = rig.pull(1, 1_000, "app");
    rig.handle({ type: "presenceClosed", presence: "app" });
    expect(rig.pulled(call)).toEqual([]);
    expect(demand.limit()).toBe(0);
  });

  test("frees the slots of cancelled leases when it closes", () => {
    const { rig, demand } = present();
    demand.cancel(1);
    rig.handle({ type: "presenceClosed", presence: "app" });
    expect(rig.snapshot().running).toBe(0);
    expect(demand.received("fail")).toEqual([]);
  });
});

describe("after a lost connection", () => {
  test("leases survive if the same incarnation returns, and STARTED is resent", () => {
    const { rig } = present();
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.elapse(3_000);
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    const again = rig.lastChannel("web-0");
    expect(again.received("hello")).toMatchObject([{ held: [{ sequence: 1n }] }]);
    again.admit([firstDelivery(1)]);
    expect(again.received("started")).toHaveLength(1);
    rig.elapse(14_000);
    expect(rig.effects.some(({ type }) => type === "leaseEnded")).toBe(false);
  });

  test("leases that the demand no longer has are lost", () => {
    const { rig, leases } = present();
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    const effects = rig.lastChannel("web-0").admit([]);
    expect(effects).toContainEqual(
      expect.objectContaining({ type: "leaseEnded", lease: leases[0], reason: "LEASE_LOST" }),
    );
  });

  test("leases are lost if the outage outlasts their duration", () => {
    const { rig } = present();
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.elapse(15_000);
    expect(rig.effects).toContainEqual(expect.objectContaining({ reason: "LEASE_LOST" }));
  });

  test("leases are lost with the queue if the demand's node has restarted", () => {
    const { rig } = present();
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 2 });
    expect(rig.effects).toContainEqual(expect.objectContaining({ reason: "QUEUE_LOST" }));
    expect(rig.lastChannel("web-0").received("hello")).toMatchObject([{ held: [] }]);
  });

  test("jobs not yet handed out are dropped, since STARTED cannot be sent", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    rig.pull(1, 500);
    rig.elapse(500);
    demand.deliver(1);
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    expect(rig.snapshot().running).toBe(0);
    expect(rig.reply(rig.pull(1, 0))).toBeUndefined();
  });

  test("a worker that finds the demand full settles its leases, then leaves", () => {
    const { rig, leases } = present();
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    const again = rig.lastChannel("web-0");
    again.full();
    expect(again.received("renew")).toMatchObject([{ leases: [{ sequence: 1n }] }]);
    const call = rig.leaseAction(leases[0] ?? "", { kind: "complete", result: new Uint8Array() });
    expect(again.received("leave")).toEqual([]);
    again.settled(1);
    expect(rig.reply(call)).toMatchObject({ kind: "settled" });
    expect(again.received("leave")).toHaveLength(1);
  });

  test("a lease ends when the demand reports it lost", () => {
    const { rig, demand, leases } = present();
    const effects = demand.settled(1, "delayed", SettledStatus.LEASE_LOST);
    expect(effects).toContainEqual(
      expect.objectContaining({ type: "leaseEnded", lease: leases[0], reason: "LEASE_LOST" }),
    );
    expect(rig.pool.holds(leases[0] ?? "")).toBe(true);
  });
});

describe("a draining pool", () => {
  test("completes waiting pulls, refuses new ones, and leaves once its jobs finish", () => {
    const { rig, demand, leases } = present();
    const waiting = rig.pull();
    rig.handle({ type: "drain" });
    expect(rig.pulled(waiting)).toEqual([]);
    expect(rig.reply(rig.pull())).toMatchObject({ refusal: { code: "DRAINING" } });
    expect(demand.received("leave")).toEqual([]);
    rig.leaseAction(leases[0] ?? "", { kind: "complete", result: new Uint8Array() });
    const effects = demand.settled(1);
    expect(demand.received("leave")).toHaveLength(1);
    expect(effects).toContainEqual({ type: "drained" });
    expect(effects).toContainEqual({ type: "want", nodeIds: [] });
  });

  test("releases jobs that have not started", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    rig.pull(1, 500);
    rig.elapse(500);
    demand.deliver(1);
    rig.handle({ type: "drain" });
    expect(demand.received("release")).toHaveLength(1);
  });

  test("releases running jobs after the grace period, so a killed program fails none", () => {
    const { rig, demand, leases } = present();
    rig.handle({ type: "drain" });
    expect(rig.handle({ type: "releaseRunning", reason: "the grace is over" })).toContainEqual(
      expect.objectContaining({ type: "leaseEnded", lease: leases[0], reason: "DRAINING" }),
    );
    rig.handle({ type: "presenceClosed", presence: "app" });
    expect(demand.received("release")).toHaveLength(1);
    expect(demand.received("fail")).toEqual([]);
    expect(demand.settled(1)).toContainEqual({ type: "drained" });
  });

  test("releases the remaining jobs with the reason when it is closed", () => {
    const { rig, demand, leases } = present();
    rig.handle({ type: "drain" });
    const effects = rig.handle({ type: "close", reason: "the grace is over" });
    expect(demand.received("release")).toMatchObject([{ reason: "the grace is over" }]);
    expect(effects).toContainEqual(
      expect.objectContaining({ type: "leaseEnded", lease: leases[0], reason: "DRAINING" }),
    );
    expect(demand.received("leave")).toHaveLength(1);
    expect(effects).toContainEqual({ type: "drained" });
  });

  test("is drained at once if it is idle", () => {
    expect(new CapabilityRig().handle({ type: "drain" })).toContainEqual({ type: "drained" });
  });
});

describe("a change of options", () => {
  test("repeats Hello on every channel and retains the leases", () => {
    const { rig, demand } = present();
    const options = poolOptions({ concurrency: 5, joinJitterMs: 0 });
    rig.handle({ type: "configure", contract: rigContract, options });
    const again = rig.lastChannel("web-0");
    expect(again.channel).not.toBe(demand.channel);
    expect(again.received("hello")).toMatchObject([{ capacity: 5, held: [{ sequence: 1n }] }]);
  });
});

describe("the pool's snapshot", () => {
  test("shows channels, slots and why no jobs arrive", () => {
    const rig = new CapabilityRig({ concurrency: 2 });
    expect(rig.snapshot().notDelivering).toBe("no Demand with the same contract is known");
    const demand = rig.connect("web-0");
    expect(rig.snapshot().demands).toMatchObject([{ state: "asking", running: 0 }]);
    demand.admit();
    expect(rig.snapshot().notDelivering).toBe("the application does not pull");
    rig.handle({ type: "rtt", nodeId: "web-0", rttMs: 0.3 });
    rig.pull(2);
    expect(rig.snapshot()).toMatchObject({
      name: "resize",
      running: 0,
      slots: 2,
      waitingPulls: 1,
      demands: [{ demand: "thumbs", nodeId: "web-0", state: "joined", rttMs: 0.3, credit: 2 }],
    });
    expect(rig.snapshot().notDelivering).toBeUndefined();
  });
});

describe("the application's not-ready reason", () => {
  const notReady = { kind: "notListening", port: 8_080, detail: "not listening" } as const;
  const tell = (rig: CapabilityRig, of: typeof notReady | undefined): void => {
    rig.handle({ type: "notReady", notReady: of });
  };

  test("is sent to joined demands once per change", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    tell(rig, notReady);
    tell(rig, { ...notReady });
    tell(rig, undefined);
    expect(demand.received("notReady").map(({ kind, port }) => [kind, port])).toEqual([
      [NotReadyKind.NOT_LISTENING, 8_080],
      [NotReadyKind.UNSPECIFIED, 0],
    ]);
  });

  test("is sent to a demand that admits the worker later, only if there is one", () => {
    const rig = new CapabilityRig();
    expect(rig.join("web-0").received("notReady")).toEqual([]);
    tell(rig, notReady);
    const asked = rig.connect("web-1");
    expect(asked.received("notReady")).toEqual([]);
    asked.admit();
    expect(asked.received("notReady")).toHaveLength(1);
    expect(rig.snapshot().notDelivering).toBe("not listening");
  });
});

test("extra calls of advance are harmless", () => {
  const { rig } = present();
  rig.elapse(7_000);
  expect(rig.pool.advance(rig.nowMs)).toEqual([]);
  expect(rig.pool.advance(rig.nowMs)).toEqual([]);
});
