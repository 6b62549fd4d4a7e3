/** Builds the lists of a Demand's tenants, and the page of one. All need a sidecar's token. */
import { readTenant, readTenants } from "../inspect/index.ts";
import type { TenantDetail, TenantList, TenantName, TenantQuery, TenantRow } from "./api.ts";
import { maxPageJobs, readJobs } from "./job-views.ts";
import { listStart } from "./merge-jobs.ts";
import { findQueues, type Queues, requireEndpoints } from "./query-queues.ts";
import type { ConsoleSource } from "./source.ts";

const views = { top: { limit: 10 }, busiest: {}, managed: { managed: true } } as const;

const shownJobs = 20;
const maxTenantsOfDeadJobs = 100;

export async function readTenantList(
  source: ConsoleSource,
  { demand, view, cursor }: TenantQuery,
): Promise<TenantList> {
  const queues = requireEndpoints(await findQueues(source, demand));
  if (view === "dead") return readTenantsOfDeadJobs(queues, demand);
  const { endpoints, status } = queues;
  const page = await readTenants(endpoints, { demand, ...views[view], cursor });
  return { readAtMs: Date.now(), silent: status.silent, ...page };
}

async function readTenantsOfDeadJobs(queues: Queues, demand: string): Promise<TenantList> {
  const filter = { demand, state: "dead" } as const;
  const { jobs, readAtMs, silent } = await readJobs(queues, filter, listStart, maxPageJobs);
  const names = [...new Set(jobs.map(({ tenant = "" }) => tenant))].slice(0, maxTenantsOfDeadJobs);
  const tenants: TenantRow[] = [];
  for (const tenant of names) tenants.push(await readTenant(queues.endpoints, { demand, tenant }));
  return { readAtMs, silent, tenants };
}

export async function readPause(
  source: ConsoleSource,
  name: TenantName,
): Promise<Pick<TenantRow, "pause">> {
  const { endpoints } = requireEndpoints(await findQueues(source, name.demand));
  return { pause: (await readTenant(endpoints, name)).pause };
}

export async function readTenantDetail(
  source: ConsoleSource,
  name: TenantName,
): Promise<TenantDetail> {
  const queues = requireEndpoints(await findQueues(source, name.demand));
  const tenant = await readTenant(queues.endpoints, name);
  const { jobs, readAtMs, silent } = await readJobs(queues, name, listStart, shownJobs);
  return { readAtMs, silent, tenant, jobs };
}
