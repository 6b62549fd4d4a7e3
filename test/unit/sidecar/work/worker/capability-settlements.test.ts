/** Tests the worker's side of heartbeats and of the four kinds of settlement. */
import { describe, expect, test } from "vitest";
import { SettledStatus } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Settlement } from "../../../../../sidecar/work/worker/capability-events.ts";
import { LeaseTokenWriter } from "../../../../../sidecar/work/core/job-id.ts";
import { CapabilityRig, firstDelivery, type RigDemand } from "../capability-rig.ts";

const error = { code: "BAD", message: "no", retryable: true, details: "" };
const complete: Settlement = { kind: "complete", result: new Uint8Array([1]) };

/** A pool that works on job 1 of web-0. */
function working(options: ConstructorParameters<typeof CapabilityRig>[0] = {}): {
  rig: CapabilityRig;
  demand: RigDemand;
  lease: string;
} {
  const rig = new CapabilityRig(options);
  const demand = rig.join("web-0");
  const call = rig.pull();
  demand.deliver(1);
  return { rig, demand, lease: rig.pulled(call)[0]?.lease ?? "" };
}

describe("a settlement", () => {
  test.each([
    [complete, "complete", "done"],
    [{ kind: "fail", error, delayMs: 250 }, "fail", "delayed"],
    [{ kind: "reject", error }, "reject", "dead"],
    [{ kind: "release", reason: "later" }, "release", "ready"],
  ] as const)("returns once the demand has recorded it: %o", (verb, name, state) => {
    const { rig, demand, lease } = working();
    const call = rig.leaseAction(lease, verb);
    expect(demand.received(name)).toMatchObject([{ lease: { sequence: 1n, delivery: 1 } }]);
    expect(rig.reply(call)).toBeUndefined();
    demand.settled(1, state);
    expect(rig.reply(call)).toEqual({ kind: "settled", state, cancelled: false });
  });

  test.each([
    [29_999.6, 30_000],
    [Infinity, 2 ** 32 - 1],
    [NaN, undefined],
  ])("sends a hold of %d ms as %s", (pauseTenantMs, sent) => {
    const { rig, demand, lease } = working();
    rig.leaseAction(lease, { kind: "fail", error, pauseTenantMs });
    expect(demand.received("fail")[0]?.pauseTenantMs).toBe(sent);
  });

  test("frees the slot at once", () => {
    const { rig, lease } = working();
    expect(rig.snapshot().running).toBe(1);
    rig.leaseAction(lease, complete);
    expect(rig.snapshot()).toMatchObject({ running: 0, unsettled: 1 });
  });

  test("is idempotent while in flight and afterwards", () => {
    const { rig, demand, lease } = working();
    const calls = [rig.leaseAction(lease, complete), rig.leaseAction(lease, complete)];
    expect(demand.received("complete")).toHaveLength(1);
    demand.settled(1);
    for (const call of [...calls, rig.leaseAction(lease, complete)]) {
      expect(rig.reply(call)).toEqual({ kind: "settled", state: "done", cancelled: false });
    }
  });

  test("is stale after a different settlement of the same lease", () => {
    const { rig, demand, lease } = working();
    rig.leaseAction(lease, complete);
    const stale = { kind: "refused", refusal: { code: "STALE_LEASE" } };
    expect(rig.reply(rig.leaseAction(lease, { kind: "reject", error }))).toMatchObject(stale);
    demand.settled(1);
    expect(rig.reply(rig.leaseAction(lease, { kind: "reject", error }))).toMatchObject(stale);
  });

  test("is refused if the demand reports it stale", () => {
    const { rig, demand, lease } = working();
    const call = rig.leaseAction(lease, complete);
    demand.settled(1, "running", SettledStatus.STALE_LEASE);
    expect(rig.reply(call)).toMatchObject({ refusal: { code: "STALE_LEASE", value: "running" } });
  });

  test("in flight when the lease is lost waits for its response, as the result may count", () => {
    const { rig, demand, lease } = working();
    const call = rig.leaseAction(lease, complete);
    demand.settled(1, "ready", SettledStatus.LEASE_LOST);
    expect(rig.reply(call)).toBeUndefined();
    demand.settled(1, "done");
    expect(rig.reply(call)).toMatchObject({ kind: "settled", state: "done" });
  });

  test("is refused if its result is invalid", () => {
    const { rig, demand, lease } = working();
    const call = rig.leaseAction(lease, complete);
    demand.settled(1, "delayed", SettledStatus.INVALID_RESULT);
    expect(rig.reply(call)).toMatchObject({ refusal: { code: "INVALID_PAYLOAD" } });
    expect(rig.snapshot().refusedResults).toMatch(/^1 result was refused.* Demand thumbs .*large/);
  });

  test("with a result above the size limit changes nothing", () => {
    const { rig, lease } = working({ maxResultBytes: 10 });
    const call = rig.leaseAction(lease, { kind: "complete", result: new Uint8Array(11) });
    expect(rig.reply(call)).toMatchObject({
      refusal: { code: "PAYLOAD_TOO_LARGE", bound: 10, value: 11 },
    });
    expect(rig.snapshot().running).toBe(1);
  });

  test("is resent after a reconnect", () => {
    const { rig, demand, lease } = working();
    const call = rig.leaseAction(lease, complete);
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
    const again = rig.lastChannel("web-0");
    expect(again.channel).not.toBe(demand.channel);
    expect(again.received("hello")).toMatchObject([
      { held: [{ sequence: 1n, delivery: 1 }], heldOfIncarnation: 1n },
    ]);
    again.admit();
    expect(again.received("complete")).toHaveLength(1);
    again.settled(1);
    expect(rig.reply(call)).toMatchObject({ kind: "settled", state: "done" });
  });

  test("is abandoned when the demand is unreachable for too long", () => {
    const { rig, lease } = working({ settlementTimeoutMs: 5_000 });
    const call = rig.leaseAction(lease, complete);
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.elapse(5_000);
    expect(rig.reply(call)).toMatchObject({ refusal: { code: "STALE_LEASE" } });
    expect(rig.snapshot().unsettled).toBe(0);
  });

  test("is lost with the queue when the demand's node restarts", () => {
    const { rig, lease } = working();
    const call = rig.leaseAction(lease, complete);
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 2 });
    expect(rig.reply(call)).toMatchObject({ refusal: { code: "STALE_LEASE" } });
  });

  test.each([
    ["no lease at all", "?", "UNKNOWN_LEASE"],
    [
      "a lease of an earlier start",
      new LeaseTokenWriter(2).write("CgV3ZWItMBABGAE", 1) ?? "",
      "STALE_LEASE",
    ],
  ])("on %s is refused", (_what, lease, code) => {
    const { rig } = working();
    expect(rig.reply(rig.leaseAction(lease, complete))).toMatchObject({ refusal: { code } });
  });

  test("is refused when too many calls wait for the same response", () => {
    const { rig, lease } = working();
    for (let index = 0; index < 16; index++) rig.leaseAction(lease, complete);
    expect(rig.reply(rig.leaseAction(lease, complete))).toMatchObject({
      refusal: { code: "TOO_MANY_WAITERS", bound: 16 },
    });
  });

  test("counts towards a limit of 1,000 unconfirmed ones, beyond which credit stops", () => {
    const rig = new CapabilityRig({ concurrency: 1_000 });
    const demand = rig.join("web-0");
    const call = rig.pull(1_000);
    demand.deliver(...Array.from({ length: 1_000 }, (_, index) => index + 1));
    for (const { lease } of rig.pulled(call)) rig.leaseAction(lease, complete);
    rig.pull(1);
    expect(demand.limit()).toBe(1_000);
    demand.settled(1);
    expect(demand.limit()).toBe(1_001);
  });
});

