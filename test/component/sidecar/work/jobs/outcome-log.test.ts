/** The limits on retained outcomes (10,000, 64 MiB, 1 h) must limit the actual memory use. */
import { describe, expect, test } from "vitest";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { eventually } from "../../../../support/eventually.ts";

const mebibyte = 1_048_576;

describe("the outcome log", () => {
  test("frees the memory of results that its limits have dropped", async () => {
    const rig = new DemandRig({ retention: { maxBytes: 4 * mebibyte } });
    const worker = rig.worker("worker-0", 200);
    // What the rig itself remembers of effects would hold them too.
    const before = process.memoryUsage().arrayBuffers;
    for (let index = 0; index < 200; index += 1) {
      rig.add();
      worker.complete(worker.lease(), new Uint8Array(mebibyte));
      rig.effects.length = 0;
    }
    expect(rig.queue.snapshot(rig.nowMs).counts.done).toBeLessThanOrEqual(4);
    // Buffers are given back some time after the collection that found them unused.
    await eventually(() => {
      collectGarbage();
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * mebibyte);
      return true;
    });
  });
});

describe("a retained result", () => {
  test("does not pin the buffer of the message that carried it", async () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 200);
    const before = process.memoryUsage().arrayBuffers;
    for (let index = 0; index < 64; index += 1) {
      rig.add();
      worker.complete(worker.lease(), new Uint8Array(mebibyte).subarray(0, 1));
      rig.effects.length = 0;
    }
    expect(rig.queue.snapshot(rig.nowMs).counts.done).toBe(64);
    await eventually(() => {
      collectGarbage();
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * mebibyte);
      return true;
    });
  });
});

describe("a finished job", () => {
  test("frees its request", async () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 200);
    const before = process.memoryUsage().arrayBuffers;
    for (let index = 0; index < 64; index += 1) {
      rig.add({}, new Uint8Array(mebibyte));
      worker.complete(worker.lease(), new Uint8Array(1));
      rig.effects.length = 0;
    }
    expect(rig.queue.snapshot(rig.nowMs).counts.done).toBe(64);
    await eventually(() => {
      collectGarbage();
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * mebibyte);
      return true;
    });
  });
});

describe("dead jobs that were redriven", () => {
  test("free their memory in the log, even behind a job that is still dead", async () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 200);
    const before = process.memoryUsage().arrayBuffers;
    for (let index = 0; index < 64; index += 1) {
      const sequence = rig.add({}, new Uint8Array(mebibyte));
      worker.reject();
      if (index > 0) {
        rig.redrive(sequence);
        worker.complete();
      }
      rig.effects.length = 0;
    }
    expect(rig.queue.snapshot(rig.nowMs).counts).toMatchObject({ dead: 1, done: 63 });
    await eventually(() => {
      collectGarbage();
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * mebibyte);
      return true;
    });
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
