/** Tests leases, the four kinds of settlement, and each way in which a lease can end. */
import { describe, expect, test } from "vitest";
import { SettledStatus } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { DemandRig, rigContract, rigLease, sentTo } from "../../../../support/demand-rig.ts";

const { ACCEPTED, STALE_LEASE, INVALID_RESULT, LEASE_LOST } = SettledStatus;

/** A queue with one job that is leased by one worker, started or not. */
function leased(
  started: boolean,
  options: ConstructorParameters<typeof DemandRig>[0] = {},
): { rig: DemandRig; worker: ReturnType<DemandRig["worker"]>; sequence: number } {
  const rig = new DemandRig({ lease: { durationMs: 15_000 }, ...options });
  const worker = rig.worker("worker-0", 1);
  const sequence = rig.add();
  if (started) worker.started();
  return { rig, worker, sequence };
}

describe("counting failed attempts", () => {
  test("fail counts", () => {
    const { rig, worker, sequence } = leased(true);
    expect(worker.fail()).toEqual({ status: ACCEPTED, state: "delayed" });
    expect(rig.job(sequence).failed).toBe(1);
  });

  test("reject counts and is terminal", () => {
    const { rig, worker, sequence } = leased(true);
    expect(worker.reject()).toEqual({ status: ACCEPTED, state: "dead" });
    expect(rig.job(sequence)).toMatchObject({
      failed: 1,
      state: "dead",
      outcome: { run: 1, kind: "error", error: { code: "BAD", retryable: false } },
    });
    expect(rig.queue.snapshot(rig.nowMs).totals.dead).toBe(1);
  });

  test("exceeding maxRuntime counts, however often the lease was renewed", () => {
    const { rig, worker, sequence } = leased(true, { lease: { maxRuntimeMs: 20_000 } });
    for (let elapsed = 0; elapsed < 19_000; elapsed += 5_000) {
      rig.elapse(4_900);
      worker.renew();
    }
    expect(rig.job(sequence).failed).toBe(0);
    rig.elapse(400);
    expect(rig.job(sequence)).toMatchObject({ state: "delayed", failed: 1 });
  });

  test("maxRuntime counts from STARTED, not from the grant", () => {
    const { rig, worker, sequence } = leased(false, { lease: { maxRuntimeMs: 10_000 } });
    rig.elapse(9_000);
    worker.started();
    rig.elapse(5_000);
    worker.renew();
    rig.elapse(4_900);
    expect(rig.job(sequence).state).toBe("running");
    rig.elapse(200);
    expect(rig.job(sequence)).toMatchObject({ state: "ready", failed: 1 });
  });

  test("exceeding progressTimeout counts, and a renewal alone is not progress", () => {
    const { rig, worker, sequence } = leased(true, { lease: { progressTimeoutMs: 8_000 } });
    rig.elapse(5_000);
    worker.renew(undefined, true);
    rig.elapse(5_000);
    worker.renew();
    expect(rig.job(sequence).state).toBe("running");
    rig.elapse(2_999);
    expect(rig.job(sequence).state).toBe("running");
    rig.elapse(1);
    expect(rig.job(sequence)).toMatchObject({ state: "delayed", failed: 1 });
  });

  test("expiry after the start counts", () => {
    const { rig, sequence } = leased(true);
    rig.elapse(15_000);
    expect(rig.job(sequence)).toMatchObject({ state: "delayed", failed: 1 });
  });

  test("a lease that never started does not count, and the job is ready at once", () => {
    const { rig, sequence } = leased(false);
    rig.elapse(15_000);
    expect(rig.job(sequence)).toMatchObject({ state: "ready", failed: 0, acquired: 1 });
  });

  test("HELLO of the same node with a newer incarnation ends all its older leases at once", () => {
    const { rig, sequence } = leased(true);
    const second = rig.add();
    rig.worker("worker-0", 0, 2);
    expect(rig.job(sequence)).toMatchObject({ state: "delayed", failed: 1 });
    expect(rig.job(second).failed).toBe(0);
  });

  test("release does not count", () => {
    const { rig, worker, sequence } = leased(true);
    expect(worker.release()).toEqual({ status: ACCEPTED, state: "ready" });
    expect(rig.job(sequence)).toMatchObject({ failed: 0, acquired: 1 });
  });

  test("a lease survives a lost connection if the same incarnation returns in time", () => {
    const { rig, worker, sequence } = leased(true);
    const lease = worker.lease();
    worker.lost();
    rig.elapse(10_000);
    const back = rig.open("worker-0");
    const answer = back.hello({ held: [lease] });
    expect(answer).toMatchObject({
      case: "admit",
      value: { renewed: [{ sequence: 1n, delivery: 1 }] },
    });
    rig.elapse(10_000);
    expect(rig.job(sequence)).toMatchObject({ state: "running", failed: 0, acquired: 1 });
    expect(back.complete(lease)).toEqual({ status: ACCEPTED, state: "done" });
  });

  test("a lease that the returning worker does not list was never received, and ends", () => {
    const { rig, worker, sequence } = leased(false);
    worker.lost();
    rig.open("worker-0").hello();
    expect(rig.job(sequence)).toMatchObject({ state: "ready", failed: 0 });
  });

  test("leases from an earlier incarnation of the demand's node are not retained", () => {
    const { rig, worker, sequence } = leased(false);
    const lease = worker.lease();
    worker.lost();
    const answer = rig.open("worker-0").hello({ held: [lease], heldOfIncarnation: 6 });
    expect(answer).toMatchObject({ case: "admit", value: { renewed: [] } });
    expect(rig.job(sequence).state).toBe("ready");
  });

  test("a clean leave ends the worker's leases at once", () => {
    const { rig, worker, sequence } = leased(true);
    worker.lost(true);
    expect(rig.job(sequence)).toMatchObject({ state: "delayed", failed: 1 });
  });
});

