/** Finds the items that were lost when a sidecar exited, from its file of unsaved item counts. */
import { readFileSync, rmSync } from "node:fs";
import { z } from "zod";
import { formatItemLoss } from "../../../resources/index.ts";
import type { Member, TermDecision } from "../../../sidecar/terms/queue-term.ts";
import type { RecordedProgram } from "./run-record.ts";

/** The loss of one Demand's queue. */
export type LostItems = NonNullable<RecordedProgram["losses"]>[number];

const unsavedFile = z.object({
  incarnation: z.int(),
  items: z.record(z.string(), z.int().positive()),
});

/** Reads the file of a sidecar that has exited, and removes it, so that each loss counts once. */
export function takeLostItems(path: string, nowEpochMs: number): LostItems[] {
  const time = formatTime(nowEpochMs);
  try {
    const text = readFileSync(path, "utf8");
    rmSync(path);
    const { incarnation, items: unsaved } = unsavedFile.parse(JSON.parse(text));
    return Object.entries(unsaved).map(([demand, items]) => ({ demand, incarnation, items, time }));
  } catch {
    // A sidecar that never had an item writes no file.
    return [];
  }
}

/** The loss of a replicated queue. Its numbers are known only if the primary has closed it. */
export function lostQueue(
  demand: string,
  { incarnation }: Member,
  decision: TermDecision,
  nowEpochMs: number,
): LostItems {
  const { deadItems } = decision;
  const cause = decision.cause === "oldReplica" ? "OldReplica" : "PairEnded";
  const numbers = deadItems === undefined ? {} : { items: 0, deadItems };
  return { demand, incarnation, cause, ...numbers, time: formatTime(nowEpochMs) };
}

/**
 * Adds a loss to those of a replica. The authority and the sidecar's file both report the crash of
 * a primary without a backup, in either order, and only the file has the number.
 */
export function withLoss(losses: readonly LostItems[], loss: LostItems): readonly LostItems[] {
  const twin = losses.find(
    ({ demand, incarnation }) => demand === loss.demand && incarnation === loss.incarnation,
  );
  return [...losses.filter((it) => it !== twin), { ...twin, ...loss }];
}

function formatTime(epochMs: number): string {
  return new Date(epochMs).toISOString().replace(/\.\d+Z$/, "Z");
}

/** @param program The name of the replica, such as `web-0`. */
export function formatLostItems(program: string, { demand, ...loss }: LostItems): string {
  return formatItemLoss(demand, { ...loss, pod: program, cause: loss.cause ?? "SidecarRestarted" });
}
