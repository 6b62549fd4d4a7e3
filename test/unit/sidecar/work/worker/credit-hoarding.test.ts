/** Credit that a demand keeps while jobs wait elsewhere. */
import { describe, expect, test } from "vitest";
import { CapabilityRig, type RigDemand } from "../capability-rig.ts";

interface Scene {
  readonly rig: CapabilityRig;
  /** Has all credit. */
  readonly keeper: RigDemand;
  /** Has jobs and no credit. */
  readonly other: RigDemand;
}

/** One slot, which the keeper got for jobs that it has, or says that it has. */
function scene(): Scene {
  const rig = new CapabilityRig();
  const keeper = rig.join("keeper");
  keeper.backlog(5);
  rig.pull(1, 300_000);
  const other = rig.join("other");
  other.backlog(5);
  expect([keeper.limit(), other.limit()]).toEqual([1, 0]);
  return { rig, keeper, other };
}

describe("a demand that hoards credit", () => {
  test("loses it after 10 s if it reports a backlog but delivers nothing", () => {
    const { rig, other } = scene();
    rig.elapse(9_999);
    expect(other.limit()).toBe(0);
    rig.elapse(1);
    expect(other.limit()).toBe(1);
  });

  test("loses it after 10 s if it does not confirm a revocation", () => {
    const rig = new CapabilityRig();
    const keeper = rig.join("keeper");
    rig.pull(1, 300_000);
    const other = rig.join("other");
    other.backlog(5);
    expect([keeper.limit(), other.limit()]).toEqual([0, 0]);
    rig.elapse(10_000);
    expect(other.limit()).toBe(1);
  });
});

test("a node with seven hoarding queues holds the credit for 10 s in total, not 10 s each", () => {
  const rig = new CapabilityRig();
  for (let index = 0; index < 7; index++) {
    rig.join("keeper", { demand: `k${String(index)}` }).backlog(5);
  }
  rig.pull(1, 300_000);
  const other = rig.join("other");
  other.backlog(5);
  for (let sequence = 1; sequence <= 5; sequence++) {
    rig.elapse(sequence === 1 ? 10_000 : 0);
    expect(other.limit()).toBe(sequence);
    other.deliver(sequence);
    const replies = rig.effects.filter((it) => it.type === "reply");
    const reply = replies.at(-1)?.reply;
    const lease = reply?.kind === "pulled" ? (reply.jobs[0]?.lease ?? "") : "";
    rig.leaseAction(lease, { kind: "complete", result: new Uint8Array() });
    other.settled(sequence);
    rig.pull(1, 300_000);
  }
});

test("a demand that lost its credit is rejoined after a minute", () => {
  const { rig, keeper } = scene();
  rig.elapse(69_999);
  expect(rig.lastChannel("keeper").channel).toBe(keeper.channel);
  rig.elapse(1);
  const again = rig.lastChannel("keeper");
  expect(again.channel).not.toBe(keeper.channel);
  expect(again.received("hello")).toHaveLength(1);
});

test("leases from a hoarding demand are still renewed and settled", () => {
  const rig = new CapabilityRig({ concurrency: 2 });
  const keeper = rig.join("keeper");
  keeper.backlog(5);
  rig.handle({ type: "presenceOpened", presence: "app" });
  const call = rig.pull(1, 1_000, "app");
  keeper.deliver(1);
  const [job] = rig.pulled(call);
  rig.pull(1, 300_000);
  const other = rig.join("other");
  other.backlog(5);
  rig.elapse(10_000);
  expect(other.limit()).toBe(1);
  const renewals = keeper.received("renew").length;
  rig.elapse(10_000);
  expect(keeper.received("renew").length).toBeGreaterThan(renewals);
  rig.leaseAction(job?.lease ?? "", { kind: "complete", result: new Uint8Array() });
  expect(keeper.received("complete")).toHaveLength(1);
});

test("a demand that has long had credit still gets 10 s to confirm its revocation", () => {
  const rig = new CapabilityRig();
  const idle = rig.join("idle");
  rig.pull(1, 300_000);
  rig.elapse(60_000);
  const other = rig.join("other");
  other.backlog(5);
  rig.elapse(9_999);
  idle.creditTaken();
  expect(other.limit()).toBe(1);
  expect(idle.received("leave")).toEqual([]);
});
