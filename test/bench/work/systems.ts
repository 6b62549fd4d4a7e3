import { bullSystem, replicatedBullSystem } from "./bull.ts";
import { embeddedSystem } from "./embedded.ts";
import { natsClusterSystem, natsSystem } from "./nats.ts";
import type { BacklogSystem, WorkSystem } from "./system.ts";
import { httpSystem, replicatedSystem, sdkSystem } from "./through-sidecars.ts";

/** Everything that is compared, by the name in the table. */
export const systems: Readonly<Record<string, WorkSystem>> = {
  "spillway, SDK": sdkSystem,
  "spillway, HTTP": httpSystem,
  "nats jetstream": natsSystem("Memory"),
  bullmq: bullSystem,
  "spillway, embedded": embeddedSystem("Memory"),
};

/** Those whose jobs outlive a process. */
export const durableSystems: Readonly<Record<string, WorkSystem>> = {
  "spillway, embedded, Disk": embeddedSystem("Disk"),
  "nats jetstream, file": natsSystem("File"),
};

export const defaultQueue = "spillway, SDK, Replicated, at a forwarder";
export const safeBull = "bullmq with a replica";
export const natsCluster = "nats jetstream, 3 replicas, at a follower";

/** The default queue, and BullMQ without a replica and with one. */
export const backlogSystems: Readonly<Record<string, BacklogSystem>> = {
  [defaultQueue]: replicatedSystem,
  bullmq: bullSystem,
  [safeBull]: replicatedBullSystem,
};

export const replicatedSystems: Readonly<Record<string, WorkSystem>> = {
  ...backlogSystems,
  [natsCluster]: natsClusterSystem,
};