describe("a cancellation", () => {
  test("aborts the work: a heartbeat reports it, and a result is stale and frees the slot", () => {
    const { rig, demand, lease } = working();
    const effects = demand.cancel(1);
    expect(effects).toContainEqual({
      type: "leaseEnded",
      lease,
      reason: "CANCELLED",
      detail: "cancelled",
    });
    expect(rig.snapshot().running).toBe(1);
    expect(rig.reply(rig.leaseAction(lease, { kind: "heartbeat" }))).toEqual({
      kind: "settled",
      state: "cancelled",
      cancelled: true,
    });
    expect(rig.reply(rig.leaseAction(lease, complete))).toMatchObject({
      refusal: { code: "STALE_LEASE" },
    });
    expect(rig.snapshot().running).toBe(0);
  });

  test("frees the slot after the lease duration if the application never responds", () => {
    const { rig, demand } = working();
    demand.cancel(1);
    rig.elapse(15_000);
    expect(rig.snapshot().running).toBe(0);
  });

  test("drops a job that was not yet handed out", () => {
    const rig = new CapabilityRig();
    const demand = rig.join("web-0");
    rig.pull(1, 500);
    rig.elapse(500);
    demand.deliver(1);
    demand.cancel(1);
    expect(rig.snapshot().running).toBe(0);
    expect(rig.effects.some(({ type }) => type === "leaseEnded")).toBe(false);
  });
});

