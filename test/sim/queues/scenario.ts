/**
 * The simulation `queues`. Most seeds run a replicated queue, and every 50th runs groups of one,
 * which take longer. `--seed 50 --step 50` runs only those. `--seed 25 --step 50` runs the
 * sidecars with many Demands.
 */
import { runReplicationSimulation } from "../replication/scenario.ts";
import type { SimResult } from "../result.ts";
import { runGroupOfOneSimulation } from "./group-of-one-scenario.ts";
import { runManyDemandsSimulation } from "./many-demands-scenario.ts";

export function runQueuesSimulation(seed: number): SimResult {
  if (seed % 50 === 25) return runManyDemandsSimulation((seed + 25) / 50);
  return seed % 50 === 0 ? runGroupOfOneSimulation(seed / 50) : runReplicationSimulation(seed);
}
