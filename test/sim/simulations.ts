import { jobsBreaks } from "./breaks/jobs-breaks.ts";
import { membershipBreaks } from "./breaks/membership-breaks.ts";
import { extremeSessionsBreaks, sessionsBreaks } from "./breaks/sessions-breaks.ts";
import { ownQueueBreaks } from "./breaks/own-queue-breaks.ts";
import { repeatsBreaks } from "./breaks/repeats-breaks.ts";
import { replicationBreaks } from "./breaks/replication-breaks.ts";
import { replicatedRetentionBreaks, retentionBreaks } from "./breaks/retention-breaks.ts";
import { ringBreaks } from "./breaks/ring-breaks.ts";
import { stopsBreaks } from "./breaks/stops-breaks.ts";
import { extremePostgresBreaks, postgresBreaks } from "./breaks/postgres-breaks.ts";
import { valkeyBreaks } from "./breaks/valkey-breaks.ts";
import { extremesBreaks, workBreaks } from "./breaks/work-breaks.ts";

/** A simulation by name: its breaks, and how to load it (after a break was installed). */
export const simulations = {
  extremes: {
    breaks: extremesBreaks,
    load: async () => (await import("./work/extremes-scenario.ts")).runExtremesSimulation,
  },
  "extreme-queues": {
    breaks: [],
    load: async () => (await import("./replication/scenario.ts")).runExtremeQueuesSimulation,
  },
  "extreme-sessions": {
    breaks: extremeSessionsBreaks,
    load: async () => (await import("./sessions/scenario.ts")).runExtremeSessionsSimulation,
  },
  "extreme-postgres": {
    breaks: extremePostgresBreaks,
    load: async () => (await import("./postgres/scenario.ts")).runExtremePostgresSimulation,
  },
  jobs: {
    breaks: jobsBreaks,
    load: async () => (await import("./jobs/scenario.ts")).runJobsSimulation,
  },
  membership: {
    breaks: membershipBreaks,
    load: async () => (await import("./membership/scenario.ts")).runMembershipSimulation,
  },
  queues: {
    breaks: [...replicationBreaks, ...ownQueueBreaks, ...replicatedRetentionBreaks, ...stopsBreaks],
    load: async () => (await import("./queues/scenario.ts")).runQueuesSimulation,
  },
  repeats: {
    breaks: repeatsBreaks,
    load: async () => (await import("./queues/repeats-scenario.ts")).runRepeatsSimulation,
  },
  // One seed in seven is a run of `valkey`.
  sessions: {
    breaks: [...sessionsBreaks, ...ringBreaks],
    load: async () => {
      const { runSessionsSimulation, runValkeySimulation } = await import("./sessions/scenario.ts");
      return (seed: number) =>
        ((seed % 1_000) % 7 === 0 ? runValkeySimulation : runSessionsSimulation)(seed);
    },
  },
  postgres: {
    breaks: postgresBreaks,
    load: async () => (await import("./postgres/scenario.ts")).runPostgresSimulation,
  },
  valkey: {
    breaks: valkeyBreaks,
    load: async () => (await import("./sessions/scenario.ts")).runValkeySimulation,
  },
  work: {
    breaks: [...workBreaks, ...retentionBreaks],
    load: async () => {
      const { runWorkSimulation } = await import("./work/scenario.ts");
      const { isRetentionSeed, runRetentionSimulation } = await import("./retention/scenario.ts");
      return (seed: number) =>
        isRetentionSeed(seed) ? runRetentionSimulation(seed, "own") : runWorkSimulation(seed);
    },
  },
} as const;
