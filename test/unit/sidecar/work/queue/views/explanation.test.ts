/** Tests when each reason of an explanation is reported, and when it is not. */
import { describe, expect, test } from "vitest";
import { NotReadyKind } from "../../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Reason } from "../../../../../../sidecar/work/queue/views/explanation.ts";
import { DemandRig, rigContract } from "../../../../../support/demand-rig.ts";
import { queueOptions } from "../../../../../support/engine-options.ts";

const otherContract = { ...rigContract, contractHash: new Uint8Array(32).fill(2) };

function why(rig: DemandRig, sequence: number): readonly Reason[] {
  const explanation = rig.queue.explain(sequence, rig.nowMs);
  if (explanation === undefined) throw new Error("not known");
  expect(explanation.state).toBe(rig.job(sequence).state);
  return explanation.reasons;
}

function codes(rig: DemandRig, sequence: number): string[] {
  return why(rig, sequence).map(({ code }) => code);
}

describe("the explanation of a delayed job", () => {
  test("shows the remaining delay and no failed attempts", () => {
    const rig = new DemandRig();
    const sequence = rig.add({ delayMs: 1_000 });
    rig.elapse(400);
    expect(why(rig, sequence)).toEqual([{ code: "DELAYED", remainingMs: 600, failed: 0 }]);
  });

  test("shows the backoff after a failed attempt", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    worker.started();
    worker.fail(undefined, { delayMs: 700 });
    expect(why(rig, sequence)).toEqual([{ code: "DELAYED", remainingMs: 700, failed: 1 }]);
  });

  test("also shows that the demand is paused", () => {
    const rig = new DemandRig({ paused: true });
    expect(codes(rig, rig.add({ delayMs: 1_000 }))).toEqual(["DELAYED", "PAUSED"]);
  });
});

describe("the explanation of a job blocked by its ordering key", () => {
  test("names the blocking job, and omits workers", () => {
    const rig = new DemandRig();
    const first = rig.add({ orderingKey: "a" });
    const second = rig.add({ orderingKey: "a" });
    const { id } = rig.job(first);
    expect(why(rig, second)).toEqual([{ code: "ORDERING_KEY_BLOCKED", jobId: id, state: "ready" }]);
    expect(codes(rig, first)).toEqual(["NO_WORKER"]);
  });
});

describe("the queue-wide reasons of an explanation", () => {
  test("include paused, even while workers have credit", () => {
    const rig = new DemandRig({ paused: true });
    const sequence = rig.add();
    expect(codes(rig, sequence)).toEqual(["PAUSED", "NO_WORKER"]);
    rig.worker("worker-0", 1);
    expect(codes(rig, sequence)).toEqual(["PAUSED"]);
  });

  test("include draining along with other reasons, since a draining queue still grants", () => {
    const rig = new DemandRig();
    const sequence = rig.add();
    rig.handle({ type: "drain" });
    expect(codes(rig, sequence)).toEqual(["DRAINING", "NO_WORKER"]);
  });
});

describe("workers in an explanation", () => {
  test("are counted with their slots and leases if they have no credit", () => {
    const rig = new DemandRig();
    rig.worker("worker-0", 1);
    rig.open("worker-1").hello({ capacity: 2 });
    rig.add();
    expect(why(rig, rig.add())).toEqual([
      { code: "NO_CREDIT", connected: 2, slots: 6, running: 1 },
    ]);
  });

  test("are named if they are not ready, and otherwise counted", () => {
    const rig = new DemandRig();
    const pushing = rig.worker("worker-0");
    rig.worker("worker-1");
    const sequence = rig.add();
    const detail = "application not listening on port 8080";
    const notReady = { kind: NotReadyKind.NOT_LISTENING, port: 8_080, detail };
    pushing.send({ case: "notReady", value: notReady });
    expect(why(rig, sequence)).toEqual([
      { code: "NO_CREDIT", connected: 1, slots: 4, running: 0 },
      {
        code: "APPLICATION_NOT_LISTENING",
        worker: "worker-0",
        capability: "resize",
        port: 8_080,
        detail,
      },
    ]);
    pushing.send({ case: "notReady", value: { ...notReady, detail: "not\u001b[2J\nlistening" } });
    expect(why(rig, sequence)).toContainEqual(
      expect.objectContaining({ detail: "not [2J listening" }),
    );
    pushing.send({ case: "notReady", value: { ...notReady, kind: NotReadyKind.NOT_READY } });
    expect(codes(rig, sequence)).toEqual(["NO_CREDIT", "APPLICATION_NOT_READY"]);
    pushing.send({ case: "notReady", value: {} });
    expect(codes(rig, sequence)).toEqual(["NO_CREDIT"]);
  });

  test("lose their not-ready reason when they open a new channel", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0");
    const sequence = rig.add();
    const value = { kind: NotReadyKind.NOT_LISTENING, port: 80, detail: "x".repeat(4_000) };
    worker.send({ case: "notReady", value });
    const [reason] = why(rig, sequence);
    expect(reason?.code === "APPLICATION_NOT_LISTENING" && reason.detail).toHaveLength(257);
    rig.worker("worker-0");
    expect(codes(rig, sequence)).toEqual(["NO_CREDIT"]);
  });

  test("lose their channel if they send a not-ready reason before Hello", () => {
    const rig = new DemandRig();
    rig.open("worker-0").send({ case: "notReady", value: {} });
    expect(rig.queue.snapshot(rig.nowMs).totals.malformed).toBe(1);
  });
});

