/**
 * The simulation `queues`. Most seeds run a replicated queue, and every 50th runs own queues.
 * `--seed 50 --step 50` runs only those. `--seed 25 --step 50` runs the sidecars with many Demands.
 * Every 17th seed is about retention and erasure (../retention/scenario.ts). In every tenth, all
 * pods are stopped: `--seed 8 --step 10`.
 */
import { runReplicationSimulation, runStopsSimulation } from "../replication/scenario.ts";
import type { SimResult } from "../result.ts";
import { isRetentionSeed, runRetentionSimulation } from "../retention/scenario.ts";
import { runManyDemandsSimulation } from "./many-demands-scenario.ts";
import { runOwnQueueSimulation } from "./own-queue-scenario.ts";

export function runQueuesSimulation(seed: number): SimResult {
  if (seed % 50 === 25) return runManyDemandsSimulation((seed + 25) / 50);
  if (seed % 50 === 0) return runOwnQueueSimulation(seed / 50);
  if (seed % 10 === 8) return runStopsSimulation((seed + 2) / 10);
  if (isRetentionSeed(seed)) return runRetentionSimulation(seed, "replicated");
  return runReplicationSimulation(seed);
}
