/** Tests pulls, that only free slots give credit, and that STARTED is sent before a job runs. */
import { describe, expect, test } from "vitest";
import { CapabilityRig } from "../capability-rig.ts";

describe("a worker's credit", () => {
  test("is zero without a pull", () => {
    const rig = new CapabilityRig({ concurrency: 4 });
    const demand = rig.join("web-0");
    expect(demand.received("credit")).toEqual([]);
  });

  test("is limited by the pull's max and the free slots", () => {
    const rig = new CapabilityRig({ concurrency: 4 });
    const demand = rig.join("web-0");
    rig.pull(2);
    expect(demand.limit()).toBe(2);
    rig.pull(9);
    expect(demand.limit()).toBe(4);
  });

  test("excludes the slot of a running job until the job is settled", () => {
    const rig = new CapabilityRig({ concurrency: 1 });
    const demand = rig.join("web-0");
    const call = rig.pull();
    demand.deliver(1);
    rig.pull();
    expect(demand.limit()).toBe(1);
    rig.leaseAction(rig.pulled(call)[0]?.lease ?? "", {
      kind: "complete",
      result: new Uint8Array(),
    });
    expect(demand.limit()).toBe(2);
  });

  test("is revoked when its pull times out", () => {
    const rig = new CapabilityRig({ concurrency: 4 });
    const demand = rig.join("web-0");
    const call = rig.pull(3, 500);
    rig.elapse(500);
    expect(rig.pulled(call)).toEqual([]);
    expect(demand.limit()).toBe(0);
  });

  test("lingers briefly after a pull, since the next one usually follows at once", () => {
    const rig = new CapabilityRig({ concurrency: 4, lingerMs: 50 });
    const demand = rig.join("web-0");
    rig.pull(3, 500);
    rig.elapse(549);
    expect(demand.received("credit")).toHaveLength(1);
    rig.pull(3);
    rig.elapse(100);
    expect(demand.received("credit")).toHaveLength(1);
    rig.elapse(1_000);
    expect(demand.limit()).toBe(0);
  });

  test("is enforced: a demand that delivers without it loses its channel", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    const effects = demand.deliver(1);
    expect(effects.find(({ type }) => type === "closeChannel")).toMatchObject({
      channelId: demand.channel,
    });
  });
});

describe("a delivery with invalid values from the demand", () => {
  test("reaches the application without its malformed trace context", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    const call = rig.pull();
    demand.deliverWith({ traceparent: "00-\r\nx-other: 1" });
    expect(rig.pulled(call)[0]).not.toHaveProperty("traceparent");
  });

  test("occupies a slot for an hour at most, whatever lease duration the demand sets", () => {
    const rig = new CapabilityRig();
    const demand = rig.connect("web-0");
    demand.send({ case: "admit", value: { incarnation: 1n, leaseDurationMs: 0xffff_ffff } });
    rig.pull();
    demand.deliver(1);
    rig.elapse(3_600_000);
    expect(rig.effects).toContainEqual(expect.objectContaining({ type: "leaseEnded" }));
  });
});

