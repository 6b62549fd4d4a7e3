/** The changes in the soak's own build. One that no longer applies fails the build. */
import type { SourceEdit } from "../../sim/breaks/install-break.ts";
import { limits, tombstoneMs } from "./workload.ts";

/** Even a counter that grows once a second passes 2^32 early in a run. */
export const firstCount = 2 ** 32 - 20;

/** @param declarations the source text of each counter, up to its first value. */
function aged(file: string, ...declarations: string[]): SourceEdit[] {
  return declarations.map((from) => ({ file, from, to: from.replace(/\d/, String(firstCount)) }));
}

/** The counters that grow with traffic. */
const agedCounters = [
  aged("clients/typescript/sessions/sessions-client.ts", "#lastNumber = 0n"),
  aged("clients/typescript/work/calls.ts", "#lastNumber = 0n"),
  aged("clients/typescript/work/producer.ts", "#lastNumber = 0", "#confirmedThrough = 0"),
  aged("sidecar/peers/channels.ts", "#nextId: ChannelId = 1"),
  aged("sidecar/peers/transport/frames/liveness.ts", "#pingNumber = 0"),
  aged("sidecar/sessions/api/redis/listener.ts", "#lastClient = 0"),
  aged("sidecar/sessions/front/front-host.ts", "#lastCall = 0"),
  aged("sidecar/sessions/protocol/election.ts", "#lastRound = 0"),
  aged("sidecar/sessions/protocol/ring-backend.ts", "#lastQuorumCall = 0"),
  aged("sidecar/sessions/protocol/router.ts", "#lastRequest = 0"),
  aged("sidecar/sessions/ring/anti-entropy.ts", "#lastCall = 0"),
  aged("sidecar/sessions/ring/coordinator.ts", "#lastRequest = 0"),
  aged("sidecar/work/api/grpc/work-stream.ts", "#lastDelivery = 0"),
  aged("sidecar/work/core/job-id.ts", "#counter = { last: 0 }"),
  aged("sidecar/work/host/pending-calls.ts", "#lastCall = 0"),
  aged("sidecar/work/host/postgres-store.ts", "#lastPin = 0"),
  aged("sidecar/work/jobs/job-store.ts", "#lastOrder = 0", "#lastOutcome = 0"),
  aged("sidecar/work/pods/queue-client.ts", "#lastNumber = 0"),
  aged("sidecar/work/postgres/adds.ts", "#lastNumber = 0"),
  aged("sidecar/work/worker/capability-channels.ts", "limit: 0", "received: 0", "revision: 0"),
  aged("sidecar/work/worker/capability-state.ts", "#lastChannel = 0"),
  aged("sidecar/work/queue/demand-channels.ts", "limit: 0", "delivered: 0"),
  aged("sidecar/work/replication/forwarder.ts", "#lastNumber = 0", "#confirmedThrough = 0"),
  aged("sidecar/work/replication/primary.ts", "#tick = 0"),
].flat();

function lowered(file: string, from: string, limit: number): SourceEdit {
  return { file, from, to: from.replace(/[\d_]+/, String(limit)) };
}

/**
 * These structures have limits that a run would reach late or never, so they would look like leaks.
 * With lower limits they are full after a few minutes, and their eviction is tested too.
 */
const loweredLimits = [
  lowered("operator/control/control-limits.ts", "maxReviewedAddresses: 8_192", 256),
  lowered("operator/controller/cache/removed-pods.ts", "maxRemovedBytes = 32", 1),
  lowered("operator/controller/cache/serialized.ts", "maxInternedStrings = 4_096", 8),
  lowered("operator/kubernetes/core/event-series.ts", "maxSeries = 4_096", 64),
  lowered("runtime/observe/metrics.ts", "maxSeriesPerMetric = 1_000", 200),
  lowered("sidecar/sessions/relief/relief-host.ts", "maxHeldKeys = 200_000", 200),
  lowered("sidecar/sessions/store/record-file.ts", "maxAbsentKeys = 4_096", 256),
  lowered("sidecar/work/host/capability-host.ts", "maxEndedLeases = 1_000", 20),
  {
    file: "sidecar/work/core/tombstone.ts",
    from: "tombstoneLifetimeMs = 24 * 3_600_000",
    to: `tombstoneLifetimeMs = ${tombstoneMs}`,
  },
  {
    file: "sidecar/work/queue/key-room.ts",
    from: "function roomOf({ memories }: DemandState): number {",
    to: `function roomOf({ memories, name }: DemandState): number {
      if (name.endsWith("-limits")) return ${limits.keys};`,
  },
  lowered("sidecar/work/jobs/receipts.ts", "lifetimeMs: 600_000", 120_000),
  lowered("sidecar/work/worker/held-lease.ts", "generationSize = 1_024", 32),
];