describe("a type mismatch", () => {
  test("is reported for three retry periods after the worker has left", () => {
    const rig = new DemandRig();
    const sequence = rig.add();
    const refused = rig.open("worker-0");
    refused.hello({ contract: otherContract });
    refused.send({ case: "leave", value: { reason: "nothing is held any more" } });
    const [none, mismatch] = why(rig, sequence);
    expect(none).toEqual({ code: "NO_WORKER" });
    expect(mismatch).toMatchObject({
      code: "TYPE_MISMATCH",
      peer: "worker-0",
      capability: "resize",
      detail: "all of it",
    });
    rig.elapse(89_999);
    expect(codes(rig, sequence)).toEqual(["NO_WORKER", "TYPE_MISMATCH"]);
    rig.elapse(1);
    expect(codes(rig, sequence)).toEqual(["NO_WORKER"]);
  });

  test("is cleared when the worker returns with the right contract", () => {
    const rig = new DemandRig();
    const sequence = rig.add();
    rig.open("worker-0").hello({ contract: otherContract });
    rig.worker("worker-0");
    expect(codes(rig, sequence)).toEqual(["NO_CREDIT"]);
  });

  test("is cleared when the demand's own contract changes", () => {
    const rig = new DemandRig();
    const sequence = rig.add();
    rig.open("worker-0").hello({ contract: otherContract });
    const options = queueOptions();
    rig.handle({ type: "configure", contract: otherContract, options });
    expect(codes(rig, sequence)).toEqual(["NO_WORKER"]);
  });

  test("is reported for at most ten peers, and not while a worker has credit", () => {
    const rig = new DemandRig({ paused: true });
    const sequence = rig.add();
    for (let n = 0; n < 150; n++) {
      rig.open(`worker-${String(n)}`).hello({ contract: otherContract });
    }
    const peers = why(rig, sequence).flatMap((reason) =>
      reason.code === "TYPE_MISMATCH" ? [reason.peer] : [],
    );
    expect(peers).toEqual(Array.from({ length: 10 }, (_, n) => `worker-${String(140 + n)}`));
    rig.worker("good", 1);
    expect(codes(rig, sequence)).toEqual(["PAUSED"]);
  });
});

describe("the explanation of a running job", () => {
  test("names its worker, before and after the start", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    expect(why(rig, sequence)).toEqual([{ code: "RUNNING", worker: "worker-0" }]);
    worker.started();
    rig.elapse(400);
    expect(why(rig, sequence)).toEqual([{ code: "RUNNING", worker: "worker-0", runningMs: 400 }]);
  });

  test("shows how long a disconnected worker retains the lease", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    rig.elapse(5_000);
    worker.lost();
    expect(why(rig, sequence)).toEqual([
      { code: "WORKER_LOST", worker: "worker-0", remainingMs: 10_000 },
    ]);
  });
});

test("the explanation of a finished job shows how it finished", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 3);
  const done = rig.add();
  const dead = rig.add();
  const cancelled = rig.add();
  const [first, second] = worker.deliveries().map(({ lease }) => lease);
  worker.complete(first);
  worker.reject(second);
  rig.cancel(cancelled);
  const code = "ENDED";
  expect(why(rig, done)).toEqual([
    { code, state: "done", word: "result", attempts: 1, detail: "" },
  ]);
  expect(why(rig, dead)).toEqual([
    { code, state: "dead", word: "BAD", attempts: 1, detail: expect.stringMatching(/./) },
  ]);
  expect(why(rig, cancelled)).toEqual([
    { code, state: "cancelled", word: "CANCELLED", attempts: 0, detail: expect.any(String) },
  ]);
});

test("a job that the queue does not know is not explained", () => {
  const rig = new DemandRig();
  expect(rig.queue.explain(99, rig.nowMs)).toBeUndefined();
});
