/**
 * Each relief process has a tenth of a core, and two programs overwrite sessions of 400 bytes. A
 * burst should make writes wait, and make them cheaper, because more of them share a batch.
 */
import { setTimeout as delay } from "node:timers/promises";
import { limitCpu } from "../../support/cpu-limit.ts";
import { WriteLoad } from "../../support/write-load.ts";
import { ratio } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { forEachIndex } from "./load.ts";
import { activeId, type Part, sdkSystem, sessionValue } from "./part.ts";

const caseOf = (inFlight: number): string => `writes at 100m, ${String(inFlight)} in flight`;

/** The rate of stored writes, and the failed ones, with few and with many in flight. */
export const measureOverload: Part = async ({ rounds, durationMs, warmCalls }, figures) => {
  await using fleet = await Fleet.start({ fronts: 2 });
  const clients = [await fleet.connect(0), await fleet.connect(1)];
  await forEachIndex(warmCalls, 64, async (index) =>
    clients[index % 2]?.set(activeId(index), sessionValue),
  );
  using _limit = limitCpu(fleet.reliefPids, 100);
  for (let round = 0; round < rounds; round += 1) {
    for (const inFlight of [64, 1_000]) {
      const load = new WriteLoad(clients, { inFlight });
      const startMs = performance.now();
      await delay(5 * durationMs);
      await load.stop();
      const perSecond = (1_000 * load.stored) / (performance.now() - startMs);
      figures.add(caseOf(inFlight), sdkSystem, "writes/s", perSecond);
      const failed = load.refused + load.unknown.length;
      figures.add(`${caseOf(inFlight)}, failed`, sdkSystem, "writes", failed);
    }
  }
  const value = figures.median(caseOf(1_000), sdkSystem) / figures.median(caseOf(64), sdkSystem);
  return [ratio("stored writes at 100m: 1,000 in flight ÷ 64", value, ">= 1.5")];
};
