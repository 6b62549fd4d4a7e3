/**
 * Administers a Demand in all its queues. Every call needs a token.
 *
 * With `Memory` and `Disk` each pod has a queue, and its response names the pod. Any pod of a
 * replicated queue responds for the whole Demand, also across a failover, so the others are only
 * called if it fails.
 *
 * The functions take all sidecars that may have a queue of the Demand. They throw an `InspectError`
 * if nothing was done: `INPUT_REFUSED`, `UNKNOWN_DEMAND` or `NOTHING_ANSWERS`.
 */
import { z } from "zod";
import { seeStatus, InspectError } from "./inspect-error.ts";
import { type jobStates, queryString } from "./queue-reports.ts";
import type { OpsResult, SidecarEndpoint } from "./sidecar-endpoint.ts";
import { parseProblem, describeFailure, throwIfBadInput } from "./sidecar-problem.ts";

/** Selects the jobs that match all given fields. */
export interface BulkFilter {
  readonly state?: (typeof jobStates)[number] | undefined;
  /** This field and `fairnessKey` are empty for the jobs without one. */
  readonly kind?: string | undefined;
  readonly batch?: string | undefined;
  readonly fairnessKey?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly uniqueKey?: string | undefined;
  readonly orderingKey?: string | undefined;
  readonly code?: string | undefined;
  /** A duration, such as `1h`. */
  readonly olderThan?: string | undefined;
}

export interface BulkRequest {
  readonly demand: string;
  readonly action: "count" | "cancel" | "redrive" | "discard";
  readonly filter: BulkFilter;
  /** Confirms an empty filter. A count needs no confirmation. */
  readonly all?: boolean | undefined;
  /** The most jobs to change, over all queues. A count has no limit. */
  readonly limit?: number | undefined;
  /** Dead jobs are redriven without their checkpoints. */
  readonly restart?: boolean | undefined;
}

interface Problems {
  /** One message for each queue that was not covered, or only in part. */
  readonly problems: readonly string[];
}

export interface BulkOutcome extends Problems {
  /** The jobs that were changed or counted. */
  readonly jobs: number;
  /** Only for a count: the jobs by state. A state may be missing. */
  readonly counts: Readonly<Record<string, number>>;
  /** Dead jobs that a newer request of their unique key keeps dead. */
  readonly skipped: number;
  /** Dead jobs were not redriven for lack of room. */
  readonly isFull: boolean;
}

/** It covers a failover, and a statement that scans a large table. */
const timeoutMs = 30_000;

/** The time between two reports of progress. */
const sliceWait = "500ms";

const covered = z.object({ pod: z.string().optional() });

const slice = covered.extend({ next: z.string().optional(), skipped: z.number().default(0) });

const sliceResponse = z.union([
  slice.extend({ changed: z.number(), isFull: z.boolean().optional() }),
  slice.extend({ counts: z.record(z.string(), z.number()) }),
]);

const batchResponse = z.object({
  id: z.string(),
  pages: z.number(),
  added: z.number(),
  open: z.number(),
  done: z.number(),
  dead: z.number(),
  cancelled: z.number(),
  expired: z.number(),
  isSealed: z.boolean(),
  wasCancelled: z.boolean(),
});

export type ReportedBatch = z.output<typeof batchResponse>;

type Response<T> = { readonly value: T } | { readonly failure: OpsResult };

/**
 * Counts, cancels, redrives or discards the jobs that match a filter, at one queue after another.
 * @param onProgress gets the number of jobs so far, about twice a second.
 */
export async function bulkJobs(
  endpoints: readonly SidecarEndpoint[],
  request: BulkRequest,
  onProgress?: (jobs: number) => void,
): Promise<BulkOutcome> {
  const run = new BulkRun(request, onProgress);
  const problems = await atEachQueue(endpoints, request.demand, run);
  return { ...run.sum, problems };
}

