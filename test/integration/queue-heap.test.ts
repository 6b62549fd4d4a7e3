/** This test needs its own process, because V8's object layout depends on what ran before. */
import { expect, test } from "vitest";
import { contiguous } from "../../runtime/pure/collections/gathered-bytes.ts";
import { decodePodMessage, encodePodMessage } from "../../sidecar/work/wire/pod-codec.ts";
import { collectGarbage } from "../support/collect-garbage.ts";
import { PodsRig } from "../unit/sidecar/work/replication/pods-rig.ts";

function usedHeapBytes(rig: PodsRig): number {
  rig.effects.length = 0;
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

test("two replicas of a job together take less heap than one is charged", () => {
  const rig = new PodsRig();
  rig.carry = (message) => decodePodMessage(contiguous(encodePodMessage(message)));
  const options = { kind: "mail", delayMs: 5e9, deadlineMs: 5.1e9, traceparent: "0".repeat(55) };
  const beforeBytes = usedHeapBytes(rig);
  for (let page = 0; page < 20; page++) {
    const keyOf = (index: number) => `${String(page)}-${String(index)}`.padEnd(36, "-");
    const inputs = Array.from({ length: 1_000 }, (_, index) =>
      rig.addInput({ ...options, idempotencyKey: keyOf(index), withoutOutcome: true }, 8),
    );
    rig.give("b", ...inputs);
  }
  const heapBytes = usedHeapBytes(rig) - beforeBytes;
  expect(rig.pod("c").charge).toMatchObject(rig.queue.charge);
  expect(heapBytes).toBeLessThan(rig.queue.charge.heapBytes);
  expect(heapBytes).toBeGreaterThan(rig.queue.charge.heapBytes / 2);
});