describe("a lease", () => {
  test("is renewed by a heartbeat, which also reports progress", () => {
    const { rig, demand, lease } = working();
    rig.elapse(10_000);
    expect(rig.reply(rig.leaseAction(lease, { kind: "heartbeat" }))).toMatchObject({
      state: "running",
    });
    expect(demand.received("renew")).toMatchObject([
      { leases: [{ sequence: 1n }], progress: true },
    ]);
    rig.elapse(10_000);
    expect(rig.effects.some(({ type }) => type === "leaseEnded")).toBe(false);
  });

  test("carries progress text only in the renewal whose heartbeat supplied it", () => {
    const { rig, demand, lease } = working();
    rig.leaseAction(lease, { kind: "heartbeat", progress: "half" });
    rig.leaseAction(lease, { kind: "heartbeat" });
    expect(demand.received("renew")).toMatchObject([
      { leases: [{ sequence: 1n }], progressText: "half" },
      { leases: [{ sequence: 1n }], progressText: "" },
    ]);
  });

  test("expires after its duration without a heartbeat or a presence", () => {
    const { rig, demand, lease } = working();
    rig.elapse(15_000);
    expect(demand.received("renew")).toEqual([]);
    expect(rig.effects).toContainEqual(
      expect.objectContaining({ type: "leaseEnded", lease, reason: "LEASE_LOST" }),
    );
  });

  test("that expired long ago refuses a result, and explains how to renew it", () => {
    const { rig, lease } = working();
    rig.elapse(15_000);
    rig.elapse(15_000);
    expect(rig.pool.holds(lease)).toBe(true);
    const refusal = rig.reply(rig.leaseAction(lease, complete));
    expect(refusal).toMatchObject({ refusal: { code: "STALE_LEASE" } });
    expect(JSON.stringify(refusal)).toMatch(/it lasts 15s .*heartbeat/);
    expect(rig.snapshot().lostLeases).toMatch(/^1 lease of 15s ended .* 15s ago/);
    rig.elapse(300_000);
    expect(rig.snapshot().lostLeases).toBeUndefined();
  });

  test("that expires while its Demand is unreachable is not blamed on the worker", () => {
    const { rig, lease } = working();
    rig.handle({ type: "connectionDown", nodeId: "web-0" });
    rig.elapse(10_000);
    rig.leaseAction(lease, { kind: "heartbeat" });
    rig.elapse(5_000);
    expect(rig.effects).toContainEqual(expect.objectContaining({ type: "leaseEnded", lease }));
    expect(rig.snapshot()).not.toHaveProperty("lostLeases");
  });

  test("that expires while the worker waits for a confirmation is not blamed on it", () => {
    const { rig, demand, lease } = working({ concurrency: 2 });
    const call = rig.pull();
    demand.deliver(2);
    rig.leaseAction(rig.pulled(call)[0]?.lease ?? "", complete);
    rig.elapse(15_000);
    expect(rig.effects).toContainEqual(expect.objectContaining({ type: "leaseEnded", lease }));
    expect(rig.snapshot()).not.toHaveProperty("lostLeases");
  });

  test("that expires after its result was refused reports the refusal for 5 minutes", () => {
    const { rig, lease } = working();
    const reason = "No valid Picture: field width: expected number (int32).";
    rig.handle({ type: "resultRefused", lease, reason });
    rig.elapse(15_000);
    expect(rig.effects).toContainEqual(expect.objectContaining({ type: "leaseEnded", lease }));
    expect(rig.snapshot()).not.toHaveProperty("lostLeases");
    expect(rig.snapshot().refusedResults).toMatch(/^1 result was .* 15s ago\. No valid .*width/);
    rig.elapse(285_000);
    expect(rig.snapshot()).not.toHaveProperty("refusedResults");
  });

  test("that just expired still forwards a result for the demand to decide", () => {
    const { rig, demand, lease } = working();
    rig.elapse(15_000);
    const call = rig.leaseAction(lease, complete);
    demand.settled(1);
    expect(rig.reply(call)).toMatchObject({ kind: "settled", state: "done" });
  });

  test("that has expired refuses any settlement but a result as stale", () => {
    const { rig, lease } = working();
    rig.elapse(15_000);
    expect(rig.reply(rig.leaseAction(lease, { kind: "heartbeat" }))).toMatchObject({
      kind: "refused",
    });
    expect(rig.reply(rig.leaseAction(lease, { kind: "fail", error }))).toMatchObject({
      kind: "refused",
    });
  });
});

