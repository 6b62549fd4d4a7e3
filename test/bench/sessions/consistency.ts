/**
 * Two programs, each with its own front. One changes a session that the other has cached, and the
 * other reads it as soon as the change is acknowledged. Then both write a session on the condition
 * that it still has the version that they read.
 */
import type { SessionCacheManager } from "../../../clients/typescript/index.ts";
import { eventually } from "../../support/eventually.ts";
import { ratio } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { type Part, sdkSystem } from "./part.ts";

/** Counts stale reads, and races of conditional writes that have two winners. */
export const measureConsistency: Part = async ({ tries }, figures) => {
  await using fleet = await Fleet.start({ fronts: 2 });
  const one = await fleet.connect(0);
  const other = await fleet.connect(1);
  let staleReads = 0;
  let twoWinners = 0;
  for (let index = 0; index < tries; index += 1) {
    const id = `session-${String(index)}`;
    await one.set(id, "first");
    await cache(other, id, "first");
    await one.set(id, "second");
    if (String(await other.get(id)) !== "second") staleReads += 1;

    await cache(other, id, "second");
    const version = (await one.getEntry(id))?.version;
    const race = [one, other].map((it) => it.compareAndSet(id, version, "third"));
    const winners = (await Promise.all(race)).filter((it) => it !== undefined).length;
    if (winners === 0) throw new Error("two conditional writes have both lost");
    if (winners === 2) twoWinners += 1;

    await cache(other, id, "third");
    await one.revoke({ id });
    if ((await other.get(id)) !== undefined) staleReads += 1;
  }
  figures.add("reads right after a change at another pod", sdkSystem, "reads", 2 * tries);
  figures.add("races of two conditional writes", sdkSystem, "races", tries);
  return [
    ratio("stale reads", staleReads, "<= 0"),
    ratio("conditional writes with two winners", twoWinners, "<= 0"),
  ];
};

/** Only a read from the table can be stale. */
async function cache(sessions: SessionCacheManager, id: string, value: string): Promise<void> {
  const isCached = async (): Promise<boolean> => {
    await sessions.get(id);
    return String(sessions.getLocal(id)) === value;
  };
  await eventually(isCached, { what: "a cache entry", intervalMs: 1 });
}
