/**
 * Administers a Demand through the public calls. Each needs a token.
 *
 * Every pod of the Demand passes a call on to the primary, also across a failover. So the functions
 * call the first of their sidecars, and the next only if that fails. They throw an `InspectError`
 * if none has responded: `INPUT_REFUSED`, `UNKNOWN_DEMAND` or `NOTHING_ANSWERS`.
 */
import { z } from "zod";
import { type Batch, BatchSchema } from "../../proto/gen/spillway/app/v1/work_pb.ts";
import { manifestKeyPrefix } from "../../runtime/pure/job-key.ts";
import type { JobCounts } from "../../sidecar/reports/demand-report.ts";
import type { JobQuery } from "../../sidecar/reports/inspection.ts";
import type { Plain } from "../../sidecar/reports/plain-message.ts";
import { jobStates } from "../../sidecar/work/core/job.ts";
import { seeStatus, InspectError } from "./inspect-error.ts";
import { sentence } from "./problem.ts";
import { queryString } from "./queue-reports.ts";
import { readJson } from "./read-json.ts";
import type { OpsRequest, SidecarEndpoint } from "./sidecar-endpoint.ts";
import { parseProblem, describeFailure, throwIfBadInput } from "./sidecar-problem.ts";
import { fetchDemands } from "./sidecar-report.ts";

type Keys = "tenant" | "idempotencyKey" | "uniqueKey" | "orderingKey";

/** Selects the jobs that match all given fields. */
export interface BulkFilter
  extends Pick<JobQuery, "state" | "kind" | "batch" | "code" | "isSchedule" | Keys> {
  /** A duration, such as `1h`. */
  readonly olderThan?: string | undefined;
}

export interface BulkRequest {
  readonly demand: string;
  readonly action: "cancel" | "redrive" | "discard";
  readonly filter: BulkFilter & { readonly ids?: readonly string[] };
  /** Confirms an empty filter, or a key in all tenants. */
  readonly all?: boolean | undefined;
  /** The most jobs to change. */
  readonly limit?: number | undefined;
  /** Dead jobs are redriven without their checkpoints. */
  readonly restart?: boolean | undefined;
}

export interface BulkOutcome {
  readonly changed: number;
  /** Dead jobs that a newer request of their unique key keeps dead. */
  readonly skipped: number;
  /** A sentence that says why the change has stopped before its end. */
  readonly problem?: string;
}

type Endpoints = readonly SidecarEndpoint[];

/** It gets the number of jobs so far, about twice a second. */
type OnProgress = (jobs: number) => void;

/** It covers a failover, and a statement that scans a large table. */
const timeoutMs = 30_000;

/** The time between two reports of progress. */
const wait = "500ms";

const next = z.string().optional();

const counted = z.object({ counts: z.record(z.enum(jobStates), z.number()), next });

const changedSlice = z.object({
  changed: z.number(),
  skipped: z.number().default(0),
  next,
});

const unknownBatch = z.object({ code: z.literal("UNKNOWN_BATCH") });

const pauseChange = z.object({ hasChanged: z.boolean() });

const tenantStatus = z.object({
  name: z.string(),
  counts: z.object({
    ready: z.number(),
    running: z.number(),
    delayed: z.number(),
    dead: z.number(),
  }),
  oldestReadySeconds: z.number(),
  settings: z.object({
    weight: z.number().optional(),
    maxRunning: z.number().optional(),
    rateLimit: z.object({ perSecond: z.number(), burst: z.number().optional() }).optional(),
  }),
  pause: z
    .object({ reason: z.string(), since: z.string(), until: z.string().optional() })
    .optional(),
  heldBackBy: z.array(z.string()),
});

const tenantPage = z.object({ tenants: z.array(tenantStatus), next });

/** proto/spillway/app/v1/work.proto describes the fields. Times are in RFC 3339. */
export type TenantStatus = z.output<typeof tenantStatus>;

interface TenantName {
  readonly demand: string;
  /** Empty for the jobs without a tenant. */
  readonly tenant: string;
}

interface TenantQuery {
  readonly demand: string;
  /** Lists the tenants with settings or a pause, in pages, instead of the busiest. */
  readonly managed?: boolean | undefined;
  readonly limit?: number | undefined;
  readonly cursor?: string | undefined;
}

interface TenantPauseChange extends TenantName {
  readonly isPaused: boolean;
  /** Only for a pause. */
  readonly reason?: string | undefined;
  /** Only for a pause, such as `1h`. Without it, only a resume ends the pause. */
  readonly duration?: string | undefined;
}