/** One call to the queues of a Demand. */
interface QueueCall {
  at(endpoint: SidecarEndpoint): Promise<Response<z.output<typeof covered>>>;
  /** Whether it has had an effect that must be reported, even if no queue is covered. */
  readonly hasBegun?: boolean;
  /** Whether the remaining pods must be left alone. */
  readonly isOver?: boolean;
}

class BulkRun implements QueueCall {
  readonly sum = { jobs: 0, counts: noCounts(), skipped: 0, isFull: false };
  hasBegun = false;
  isOver = false;
  readonly #request: BulkRequest;
  readonly #onProgress: ((jobs: number) => void) | undefined;
  /** Where a replicated queue has got to, so that another pod can go on from there. */
  #sharedCursor: string | undefined;

  constructor(request: BulkRequest, onProgress: ((jobs: number) => void) | undefined) {
    this.#request = request.action === "count" ? { ...request, limit: undefined } : request;
    this.#onProgress = onProgress;
  }

  async at(endpoint: SidecarEndpoint): ReturnType<QueueCall["at"]> {
    const { limit } = this.#request;
    // Nobody knows how many jobs a failed call has changed, so with a limit it is the last one.
    // A call that changes nothing goes first, so that a pod which is down stops nothing.
    const probe = limit === undefined ? undefined : await this.#send(endpoint, 0, undefined);
    if (probe !== undefined && "failure" in probe) return probe;
    for (let cursor = this.#sharedCursor; ; ) {
      const response = await this.#send(endpoint, limit && limit - this.sum.jobs, cursor);
      if ("failure" in response) {
        this.isOver = limit !== undefined;
        this.hasBegun ||= this.isOver;
        return response;
      }
      this.#add(response.value);
      cursor = response.value.next;
      if (response.value.pod === undefined) this.#sharedCursor = cursor;
      this.isOver = this.sum.jobs >= (limit ?? Infinity);
      if (cursor === undefined || this.isOver) return response;
    }
  }

  #add(value: z.output<typeof sliceResponse>): void {
    const { sum } = this;
    if ("changed" in value) {
      sum.jobs += value.changed;
      sum.skipped += value.skipped;
      sum.isFull ||= value.isFull === true;
    } else {
      for (const [state, count] of Object.entries(value.counts)) {
        sum.jobs += count;
        sum.counts[state] = (sum.counts[state] ?? 0) + count;
      }
    }
    this.hasBegun = true;
    this.#onProgress?.(sum.jobs);
  }

  #send(endpoint: SidecarEndpoint, limit: number | undefined, cursor: string | undefined) {
    const { demand, action, filter, all, restart } = this.#request;
    const fields = { ...filter, wait: sliceWait, cursor };
    return action === "count"
      ? send(endpoint, { demand, route: `counts${queryString(fields)}` }, sliceResponse)
      : send(
          endpoint,
          { demand, route: action, body: { ...fields, all, limit, restart: restart || undefined } },
          sliceResponse,
        );
  }
}

function noCounts(): Record<string, number> {
  return {};
}

/** @returns whether any queue has changed. */
export async function setPaused(
  endpoints: readonly SidecarEndpoint[],
  { demand, isPaused }: { readonly demand: string; readonly isPaused: boolean },
): Promise<Problems & { readonly hasChanged: boolean }> {
  const call = { demand, route: isPaused ? "pause" : "resume", body: {} };
  const schema = covered.extend({ hasChanged: z.boolean() });
  const { values, problems } = await collect(endpoints, call, schema);
  return { hasChanged: values.some((it) => it.hasChanged), problems };
}

/** @param fairnessKey Empty for the jobs without one. If undefined, all holds end. */
export async function liftHolds(
  endpoints: readonly SidecarEndpoint[],
  { demand, fairnessKey }: { readonly demand: string; readonly fairnessKey?: string | undefined },
): Promise<Problems & { readonly lifted: number }> {
  const call = { demand, route: "lift-holds", body: { fairnessKey } };
  const schema = covered.extend({ lifted: z.number() });
  const { values, problems } = await collect(endpoints, call, schema);
  return { lifted: values.reduce((sum, it) => sum + it.lifted, 0), problems };
}

