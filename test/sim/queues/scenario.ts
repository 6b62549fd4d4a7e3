/**
 * The simulation `queues`. Most seeds run a replicated queue, and every tenth the hand-over and the
 * write-ahead log of `Memory` and `Disk`.
 */
import { runReplicationSimulation } from "../replication/scenario.ts";
import type { SimResult } from "../result.ts";
import { runHandOverSimulation } from "./hand-over-scenario.ts";

export function runQueuesSimulation(seed: number): SimResult {
  return seed % 10 === 0 ? runHandOverSimulation(seed) : runReplicationSimulation(seed);
}
