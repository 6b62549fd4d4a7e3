/** The folder that the soak runs with `spillway up`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { reservePort } from "../../support/ports.ts";
import type { SampledBuild } from "./sampled-build.ts";
import { keyAgeMs, limits, longPushes, stores } from "./workload.ts";

/**
 * Under a light load, V8 goes on warming up rare functions for the whole run, and what it stores
 * about them looks like a leak of 30 KiB a minute. These flags let it finish early.
 */
export const earlyWarmUp = [
  "--no-lazy-feedback-allocation",
  "--no-flush-bytecode",
  "--no-turbofan",
];

/** Writes it into the build's folder of results. */
export async function writeProject(build: SampledBuild, postgresUri: string): Promise<void> {
  const port = await reservePort();
  const app = (name: string, role: string) => ({
    name,
    labels: { name, role },
    command: [
      process.execPath,
      ...earlyWarmUp,
      build.probeOption,
      build.copyOf(`${role}.ts`),
      name,
    ],
  });
  const apps = [
    app("producer", "producer"),
    app("restarted-producer", "producer"),
    { ...app("worker", "worker"), port },
    app("restarted-worker", "worker"),
  ];
  const queues = Object.entries(stores).flatMap(([name, store]) => [
    demand(name, "producer", store),
    demand(`${name}-children`, "worker", store),
    demand(`${name}-pushed`, "producer", store),
    // Without a schedule of its own, it has no job once its tenants have gone.
    demand(`${name}-tenants`, "producer", store, { schedules: [] }),
    demand(`${name}-limits`, "producer", store, {
      schedules: [],
      deadLetter: { maxAge: "1h" },
      ...(store === "Memory" && { queue: { maxJobs: limits.dead } }),
    }),
    capability(name),
    capability(`${name}-limits`),
    capability(`${name}-tenants`),
    capability(`${name}-children`),
    capability(`${name}-pushed`, {
      selector: { matchLabels: { name: "worker" } },
      concurrency: longPushes + 2,
      deliver: { port },
    }),
  ]);
  const tier = manifest("SessionTier", "visitors", {
    front: { selector: { matchLabels: { role: "producer" } } },
    relief: { aging: {} },
    redis: { port: 0 },
    ttl: { idle: "10s", absolute: "30s" },
  });
  writeFolder(build, postgresUri, apps, [...queues, tier]);
}

/** The same for the last release. Its program only gives the Demand `postgres` a sidecar. */
export function writeEarlierProject(build: SampledBuild, postgresUri: string): void {
  const app = { name: "producer", labels: { role: "producer" }, command: ["sleep", "3600"] };
  writeFolder(build, postgresUri, [app], [demand("postgres", "producer", "Postgres")]);
}

function writeFolder(build: SampledBuild, postgresUri: string, apps: object[], all: string[]) {
  const write = (name: string, text: string) =>
    writeFileSync(join(build.results, name), text, { mode: 0o600 });
  write("manifests.yaml", all.join("---\n"));
  write("db.uri", postgresUri);
  write("apps.yaml", stringify({ postgres: { uriFile: "db.uri" }, apps }));
}

/** Nothing is retained for more than 30 s, so memory should soon be level. */
function demand(name: string, role: string, store: string, spec: object = {}): string {
  return manifest("Demand", name, {
    contract: { json: name },
    selector: { matchLabels: { role } },
    store,
    lease: { maxRuntime: "24h" },
    retry: { maxAttempts: 100, backoff: { max: "1s" } },
    deadLetter: { maxAge: "30s" },
    retention: { maxAge: "20s", keys: { maxAge: `${keyAgeMs}ms` } },
    maxRunning: { perTenant: 1_000 },
    rateLimit: { perTenant: { perSecond: 100, burst: 100 } },
    schedules: [{ name: "each-minute", cron: "* * * * *" }],
    ...spec,
  });
}

function capability(name: string, spec: object = {}): string {
  return manifest("Capability", name, {
    contract: { json: name },
    selector: { matchLabels: { role: "worker" } },
    concurrency: 16,
    ...spec,
  });
}

function manifest(kind: string, name: string, spec: object): string {
  return stringify({ apiVersion: "spillway.dev/v1alpha1", kind, metadata: { name }, spec });
}