/**
 * @param demand The Demand of the batch's jobs.
 * @returns undefined if the queue has no such batch, or no longer.
 */
export async function readBatch(
  endpoints: readonly SidecarEndpoint[],
  { demand, id }: { readonly demand: string; readonly id: string },
): Promise<ReportedBatch | undefined> {
  const call = { demand, route: `batches/${encodeURIComponent(id)}` };
  const unknown = z.object({ code: z.literal("UNKNOWN_BATCH") });
  const schema = z.union([covered.and(batchResponse), covered.and(unknown)]);
  const [found] = (await collect(endpoints, call, schema)).values;
  return found === undefined || "code" in found ? undefined : found;
}

interface Call {
  readonly demand: string;
  /** The path below the Demand's, with the query. */
  readonly route: string;
  /** With a body the call is a POST. */
  readonly body?: object;
}

async function send<T>(
  endpoint: SidecarEndpoint,
  { demand, route, body }: Call,
  schema: z.ZodType<T>,
): Promise<Response<T>> {
  const response = await endpoint.request({
    path: `/v1/demands/${encodeURIComponent(demand)}/${route}`,
    ...(body === undefined ? { method: "GET" } : { method: "POST", body: JSON.stringify(body) }),
    timeoutMs,
    needsToken: true,
  });
  const parsed = schema.safeParse(response.ok && response.body);
  return parsed.success ? { value: parsed.data } : { failure: response };
}

async function collect<T extends z.output<typeof covered>>(
  endpoints: readonly SidecarEndpoint[],
  call: Call,
  schema: z.ZodType<T>,
): Promise<Problems & { readonly values: readonly T[] }> {
  const values: T[] = [];
  const at = async (endpoint: SidecarEndpoint): Promise<Response<T>> => {
    const response = await send(endpoint, call, schema);
    if ("value" in response) values.push(response.value);
    return response;
  };
  return { problems: await atEachQueue(endpoints, call.demand, { at }), values };
}

/** @returns the problems. A sidecar without the Demand is none. */
async function atEachQueue(
  endpoints: readonly SidecarEndpoint[],
  demand: string,
  call: QueueCall,
): Promise<string[]> {
  if (/[A-Z]/.test(demand)) {
    const remedy = "Name a Demand, or copy the whole id.";
    throw new InspectError("UNKNOWN_DEMAND", `"${demand}" is not the name of a Demand`, remedy);
  }
  const problems: string[] = [];
  let isCovered = false;
  for (const endpoint of endpoints) {
    const response = await call.at(endpoint);
    if ("value" in response) {
      if (response.value.pod === undefined) return [];
      isCovered = true;
    } else {
      const { failure } = response;
      const body = failure.ok ? failure.body : undefined;
      const hasBegun = isCovered || call.hasBegun === true;
      if (!hasBegun) throwIfBadInput(body, "the call");
      if (parseProblem(body)?.code === "UNKNOWN_DEMAND" && call.isOver !== true) continue;
      const end = call.isOver ? " (stopped here, because more calls could exceed the limit)" : "";
      problems.push(`${endpoint.name}: ${describeFailure(failure)}${end}`);
    }
    if (call.isOver) break;
  }
  if (isCovered || call.hasBegun) return problems;
  const [problem] = problems;
  if (problem !== undefined) {
    throw new InspectError("NOTHING_ANSWERS", `no queue could be asked; ${problem}`, seeStatus);
  }
  const text = `no sidecar has a Demand "${demand}"`;
  throw new InspectError("UNKNOWN_DEMAND", text, "spillway status lists the existing ones.");
}
