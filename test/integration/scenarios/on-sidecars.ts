/** Runs the scenarios on a producer's and a worker's sidecar. To add a client, write a driver. */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { beforeAll, describe } from "vitest";
import { startSidecars } from "../../bench/sidecars.ts";
import type { Driver, DriverSetup } from "../../scenarios/rig/driver.ts";
import type { Feature, Fixture } from "../../scenarios/rig/queue.ts";
import { type Scenario, specOf } from "../../scenarios/rig/scenario.ts";
import { SdkDriver } from "../../scenarios/rig/sdk-driver.ts";
import { subjects, testScenarios } from "../../scenarios/subjects.ts";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { hasPython, needsPython } from "../../support/python.ts";
import { sidecarHost } from "../../support/sdk-host.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { openHttpDriver } from "./http-driver.ts";
import { PythonDrivers } from "./python-driver.ts";

export interface Store {
  readonly store: string;
  readonly lacks: readonly Feature[];
  readonly createDatabase?: (name: string) => Promise<{ uri: string; sql: Fixture["sql"] }>;
}

interface Drivers {
  open(setup: DriverSetup): Promise<Driver>;
  close?(): Promise<void>;
}

interface Client {
  readonly name: string;
  readonly lacks: readonly Feature[];
  start(sockets: readonly string[]): Drivers;
}

const clients: readonly Client[] = [
  {
    name: "http",
    lacks: ["sql", "steps", "handler", "reads by ids"],
    start: (sockets) => ({ open: (setup) => openHttpDriver(setup, sockets) }),
  },
  {
    name: "typescript",
    lacks: [],
    start: ([producer = "", worker = ""]) => ({
      open: async (setup) => new SdkDriver(setup, sidecarHost(producer), sidecarHost(worker)),
    }),
  },
  { name: "python", lacks: ["sql"], start: (sockets) => new PythonDrivers(sockets) },
];

export function testOnSidecars(store: Store): void {
  for (const client of clients) {
    const suite = client.name === "python" ? skipUnless(hasPython(), needsPython) : describe;
    suite(client.name, () => testClient(client, store));
  }
}

function testClient(client: Client, store: Store): void {
  const lacks: Feature[] = ["clock", "restart", ...client.lacks, ...store.lacks];
  let drivers: Drivers;
  let sql: Fixture["sql"];

  beforeAll(async () => {
    const database = await store.createDatabase?.(client.name);
    const scenarios = subjects.flatMap((it) => it.scenariosFor({ lacks }));
    const manifests = scenarios.flatMap((it) => manifestsOf(it, store));
    const stateHome = mkdtempSync(join(tmpdir(), "spillway-clients-"));
    const env = { ...process.env, XDG_STATE_HOME: stateHome };
    const sidecars = await startSidecars(
      (command, args) => spawn(command, args, { env, stdio: ["ignore", "ignore", "inherit"] }),
      { programs: ["web", "worker"], manifests, postgresUri: database?.uri },
    );
    drivers = client.start(sidecars.socketPaths);
    sql = database?.sql;
    return async () => {
      await drivers.close?.();
      await sidecars.close();
      rmSync(stateHome, { recursive: true, force: true });
    };
  });

  testScenarios({
    lacks,
    isConcurrent: true,
    async open(setup) {
      const driver = await drivers.open(setup);
      // This waits for a primary, which has registered the Demand.
      await driver.call("counts", {});
      const close = async () => {
        // A sidecar that stops would wait for open jobs.
        try {
          await driver.call("cancelMany", { isSchedule: true });
          await driver.call("cancelMany", { all: true });
        } finally {
          await driver.close();
        }
      };
      return { driver, nowEpochMs: Date.now, wait, sql, close };
    },
  });
}

function manifestsOf(scenario: Scenario, { store }: Store): Json[] {
  const { name, concurrency } = scenario;
  const named = (spec: Json) => (it: Json) => {
    it.metadata.name = name;
    it.spec = { selector: it.spec.selector, contract: { json: name }, ...spec };
  };
  return [
    demandManifest(named(specOf(scenario, store))),
    capabilityManifest(named({ concurrency })),
  ];
}
