/** A folder under `spillway up --console` with a Demand on each store. No worker takes the runs. */
import { appendFileSync, mkdirSync, mkdtempSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, onTestFinished } from "vitest";
import { stringify } from "yaml";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import { demandManifest } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { PostgresServer } from "../../support/postgres-server.ts";
import { repository, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";
import { ConsoleClient } from "./console-client.ts";

export type RunningSchedules = Awaited<ReturnType<typeof startSchedules>>;

/** Its time does not come while a test runs, except once in four years. */
export const leapDay = { cron: "0 12 29 2 *", timeZone: "Asia/Tokyo" };

const program = `import { createServer } from "node:http";
createServer((request, response) => response.end()).listen(Number(process.env.PORT), "127.0.0.1");
`;

function manifestOf(store: string) {
  return demandManifest((it) => {
    it.metadata.name = store.toLowerCase();
    it.spec = { store, selector: it.spec.selector, schedules: [{ name: "leap", ...leapDay }] };
  });
}

/** The Demands are `memory` and `postgres`. Each manifest has the schedule `leap`. */
export async function startSchedules() {
  await using stack = new AsyncDisposableStack();
  const database = stack.adopt(await PostgresServer.start(), (it) => it.remove());
  await database.run("postgres", schemaSql());
  mkdirSync(join(repository, "tmp"), { recursive: true });
  const port = await reservePort();
  const folder = writeFolder(mkdtempSync(join(repository, "tmp/schedules-")), {
    demand: manifestOf("Memory"),
    apps: [
      { name: "web", labels: { app: "web" }, command: ["node", "web.mjs"], port, replicas: 2 },
    ],
    files: {
      "web.mjs": program,
      "postgres.yaml": stringify(manifestOf("Postgres")),
      "capability.yaml": "",
      "db.uri": database.uriOf(),
    },
  });
  appendFileSync(join(folder, "apps.yaml"), "postgres: { uriFile: db.uri }\n");
  const running = await startFolder(relative(repository, folder), port, ["--console"]);
  stack.defer(() => running.remove());
  const client = await eventually(() => new ConsoleClient(running.output()));
  const socketPath = running.status().programs[0]?.sidecar.socketPath ?? "";

  async function post(path: string, body: object, more = {}) {
    const headers = { "content-type": "application/json", ...more };
    const call = { method: "POST", path: `/v1/demands/${path}`, body: JSON.stringify(body) };
    const { status, text } = await socketCall(socketPath, { ...call, headers });
    expect(status, text).toBeLessThan(300);
    return JSON.parse(text);
  }

  /** Adds the schedule `weekly` of the tenant `acme`, which is erased after the test. */
  async function addSchedule(demand: string): Promise<string> {
    onTestFinished(async () => {
      for (const call of ["erase", "resume"])
        await post(`${demand}/tenants/${call}`, { tenant: "acme" });
    });
    const keys = { "spillway-tenant": "acme", "spillway-unique-key": "weekly" };
    const rule = { "spillway-cron": leapDay.cron, "spillway-time-zone": leapDay.timeZone };
    const { id } = await post(`${demand}/jobs`, { format: "pdf" }, { ...keys, ...rule });
    // On PostgreSQL, the primary computes the time after the add.
    await eventually(async () => (await client.read("job", { id })).job?.schedule?.nextEpochMs);
    return id;
  }

  /** Only SQL can give a schedule an invalid expression. */
  async function addDeadSchedule(cron: string): Promise<void> {
    const add = "select spillway.add('postgres', '{}', unique_key => 'broken', cron => $1)";
    await database.poolOf().query(add, [cron]);
    onTestFinished(() => post("postgres/discard", { all: true }));
    await eventually(async () => (await client.read("jobs", { state: "dead" })).jobs.length > 0);
  }

  const moved = stack.move();
  const remove = () => moved.disposeAsync();
  return { ...running, client, database, post, addSchedule, addDeadSchedule, remove };
}