export type BatchCounts = Omit<Plain<Batch>, "isKnown" | "isSaved" | "cursor">;

/** Counts the jobs that match a filter, by state. For a cancel, it omits those that one skips. */
export async function countJobs(
  endpoints: Endpoints,
  request: Pick<BulkRequest, "demand" | "filter"> & { readonly action?: string | undefined },
  onProgress?: OnProgress,
): Promise<JobCounts> {
  const { demand, action, filter } = request;
  const queue = new QueueCaller(endpoints, demand);
  if (action !== "cancel") return countAll(queue, filter, onProgress);
  if (!(filter.isSchedule ?? filter.uniqueKey !== undefined)) {
    return countAll(queue, { ...filter, isSchedule: false }, onProgress);
  }
  const sum = { ...(await countAll(queue, filter, onProgress)) };
  for (const uniqueKey of filter.tenant ? [] : await manifestKeys(endpoints, demand)) {
    if (uniqueKey !== (filter.uniqueKey ?? uniqueKey)) continue;
    const skipped = await countAll(queue, { ...filter, tenant: "", uniqueKey, isSchedule: true });
    for (const state of jobStates) sum[state] = Math.max(0, sum[state] - skipped[state]);
  }
  return sum;
}

/** The unique keys of the manifest's schedules. Only the primary reports them. */
async function manifestKeys(endpoints: Endpoints, demand: string): Promise<string[]> {
  for (const endpoint of endpoints) {
    const reports = await fetchDemands(endpoint);
    const own = reports.ok ? reports.entries.find(({ name }) => name === demand) : undefined;
    if (own === undefined || (own.replication?.role ?? "primary") !== "primary") continue;
    return (own.schedules ?? []).map(({ name }) => manifestKeyPrefix + name);
  }
  return [];
}

async function countAll(queue: QueueCaller, filter: BulkFilter, onProgress?: OnProgress) {
  const sum = { ready: 0, delayed: 0, running: 0, done: 0, dead: 0, cancelled: 0, expired: 0 };
  let cursor: string | undefined;
  do {
    const slice = await queue.get(`counts${queryString({ ...filter, wait, cursor })}`, counted);
    for (const state of jobStates) sum[state] += slice.counts[state];
    onProgress?.(Object.values(sum).reduce((total, count) => total + count));
    cursor = slice.next;
  } while (cursor !== undefined);
  return sum;
}

/** Cancels, redrives or discards the jobs that match a filter. */
export async function changeJobs(
  endpoints: Endpoints,
  { demand, action, filter, all, limit, restart }: BulkRequest,
  onProgress?: OnProgress,
): Promise<BulkOutcome> {
  const queue = new QueueCaller(endpoints, demand);
  const fields = { ...filter, all, restart: restart || undefined, wait };
  // Nobody knows how many jobs a failed call has changed, so a repeat could exceed the limit.
  if (limit !== undefined) await queue.settleOnOnePod(action, { ...fields, limit: 0 });
  const sum = { changed: 0, skipped: 0 };
  let cursor: string | undefined;
  try {
    do {
      const body = { ...fields, limit: limit && limit - sum.changed, cursor };
      const slice = await queue.post(action, body, changedSlice);
      sum.changed += slice.changed;
      sum.skipped += slice.skipped;
      onProgress?.(sum.changed);
      cursor = slice.next;
    } while (cursor !== undefined && sum.changed !== limit);
    return sum;
  } catch (error) {
    const hasBegun = cursor !== undefined || limit !== undefined;
    if (!hasBegun || !(error instanceof InspectError)) throw error;
    return { ...sum, problem: stopped(error.message) };
  }
}

/**
 * Tries a dead job again, or ends the delay of a delayed one. Unlike a change by a filter, it also
 * cuts a producer's delay, and wakes a job that sleeps.
 * @returns a sentence that says why the job was not changed, or may not have been.
 */
export async function redriveJob(
  endpoints: Endpoints,
  { demand, id }: { readonly demand: string; readonly id: string },
): Promise<string | undefined> {
  // A repeat could start the job a second time.
  const probe = { ids: [id], limit: 0 };
  const endpoint = await new QueueCaller(endpoints, demand).settleOnOnePod("redrive", probe);
  const call = { method: "POST", path: `/v1/jobs/${id}/redrive`, body: "{}" } as const;
  const response = await endpoint.request({ ...call, timeoutMs, needsToken: true });
  if (response.ok && response.status === 200) return undefined;
  const refusal = parseProblem(response.ok && response.body);
  return refusal?.detail ?? stopped(`${endpoint.name}: ${describeFailure(response)}`);
}

