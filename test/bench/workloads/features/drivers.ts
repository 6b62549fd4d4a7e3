/** `drivers.ts NAME ADDRESS` runs the commands of its parent through one interface. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { Pool } from "pg";
import { Pool as HttpPool } from "undici";
import type * as Sdk from "../../../../clients/typescript/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { repository } from "../../../support/running-folder.ts";
import {
  type Command,
  countdown,
  cron,
  type Driver,
  inPages,
  pageJobs,
  queue,
  request,
  singly,
  slots,
  tenant,
} from "./calls.ts";
import { boss, bullmq } from "./rivals.ts";

type Request = typeof request & { readonly children?: number };

const settings = { weight: 2, maxRunning: 10, rateLimit: { perSecond: 50 } };

function bulkAdds(add: (options: Sdk.JobOptions[]) => Promise<unknown>) {
  const adding = (optionsOf: () => Sdk.JobOptions) => (count: number) =>
    inPages(count, (page) => add(page.map(() => ({ tenant, ...optionsOf() }))));
  return {
    add: adding(() => ({})),
    addIdempotent: adding(() => ({ idempotencyKey: randomUUID() })),
    addUnique: adding(() => ({ uniqueKey: randomUUID() })),
    addCostly: adding(() => ({ cost: 3 })),
    addSchedules: adding(() => ({ uniqueKey: randomUUID(), cron })),
  };
}

async function countPages(read: (cursor?: string) => Promise<{ jobs: unknown[]; next?: string }>) {
  let page = await read();
  let count = page.jobs.length;
  for (; page.next !== undefined; count += page.jobs.length) page = await read(page.next);
  return count;
}

async function typescript(address: string): Promise<Driver> {
  const sdk: typeof Sdk = await import(join(repository, "dist/library/index.js"));
  sdk.config.useSidecar(address);
  const demand = new sdk.Demand<Request, number>(queue);
  const adds = bulkAdds((all) =>
    demand.addMany(Array<Request>(all.length).fill(request), (_, index) => all[index] ?? {}),
  );
  const list = (filter: Sdk.JobFilter) =>
    countPages((cursor) => demand.list(filter, { limit: pageJobs, cursor }));
  const working = async (
    work: (job: Request, context: Sdk.WorkContext) => Promise<number>,
    meanwhile: () => Promise<number>,
  ) => {
    const worker = new sdk.Capability({ name: queue, json: queue, concurrency: slots }, work);
    return meanwhile().finally(() => worker.close());
  };
  const drain = (count: number, result: () => number) => {
    const { promise, tick } = countdown(count);
    const work = async () => (tick(), result());
    return working(work, () => adds.add(count).then(() => promise));
  };
  const parent = async ({ children }: Request, context: Sdk.WorkContext) => {
    if (children === undefined) return 1;
    const { id } = await context.batch("all", demand, Array<Request>(children).fill(request));
    return list({ batchId: id });
  };
  const erase = async () => (await demand.tenant(tenant).erase()).changed;
  return {
    ...adds,
    addSingly: (count) => singly(count, () => demand.add(request, { tenant })),
    addAndDrain: (count) => drain(count, () => 1),
    addDead: (count) =>
      drain(count, () => {
        throw new sdk.RejectError("REJECTED", "The benchmark rejects every job.");
      }),
    batch: (children) =>
      working(parent, () => demand.addAndWait({ ...request, children }, { tenant })),
    configure: (count) => singly(count, (it) => demand.tenant(`t-${it}`).configure(settings)),
    unconfigure: (count) => singly(count, (it) => demand.tenant(`t-${it}`).configure({})),
    list: () => list({ state: "dead" }),
    redrive: async () => (await demand.redriveMany({ state: "dead" })).changed,
    erase,
    async clear() {
      // An erasure is refused while many adds with unique keys are not merged.
      await eventually(async () => (await erase()) >= 0);
      await demand.tenant(tenant).resume();
      return 0;
    },
  };
}

async function http(socketPath: string): Promise<Driver> {
  const pool = new HttpPool("http://localhost", { socketPath });
  const call = async <Body>(route: string, sent?: object): Promise<Body> => {
    const { statusCode, body } = await pool.request({
      path: `/v1/demands/${queue}/${route}`,
      method: sent ? "POST" : "GET",
      headers: {
        "content-type": "application/json",
        ...(route === "jobs" && { "spillway-tenant": tenant }),
      },
      body: sent && JSON.stringify(sent),
    });
    const text = await body.text();
    if (statusCode >= 300 || text.includes('"problem"')) throw new Error(text.slice(0, 500));
    return JSON.parse(text) as Body;
  };
  const change = async (route: string, sent: object) =>
    (await call<{ changed: number }>(route, sent)).changed;
  const deadJobs = `jobs?state=dead&limit=${pageJobs}`;
  return {
    ...bulkAdds((all) => call("jobs/bulk", { jobs: all.map((options) => ({ request, options })) })),
    addSingly: (count) => singly(count, () => call("jobs", request)),
    configure: (count) =>
      singly(count, (it) => call("tenants/configure", { tenant: `t-${it}`, ...settings })),
    list: () => countPages((cursor) => call(cursor ? `${deadJobs}&cursor=${cursor}` : deadJobs)),
    redrive: () => change("redrive", { state: "dead" }),
    erase: () => change("tenants/erase", { tenant }),
  };
}

async function sql(connectionString: string): Promise<Driver> {
  const pool = new Pool({ connectionString });
  const adding = (more: string) => (count: number) =>
    inPages(count, ({ length }) =>
      pool.query(`select spillway.add($1, $2, tenant => $3 ${more}) from generate_series(1, $4)`, [
        queue,
        request,
        tenant,
        length,
      ]),
    );
  return {
    add: adding(""),
    addIdempotent: adding(", idempotency_key => gen_random_uuid()::text"),
    addUnique: adding(", unique_key => gen_random_uuid()::text"),
    addCostly: adding(", cost => 3"),
    addSchedules: adding(`, unique_key => gen_random_uuid()::text, cron => '${cron}'`),
  };
}

const drivers = { TypeScript: typescript, HTTP: http, SQL: sql, bullmq, "pg-boss": boss };

export type DriverName = keyof typeof drivers;

const driver = await drivers[process.argv[2] as DriverName](process.argv[3] ?? "");
process.on("disconnect", () => process.exit(0));
process.on("message", ({ command, count }: { command: Command; count: number }) => {
  void driver[command]?.(count).then((handled) => process.send?.(handled));
});
process.send?.(Object.keys(driver));