/** `spillway up` passes Node's options on to its sidecars, so that they load the probe too. */
const probedSidecars: SourceEdit = {
  file: "cli/up/start-folder.ts",
  from: "return [process.execPath, ",
  to: "return [process.execPath, ...process.execArgv, ",
};

export const soakEdits: readonly SourceEdit[] = [...agedCounters, ...loweredLimits, probedSidecars];

/** One run has all these breaks, and each must cause its own finding: see test/ci/parts.ts. */
export const soakBreaks: readonly SourceEdit[] = [
  // Each race stays attached to every long delivery, so the heap of the worker's sidecar grows.
  {
    file: "sidecar/work/api/push/push-delivery.ts",
    from: "await promise;",
    to: "await Promise.race([...this.#deliveries.keys(), promise]);",
  },
  // A cancel by a unique key takes the tenant's other jobs too, so they are lost.
  {
    file: "sidecar/work/queue/job-changes.ts",
    from: "const filter = effectiveFilter(bulk);",
    to: "const filter = { ...effectiveFilter(bulk), uniqueKey: undefined };",
  },
  // The same in the database's search.
  {
    file: "sidecar/work/postgres/search.ts",
    from: "{ ...fields, skipsUnmerged }",
    to: "{ ...fields, skipsUnmerged, ...(filter.isRead || { uniqueKey: undefined }) }",
  },
  // A queue in memory does not look up the keys of tenants.
  {
    file: "sidecar/work/queue/demand-calls.ts",
    from: "    const key = options.idempotencyKey;",
    to: 'const key = options.tenant?.startsWith("tenant-") ? undefined : options.idempotencyKey;',
  },
  // The rows of tenants lose their keys.
  {
    file: "sidecar/work/postgres/add-statement.ts",
    from: "const { $typeName: _, ...options } = message;",
    to: `const { $typeName: _, ...options } = message;
      if (options.tenant?.startsWith("tenant-")) delete options.idempotencyKey;`,
  },
  // The database gets no tombstones, so it takes the late adds of an erased tenant.
  {
    file: "sidecar/work/host/postgres-store.ts",
    from: "upkeep.setTombstone(tenant, isSet)",
    to: "upkeep.setTombstone(tenant, false)",
  },
  // A schedule moves on only after it has added a second run for its time.
  {
    file: "sidecar/work/queue/scheduling.ts",
    from: "job.times = { nextEpochMs: followingEpochMs, lastEpochMs: runAtEpochMs };",
    to: `const isFirst = job.times?.lastEpochMs !== runAtEpochMs;
      job.times = { nextEpochMs: runAtEpochMs, lastEpochMs: runAtEpochMs };
      if (isFirst) return this.#state.store.postpone(job, nowMs + 5_000);`,
  },
  // A pause blocks no grant.
  {
    file: "sidecar/work/jobs/tenants/limiter.ts",
    from: "return isAtMax || this.#freeAtMs(tenant) > this.#nowMs;",
    to: "return isAtMax || tokenAtMs(tenant, this.#rateOf(tenant)) > this.#nowMs;",
  },
  // An erasure leaves the delayed jobs.
  {
    file: "sidecar/work/queue/job-changes.ts",
    from: "return erase(state, job, nowMs);",
    to: 'return job.state === "delayed" ? "ignored" : erase(state, job, nowMs);',
  },
  // A tenant of tenant-lives.ts is never forgotten. It gets 64 KiB, so that a short run shows it.
  {
    file: "sidecar/work/jobs/tenants/tenants.ts",
    from: "this.#named.delete(tenant.name);",
    to: `if (tenant.name.startsWith("tenant-")) {
        return void Object.assign(tenant, { ballast: new Array(8_192).fill(0) });
      }
      this.#named.delete(tenant.name);`,
  },
  // A tenant's weight is lost.
  {
    file: "sidecar/work/queue/tenant-changes.ts",
    from: "configureTenant(name, settings)",
    to: "configureTenant(name, settings && { ...settings, weight: undefined })",
  },
  // An erasure leaves the settings, so the table of records grows.
  {
    file: "sidecar/work/queue/tenant-changes.ts",
    from: "  configure(state, name, undefined);\n",
    to: "",
  },
];
