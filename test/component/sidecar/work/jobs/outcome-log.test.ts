/** The limits on retained outcomes (10,000, 64 MiB, 1 h) must limit the actual memory use. */
import { describe, expect, test } from "vitest";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { eventually } from "../../../../support/eventually.ts";

const mebibyte = 1_048_576;

interface Case {
  readonly name: string;
  readonly options?: ConstructorParameters<typeof DemandRig>[0];
  /** Adds and ends one of 64 jobs, with a buffer of 1 MiB. */
  readonly runJob: (rig: DemandRig, worker: ReturnType<DemandRig["worker"]>, index: number) => void;
  readonly counts: { readonly done: number; readonly dead?: number };
}

const cases: readonly Case[] = [
  {
    name: "results that its limits have dropped",
    options: { retention: { maxBytes: 4 * mebibyte } },
    runJob(rig, worker) {
      rig.add();
      worker.complete(worker.lease(), new Uint8Array(mebibyte));
    },
    counts: { done: 4 },
  },
  {
    name: "the messages that carried its results",
    runJob(rig, worker) {
      rig.add();
      worker.complete(worker.lease(), new Uint8Array(mebibyte).subarray(0, 1));
    },
    counts: { done: 64 },
  },
  {
    name: "the requests of finished jobs",
    runJob(rig, worker) {
      rig.add({}, new Uint8Array(mebibyte));
      worker.complete(worker.lease(), new Uint8Array(1));
    },
    counts: { done: 64 },
  },
  {
    name: "redriven jobs, even behind a job that is still dead",
    runJob(rig, worker, index) {
      const sequence = rig.add({}, new Uint8Array(mebibyte));
      worker.reject();
      if (index === 0) return;
      rig.redrive(sequence);
      worker.complete();
    },
    counts: { dead: 1, done: 63 },
  },
];

describe("the outcome log frees the memory of", () => {
  test.each(cases)("$name", async ({ options, runJob, counts }) => {
    const rig = new DemandRig(options);
    const worker = rig.worker("worker-0", 200);
    // The garbage of an earlier case would hide a leak of this one.
    collectGarbage();
    const before = process.memoryUsage().arrayBuffers;
    for (let index = 0; index < 64; index += 1) {
      runJob(rig, worker, index);
      // The effects that the rig records would hold the buffers too.
      rig.effects.length = 0;
    }
    // Buffers are given back some time after the collection that found them unused.
    await eventually(() => {
      collectGarbage();
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * mebibyte);
      return true;
    });
    expect(rig.queue.snapshot(rig.nowMs).counts).toMatchObject(counts);
  });
});

describe("cancelling", () => {
  test("the last job of a lost worker removes that worker", () => {
    const rig = new DemandRig();
    for (let index = 0; index < 50; index += 1) {
      const worker = rig.worker(`worker-${String(index)}`, 1);
      const sequence = rig.add();
      worker.started();
      worker.lost();
      rig.cancel(sequence);
    }
    expect(rig.queue.snapshot(rig.nowMs).workers).toEqual([]);
  });
});
