/** Tests how a demand stores and shows the progress that a worker reports for a job. */
import { expect, test } from "vitest";
import type { Lease } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { DemandRig, type RigWorker } from "../../../../support/demand-rig.ts";

/** A queue, a worker pod that works on two of its jobs, and their leases. */
function working() {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 2);
  const sequences = [rig.add(), rig.add()] as const;
  const [first, second] = worker.deliveries().flatMap(({ lease }) => lease ?? []);
  if (first === undefined || second === undefined) throw new Error("not delivered");
  worker.started(first);
  rig.elapse(10);
  worker.started(second);
  return { rig, worker, sequences, first, second };
}

function say(worker: RigWorker, lease: Lease, text: string): void {
  worker.renew([lease], true, text);
}

test("progress belongs to one job, and stays until the application reports new progress", () => {
  const { rig, worker, sequences, first } = working();
  say(worker, first, "1 of 3");
  const saidAtMs = rig.nowMs;
  rig.elapse(100);
  worker.renew([first], true);
  expect(sequences.map((sequence) => rig.job(sequence).progress)).toEqual([
    { text: "1 of 3", reportedAtMs: saidAtMs },
    undefined,
  ]);
  say(worker, first, "2 of 3");
  expect(rig.job(sequences[0]).progress).toEqual({ text: "2 of 3", reportedAtMs: rig.nowMs });
});

test("progress is cleared when its attempt ends", () => {
  const { rig, worker, sequences, first } = working();
  say(worker, first, "half");
  worker.release(first);
  expect(rig.job(sequences[0])).toMatchObject({ state: "ready", progress: undefined });
  worker.credit(1);
  expect(rig.job(sequences[0])).toMatchObject({ state: "running", progress: undefined });
});

test("progress text is one line of limited length, whatever a peer sends", () => {
  const { rig, worker, sequences, first } = working();
  say(worker, first, `a\n\u001b[31m${"x".repeat(10_000)}`);
  expect(rig.job(sequences[0]).progress?.text).toMatch(/^a \[31mx{250}…$/);
});

test("an explanation shows the progress, its age and the running time", () => {
  const { rig, worker, sequences, first } = working();
  say(worker, first, "half");
  rig.elapse(300);
  expect(rig.queue.explain(sequences[0], rig.nowMs)?.reasons).toEqual([
    {
      code: "RUNNING",
      worker: "worker-0",
      runningMs: 310,
      progress: { text: "half", ageMs: 300 },
    },
  ]);
});

test("the queue shows the longest-running job that has reported progress", () => {
  const { rig, worker, sequences, first, second } = working();
  const shown = () => rig.queue.snapshot(rig.nowMs).progress;
  expect(shown()).toBeUndefined();
  say(worker, second, "short");
  expect(shown()).toMatchObject({ jobId: rig.job(sequences[1]).id, runningSeconds: 0 });
  say(worker, first, "long");
  expect(shown()).toEqual({
    jobId: rig.job(sequences[0]).id,
    runningSeconds: 0.01,
    text: "long",
    ageSeconds: 0,
  });
  worker.complete(first);
  expect(shown()).toMatchObject({ text: "short" });
});
