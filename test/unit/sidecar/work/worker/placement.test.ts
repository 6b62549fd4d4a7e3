/** Tests which demands a capability joins, and when it retries. */
import { describe, expect, test } from "vitest";
import { CapabilityRig } from "../capability-rig.ts";
import { rigContract } from "../../../../support/demand-rig.ts";

function wanted(rig: CapabilityRig): readonly string[] {
  for (let index = rig.effects.length - 1; index >= 0; index--) {
    const effect = rig.effects[index];
    if (effect?.type === "want") return effect.nodeIds;
  }
  return [];
}

describe("a worker that joins demands", () => {
  test("requests a connection to a known demand's node, and sends Hello once it is open", () => {
    const rig = new CapabilityRig();
    rig.announce("web-0");
    expect(wanted(rig)).toEqual(["web-0"]);
    expect(rig.openedChannels()).toBe(0);
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    expect(rig.lastChannel("web-0").received("hello")).toMatchObject([
      { demand: "thumbs", request: "test.Request", capability: "resize", capacity: 1 },
    ]);
  });

  test("joins up to maxDemands, first those below their desired workers", () => {
    const rig = new CapabilityRig({ maxDemands: 2 });
    rig.handle({
      type: "candidates",
      candidates: [
        ["a", 1],
        ["b", 0],
        ["c", 2],
        ["d", 0],
      ].map(([nodeId, connected]) => ({
        nodeId: String(nodeId),
        incarnation: 1,
        demand: "thumbs",
        desired: 1,
        max: 3,
        connected: Number(connected),
      })),
    });
    expect(wanted(rig).toSorted()).toEqual(["b", "d"]);
  });

  test("skips a demand that has all its workers", () => {
    const rig = new CapabilityRig();
    rig.announce("web-0", { connected: 2, desired: 1, max: 2 });
    expect(wanted(rig)).toEqual([]);
  });

  test("uses two channels of one connection for two demands of one node", () => {
    const rig = new CapabilityRig();
    rig.announce("web-0");
    rig.announce("web-0", { demand: "previews" });
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    expect(rig.openedChannels()).toBe(2);
    expect(wanted(rig)).toEqual(["web-0"]);
  });

  test("starts with jitter, so that workers do not all join at once", () => {
    const rig = new CapabilityRig({ joinJitterMs: 1_000 }, 0.4);
    rig.announce("web-0");
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    expect(rig.openedChannels()).toBe(0);
    rig.elapse(399);
    expect(rig.openedChannels()).toBe(0);
    rig.elapse(1);
    expect(rig.openedChannels()).toBe(1);
  });

  test("chooses another demand from the same list with another random number", () => {
    const chosen = [0, 0.5, 0.99].map((luck) => {
      const rig = new CapabilityRig({ maxDemands: 1 }, luck);
      const candidates = ["a", "b", "c"].map((nodeId) => ({
        nodeId,
        incarnation: 1,
        demand: "thumbs",
        desired: 2,
        max: 4,
        connected: 0,
      }));
      rig.handle({ type: "candidates", candidates });
      return wanted(rig)[0];
    });
    expect(new Set(chosen).size).toBe(3);
  });
});

