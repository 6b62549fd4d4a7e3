/** Items that ended with a sidecar, from the file in which it kept their numbers. */
import { readFileSync, rmSync } from "node:fs";
import { z } from "zod";
import { itemLossText } from "../../resources/index.ts";
import type { RecordedProgram } from "./run-record.ts";

/** The queue of one Demand was lost. */
export type LostItems = NonNullable<RecordedProgram["losses"]>[number];

const itemsByDemand = z.record(z.string(), z.int().positive());

/** Reads the file of a sidecar that has ended, and removes it, so that each loss counts once. */
export function takeLostItems(path: string, nowEpochMs: number): LostItems[] {
  const time = new Date(nowEpochMs).toISOString().replace(/\.\d+Z$/, "Z");
  try {
    const text = readFileSync(path, "utf8");
    rmSync(path);
    const unsaved = itemsByDemand.parse(JSON.parse(text));
    return Object.entries(unsaved).map(([demand, items]) => ({ demand, items, time }));
  } catch {
    // A sidecar that never had an item writes no file.
    return [];
  }
}

/** @param program its name with the number of the replica: `web-0`. */
export function lostItemsText(program: string, { demand, ...loss }: LostItems): string {
  return itemLossText(demand, { ...loss, pod: program, cause: "SidecarRestarted" });
}
