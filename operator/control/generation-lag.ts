import type { PodRecord } from "./pod-record.ts";

/** How far the attached sidecars lag behind their configuration. */
export interface GenerationLag {
  /** Resources whose current generation is not acknowledged, counted once per sidecar. */
  readonly resources: number;
  /** The largest number of generations by which any sidecar lags on any resource. */
  readonly generations: number;
}

/** Walks all records and their resources. */
export function generationLag(records: Iterable<PodRecord>): GenerationLag {
  let resources = 0;
  let generations = 0;
  for (const { assignment, state } of records) {
    if (!state.attached) continue;
    for (const { uid, part } of assignment.resources.values()) {
      // A retained resource has no generation to wait for.
      if (part.value.type !== "resource") continue;
      const wanted = part.value.resource.generation;
      const acknowledged = state.acknowledged?.get(uid)?.resource?.generation ?? 0n;
      if (acknowledged >= wanted) continue;
      resources += 1;
      // A resource that was never acknowledged lags by one, however often it was edited.
      generations = Math.max(generations, acknowledged === 0n ? 1 : Number(wanted - acknowledged));
    }
  }
  return { resources, generations };
}