describe("a stale lease token", () => {
  test.each(["complete", "fail", "reject", "release"] as const)(
    "changes nothing on %s from a worker that never held the lease",
    (verb) => {
      const { rig, worker, sequence } = leased(true);
      const other = rig.worker("worker-1");
      expect(other[verb](worker.lease()).status).toBe(STALE_LEASE);
      expect(rig.job(sequence)).toMatchObject({ state: "running", failed: 0 });
    },
  );

  test.each(["complete", "fail", "reject", "release"] as const)(
    "changes nothing on %s of an older delivery",
    (verb) => {
      const { rig, worker, sequence } = leased(false);
      const old = worker.lease();
      rig.elapse(15_000);
      rig.worker("worker-1", 1);
      expect(rig.job(sequence).state).toBe("running");
      expect(worker[verb](old).status).toBe(STALE_LEASE);
      expect(rig.job(sequence)).toMatchObject({ state: "running", failed: 0, acquired: 2 });
    },
  );

  test("is refused on fail, reject and release after expiry, even while the job waits", () => {
    const { rig, worker, sequence } = leased(true);
    rig.elapse(15_000);
    for (const verb of ["fail", "reject", "release"] as const) {
      expect(worker[verb]()).toEqual({ status: STALE_LEASE, state: "delayed" });
    }
    expect(rig.job(sequence).failed).toBe(1);
  });

  test("is refused if its lease never existed", () => {
    const { worker } = leased(true);
    expect(worker.complete(rigLease(99, 1))).toEqual({ status: STALE_LEASE, state: "" });
  });

  test("gets LEASE_LOST on renewal", () => {
    const { rig, worker } = leased(true);
    rig.elapse(15_000);
    const [answer] = sentTo(worker.renew(), worker.channel);
    expect(answer).toMatchObject({ case: "settled", value: { status: LEASE_LOST } });
  });
});

describe("late results", () => {
  test.each([
    { started: false, state: "ready" },
    { started: true, state: "delayed" },
  ])("complete is accepted while the job is $state", ({ started, state }) => {
    const { rig, worker, sequence } = leased(started);
    rig.elapse(15_000);
    expect(rig.job(sequence).state).toBe(state);
    expect(worker.complete()).toEqual({ status: ACCEPTED, state: "done" });
    expect(rig.job(sequence).outcome?.kind).toBe("result");
  });

  test("complete is accepted from a worker that was disconnected and then forgotten", () => {
    const { rig, worker } = leased(true);
    const lease = worker.lease();
    worker.lost();
    rig.elapse(15_000);
    const back = rig.open("worker-0");
    back.hello({ held: [lease] });
    expect(back.complete(lease).status).toBe(ACCEPTED);
  });

  test("complete is stale in a terminal state", () => {
    const { rig, worker, sequence } = leased(true);
    rig.cancel(sequence);
    expect(worker.complete()).toEqual({ status: STALE_LEASE, state: "cancelled" });
    expect(rig.job(sequence).outcome?.kind).toBe("system");
  });
});

describe("repeated settlements", () => {
  test.each(["complete", "fail", "reject", "release"] as const)("%s is idempotent", (verb) => {
    const { rig, worker, sequence } = leased(true);
    const lease = worker.lease();
    const first = worker[verb](lease);
    const before = rig.job(sequence);
    expect(worker[verb](lease)).toEqual({ status: ACCEPTED, state: first.state });
    expect(rig.job(sequence)).toEqual(before);
  });

  test("a duplicate fail is confirmed even after the job was granted again", () => {
    const { rig, worker, sequence } = leased(true);
    const lease = worker.lease();
    worker.fail(lease, { delayMs: 0 });
    worker.credit(1);
    expect(rig.job(sequence).state).toBe("running");
    expect(worker.fail(lease)).toEqual({ status: ACCEPTED, state: "running" });
    expect(rig.job(sequence).failed).toBe(1);
  });

  test("a different settlement after the first is stale", () => {
    const { worker } = leased(true);
    const lease = worker.lease();
    worker.complete(lease);
    expect(worker.fail(lease)).toEqual({ status: STALE_LEASE, state: "done" });
  });
});

