/** `node --expose-gc job-heap.ts CHECKOUT` prints the memory of a waiting job there, in bytes. */
import type { DemandRig } from "../../support/demand-rig.ts";
import { payloadBytes } from "./system.ts";

const count = 100_000;
const rigs: { DemandRig: typeof DemandRig } = await import(
  `${process.argv[2]}/test/support/demand-rig.ts`
);

function usedBytes(): number {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const rig = new rigs.DemandRig({ queue: { maxJobs: count } });
const beforeBytes = usedBytes();
for (let added = 0; added < count; added += 1) {
  rig.add({}, new Uint8Array(payloadBytes));
  rig.effects.length = 0;
}
process.stdout.write(String((usedBytes() - beforeBytes) / rig.queue.jobCount));