describe("a checkpoint", () => {
  const save: Settlement = { kind: "save", checkpoint: Uint8Array.of(1) };
  const confirm = (demand: RigDemand, number: number, refusalCode?: string, delivery = 1) =>
    demand.send({
      case: "saved",
      value: { lease: { sequence: 1n, delivery }, number: BigInt(number), refusalCode },
    });

  test("returns only when the demand has confirmed that very save, and the lease goes on", () => {
    const { rig, demand, lease } = working();
    for (const number of [1, 2]) {
      const call = rig.leaseAction(lease, save);
      expect(demand.received("save").at(-1)).toMatchObject({ number: BigInt(number) });
      confirm(demand, number - 1);
      confirm(demand, number, undefined, 2);
      expect(rig.reply(call)).toBeUndefined();
      confirm(demand, number);
      expect(rig.reply(call)).toMatchObject({ kind: "settled", state: "running" });
    }
    expect(rig.snapshot().running).toBe(1);
  });

  test.each([false, true])(
    "is sent again after a reconnect, unless confirmed (%s)",
    (isConfirmed) => {
      const { rig, demand, lease } = working();
      rig.leaseAction(lease, save);
      if (isConfirmed) confirm(demand, 1);
      rig.handle({ type: "connectionDown", nodeId: "web-0" });
      rig.handle({ type: "connectionUp", nodeId: "web-0", incarnation: 1 });
      rig.elapse(2_000);
      const next = rig.lastChannel("web-0");
      next.admit([firstDelivery(1)]);
      expect(next.channel).not.toBe(demand.channel);
      expect(next.received("save")).toMatchObject(isConfirmed ? [] : [{ number: 1n }]);
    },
  );

  test("gets the demand's refusal, with a time to wait", () => {
    const { rig, demand, lease } = working();
    const call = rig.leaseAction(lease, save);
    confirm(demand, 1, "QUEUE_FULL");
    expect(rig.reply(call)).toMatchObject({ refusal: { code: "QUEUE_FULL", retryAfterMs: 5_000 } });
  });

  test.each<[string, (it: ReturnType<typeof working>) => unknown]>([
    ["runs out", ({ rig }) => rig.elapse(15_000)],
    ["is cancelled", ({ demand }) => demand.cancel(1)],
    ["is lost", ({ demand }) => demand.settled(1, "ready", SettledStatus.LEASE_LOST)],
    ["is settled", ({ rig, lease }) => rig.leaseAction(lease, complete)],
  ])("is refused, and so is the next, when the lease %s", (_, end) => {
    const work = working();
    const calls = [work.rig.leaseAction(work.lease, save)];
    end(work);
    calls.push(work.rig.leaseAction(work.lease, save));
    const stale = { refusal: { code: "STALE_LEASE" } };
    expect(calls.map((it) => work.rig.reply(it))).toMatchObject([stale, stale]);
  });

  test("is refused after its lease was completed, and gets no confirmation of that", () => {
    const { rig, demand, lease } = working();
    rig.leaseAction(lease, complete);
    demand.settled(1);
    expect(rig.reply(rig.leaseAction(lease, save))?.kind).toBe("refused");
  });

  test.each([
    [0, "INVALID_ARGUMENT"],
    [262_145, "PAYLOAD_TOO_LARGE"],
  ])("of %d bytes is refused without a message", (value, code) => {
    const { rig, demand, lease } = working();
    const call = rig.leaseAction(lease, { kind: "save", checkpoint: new Uint8Array(value) });
    expect(rig.reply(call)).toMatchObject({ refusal: { code, value, bound: 262_144 } });
    expect(demand.received("save")).toEqual([]);
  });
});

describe("the running step", () => {
  function withTwoJobs() {
    const rig = new CapabilityRig({ concurrency: 2 });
    const demand = rig.join("web-0");
    rig.handle({ type: "presenceOpened", presence: "p" });
    const [, lease = ""] = [1, 2].map((sequence) => {
      const call = rig.pull(1, 1_000, "p");
      demand.deliver(sequence);
      return rig.pulled(call)[0]?.lease;
    });
    const begin = (step: string) => rig.leaseAction(lease, { kind: "heartbeat", step });
    return { rig, demand, begin };
  }

  test("costs one renewal a second, however often it changes, and is no progress", () => {
    const { rig, demand, begin } = withTwoJobs();
    for (let count = 1; count <= 100; count++) {
      begin(`step ${count}`);
      rig.elapse(10);
    }
    begin("");
    rig.elapse(1_000);
    expect(demand.received("renew")).toMatchObject([
      { steps: ["", "step 100"], progress: false, progressText: "" },
      { steps: [], progress: false },
    ]);
  });

  test("is named when its program crashes", () => {
    const { rig, demand, begin } = withTwoJobs();
    begin("ship");
    rig.handle({ type: "presenceClosed", presence: "p" });
    expect(demand.received("fail").map((it) => it.error?.step)).toEqual([undefined, "ship"]);
  });
});