function stopped(reason: string): string {
  return sentence(`The change has stopped, and may have reached more jobs: ${reason}`);
}

export function setPaused(
  endpoints: Endpoints,
  { demand, isPaused }: { readonly demand: string; readonly isPaused: boolean },
): Promise<{ readonly hasChanged: boolean }> {
  return new QueueCaller(endpoints, demand).post(isPaused ? "pause" : "resume", {}, pauseChange);
}

export function setTenantPaused(
  endpoints: Endpoints,
  { demand, isPaused, ...body }: TenantPauseChange,
): Promise<{ readonly hasChanged: boolean }> {
  const route = isPaused ? "tenants/pause" : "tenants/resume";
  return new QueueCaller(endpoints, demand).post(route, body, pauseChange);
}

export function readTenant(
  endpoints: Endpoints,
  { demand, tenant }: TenantName,
): Promise<TenantStatus> {
  const route = `tenants/status${queryString({ tenant })}`;
  return new QueueCaller(endpoints, demand).get(route, tenantStatus);
}

/** On PostgreSQL it counts rows. */
export function readTenants(
  endpoints: Endpoints,
  { demand, ...query }: TenantQuery,
): Promise<z.output<typeof tenantPage>> {
  return new QueueCaller(endpoints, demand).get(`tenants${queryString(query)}`, tenantPage);
}

/**
 * @param demand The Demand of the batch's jobs.
 * @returns undefined if the queue has no such batch, or no longer.
 */
export async function readBatch(
  endpoints: Endpoints,
  { demand, id }: { readonly demand: string; readonly id: string },
): Promise<BatchCounts | undefined> {
  const response = z.looseObject({ id: z.string() }).or(unknownBatch);
  const queue = new QueueCaller(endpoints, demand);
  const found = await queue.get(`batches/${encodeURIComponent(id)}`, response);
  return "id" in found ? readJson(BatchSchema, found) : undefined;
}

/** Calls the routes below that of a Demand. A pod that has failed is not called again. */
class QueueCaller {
  readonly #demand: string;
  #endpoints: Endpoints;

  constructor(endpoints: Endpoints, demand: string) {
    this.#demand = demand;
    this.#endpoints = endpoints;
  }

  async get<T>(route: string, schema: z.ZodType<T>): Promise<T> {
    return (await this.#send({ method: "GET", path: route }, schema)).value;
  }

  async post<T>(route: string, body: object, schema: z.ZodType<T>): Promise<T> {
    return (await this.#send(postOf(route, body), schema)).value;
  }

  /**
   * Finds a pod that responds, and sends later calls only there, so that none is repeated.
   * @param body That of a bulk call which changes nothing.
   */
  async settleOnOnePod(route: string, body: object): Promise<SidecarEndpoint> {
    const { endpoint } = await this.#send(postOf(route, body), changedSlice);
    this.#endpoints = [endpoint];
    return endpoint;
  }

  async #send<T>(call: Omit<OpsRequest, "timeoutMs">, schema: z.ZodType<T>) {
    const demand = this.#demand;
    if (/[A-Z]/.test(demand)) {
      const remedy = "Name a Demand, or copy the whole id.";
      throw new InspectError("UNKNOWN_DEMAND", `"${demand}" is not the name of a Demand`, remedy);
    }
    const path = `/v1/demands/${encodeURIComponent(demand)}/${call.path}`;
    let failure: string | undefined;
    for (const endpoint of this.#endpoints) {
      const response = await endpoint.request({ ...call, path, timeoutMs, needsToken: true });
      const body = response.ok ? response.body : undefined;
      const parsed = schema.safeParse(body);
      if (parsed.success) return { endpoint, value: parsed.data };
      throwIfBadInput(body, "the call");
      this.#endpoints = this.#endpoints.slice(1);
      if (parseProblem(body)?.code === "UNKNOWN_DEMAND") continue;
      failure ??= `${endpoint.name}: ${describeFailure(response)}`;
    }
    if (failure !== undefined) {
      throw new InspectError("NOTHING_ANSWERS", `the queue cannot be asked; ${failure}`, seeStatus);
    }
    const text = `no sidecar has a Demand "${demand}"`;
    throw new InspectError("UNKNOWN_DEMAND", text, "spillway status lists the existing ones.");
  }
}

function postOf(path: string, body: object) {
  return { method: "POST", path, body: JSON.stringify(body) } as const;
}
