/**
 * The simulation `queues`. Most seeds run a replicated queue, and every 50th the hand-over and the
 * write-ahead log of `Memory` and `Disk`, which take seven times as long. `--seed 50 --step 50`
 * runs only those.
 */
import { runReplicationSimulation } from "../replication/scenario.ts";
import type { SimResult } from "../result.ts";
import { runHandOverSimulation } from "./hand-over-scenario.ts";

export function runQueuesSimulation(seed: number): SimResult {
  return seed % 50 === 0 ? runHandOverSimulation(seed / 5) : runReplicationSimulation(seed);
}
