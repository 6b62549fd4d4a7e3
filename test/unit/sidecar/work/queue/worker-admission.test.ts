/** The Demand decides which workers to admit, and never exceeds `maxProviders`. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { ContractComparer } from "../../../../../sidecar/work/core/ports.ts";
import type { ContractComparison } from "../../../../../sidecar/contract/work-contract.ts";
import {
  DemandRig,
  type RigWorker,
  rigContract,
  rigLease,
} from "../../../../support/demand-rig.ts";
import { queueOptions } from "../../../../support/engine-options.ts";

describe("the response to Hello", () => {
  test("ADMIT carries the incarnation, the lease duration, maxRuntime and the workers", () => {
    const rig = new DemandRig({ desiredProviders: 2, maxProviders: 3 });
    expect(rig.open("worker-0").hello()).toMatchObject({
      case: "admit",
      value: {
        incarnation: 7n,
        leaseDurationMs: 15_000,
        maxRuntimeMs: 600_000,
        renewed: [],
        workers: { desired: 2, max: 3, connected: 1 },
      },
    });
  });

  test("FULL carries the retry delay", () => {
    const rig = new DemandRig({ maxProviders: 1 });
    rig.worker("worker-0");
    const answer = rig.open("worker-1").hello();
    expect(answer).toMatchObject({ case: "full", value: { workers: { max: 1, connected: 1 } } });
    if (answer?.case !== "full") throw new Error("not full");
    expect(answer.value.retryAfterMs).toBeGreaterThanOrEqual(1_000);
    expect(answer.value.retryAfterMs).toBeLessThanOrEqual(2_000);
  });

  test("DRAINING is sent when the demand is closed", () => {
    const rig = new DemandRig();
    rig.handle({ type: "close", code: "SHUTDOWN", reason: "it ends" });
    expect(rig.open("worker-0").hello()).toMatchObject({ case: "draining" });
  });

  test.each([
    { contractHash: new Uint8Array(32).fill(2), descriptorSet: new Uint8Array() },
    { request: "other.Request" },
    { response: "other.Response" },
  ])("INCOMPATIBLE names both contracts: %o", (difference) => {
    const rig = new DemandRig();
    const answer = rig.open("worker-0").hello({ contract: { ...rigContract, ...difference } });
    expect(answer).toMatchObject({ case: "incompatible" });
    if (answer?.case !== "incompatible") throw new Error("not incompatible");
    expect(answer.value.reason).toContain("test.Request → test.Response (010101010101)");
    expect(answer.value.reason).toContain("the capability's is");
  });
});

describe("maxProviders", () => {
  test("two capabilities of one node count as two workers", () => {
    const rig = new DemandRig();
    rig.open("worker-0").hello({ capability: "resize" });
    rig.open("worker-0").hello({ capability: "crop" });
    expect(rig.queue.snapshot(rig.nowMs).workers).toHaveLength(2);
    expect(rig.queue.workers().connected).toBe(2);
  });

  test("a worker that reconnects keeps its admission, and the old channel is closed", () => {
    const rig = new DemandRig({ maxProviders: 1 });
    const old = rig.worker("worker-0", 1);
    const back = rig.open("worker-0");
    expect(back.hello()).toMatchObject({ case: "admit" });
    expect(rig.effects).toContainEqual({
      type: "closeChannel",
      channelId: old.channel,
      reason: expect.stringMatching(/^SUPERSEDED: /),
    });
    expect(rig.queue.workers().connected).toBe(1);
  });

  test("credit of an old channel does not carry over to the new one", () => {
    const rig = new DemandRig();
    rig.worker("worker-0", 5);
    const back = rig.worker("worker-0");
    const sequence = rig.add();
    expect(rig.job(sequence).state).toBe("ready");
    back.credit(1);
    expect(rig.job(sequence).state).toBe("running");
  });

  test("a lost worker raises the deficit at once, even while its leases are retained", () => {
    const rig = new DemandRig({ desiredProviders: 1, maxProviders: 1 });
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    worker.lost();
    expect(rig.queue.snapshot(rig.nowMs).deficit).toBe(1);
    expect(rig.open("worker-1").hello()).toMatchObject({ case: "admit" });
    expect(rig.job(sequence).state).toBe("running");
  });

  test("a returning worker that gets FULL may settle its leases, but gets no jobs", () => {
    const rig = new DemandRig({ maxProviders: 1 });
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    const lease = worker.lease();
    worker.lost();
    rig.worker("worker-1");
    const back = rig.open("worker-0");
    expect(back.hello({ held: [lease] })).toMatchObject({ case: "full" });
    back.credit(5);
    rig.elapse(10_000);
    back.renew([lease]);
    rig.elapse(10_000);
    rig.add();
    expect(back.deliveries()).toHaveLength(0);
    back.complete(lease);
    expect(rig.job(sequence).state).toBe("done");
  });

  test("an older incarnation is refused", () => {
    const rig = new DemandRig();
    rig.worker("worker-0", 0, 5);
    const old = rig.open("worker-0", 4);
    expect(old.hello()).toBeUndefined();
    expect(rig.effects).toContainEqual(
      expect.objectContaining({ type: "closeChannel", channelId: old.channel }),
    );
    expect(rig.queue.workers().connected).toBe(1);
  });

  test("is enforced exactly in any order of joins, leaves and reconnects", async () => {
    const step = fc.record({
      kind: fc.constantFrom("join", "lose", "leave", "restart"),
      node: fc.integer({ min: 0, max: 5 }),
    });
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 4 }), fc.array(step), (maxProviders, steps) => {
        const rig = new DemandRig({ maxProviders });
        const living = new Map<number, RigWorker>();
        const admitted = new Map<number, boolean>();
        const incarnations = new Map<number, number>();
        for (const { kind, node } of steps) {
          const incarnation = incarnations.get(node) ?? 1;
          const worker = living.get(node);
          if (kind === "join" || kind === "restart") {
            const next = kind === "restart" ? incarnation + 1 : incarnation;
            incarnations.set(node, next);
            const channel = rig.open(`worker-${String(node)}`, next);
            admitted.delete(node);
            const others = [...admitted.values()].filter(Boolean).length;
            const isAdmitted = channel.hello()?.case === "admit";
            expect(isAdmitted).toBe(others < maxProviders);
            admitted.set(node, isAdmitted);
            living.set(node, channel);
          } else if (worker !== undefined) {
            if (kind === "lose") worker.lost();
            else worker.send({ case: "leave", value: { reason: "" } });
            living.delete(node);
            admitted.delete(node);
          }
          const count = [...admitted.values()].filter(Boolean).length;
          expect(rig.queue.workers().connected).toBe(count);
          expect(count).toBeLessThanOrEqual(maxProviders);
        }
      }),
    );
  });
});

describe("announcements of worker counts", () => {
  test("are sent at once for the first change, and batched for further changes", () => {
    const rig = new DemandRig();
    const changes = (): number =>
      rig.effects.filter(({ type }) => type === "workersChanged").length;
    const first = rig.worker("worker-0");
    expect(changes()).toBe(1);
    rig.worker("worker-1");
    rig.worker("worker-2");
    expect(changes()).toBe(1);
    rig.elapse(200);
    expect(changes()).toBe(2);
    expect(first.received().at(-1)).toMatchObject({ case: "workers", value: { connected: 3 } });
  });
});

describe("protocol enforcement", () => {
  test.each([
    ["another demand's name", (channel: RigWorker) => channel.hello({ demand: "other" })],
    ["credit before Hello", (channel: RigWorker) => channel.credit(1)],
    [
      "more held leases than a Hello may name",
      (channel: RigWorker) =>
        channel.hello({ held: Array.from({ length: 2_501 }, () => rigLease(1, 1)) }),
    ],
    [
      "a second Hello",
      (channel: RigWorker) => {
        channel.hello();
        channel.hello();
      },
    ],
    [
      "a revision that does not grow",
      (channel: RigWorker) => {
        channel.hello();
        channel.send({ case: "credit", value: { limit: 1n, revision: 0n } });
      },
    ],
    [
      "a settlement without a lease",
      (channel: RigWorker) => {
        channel.hello();
        channel.send({ case: "complete", value: { result: new Uint8Array() } });
      },
    ],
    [
      "a Renew of too many leases",
      (channel: RigWorker) => {
        channel.hello();
        channel.renew(Array.from({ length: 1_001 }, () => rigLease(1, 1)));
      },
    ],
  ])("closes only the channel of the offending peer: %s", (_what, act) => {
    const rig = new DemandRig();
    const channel = rig.open("worker-0");
    act(channel);
    const closed = rig.effects.find((effect) => effect.type === "closeChannel");
    expect(closed?.channelId).toBe(channel.channel);
    expect(closed?.reason).toMatch(/^MALFORMED: /);
    expect(rig.queue.snapshot(rig.nowMs).totals.malformed).toBe(1);
    expect(rig.queue.workers().connected).toBe(0);
  });

  test("ignores a message of a later version", () => {
    const rig = new DemandRig();
    const channel = rig.worker("worker-0");
    expect(channel.send({ case: undefined })).toEqual([]);
  });

  test("limits the number of channels", () => {
    const rig = new DemandRig();
    for (let index = 0; index < 4_096; index++) rig.open(`node-${String(index)}`);
    rig.open("one-more");
    expect(rig.effects).toEqual([
      expect.objectContaining({ type: "closeChannel", channelId: 4_097 }),
    ]);
  });
});

describe("a contract with another hash", () => {
  const contractHash = new Uint8Array(32).fill(2);
  const newer = { ...rigContract, contractHash, descriptorSet: new Uint8Array() };
  const described = { ...newer, descriptorSet: new Uint8Array([1]) };

  function judgedRig(verdict: ContractComparison): {
    readonly rig: DemandRig;
    asked: () => number;
  } {
    let count = 0;
    const compareContracts: ContractComparer = () => {
      count += 1;
      return verdict;
    };
    return { rig: new DemandRig({}, { compareContracts }), asked: () => count };
  }

  test("is requested once, validated once, and then cached by its hash", () => {
    const { rig, asked } = judgedRig({ difference: undefined, isVerified: true });
    expect(rig.open("worker-0").hello({ contract: newer })).toMatchObject({
      case: "incompatible",
      value: { describe: true },
    });
    expect(rig.open("worker-0").hello({ contract: described })).toMatchObject({ case: "admit" });
    expect(rig.open("worker-1").hello({ contract: newer })).toMatchObject({ case: "admit" });
    expect(asked()).toBe(1);
  });

  test("is refused with the difference if incompatible, and not requested again", () => {
    const { rig, asked } = judgedRig({ difference: "size is larger", isVerified: true });
    for (const contract of [described, newer]) {
      expect(rig.open("worker-0").hello({ contract })).toMatchObject({
        case: "incompatible",
        value: { reason: "size is larger", describe: false },
      });
    }
    expect(asked()).toBe(1);
  });

  test("is not cached if its descriptors do not match its hash", () => {
    const { rig, asked } = judgedRig({ difference: "a lie", isVerified: false });
    rig.open("worker-0").hello({ contract: described });
    expect(rig.open("worker-1").hello({ contract: newer })).toMatchObject({
      value: { describe: true },
    });
    expect(asked()).toBe(1);
  });

  test("is validated again when the demand's own contract changes", () => {
    const { rig } = judgedRig({ difference: undefined, isVerified: true });
    const worker = rig.open("worker-0");
    worker.hello({ contract: described });
    const contract = { ...rigContract, contractHash: new Uint8Array(32).fill(3) };
    rig.handle({ type: "configure", contract, options: queueOptions({}) });
    expect(worker.received().at(-1)).toMatchObject({
      case: "incompatible",
      value: { describe: true },
    });
    expect(rig.open("worker-1").hello({ contract: newer })).toMatchObject({
      value: { describe: true },
    });
  });
});
