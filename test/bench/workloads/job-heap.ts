/** `node --expose-gc job-heap.ts CHECKOUT` prints the memory of a waiting job there, in bytes. */
import type { DemandRig } from "../../support/demand-rig.ts";
import { payloadBytes } from "../work/system.ts";

/** The default limit of a queue. */
const count = 100_000;
const rigs: { DemandRig: typeof DemandRig } = await import(
  `${process.argv[2]}/test/support/demand-rig.ts`
);

function usedBytes(): number {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const rig = new rigs.DemandRig();
const beforeBytes = usedBytes();
for (let added = 0; added < count; added += 1) {
  rig.add({}, new Uint8Array(payloadBytes));
  rig.effects.length = 0;
}
const bytes = usedBytes() - beforeBytes;
// This use of the queue also keeps it alive during the measurement.
process.stdout.write(String(bytes / rig.queue.jobCount));
