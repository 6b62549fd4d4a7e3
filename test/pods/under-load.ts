/** Injects a fault while uploads run, and reports their results. */
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../support/eventually.ts";
import { allWell, endedBetween } from "./example-pods.ts";
import type { FaultRow } from "./fault-table.ts";
import type { MadeThumbnails } from "./thumbnail-counts.ts";
import { Uploads } from "./uploads.ts";

/** Uploads at once: what 2 cores carry beside a cluster. */
const atOnce = 4;
/** From the first sending of an upload to its answer at most, ms; later it counts as lost. */
const withinMs = 90_000;
/** Uploads that must be answered before a fault begins, and begin after it. */
const uploadsAround = 8;
/** Lines of a log take this long to get here at most, ms, and those that come twice this long. */
const logLagMs = { most: 5_000, again: 500 } as const;

/** What is done to the cluster. */
export interface Fault {
  readonly name: string;
  /** All well again this long after it at the latest, ms. @default 90,000 */
  readonly wellWithinMs?: number;
  /** Resolves when the fault is over. @returns how much it ended, if not to be counted by pods. */
  readonly run: () => Promise<number | undefined>;
}

/** Where the load goes. */
export interface LoadPlace {
  readonly namespace: string;
  readonly url: string;
  readonly made: MadeThumbnails;
  /** Another one for each load on a cluster. */
  readonly seed: number;
}

/** Lets uploads run before, during and after a fault, until all is well again. */
export async function underLoad(
  { namespace, url, made, seed }: LoadPlace,
  { name, wellWithinMs = 90_000, run }: Fault,
): Promise<FaultRow> {
  const before = await allWell(namespace, 60_000);
  const madeBefore = made.count;
  const uploads = new Uploads({ url, atOnce, withinMs, seed });
  try {
    await eventually(() => uploads.ended >= uploadsAround);
    const counted = await run();
    const overAtMs = performance.now();
    const after = await allWell(namespace, wellWithinMs);
    const wellAfterMs = Math.round(performance.now() - overAtMs);
    const enough = uploads.counts.sent + uploadsAround;
    await eventually(() => uploads.ended >= enough, { timeoutMs: withinMs, intervalMs: 100 });
    const counts = await uploads.stop();
    const thumbnails = (await madeFor(made, madeBefore + counts.sent)) - madeBefore;
    const doubled = Math.max(0, thumbnails - counts.sent);
    const kills = counted ?? endedBetween(before, after);
    return { fault: name, kills, ...counts, made: thumbnails, doubled, wellAfterMs };
  } finally {
    await uploads.stop();
  }
}

/** Waits for the logs: all was made, or the log of a pod that was killed ended too early. */
async function madeFor(made: MadeThumbnails, expected: number): Promise<number> {
  const { most: timeoutMs, again } = logLagMs;
  await eventually(() => made.count >= expected, { timeoutMs }).catch(() => undefined);
  await delay(again);
  return made.count;
}
