/** An estimate of the operator's memory for an object in a cache. */
import type { ApiObject } from "../../kubernetes/index.ts";
import { Serialized } from "../serialized.ts";

/** Its places in indexes and queues, and what the loops remember of it. */
const objectBytes = 2_560;
/** A value without its text. */
const valueBytes = 32;
/** A label besides its text: V8 makes a new shape of object for each new name. */
const labelBytes = 128;

/** Usual resources and pods stay below this, and take a third of their estimate in the heap. */
const usualBytes = 6_144;

/**
 * Measured: 5 KiB for a usual Demand, and 75 KiB with the largest selector. What is more than usual
 * counts twice: the heap holds all of it, and the process takes up to twice as much as its heap.
 */
export function estimatedBytes(object: ApiObject): number {
  const labelCount = Object.keys(object.metadata.labels ?? {}).length;
  const sizeBytes = objectBytes + bytesOf(object) + labelCount * labelBytes;
  return sizeBytes + Math.max(0, sizeBytes - usualBytes);
}

function bytesOf(value: unknown): number {
  if (typeof value === "string") return valueBytes + 2 * value.length;
  if (value instanceof Serialized) return valueBytes + value.sizeBytes;
  if (typeof value !== "object" || value === null) return 0;
  let sizeBytes = valueBytes;
  for (const [key, part] of Object.entries(value)) sizeBytes += 2 * key.length + bytesOf(part);
  return sizeBytes;
}
