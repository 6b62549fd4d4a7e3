/**
 * The longest wait of a program after each kind of fault, beside the bound that
 * docs/reference/sessions.md promises. test/torture/session-recovery-times.ts has the faults and
 * the load.
 */
import { measureWaits } from "../../torture/session-recovery-times.ts";
import { ratio } from "../report.ts";
import { type Part, sdkSystem } from "./part.ts";

/** Where no wait is promised, a call may take this long while another process starts. */
const noWaitMs = 250;

/** Each goal is about the worst round. */
export const measureFaults: Part = async ({ faultRounds }, figures) => {
  if (faultRounds === 0) return [];
  const faults = await measureWaits(faultRounds);
  for (const { fault, waitsMs } of faults) {
    for (const ms of waitsMs) figures.add(`longest wait when ${fault}`, sdkSystem, "ms", ms);
  }
  const errors = faults.reduce((sum, it) => sum + (it.mayFail ? 0 : it.errors), 0);
  const ofFronts = faults.filter(({ fault }) => fault.startsWith("a front"));
  const otherMs = Math.max(...ofFronts.flatMap((it) => it.uncachedWaitsMs));
  return [
    ...faults.map(({ fault, waitsMs, promisedMs }) =>
      ratio(`${fault}: longest wait, ms`, Math.max(...waitsMs), `<= ${promisedMs || noWaitMs}`),
    ),
    ratio(
      "a front fails: longest wait for keys that it has not cached, ms",
      otherMs,
      `<= ${noWaitMs}`,
    ),
    ratio("failed calls in planned stops and faults of other fronts", errors, "<= 0"),
  ];
};
