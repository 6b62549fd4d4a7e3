/**
 * The relief pods get 100,000 sessions of 400 bytes. A minute later one is killed and replaced by
 * an empty one. The time until that is Ready includes the start of its process.
 */
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { ratio } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { forEachIndex } from "./load.ts";
import { type Part, sdkSystem, sessionValue } from "./part.ts";

/** The memory of many sessions, and the time to copy them. */
export const measureCapacity: Part = async ({ manySessions, restMs }, figures) => {
  await using fleet = await Fleet.start({ fronts: 1 });
  const sessions = await fleet.connect(0);
  await forEachIndex(manySessions, 64, (index) => sessions.set(String(index), sessionValue));
  const size = `${manySessions.toLocaleString("en")} sessions`;
  const memoryMb = () => fleet.reliefPids.reduce((sum, pid) => sum + residentMb(pid), 0);
  figures.add(`memory of three relief pods, ${size}`, sdkSystem, "MB", memoryMb());
  await delay(restMs);
  const restingMb = memoryMb();
  figures.add(`memory of three relief pods at rest, ${size}`, sdkSystem, "MB", restingMb);
  await fleet.tier.end("relief-0", "SIGKILL");
  const startMs = performance.now();
  await fleet.tier.replace("relief-0");
  await fleet.tier.ready();
  const readyS = (performance.now() - startMs) / 1_000;
  figures.add(`a lost relief pod is Ready again, ${size}`, sdkSystem, "s", readyS);
  return [
    ratio("a lost relief pod is Ready again, s", readyS, "<= 12"),
    ratio("memory of three relief pods at rest, MB", restingMb, "<= 450"),
  ];
};

/** Counts each page once: the store is mapped several times, and all processes share Node. */
function residentMb(pid: number): number {
  const rollup = readFileSync(`/proc/${String(pid)}/smaps_rollup`, "utf8");
  return (Number(/^Pss: +(\d+) kB$/m.exec(rollup)?.[1]) * 1_024) / 1e6;
}