describe("an unsuccessful Hello", () => {
  test("with FULL lowers the estimated deficit, and is retried after its delay", () => {
    const rig = new CapabilityRig();
    const demand = rig.connect("web-0");
    demand.full(1_500);
    expect(rig.snapshot().demands[0]).toMatchObject({ state: "full" });
    expect(rig.snapshot().demands[0]?.reason).toContain("it has its 1 workers");
    rig.elapse(10_000);
    expect(rig.openedChannels()).toBe(1);
    rig.announce("web-0");
    expect(rig.openedChannels()).toBe(2);
  });

  test("is not retried early because of an announcement", () => {
    const rig = new CapabilityRig();
    rig.connect("web-0").full(1_500);
    rig.announce("web-0");
    rig.elapse(1_499);
    expect(rig.openedChannels()).toBe(1);
    rig.elapse(1);
    expect(rig.openedChannels()).toBe(2);
  });

  test("with FULL lets the worker join another demand", () => {
    const rig = new CapabilityRig({ maxDemands: 1 });
    const first = rig.connect("web-0");
    rig.announce("web-1");
    expect(wanted(rig)).toEqual(["web-0"]);
    first.full();
    expect(wanted(rig)).toEqual(["web-1"]);
  });

  test.each([
    ["draining", 5_000],
    ["incompatible", 30_000],
  ] as const)("with %s is retried after %d ms, and the reason is shown", (kind, retryMs) => {
    const rig = new CapabilityRig();
    rig.connect("web-0").send({ case: kind, value: { reason: "because" } });
    expect(rig.snapshot().demands[0]).toMatchObject({ state: kind });
    expect(rig.snapshot().demands[0]?.reason).toContain("because");
    rig.elapse(retryMs - 1);
    expect(rig.openedChannels()).toBe(1);
    rig.elapse(1);
    expect(rig.openedChannels()).toBe(2);
  });

  test("without a response times out after 5 s", () => {
    const rig = new CapabilityRig();
    const demand = rig.connect("web-0");
    rig.elapse(5_000);
    expect(rig.effects).toContainEqual(
      expect.objectContaining({ type: "closeChannel", channelId: demand.channel }),
    );
  });
});

describe("lost nodes and demands", () => {
  test("an unreachable node is redialled with increasing backoff", () => {
    const rig = new CapabilityRig();
    rig.announce("web-0");
    rig.handle({ type: "dialFailed", nodeId: "web-0" });
    expect(wanted(rig)).toEqual([]);
    rig.elapse(2_000);
    expect(wanted(rig)).toEqual(["web-0"]);
    rig.handle({ type: "dialFailed", nodeId: "web-0" });
    rig.elapse(2_000);
    expect(wanted(rig)).toEqual([]);
    rig.elapse(30_000);
    expect(wanted(rig)).toEqual(["web-0"]);
  });

  test("a lost connection stays wanted, and its demand is rejoined at once on reconnect", () => {
    const rig = new CapabilityRig();
    rig.join("web-0");
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    expect(wanted(rig)).toEqual(["web-0"]);
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    expect(rig.openedChannels()).toBe(2);
  });

  test("a demand that is no longer announced is removed, but not while it is joined", () => {
    const rig = new CapabilityRig();
    rig.join("web-0");
    rig.announce("web-1");
    rig.withdraw("web-0");
    rig.withdraw("web-1");
    expect(rig.snapshot().demands.map(({ nodeId }) => nodeId)).toEqual(["web-0"]);
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.elapse(60_000);
    expect(rig.snapshot().demands).toEqual([]);
  });
});

test("the number of candidates is limited", () => {
  const rig = new CapabilityRig();
  const candidates = Array.from({ length: 10_001 }, (_, index) => ({
    nodeId: `n-${String(index)}`,
    incarnation: 1,
    demand: "thumbs",
    desired: 1,
    max: 1,
    connected: 1,
  }));
  rig.handle({ type: "candidates", candidates });
  expect(rig.snapshot().demands).toHaveLength(10_000);
});

describe("a demand that does not know the contract", () => {
  const ask = { case: "incompatible", value: { reason: "unknown", describe: true } } as const;

  test("gets another Hello at once, with the descriptor set and the held leases", () => {
    const rig = new CapabilityRig({ concurrency: 2 });
    const demand = rig.join("web-0");
    rig.pull();
    demand.deliver(1);
    demand.send(ask);
    expect(rig.lastChannel("web-0").received("hello")).toMatchObject([
      { descriptorSet: rigContract.descriptorSet, held: [{ sequence: 1n, delivery: 1 }] },
    ]);
  });

  test("is retried only after a delay if it requests the descriptors again", () => {
    const rig = new CapabilityRig();
    rig.connect("web-0").send(ask);
    rig.lastChannel("web-0").send(ask);
    expect(rig.openedChannels()).toBe(2);
    rig.elapse(29_000);
    expect(rig.openedChannels()).toBe(2);
    rig.elapse(2_000);
    expect(rig.openedChannels()).toBe(3);
  });
});
