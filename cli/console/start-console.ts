/** Starts the console for a target. It has the list of routes, and checks their input. */
import { randomUUID } from "node:crypto";
import { LRUCache } from "lru-cache";
import { z } from "zod";
import type { HostEnvironment } from "../host-environment.ts";
import { InspectError, jobStates } from "../inspect/index.ts";
import type { Target } from "../target.ts";
import { readDemand, readOverview, readWorkers } from "./demand-views.ts";
import {
  cancelParent,
  changeMatching,
  changeJobsById,
  changeTenantPause,
  countMatching,
  setDemandPaused,
} from "./job-changes.ts";
import { demandOfJobId } from "./job-ids.ts";
import { listControls, readBatchView, readJob, readJobs, readPayloads } from "./job-views.ts";
import { LongChanges } from "./long-changes.ts";
import { type ListPosition, listStart } from "./merge-jobs.ts";
import { findQueues } from "./query-queues.ts";
import { type ConsoleServer, type Route, type Routes, startServer } from "./server.ts";
import { readSessions, readTiers, revokeSessions, sessionFilter } from "./session-views.ts";
import { type ConsoleSource, openSource } from "./source.ts";
import { readPause, readTenantDetail, readTenantList } from "./tenant-views.ts";

const pageJobs = 100;

/** Enough for an hour of polling the first page, or to go back from the 50th. */
const maxRememberedJobIds = 200_000;

const text = z.string().min(1);
const id = z.object({ id: text });
/** An empty field of a form selects nothing. */
const optional = <T>(schema: z.ZodType<T>) =>
  z.preprocess((value) => value || undefined, schema.optional());
const jobsQuery = z.object({
  demand: optional(text),
  state: optional(z.enum(jobStates)),
  kind: optional(text),
  batch: optional(text),
  tenant: optional(text),
  noTenant: optional(z.stringbool()),
  key: optional(text),
  code: optional(text),
  worker: optional(text),
  search: optional(text),
  isSchedule: optional(z.stringbool()),
  cursor: optional(text),
});
const tenantsQuery = z.object({
  demand: text,
  view: z.enum(["top", "busiest", "managed", "dead"]),
  cursor: optional(text),
});
const tenantQuery = z.object({ demand: text, name: z.string().default("") });
const tenantName = z.object({ demand: text, tenant: z.string() });
/** An unknown or empty field is refused, because ignoring it would select more jobs. */
const bulkFilter = z.strictObject({
  demand: text,
  state: z.enum(jobStates).optional(),
  kind: text.optional(),
  batch: text.optional(),
  tenant: text.optional(),
  noTenant: z.boolean().or(z.stringbool()).optional(),
  code: text.optional(),
  isSchedule: z.boolean().or(z.stringbool()).optional(),
});
const action = z.enum(["cancel", "redrive", "restart", "discard"]);

/** @throws If the target cannot be read at the start. Later, the page shows that and recovers. */
export async function startConsole(
  target: Target,
  host: HostEnvironment,
  isReadOnly: boolean,
): Promise<ConsoleServer> {
  const source = await openSource(target, host);
  await source.endpoints().catch(async (error: unknown) => {
    await source.close();
    throw error;
  });
  const long = new LongChanges();
  const routes = {
    reads: readRoutes(source, long, isReadOnly),
    changes: changeRoutes(source, long),
  };
  const server = await startServer(routes, isReadOnly);
  return { url: server.url, close: () => server.close().then(() => source.close()) };
}

function route<In, Out>(schema: z.ZodType<In>, act: (input: In) => Promise<Out>): Route<Out> {
  return async (input) => act(schema.parse(input));
}

function readRoutes(
  source: ConsoleSource,
  long: LongChanges,
  isReadOnly: boolean,
): Routes["reads"] {
  return {
    target: async () => ({ ...source.target, isReadOnly }),
    overview: () => readOverview(source),
    demand: route(z.object({ name: text }), ({ name }) => readDemand(source, name)),
    tenants: route(tenantsQuery, (query) => readTenantList(source, query)),
    tenant: route(tenantQuery, ({ demand, name }) =>
      readTenantDetail(source, { demand, tenant: name }),
    ),
    pause: route(tenantQuery, ({ demand, name }) => readPause(source, { demand, tenant: name })),
    jobs: jobsRoute(source),
    counts: route(bulkFilter.extend({ action: action.optional() }), (query) =>
      countMatching(source, query),
    ),
    progress: route(z.object({ id: text }), ({ id }) => long.progress(id)),
    search: route(z.object({ text: z.string() }), async (query) => ({
      isJobId: demandOfJobId(query.text) !== undefined,
    })),
    job: route(id, (query) => readJob(source, query.id)),
    payloads: route(id, (query) => readPayloads(source, query.id)),
    workers: () => readWorkers(source),
    tiers: () => readTiers(source),
    sessions: route(sessionFilter, (filter) => readSessions(source, filter)),
  };
}

function changeRoutes(source: ConsoleSource, long: LongChanges): Routes["changes"] {
  const ids = z.array(text.max(256)).min(1).max(pageJobs);
  const handle = text.refine((it) => it !== "all", "Leave it out to end all").optional();
  return {
    "change-jobs": route(z.object({ action: action.or(z.literal("run")), ids }), (change) =>
      changeJobsById(source, change),
    ),
    "cancel-parent": route(id, (change) =>
      long.start((onProgress) => cancelParent(source, change.id, onProgress)),
    ),
    "change-matching": route(
      bulkFilter.extend({ action, limit: z.int().min(1).optional() }),
      (change) => long.start((onProgress) => changeMatching(source, change, onProgress)),
    ),
    "set-paused": route(z.object({ demand: text, isPaused: z.boolean() }), (change) =>
      setDemandPaused(source, change),
    ),
    "pause-tenant": route(tenantName.extend({ reason: optional(text) }), (change) =>
      changeTenantPause(source, { ...change, isPaused: true }),
    ),
    "resume-tenant": route(tenantName, (change) =>
      changeTenantPause(source, { ...change, isPaused: false }),
    ),
    "end-sessions": route(sessionFilter.and(z.object({ handle })), (change) =>
      revokeSessions(source, change, change.handle ?? "all"),
    ),
  };
}

/** A position is too large for an address, so it stays here, and the cursor only names it. */
function jobsRoute(source: ConsoleSource): Routes["reads"]["jobs"] {
  const positions = new LRUCache<string, ListPosition>({
    maxSize: maxRememberedJobIds,
    sizeCalculation: ({ listed }) => listed.size + pageJobs,
  });
  return route(jobsQuery, async ({ cursor, ...filter }) => {
    const from = cursor === undefined ? listStart : positions.get(cursor);
    if (from === undefined) {
      throw new InspectError("ARGUMENT_INVALID", "this page has expired", "Go to the first page.");
    }
    const queues = await findQueues(source, filter.demand);
    const { next, ...listed } = await readJobs(queues, filter, from, pageJobs);
    const batch = await readBatchView(queues, filter);
    const page = { ...listed, ...listControls(queues.status, filter), batch };
    if (next === undefined) return page;
    const name = randomUUID();
    positions.set(name, next);
    return { ...page, next: name };
  });
}
