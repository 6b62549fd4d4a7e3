/**
 * The simulation `queues`. Most seeds run a replicated queue, and every 50th runs groups of one,
 * which take longer. `--seed 50 --step 50` runs only those.
 */
import { runReplicationSimulation } from "../replication/scenario.ts";
import type { SimResult } from "../result.ts";
import { runGroupOfOneSimulation } from "./group-of-one-scenario.ts";

export function runQueuesSimulation(seed: number): SimResult {
  return seed % 50 === 0 ? runGroupOfOneSimulation(seed / 50) : runReplicationSimulation(seed);
}
