import { describe, expect, test } from "vitest";
import { ReleaseCause, SettledStatus } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import {
  largestPayloadBytes,
  maxCheckpointBytes,
} from "../../../../../sidecar/work/core/limits.ts";
import { noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { rigLease } from "../../../../support/demand-rig.ts";
import type { PartialDemandOptions } from "../../../../support/engine-options.ts";
import { FailingOver } from "../queue-steps.ts";

const mebibyte = 2 ** 20;
const atOnce = { backoff: { initialMs: 0 } };

/** A queue whose worker runs job 1. */
function running(options?: PartialDemandOptions, add?: Parameters<FailingOver["rig"]["add"]>[0]) {
  const queue = new FailingOver(options);
  queue.rig.add(add);
  queue.take();
  return queue;
}

function savedOf({ rig }: FailingOver): string | undefined {
  const data = rig.queue.details(1, rig.nowMs)?.checkpoint;
  return data && new TextDecoder().decode(data);
}

describe("a checkpoint", () => {
  test("is in each later delivery: after a retry, a sleep, a failover and a redrive", () => {
    const queue = running({ retry: atOnce });
    queue.worker.save("a");
    const ends = [
      () => queue.worker.fail(),
      () => queue.worker.sleep(0),
      () => (queue.worker.release(), queue.failOver()),
      () => (queue.worker.reject(), queue.failOver(), queue.rig.redrive(1)),
    ];
    for (const end of ends) {
      end();
      const { checkpoint = [], generation } = queue.take() ?? {};
      expect([[...checkpoint], generation]).toEqual([[97], undefined]);
    }
  });

  test("is cleared by a restart, which raises the generation, and only of a dead job", () => {
    const queue = running();
    for (const generation of [1, 2]) {
      queue.worker.save("a");
      queue.worker.sleep(5);
      expect(queue.rig.redrive(1, true)).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
      queue.rig.elapse(5);
      queue.take();
      queue.worker.reject();
      if (generation === 1) queue.rig.redrive(1, true);
      else queue.rig.bulk("redrive", {}, { restart: true });
      queue.failOver();
      const delivery = queue.take();
      expect([delivery?.checkpoint, delivery?.generation]).toEqual([undefined, generation]);
    }
  });

  test("is written only by the live lease of its own worker", () => {
    const queue = running({ retry: atOnce });
    const { rig, worker } = queue;
    const old = worker.lease();
    expect(rig.worker("stranger").save("x", old)).toBeUndefined();
    rig.elapse(15_000);
    expect(worker.save("x", old)).toBeUndefined();
    queue.take();
    expect(worker.save("x", old)).toBeUndefined();
    expect(worker.received().at(-1)?.value).toMatchObject({ status: SettledStatus.LEASE_LOST });
    expect(savedOf(queue)).toBeUndefined();
    expect(worker.save("live")).toMatchObject({ refusalCode: undefined });
    expect(savedOf(queue)).toBe("live");
  });

  test("is not overwritten by the repeat of an earlier save, which is confirmed again", () => {
    const queue = running();
    const { worker } = queue;
    worker.save("first", worker.lease(), 1);
    worker.save("second", worker.lease(), 2);
    expect(worker.save("first", worker.lease(), 1)).toMatchObject({ number: 1n });
    expect(savedOf(queue)).toBe("second");
  });

  test("keeps a unique key from replacing or overtaking its job", () => {
    const queue = running({ retry: { backoff: { initialMs: 10 } } }, { uniqueKey: "u" });
    queue.worker.save("a");
    queue.worker.fail();
    expect(queue.rig.add({ uniqueKey: "u" })).toBe(2);
    expect(queue.take()).toBeUndefined();
    queue.rig.elapse(10);
    expect(queue.take()?.checkpoint).toBeDefined();
  });

  test("gets a new generation if a unique key replaces a request that has run", () => {
    const queue = running({ retry: atOnce }, { uniqueKey: "u" });
    queue.worker.fail();
    expect(queue.rig.add({ uniqueKey: "u" })).toBe(1);
    queue.failOver();
    expect(queue.take()?.generation).toBe(1);
  });

  test("keeps a schedule from superseding its job", () => {
    const request = new Uint8Array();
    const schedules = [{ name: "tick", cron: "* * * * *", timeZone: "UTC", request }];
    const queue = new FailingOver({ schedules });
    queue.rig.elapse(60_000);
    queue.take();
    queue.worker.save("a");
    queue.worker.fail(undefined, { delayMs: 600_000 });
    queue.rig.elapse(180_000);
    expect(queue.rig.list({ isSchedule: false })).toMatchObject([
      { state: "delayed" },
      { state: "ready" },
    ]);
  });

  test("is refused if it is too large, also beside the largest request", () => {
    const queue = running({ queue: { maxPayloadBytes: largestPayloadBytes } });
    const refusalOf = (bytes: number) => queue.worker.save(new Uint8Array(bytes))?.refusalCode;
    expect(refusalOf(maxCheckpointBytes + 1)).toBe("PAYLOAD_TOO_LARGE");
    expect(refusalOf(maxCheckpointBytes)).toBeUndefined();
    queue.rig.add({}, new Uint8Array(largestPayloadBytes - 10));
    queue.take();
    expect([refusalOf(11), refusalOf(10)]).toEqual(["PAYLOAD_TOO_LARGE", undefined]);
  });

  test("does not pin the message that has carried it", () => {
    const { rig, worker } = running();
    worker.save(new Uint8Array(mebibyte).subarray(0, 8));
    expect(rig.queue.details(1, 0)?.checkpoint?.buffer.byteLength).toBe(8);
  });

  test("without a lease closes the channel, and one of an unknown job is answered", () => {
    const { rig, worker } = running();
    worker.save("x", rigLease(99, 1));
    expect(worker.received().at(-1)?.value).toMatchObject({ status: SettledStatus.LEASE_LOST });
    worker.send({ case: "save", value: {} });
    expect(rig.queue.snapshot(rig.nowMs).totals.malformed).toBe(1);
  });
});

describe("progress", () => {
  const lease = { durationMs: 1e6, maxRuntimeMs: 10_000 };

  test.each([false, true])(
    "restarts maxRuntime, and the same bytes do not (failover: %s)",
    (failsOver) => {
      const queue = running({ lease });
      const wire = queue.worker.lease();
      queue.rig.elapse(8_000);
      queue.worker.save("a");
      queue.rig.elapse(8_000);
      if (failsOver) queue.failOver();
      queue.worker.save("a", wire, 9);
      queue.rig.elapse(1_999);
      expect(queue.rig.job(1).state).toBe("running");
      queue.rig.elapse(1);
      expect(queue.rig.job(1).state).not.toBe("running");
    },
  );

  test("does not move the deadline", () => {
    const { rig, worker } = running({}, { deadlineMs: 5_000 });
    rig.elapse(4_000);
    worker.save("a");
    rig.elapse(1_000);
    expect(rig.job(1).state).toBe("expired");
  });

  /** Fails attempts that save these checkpoints first. @returns the count after each. */
  function failuresAfter(queue: FailingOver, attempts: readonly string[][]): number[] {
    return attempts.map((saves) => {
      for (const data of saves) queue.worker.save(data);
      queue.worker.fail();
      const { failed } = queue.rig.job(1);
      queue.take();
      return failed;
    });
  }

  test("restarts the count of failures, unless the attempt ends with its first checkpoint", () => {
    const queue = running({ retry: { maxAttempts: 3, ...atOnce } });
    const attempts = [[], [], ["a"], ["a"], ["b"], ["c", "b"]];
    expect(failuresAfter(queue, attempts)).toEqual([1, 2, 1, 2, 1, 2]);
    expect(queue.worker.deliveries()).toMatchObject([{ attempt: 7, isLastAttempt: true }]);
    queue.worker.fail();
    expect(queue.rig.job(1).state).toBe("dead");
  });

  test("counts also if a failover lies between the save and the failure", () => {
    const queue = running({ retry: { maxAttempts: 2, ...atOnce } });
    failuresAfter(queue, [[]]);
    const wire = queue.worker.lease();
    queue.worker.save("a");
    queue.failOver();
    expect(queue.worker.fail(wire).state).toBe("ready");
  });

  test("gives no retry to a job with one attempt", () => {
    const queue = running({}, { maxAttempts: 1 });
    failuresAfter(queue, [["a"]]);
    expect(queue.rig.job(1).state).toBe("dead");
  });

  test.each([
    ["a checkpoint", 3],
    ["nothing", 2],
  ])("of %s gives a job that always crashes %i deliveries for two attempts", (saved, expected) => {
    const queue = running({ retry: { ...atOnce, maxAttempts: 2 } });
    if (saved !== "nothing") queue.worker.save("a");
    let deliveries = 1;
    for (; deliveries < 9; deliveries++) {
      queue.rig.elapse(15_000);
      const delivery = queue.take();
      if (delivery === undefined) break;
      expect(delivery).toMatchObject({ failures: deliveries, maxAttempts: 2, isLastAttempt: true });
    }
    expect([deliveries, queue.rig.job(1).state]).toEqual([expected, "dead"]);
  });

  test("does not save a job from its 1,000th failure, and a redrive counts anew", () => {
    const queue = running({ retry: { maxAttempts: 2, ...atOnce } });
    failuresAfter(
      queue,
      Array.from({ length: 999 }, (_, index) => [String(index)]),
    );
    expect(queue.rig.job(1).state).toBe("running");
    failuresAfter(queue, [["last"]]);
    expect(queue.rig.redrive(1)?.kind).toBe("redriven");
    expect(queue.take()).toMatchObject({ attempt: 1 });
  });
});

test("an attempt names its running step, also after it has lapsed and the queue has moved", () => {
  const queue = running({});
  const attempts = () => queue.rig.queue.details(1, queue.rig.nowMs)?.attempts;
  queue.worker.send({ case: "renew", value: { leases: [queue.worker.lease()], steps: ["ship"] } });
  expect(attempts()).toMatchObject([{ end: "running", step: "ship" }]);
  queue.rig.elapse(60_000);
  queue.failOver();
  expect(attempts()).toMatchObject([{ end: "failed", step: "ship" }]);
});

describe("a sleep", () => {
  test("needs no checkpoint, outlives a failover, and is over at the next delivery", () => {
    const queue = running({});
    const reasons = () => queue.rig.queue.explain(1, queue.rig.nowMs)?.reasons;
    queue.worker.sleep(1_000);
    queue.failOver();
    expect(reasons()).toMatchObject([{ code: "SLEEPING" }]);
    queue.rig.elapse(1_000);
    queue.take();
    queue.worker.fail();
    expect(reasons()).toMatchObject([{ code: "DELAYED" }]);
  });

  test("is over at once if its attempt was woken, which is replicated", () => {
    const queue = running();
    queue.rig.queue.trackChanges(true);
    queue.rig.wake(1);
    expect([...queue.rig.queue.takeChanges()]).toEqual([1]);
    queue.failOver();
    const value = { lease: rigLease(1, 1), delayMs: 1_000, cause: ReleaseCause.SLEEP };
    queue.worker.send({ case: "release", value });
    expect(queue.rig.job(1).state).toBe("ready");
    queue.take();
    expect(queue.worker.sleep(1_000).state).toBe("delayed");
  });

  test("frees the slot, and counts neither as an attempt nor as failing work", () => {
    const queue = running({ retry: atOnce, maxRunning: { demand: 1 } });
    const { rig, worker } = queue;
    worker.fail();
    for (let count = 0; count < 20; count++) {
      rig.elapse(1_000);
      expect(queue.take()).toMatchObject({ attempt: 2 });
      worker.save("a");
      expect(worker.sleep(1_000).state).toBe("delayed");
    }
    expect(rig.job(1).acquired).toBe(1);
    expect(rig.queue.details(1, rig.nowMs)?.attempts).toMatchObject([{ code: "BAD" }]);
    expect(rig.queue.retryGroups()).toEqual([]);
    expect(rig.queue.explain(1, rig.nowMs)?.reasons).toEqual([
      { code: "SLEEPING", remainingMs: 1_000 },
    ]);
    expect(rig.bulk("redrive", { state: "delayed" }).counts.delayed).toBe(0);
    rig.add();
    expect(queue.take()).toBeDefined();
  });

  test("keeps the ordering key and its end, also across a failover", () => {
    const queue = running({}, { orderingKey: "k" });
    queue.rig.add({ orderingKey: "k" });
    queue.worker.sleep(60_000);
    queue.failOver();
    queue.rig.elapse(59_999);
    expect(queue.take()).toBeUndefined();
    queue.rig.elapse(1);
    expect(queue.take()?.lease?.sequence).toBe(1n);
  });

  describe.each(["demand", "perTenant"])("with a rate limit of %s", (scope) => {
    test.each([
      [ReleaseCause.LOOK, true],
      [ReleaseCause.UNKNOWN_KIND, true],
      [ReleaseCause.SLEEP, false],
    ])("returns its token for the cause %d: %s", (cause, isReturned) => {
      const queue = new FailingOver({ rateLimit: { [scope]: { perSecond: 0.01, burst: 1 } } });
      const [, second = 0, third = 0] = [1, 2, 3].map(() => queue.rig.add());
      queue.rig.elapse(100_000);
      queue.take();
      queue.worker.credit(2);
      const lease = queue.worker.lease();
      const release = { case: "release", value: { lease, delayMs: 9_000, cause } } as const;
      queue.worker.send(release);
      queue.worker.send(release);
      expect(queue.rig.job(second).state).toBe(isReturned ? "running" : "ready");
      expect(queue.rig.job(third).state).toBe("ready");
    });
  });
});

describe("the memory of checkpoints", () => {
  test("counts the batches of an ended parent as retained, and frees its results", () => {
    const stateAfter = (name: string, result: string) => {
      const { rig, worker } = running({ retention: { maxBytes: 10_000 } });
      const batch = { demand: "mails", id: "1.parent.0.send" };
      worker.save(JSON.stringify({ steps: [{ name, batch, result }] }));
      worker.complete();
      rig.elapse(2_000);
      return rig.queue.job(1)?.state;
    };
    const large = "x".repeat(20_000);
    expect([stateAfter("send", large), stateAfter(large, "")]).toEqual(["done", undefined]);
  });

  /** A pod that 100 running jobs fill to its limit. Its reserve is 4 MiB. */
  function full() {
    const queue = new FailingOver();
    const request = new Uint8Array(320 * 1_024);
    const leases = Array.from({ length: 100 }, () => {
      queue.rig.add({}, request);
      return queue.take()?.lease;
    });
    queue.rig.limitMemory(32 * mebibyte);
    const saved = (some: typeof leases, kibibytes: number) =>
      some.filter((it) => !queue.worker.save(new Uint8Array(kibibytes * 1_024), it)?.refusalCode);
    return { ...queue, leases, saved };
  }

  test("takes half of the reserve for first ones, and then refuses them", () => {
    const { rig, worker, leases, saved } = full();
    expect(saved(leases, 64)).toHaveLength(40);
    expect(worker.save(new Uint8Array(65_536))).toMatchObject({ refusalCode: "QUEUE_FULL" });
    expect(rig.queue.report(rig.nowMs).fullRefusals).toContain("memory-limit");
  });

  test("lets 16 jobs overdraw the reserve, and the next one when one of them has ended", () => {
    const { worker, leases, saved } = full();
    saved(leases, 1);
    const grown = saved(leases, 64);
    expect(grown).toHaveLength(72 + 16);
    worker.complete(grown.at(-1));
    // The memory that this has freed is taken at once.
    const fitting = leases.slice(88, 94);
    const last = leases.slice(94);
    expect(saved(fitting, 64)).toHaveLength(1);
    expect(saved(last, 1)).toEqual(last);
  });

  test("is not limited by maxBytes, nor by a shortage while it is small", () => {
    const { rig, worker } = running({ queue: { maxBytes: 10 } });
    rig.handle({ type: "memory", isShort: true, dropBytes: 0 });
    expect(worker.save(new Uint8Array(65_536))).toMatchObject({ refusalCode: undefined });
    expect(rig.tryAdd()?.kind).toBe("added");
  });

  test.each(["complete", "reject", "cancel", "restart"] as const)("returns after %s", (end) => {
    const kept = { maxAgeMs: 1_000 };
    const queue = running({ retention: kept, deadLetter: kept }, { kind: "k" });
    const before = queue.rig.queue.charge.totalBytes;
    for (const bytes of [900, 300]) queue.worker.save(new Uint8Array(bytes));
    queue.failOver();
    const { rig, worker } = queue;
    expect(rig.queue.charge.totalBytes).toBe(before + 300);
    if (end === "complete") worker.complete(rigLease(1, 1));
    else if (end !== "cancel") worker.reject(rigLease(1, 1));
    if (end === "restart") rig.redrive(1, true);
    if (end === "restart" || end === "cancel") rig.cancel(1);
    rig.elapse(1_000);
    expect(rig.queue.charge).toEqual(noCharge);
  });
});
