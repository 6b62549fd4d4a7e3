import { describe, expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";

/** A queue that records times, and a worker without credit. */
function recording() {
  const rig = new DemandRig();
  rig.queue.takeTimes();
  return { rig, worker: rig.worker("worker") };
}

describe("the times of jobs", () => {
  test("waiting begins after the delay, and running begins when the worker starts", () => {
    const { rig, worker } = recording();
    rig.add({ delayMs: 1_000 });
    rig.elapse(1_300);
    worker.credit(1);
    rig.elapse(20);
    worker.started();
    rig.elapse(700);
    worker.complete();
    expect(rig.queue.takeTimes()).toEqual({ waitedMs: [300], ranMs: [700] });
    expect(rig.queue.takeTimes()).toEqual({ waitedMs: [], ranMs: [] });
  });

  test("each attempt has a running time, and only a redrive waits again", () => {
    const { rig, worker } = recording();
    const sequence = rig.add();
    worker.credit(2);
    worker.started();
    rig.elapse(100);
    worker.fail(worker.lease(), { delayMs: 1_000 });
    rig.elapse(1_000);
    worker.started();
    rig.elapse(200);
    worker.reject();
    rig.redrive(sequence);
    rig.elapse(50);
    worker.credit(1);
    expect(rig.queue.takeTimes()).toEqual({ waitedMs: [0, 50], ranMs: [100, 200] });
  });

  test("a job that is cancelled has a running time only if it was started", () => {
    const { rig, worker } = recording();
    const sequences = [rig.add(), rig.add()];
    worker.credit(2);
    worker.started();
    rig.elapse(40);
    for (const sequence of sequences) rig.cancel(sequence);
    expect(rig.queue.takeTimes().ranMs).toEqual([40]);
  });

  test("no times are recorded while there is no consumer for them", () => {
    const rig = new DemandRig();
    rig.add();
    const worker = rig.worker("worker", 1);
    worker.started();
    worker.complete();
    expect(rig.queue.takeTimes()).toEqual({ waitedMs: [], ranMs: [] });
  });
});
