/** The worker's account of its spare credit. */
import { expect, test } from "vitest";
import { CapabilityRig } from "../capability-rig.ts";

/** A worker with one slot. It runs a job, has finished a quick one, and so leases one ahead. */
function leasingAhead() {
  const rig = new CapabilityRig({ concurrency: 1 });
  const demand = rig.connect("web-0");
  const admit = { incarnation: 1n, leaseDurationMs: 15_000, mayLeaseAhead: true };
  demand.send({ case: "admit", value: admit });
  demand.backlog(100);
  const first = rig.pull();
  demand.deliver(2);
  rig.elapse(10);
  const finish = (call: number) =>
    rig.leaseAction(rig.pulled(call)[0]?.lease ?? "", {
      kind: "complete",
      result: new Uint8Array(),
    });
  finish(first);
  const second = rig.pull();
  demand.deliver(3);
  const lastCredit = () => demand.received("credit").at(-1);
  const isClosed = () => rig.effects.some(({ type }) => type === "closeChannel");
  return { rig, demand, lastCredit, isClosed, finishSecond: () => finish(second) };
}

test("a spare delivery withdraws no other credit, and is replaced when there is room", () => {
  const { rig, demand, lastCredit, finishSecond } = leasingAhead();
  expect(lastCredit()).toMatchObject({ limit: 3n, spareLimit: 1n });
  demand.deliverWith({ usesSpare: true });
  expect(lastCredit()).toMatchObject({ limit: 3n, spareLimit: 1n });
  rig.tick(() => {
    finishSecond();
    rig.pull();
  });
  expect(lastCredit()?.spareLimit).toBe(2n);
});

test("a worker that takes no more jobs withdraws its spare, and returns one in flight", () => {
  const { rig, demand, lastCredit, isClosed } = leasingAhead();
  rig.handle({ type: "quiesce", quiesced: true });
  expect(lastCredit()).toMatchObject({ limit: 2n, spareLimit: undefined });
  demand.deliverWith({ usesSpare: true });
  expect(demand.received("release")).toHaveLength(1);
  expect(isClosed()).toBe(false);
});

test("a spare delivery without a spare credit closes the channel", () => {
  const rig = new CapabilityRig();
  const demand = rig.join("web-0");
  rig.pull();
  expect(demand.deliverWith({ usesSpare: true })).toContainEqual(
    expect.objectContaining({ type: "closeChannel", reason: expect.stringMatching(/^MALFORMED/) }),
  );
});

test("a job that has been parked for 25 ms is not passed", () => {
  const starts = [24, 25].map((parkedMs) => {
    const { rig, demand, finishSecond } = leasingAhead();
    demand.deliver(4);
    rig.elapse(parkedMs);
    demand.deliverWith({ usesSpare: true, isSparse: true });
    finishSecond();
    return rig.pulled(rig.pull())[0]?.request[0];
  });
  expect(starts).toEqual([1, 4]);
});

test("a worker that takes no more jobs withdraws all credit, also after a spare delivery", () => {
  const { rig, demand, lastCredit } = leasingAhead();
  demand.deliverWith({ usesSpare: true });
  rig.handle({ type: "quiesce", quiesced: true });
  expect(lastCredit()?.limit).toBe(2n);
});
