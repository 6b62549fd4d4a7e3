/**
 * Finds a parent's batches in the checkpoint of a client (clients/typescript/work/steps/). They are
 * displayed, an erasure seals them, and a run steps aside by them. A worker may save any bytes. The
 * rest of a checkpoint is as secret as a payload, so only what is read here is exposed.
 */
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";
import { parseBatchId } from "./batch-id.ts";

/** A batch that a job has begun. */
export interface JobBatch {
  /** The name that the parent has given it. */
  readonly name: string;
  /** The name of its children's Demand. */
  readonly demand: string;
  /** For `lookupBatch` and the filter `batchId` of that Demand. */
  readonly id: string;
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** @returns them in the order of their entries. It skips whatever has another form. */
export function batchesIn(checkpoint: Uint8Array | undefined): JobBatch[] {
  return entriesIn(checkpoint, '"batch"').flatMap((entry) => batchOf(entry) ?? []);
}

/** A tenant, and the Demand in which it is paused. */
export interface AwaitedTenant {
  readonly name: string;
  readonly demand: string;
}

/** @returns one of the tenants, if each unfinished batch waits only for paused ones. */
export function awaitedTenantIn(checkpoint: Uint8Array | undefined): AwaitedTenant | undefined {
  const awaited = entriesIn(checkpoint, '"pausedTenant"').flatMap((entry) => {
    const demand = batchOf(entry)?.demand;
    const hasEnded = propertyOf(entry, "result") ?? propertyOf(entry, "failure");
    if (demand === undefined || hasEnded !== undefined) return [];
    const name = propertyOf(propertyOf(entry, "batch"), "pausedTenant");
    return [isText(name) ? { name, demand } : undefined];
  });
  return awaited.includes(undefined) ? undefined : awaited[0];
}

/** @param member a checkpoint without this text is not parsed. */
function entriesIn(checkpoint: Uint8Array | undefined, member: string): unknown[] {
  if (checkpoint === undefined) return [];
  try {
    const text = utf8.decode(checkpoint);
    const steps = text.includes(member) ? propertyOf(JSON.parse(text), "steps") : undefined;
    return Array.isArray(steps) ? steps : [];
  } catch {
    // It is not JSON.
    return [];
  }
}

/** @returns a checkpoint that has only the batches of this one, or undefined if there are none. */
export function onlyBatches(checkpoint: Uint8Array): Uint8Array | undefined {
  const steps = batchesIn(checkpoint).map(({ name, ...batch }) => ({ name, batch }));
  return steps.length === 0 ? undefined : new TextEncoder().encode(JSON.stringify({ steps }));
}

/** An estimate of their size in a response. */
export function batchesBytes(batches: readonly JobBatch[] = []): number {
  return batches.reduce((sum, it) => sum + it.name.length + it.demand.length + it.id.length, 0);
}

function batchOf(entry: unknown): JobBatch | undefined {
  const name = propertyOf(entry, "name");
  const batch = propertyOf(entry, "batch");
  const demand = propertyOf(batch, "demand");
  const id = propertyOf(batch, "id");
  const isValid = isText(name) && isText(demand) && isText(id) && parseBatchId(id) !== undefined;
  return isValid ? { name, demand, id } : undefined;
}

/** Protobuf cannot carry a lone surrogate. */
function isText(value: unknown): value is string {
  return typeof value === "string" && value.isWellFormed();
}