describe("results", () => {
  test("an invalid result is a failed attempt, and is reported as invalid", () => {
    const results = { check: () => "field width is missing" };
    const compareContracts = () => ({ difference: undefined, isVerified: true });
    const rig = new DemandRig({}, { results, compareContracts });
    const worker = rig.open("worker-0");
    worker.hello({ contract: { ...rigContract, contractHash: new Uint8Array(32).fill(2) } });
    worker.credit(1);
    const sequence = rig.add();
    worker.started();
    expect(worker.complete()).toEqual({ status: INVALID_RESULT, state: "delayed" });
    expect(rig.job(sequence).failed).toBe(1);
  });

  test("a result above the size limit makes its job dead at once", () => {
    const rig = new DemandRig({ queue: { maxPayloadBytes: 10 } });
    const worker = rig.worker("worker-0", 1);
    rig.add();
    expect(worker.complete(undefined, new Uint8Array(11))).toEqual({
      status: INVALID_RESULT,
      state: "dead",
    });
  });
});

describe("attempt limits", () => {
  test("a poison job that kills its worker still reaches the limit", () => {
    const rig = new DemandRig({ retry: { maxAttempts: 3 } });
    const sequence = rig.add();
    for (let incarnation = 1; incarnation <= 3; incarnation++) {
      const worker = rig.worker("worker-0", 1, incarnation);
      rig.elapse(1_000);
      worker.started();
    }
    rig.worker("worker-0", 1, 4);
    expect(rig.job(sequence)).toMatchObject({
      state: "dead",
      acquired: 3,
      failed: 3,
      outcome: { kind: "system", system: { code: "ATTEMPTS_EXHAUSTED" } },
    });
  });

  test("the last error of the application is the outcome when attempts are used up", () => {
    const { rig, worker, sequence } = leased(true, { retry: { maxAttempts: 1 } });
    worker.fail();
    expect(rig.job(sequence)).toMatchObject({
      state: "dead",
      outcome: { kind: "error", error: { code: "BAD" } },
    });
  });

  test("fail with retryable false is terminal", () => {
    const { rig, worker, sequence } = leased(true);
    worker.fail(undefined, { retryable: false });
    expect(rig.job(sequence).state).toBe("dead");
  });
});

describe("backoff", () => {
  test("fail and expiry both use a random delay up to a ceiling that doubles", () => {
    const rig = new DemandRig({ retry: { backoff: { initialMs: 1_000 } } }, { random: 0.999_999 });
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    worker.started();
    worker.fail();
    expect(rig.job(sequence).delayedUntilMs).toBe(rig.nowMs + 1_000);
    worker.credit(1);
    rig.elapse(1_000);
    worker.started();
    rig.elapse(15_000);
    expect(rig.job(sequence).delayedUntilMs).toBe(rig.nowMs + 2_000);
  });

  test("an explicit delay overrides the backoff", () => {
    const { rig, worker, sequence } = leased(true);
    worker.fail(undefined, { delayMs: 30_000 });
    rig.elapse(29_999);
    expect(rig.job(sequence).state).toBe("delayed");
    rig.elapse(1);
    expect(rig.job(sequence).state).toBe("ready");
  });
});

test("expiry is driven by a timer, and the job goes at once to a worker that waits", () => {
  const { rig, sequence } = leased(false);
  const idle = rig.worker("worker-1", 1);
  rig.elapse(14_999);
  expect(idle.deliveries()).toHaveLength(0);
  rig.elapse(1);
  expect(idle.deliveries().map(({ lease }) => lease)).toMatchObject([
    { sequence: BigInt(sequence), delivery: 2 },
  ]);
});

describe("the maxAttempts of an add", () => {
  test.each([1, 3])("replaces that of the Demand: %d", (maxAttempts) => {
    const rig = new DemandRig({ retry: { maxAttempts: 2, backoff: { initialMs: 0 } } });
    const worker = rig.worker("worker-0", 9);
    const sequence = rig.add({ maxAttempts });
    while (rig.job(sequence).state !== "dead") worker.fail();
    expect(worker.deliveries()).toHaveLength(maxAttempts);
    expect(worker.deliveries().findIndex((it) => it.isLastAttempt)).toBe(maxAttempts - 1);
  });

  test.each([0, 101, 1.5])("is refused if it is %d", (maxAttempts) => {
    const refusal = { code: "INVALID_ARGUMENT", value: maxAttempts };
    expect(new DemandRig().tryAdd({ maxAttempts })).toMatchObject({ refusal });
  });
});
