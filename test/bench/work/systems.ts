import { bullSystem } from "./bull.ts";
import { embeddedSystem } from "./embedded.ts";
import { natsSystem } from "./nats.ts";
import type { WorkSystem } from "./system.ts";
import { httpSystem, sdkSystem } from "./through-sidecars.ts";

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
