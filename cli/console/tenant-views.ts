/** Builds the lists of a Demand's tenants, and the page of one. All need a sidecar's token. */
import { readTenant, readTenants } from "../inspect/index.ts";
import type { TenantDetail, TenantList, TenantName, TenantQuery } from "./api.ts";
import { readJobs } from "./job-views.ts";
import { listStart } from "./merge-jobs.ts";
import { findQueues, requireEndpoints } from "./query-queues.ts";
import type { ConsoleSource } from "./source.ts";

const views = { top: { limit: 10 }, busiest: {}, managed: { managed: true } } as const;

const shownJobs = 20;

export async function readTenantList(
  source: ConsoleSource,
  { demand, view, cursor }: TenantQuery,
): Promise<TenantList> {
  const { endpoints, status } = requireEndpoints(await findQueues(source, demand));
  const page = await readTenants(endpoints, { demand, ...views[view], cursor });
  return { readAtMs: Date.now(), silent: status.silent, ...page };
}

export async function readTenantDetail(
  source: ConsoleSource,
  name: TenantName,
): Promise<TenantDetail> {
  const queues = requireEndpoints(await findQueues(source, name.demand));
  const tenant = await readTenant(queues.endpoints, name);
  const { next, ...listed } = await readJobs(queues, name, listStart, shownJobs);
  return { ...listed, tenant, hasMoreJobs: next !== undefined };
}
