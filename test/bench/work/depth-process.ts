/**
 * Compares the cost of a queue with 100,000 waiting jobs and one with 1,000. It runs in its own
 * process, so that its memory can be measured too. Prints `DepthFigures` as JSON.
 */
import { DemandRig } from "../../support/demand-rig.ts";

/** What it prints. */
export interface DepthFigures {
  /** Memory of the process with the jobs, bytes. */
  readonly residentBytes: number;
  /** Time of an add ÷ that with 1,000 jobs, and the same of a grant with its result. */
  readonly addRatios: readonly number[];
  readonly grantRatios: readonly number[];
}

const depths = { deep: 100_000, shallow: 1_000 } as const;
const requestBytes = 1_024;
const rounds = 15;
const jobsOfRound = 1_000;

/** A queue with so many jobs, and a worker. */
function filled(depth: number) {
  const rig = new DemandRig({ queue: { maxJobs: 200_000 } });
  const add = (): void => {
    rig.add({}, new Uint8Array(requestBytes));
    rig.effects.length = 0;
  };
  for (let count = 0; count < depth; count += 1) add();
  const worker = rig.worker("worker");
  const finish = (): void => {
    worker.credit(1);
    worker.complete();
    rig.effects.length = 0;
  };
  return { add, finish };
}

function timeOf(act: () => void): number {
  const beginMs = performance.now();
  for (let count = 0; count < jobsOfRound; count += 1) act();
  return performance.now() - beginMs;
}

const deep = filled(depths.deep);
const residentBytes = process.memoryUsage.rss();
const shallow = filled(depths.shallow);
const [addRatios, grantRatios]: [number[], number[]] = [[], []];
for (let round = 0; round < rounds; round += 1) {
  addRatios.push(timeOf(deep.add) / timeOf(shallow.add));
  grantRatios.push(timeOf(deep.finish) / timeOf(shallow.finish));
}
const figures: DepthFigures = { residentBytes, addRatios, grantRatios };
process.stdout.write(JSON.stringify(figures));
