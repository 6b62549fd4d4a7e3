/** A short version of `npm run sim -- sessions --seeds 10000`. */
import { expect, test } from "vitest";
import { promisedWaitsMs } from "./sessions/faults.ts";
import { runSessionsSimulation } from "./sessions/scenario.ts";

test.each([21, 22, 72, 204, 504, 6_007, 6_072, 7_003])(
  "sessions stay linearizable in seed %i",
  (seed) => {
    expect(runSessionsSimulation(seed).violation).toBeUndefined();
  },
);

test("sessions stay linearizable through the random faults of 16 seeds", () => {
  const sums = { hits: 0, unknown: 0, epochs: 0 };
  for (let seed = 1; seed < 20; seed += 1) {
    if (seed % 5 === 0) continue;
    const { violation, facts } = runSessionsSimulation(seed);
    expect(violation, `seed ${seed}`).toBeUndefined();
    for (const name of ["hits", "unknown", "epochs"] as const) sums[name] += facts[name];
  }
  expect(sums.hits).toBeGreaterThan(5_000);
  expect(sums.unknown).toBeGreaterThan(15);
  expect(sums.epochs).toBeGreaterThan(4);
});

test.each(
  Object.keys(promisedWaitsMs).map(
    (fault, index, all) => [fault, 5 * (all.length + index)] as const,
  ),
)("calls wait no longer than promised after the fault %s", (fault, seed) => {
  const { violation, facts } = runSessionsSimulation(seed);
  expect(facts.single?.fault).toBe(fault);
  expect(violation).toBeUndefined();
});

test("a subscribed front gets each event, or `missed` after it", () => {
  for (const seed of [501, 502, 503, 506]) {
    expect(runSessionsSimulation(seed).violation, `seed ${seed}`).toBeUndefined();
  }
});

test("sessions stay linearizable while members move to other hosts and zones", () => {
  const runs = [7_001, 7_002, 7_006, 7_007, 7_030, 7_090].map(runSessionsSimulation);
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(runs.reduce((sum, { facts }) => sum + facts.epochs, 0)).toBeGreaterThan(6);
});

test("five members on three hosts serve every session after one host has died", () => {
  const runs = [7_035, 7_095, 7_155, 7_215].map(runSessionsSimulation);
  expect(runs.map(({ facts }) => facts.single?.fault)).toEqual(runs.map(() => "podKilled"));
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
});

test("the operations of the Redis listener are linearizable", () => {
  const runs = [6_001, 6_002, 6_003, 6_004, 6_006].map(runSessionsSimulation);
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(runs.reduce((sum, { facts }) => sum + facts.unknown, 0)).toBeGreaterThan(0);
});

test("renewals and the bars of revocations are linearizable", () => {
  const runs = [201, 202, 203].map(runSessionsSimulation);
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  const saves = runs.flatMap(({ facts }) => facts.registers).filter((it) => it.kind === "save");
  expect(saves.filter((it) => it.renews && it.succeeded).length).toBeGreaterThan(20);
  expect(saves.filter((it) => it.endMs !== null && !it.succeeded).length).toBeGreaterThan(20);
});

test("no key expires before the TTL of a renewal that was acknowledged", () => {
  const runs = [301, 302, 303].map(runSessionsSimulation);
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(runs.reduce((sum, { facts }) => sum + facts.touches, 0)).toBeGreaterThan(20);
});

test("a power cut loses only the last writes, only with two owners, and is reported then", () => {
  const runs = [11, 16, 36, 116, 2_236].map(runSessionsSimulation);
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(runs.flatMap(({ facts }) => facts.powerCuts)).toEqual(
    expect.arrayContaining([1, 2, 3, 5]),
  );
});

test("the same seed gives the same run", () => {
  expect(runSessionsSimulation(7)).toEqual(runSessionsSimulation(7));
});

test("a burst on slow processors makes writes wait or refuses them, and deposes nobody", () => {
  const { violation, facts } = runSessionsSimulation(835);
  expect(violation).toBeUndefined();
  expect(facts.burst?.refused).toBeGreaterThan(0);
});
