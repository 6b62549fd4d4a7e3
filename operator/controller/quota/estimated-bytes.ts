/** An estimate of the operator's memory for an object in a cache. */
import type { ApiObject } from "../../kubernetes/index.ts";
import { Serialized } from "../cache/serialized.ts";

/** An object's entries in indexes and queues, and the state that the loops have for it. */
const objectBytes = 2_560;
/** The overhead of a value besides its characters. */
const valueBytes = 32;
/** The overhead of a label. V8 creates a new hidden class for each new name. */
const labelBytes = 128;

/** Usual resources and pods stay below this, and their estimate is well above their heap size. */
const usualBytes = 6_144;

/**
 * A usual Demand is estimated at 5 KiB, and one with the largest selector took 75 KiB when
 * measured. Bytes beyond `usualBytes` count twice: all of them are in the heap, and the process
 * takes up to twice the size of its heap.
 */
export function estimatedBytes(object: ApiObject): number {
  const labelCount = Object.keys(object.metadata.labels ?? {}).length;
  const sizeBytes = objectBytes + valueSize(object) + labelCount * labelBytes;
  return sizeBytes + Math.max(0, sizeBytes - usualBytes);
}

function valueSize(value: unknown): number {
  if (typeof value === "string") return valueBytes + 2 * value.length;
  if (value instanceof Serialized) return valueBytes + value.sizeBytes;
  if (typeof value !== "object" || value === null) return 0;
  let sizeBytes = valueBytes;
  for (const [key, part] of Object.entries(value)) sizeBytes += 2 * key.length + valueSize(part);
  return sizeBytes;
}
