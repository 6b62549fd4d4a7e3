import { bullSystem } from "./bull.ts";
import { embeddedSystem } from "./embedded.ts";
import { natsClusterSystem, natsSystem } from "./nats.ts";
import type { WorkSystem } from "./system.ts";
import { httpSystem, replicatedSystem, sdkSystem } from "./through-sidecars.ts";

/** Everything that is compared, by the name in the table. */
export const systems: Readonly<Record<string, WorkSystem>> = {
  "spillway, SDK": sdkSystem,
  "spillway, HTTP": httpSystem,
  "nats jetstream": natsSystem("Memory"),
  bullmq: bullSystem,
  "spillway, embedded": embeddedSystem("Memory"),
};

/** Those whose items outlive a process. */
export const durableSystems: Readonly<Record<string, WorkSystem>> = {
  "spillway, embedded, Disk": embeddedSystem("Disk"),
  "nats jetstream, file": natsSystem("File"),
};

/** Those with one queue on three pods or servers, by where the producer adds. */
export const replicatedSystems: Readonly<Record<string, WorkSystem>> = {
  "spillway, SDK, Replicated, at the primary": replicatedSystem("primary"),
  "spillway, SDK, Replicated, at a forwarder": replicatedSystem("forwarder"),
  "nats jetstream, 3 replicas, at the leader": natsClusterSystem("leader"),
  "nats jetstream, 3 replicas, at a follower": natsClusterSystem("follower"),
};
