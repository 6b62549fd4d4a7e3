/**
 * A short run of the simulation of queues in memory. The full run is
 * `npm run sim -- queues --seeds 10000`.
 */
import { expect, test } from "vitest";
import { runManyDemandsSimulation } from "./queues/many-demands-scenario.ts";
import { runOwnQueueSimulation } from "./queues/own-queue-scenario.ts";
import { runReplicationSimulation, runStopsSimulation } from "./replication/scenario.ts";

test.each([13, 14])("an own queue keeps its promises in seed %i", (seed) => {
  expect(runOwnQueueSimulation(seed).violation).toBeUndefined();
});

test.each([26, 27, 28, 29, 30, 31])("a replicated queue keeps its promises in seed %i", (seed) => {
  expect(runReplicationSimulation(seed).violation).toBeUndefined();
});

test("own queues keep their promises through the stops and faults of 12 seeds", () => {
  const totals = { runs: 0, stops: 0, crashes: 0 };
  for (let seed = 1; seed <= 12; seed++) {
    const { violation, facts } = runOwnQueueSimulation(seed);
    expect(violation, `seed ${String(seed)}`).toBeUndefined();
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += facts[name];
  }
  expect(totals.runs).toBeGreaterThan(2_000);
  for (const [name, count] of Object.entries(totals)) expect(count, name).toBeGreaterThan(5);
});

test("a replicated queue keeps its promises through the rollouts and faults of 25 seeds", () => {
  const totals = {
    adds: 0,
    stops: 0,
    faults: 0,
    moves: 0,
    interrupted: 0,
    kubernetesJobPods: 0,
    cleanEnds: 0,
    workerEnds: 0,
    standbyPrimaries: 0,
  };
  for (let seed = 1; seed <= 25; seed++) {
    const { violation, facts } = runReplicationSimulation(seed);
    expect(violation, `seed ${String(seed)}`).toBeUndefined();
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += facts[name];
  }
  expect(totals.adds).toBeGreaterThan(3_000);
  expect(totals.stops).toBeGreaterThan(200);
  expect(totals.faults).toBeGreaterThan(50);
  expect(totals.moves).toBeGreaterThan(80);
  expect(totals.interrupted).toBeGreaterThan(0);
  expect(totals.kubernetesJobPods).toBeGreaterThan(10);
  expect(totals.cleanEnds).toBeGreaterThan(1);
  expect(totals.workerEnds).toBeGreaterThan(50);
  expect(totals.standbyPrimaries).toBeGreaterThan(10);
});

test("a queue outlives the stops of all its pods in 12 seeds", () => {
  const totals = { interimPrimaries: 0, refusedEvictions: 0, restores: 0 };
  for (let seed = 1; seed <= 12; seed++) {
    const { violation, facts } = runStopsSimulation(seed);
    expect(violation, `seed ${String(seed)}`).toBeUndefined();
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += facts[name];
  }
  for (const [name, count] of Object.entries(totals)) expect(count, name).toBeGreaterThan(3);
});

test("a backup that was proposed during an outage of the operator continues the queue", () => {
  for (const seed of [326_332_028, 700_054]) {
    expect(runReplicationSimulation(seed).violation).toBeUndefined();
  }
});

test("a switchover does not wait for a pod that has begun to stop meanwhile", () => {
  for (const seed of [5_923, 700_385]) {
    expect(runReplicationSimulation(seed).violation).toBeUndefined();
  }
});

test("a stopping backup does not wait for the fill of a pod that has ended", () => {
  expect(runReplicationSimulation(8_983).violation).toBeUndefined();
});

test("a lease may lapse at a worker that is cut off with a backup that was just replaced", () => {
  expect(runReplicationSimulation(731_341).violation).toBeUndefined();
});

test("many Demands on a slow connection are copied once, the small ones first", () => {
  for (const seed of [1, 4]) expect(runManyDemandsSimulation(seed).violation).toBeUndefined();
});

test("the same seed gives the same run", () => {
  expect(runReplicationSimulation(2)).toEqual(runReplicationSimulation(2));
});
