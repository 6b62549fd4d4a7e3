/**
 * One program reads 10,000 sessions of 400 bytes with `getLocal`, in turn from a shared tier and
 * from an unshared tier of the same sidecar. Both tables have the same size.
 */
import type { SessionCacheManager } from "../../../clients/typescript/index.ts";
import { eventually } from "../../support/eventually.ts";
import { ratio } from "../report.ts";
import { Fleet, unsharedTier } from "./fleet.ts";
import { forEachIndex } from "./load.ts";
import { type Part, sessionValue } from "./part.ts";

const hit = "hit, 400 bytes";
const ids = Array.from({ length: 10_000 }, (_, index) => `session-${String(index)}`);
const passesOfRound = 5;

/** The time of a hit in a shared tier, beside one in an unshared table. */
export const measureHits: Part = async ({ rounds }, figures) => {
  await using fleet = await Fleet.start({ fronts: 1, entryCount: 4 * ids.length });
  const tiers = Object.entries({
    shared: await fleet.connect(0),
    unshared: await fleet.connect(0, unsharedTier),
  });
  for (const [, sessions] of tiers) {
    await forEachIndex(ids.length, 64, (index) => sessions.set(ids[index] ?? "", sessionValue));
  }
  // The rounds are short, so that both tiers meet the same noise. The first ones warm up.
  for (let round = -5; round < 5 * rounds; round += 1) {
    for (const [tier, sessions] of tiers) {
      const tookNs = await eventually(async () => {
        const found = timeHitsNs(sessions);
        if (found === undefined) await Promise.all(ids.map((id) => sessions.get(id)));
        return found;
      });
      if (round >= 0) figures.add(hit, tier, "ns", tookNs);
    }
  }
  const value = figures.median(hit, "shared") / figures.median(hit, "unshared");
  return [ratio("hit ÷ hit in an unshared table", value, "<= 1.3")];
};

/** @returns undefined when a read has missed. */
function timeHitsNs(sessions: SessionCacheManager): number | undefined {
  const startMs = performance.now();
  for (let pass = 0; pass < passesOfRound; pass += 1) {
    for (const id of ids) if (typeof sessions.getLocal(id) !== "object") return undefined;
  }
  return ((performance.now() - startMs) * 1e6) / (passesOfRound * ids.length);
}