describe("a pull", () => {
  test("returns all jobs that arrived together, up to its max", () => {
    const rig = new CapabilityRig({ concurrency: 4 });
    const demand = rig.join("web-0");
    const first = rig.pull(2);
    const second = rig.pull(2);
    demand.deliver(1, 2, 3);
    expect(rig.pulled(first)).toHaveLength(2);
    expect(rig.pulled(second)).toHaveLength(1);
  });

  test("that timed out leaves a backlog for as long as a late job is parked", () => {
    const rig = new CapabilityRig({ parkMs: 200 });
    const demand = rig.join("web-0");
    rig.pull(1, 500);
    rig.elapse(500);
    expect(rig.pool.hasBacklog).toBe(false);
    demand.deliver(1);
    expect(rig.pool.hasBacklog).toBe(true);
    rig.pull();
    expect(rig.pool.hasBacklog).toBe(false);
  });

  test("that timed out leaves a late job parked briefly for the next pull", () => {
    const rig = new CapabilityRig({ parkMs: 200 });
    const demand = rig.join("web-0");
    rig.pull(1, 500);
    rig.elapse(500);
    demand.deliver(1);
    rig.elapse(100);
    expect(rig.pulled(rig.pull())).toHaveLength(1);
    expect(demand.received("release")).toEqual([]);
  });

  test("that timed out has its late job released unstarted if no pull follows", () => {
    const rig = new CapabilityRig({ parkMs: 200 });
    const demand = rig.join("web-0");
    rig.pull(1, 500);
    rig.elapse(500);
    demand.deliver(1);
    rig.elapse(200);
    expect(demand.received("release")).toHaveLength(1);
    expect(demand.received("started")).toEqual([]);
    expect(rig.snapshot().running).toBe(0);
  });

  test("gets no job after its caller has disconnected", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    const call = rig.pull();
    rig.handle({ type: "pullCancelled", call });
    expect(demand.limit()).toBe(0);
    expect(rig.reply(call)).toBeUndefined();
  });

  test.each([
    [{ max: 0, waitMs: 1 }, "INVALID_ARGUMENT"],
    [{ max: 1_001, waitMs: 1 }, "INVALID_ARGUMENT"],
    [{ max: 1, waitMs: -1 }, "INVALID_ARGUMENT"],
    [{ max: 1, waitMs: 300_001 }, "INVALID_ARGUMENT"],
    [{ max: 1, waitMs: Number.NaN }, "INVALID_ARGUMENT"],
    [{ max: 1, waitMs: 1, presence: "nobody" }, "UNKNOWN_PRESENCE"],
  ] as const)("is refused for %o", (asked, code) => {
    const rig = new CapabilityRig();
    const call = rig.pull(
      asked.max,
      asked.waitMs,
      "presence" in asked ? asked.presence : undefined,
    );
    expect(rig.reply(call)).toMatchObject({ kind: "refused", refusal: { code } });
  });

  test("can wait on each connection of a program", () => {
    const rig = new CapabilityRig();
    for (let n = 0; n < 4_096; n++) rig.pull();
    expect(rig.snapshot().waitingPulls).toBe(4_096);
  });

  test("is refused when too many pulls are waiting", () => {
    const rig = new CapabilityRig({ maxPulls: 2 });
    rig.pull();
    rig.pull();
    expect(rig.reply(rig.pull())).toMatchObject({ refusal: { code: "TOO_MANY_WAITERS" } });
  });
});

test("a kind or a batch that no header could carry is left out of a pulled job", () => {
  const rig = new CapabilityRig();
  const demand = rig.join("web-0");
  const call = rig.pull();
  demand.deliverWith({ kind: "a\nb", batch: "1.parent.0.a\nb" });
  const [job] = rig.pulled(call);
  expect([job?.attempt, job?.kind, job?.batch]).toEqual([1, undefined, undefined]);
});

describe.each([0, 2])("a pull that waits for %d ms", (waitMs) => {
  const empty = { kind: "pulled", jobs: [] };

  function pullBeside(backlog: number) {
    const rig = new CapabilityRig({ concurrency: 1 });
    const demand = rig.join("web-0");
    demand.backlog(backlog);
    const call = rig.pull(1, waitMs);
    rig.elapse(waitMs);
    return { rig, demand, call };
  }

  test("gets a ready job, although that takes longer", () => {
    const { rig, demand, call } = pullBeside(20);
    rig.elapse(300);
    demand.deliver(1);
    expect(rig.pulled(call)).toHaveLength(1);
  });

  test("ends in time if no job is ready", () => {
    const { rig, call } = pullBeside(0);
    expect(rig.reply(call)).toEqual(empty);
  });

  test("ends in time if no slot is free", () => {
    const { rig, demand } = pullBeside(20);
    demand.deliver(1);
    const call = rig.pull(1, waitMs);
    rig.elapse(waitMs);
    expect(rig.reply(call)).toEqual(empty);
  });

  test("ends as soon as it hears that others have taken the jobs", () => {
    const { rig, demand, call } = pullBeside(20);
    demand.backlog(0);
    expect(rig.reply(call)).toEqual(empty);
  });

  test("ends after a second if the queue is silent", () => {
    const { rig, call } = pullBeside(20);
    rig.elapse(999 - waitMs);
    expect(rig.reply(call)).toBeUndefined();
    rig.elapse(1);
    expect(rig.reply(call)).toEqual(empty);
  });
});
