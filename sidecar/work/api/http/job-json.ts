/**
 * Encodes jobs and outcomes as the JSON that `jobSchema` of job-schemas.ts describes. Payloads are
 * converted with the contract of their Demand. A `Uint8Array` here is JSON text in UTF-8.
 */
import { jsonExcess } from "../../../../runtime/pure/value-count.ts";
import { encodeJson } from "../../../http/bodies/json-bytes.ts";
import { apiLimits } from "../../../http/limits.ts";
import { formatExactJson, parseExactJson } from "../../../contract/exact-json.ts";
import type { Attempt } from "../../core/job.ts";
import type {
  ApplicationErrorInfo,
  JobInfo,
  Outcome,
  ClockReadings,
  WorkService,
} from "../../service/work-service.ts";
import type { Schedule } from "../../../../proto/gen/spillway/app/v1/work_pb.ts";

/**
 * The limit of a job's JSON. Escaping makes a control character six times as large. Beyond this
 * limit payloads are sent in base64, which only adds a third.
 */
const maxJsonBytes = 33_554_432;

type Contracts = Pick<WorkService, "contractOf">;
type Work = Pick<WorkService, "contractOf" | "clocks">;

/** Caches the JSON of jobs, because hundreds of clients may wait for the same one. */
const smallCache = new WeakMap<JobInfo, Buffer>();

/** Only the last large job is cached. No budget counts this memory, and a job may live long. */
let largeCache = new WeakMap<JobInfo, Buffer>();

/** The JSON of a job. Consecutive calls for the same object encode it only once. */
export function encodeJobJson(job: JobInfo, work: Work): Buffer {
  const json = smallCache.get(job) ?? largeCache.get(job) ?? encodeUncached(job, work);
  if (json.length <= apiLimits.uncountedBytes) smallCache.set(job, json);
  else largeCache = new WeakMap([[job, json]]);
  return json;
}

function encodeUncached(job: JobInfo, work: Work): Buffer {
  const clocks = work.clocks();
  const json = encodeJson(jobJson(job, work, clocks));
  if (json.length <= maxJsonBytes) return json;
  return encodeJson(jobJson(job, { contractOf: () => undefined }, clocks));
}

/** The size of the job's binary payloads, which is an estimate of its size in JSON. */
export function payloadBytesOf({ outcome, request }: JobInfo): number {
  const resultBytes = outcome?.kind === "result" ? outcome.result.length : 0;
  return resultBytes + (request?.length ?? 0);
}

/** Expensive, because it decodes the result, or the request. */
function jobJson(job: JobInfo, contracts: Contracts, clocks: ClockReadings): object {
  const { id, demand, state, acquired, failed, priority, worker, progress, outcome } = job;
  const { kind, batch, tenant, failure, request, lastAttempts } = job;
  return {
    id,
    demand,
    state,
    kind,
    batch,
    batches: job.batches?.length ? job.batches : undefined,
    tenant,
    schedule: job.schedule && scheduleJson(job.schedule),
    attempts: { acquired, failed },
    priority,
    createdAt:
      job.createdEpochMs === undefined
        ? dateOf(job.createdAtMs, clocks)
        : new Date(job.createdEpochMs).toISOString(),
    worker,
    progress: progress && {
      text: progress.text,
      ageSeconds: (clocks.nowMs - progress.reportedAtMs) / 1_000,
    },
    ...(outcome === undefined ? {} : { outcome: outcomeJson(outcome, demand, contracts) }),
    ...(state === "dead" ? { redrive: `/v1/jobs/${id}/redrive` } : {}),
    failure,
    ...(request === undefined ? {} : requestJson(request, demand, contracts)),
    lastAttempts: lastAttempts?.map((attempt) => attemptJson(attempt, clocks)),
  };
}

function scheduleJson({ uniqueKey, cron, timeZone, nextEpochMs }: Schedule): object {
  const next = nextEpochMs === undefined ? undefined : new Date(nextEpochMs).toJSON();
  return { uniqueKey, cron, timeZone, next };
}

function dateOf(atMs: number, { nowMs, nowEpochMs }: ClockReadings): string {
  return new Date(Math.round(nowEpochMs - (nowMs - atMs))).toISOString();
}

/** A producer never gets a stack trace or a step. */
function attemptJson(
  { startedAtMs, message, stack: _stack, step: _step, ...attempt }: Attempt,
  clocks: ClockReadings,
): object {
  return {
    ...attempt,
    durationMs: Math.round(attempt.durationMs),
    startedAt: dateOf(startedAtMs, clocks),
    ...(attempt.end === "failed" && { message }),
  };
}

function requestJson(request: Uint8Array, demand: string, contracts: Contracts): object {
  const decoded = contracts.contractOf("demand", demand)?.request.decodeToJson(request);
  return decoded?.ok === true
    ? { request: decoded.value }
    : { requestProtobuf: Buffer.from(request).toString("base64") };
}

function outcomeJson(outcome: Outcome, demand: string, contracts: Contracts): object {
  const { run } = outcome;
  switch (outcome.kind) {
    case "result": {
      const decoded = contracts.contractOf("demand", demand)?.response.decodeToJson(outcome.result);
      return decoded?.ok === true
        ? { run, result: decoded.value }
        : { run, resultProtobuf: Buffer.from(outcome.result).toString("base64") };
    }
    case "error":
      return { run, error: applicationErrorJson(outcome.error) };
    case "system":
      return { run, system: outcome.system };
    default: {
      const never: never = outcome;
      return never;
    }
  }
}

function applicationErrorJson(error: ApplicationErrorInfo): object {
  const { code, message, retryable, details } = error;
  return {
    code,
    message,
    retryable,
    ...(details === "" ? {} : { details: jsonOrString(details) }),
  };
}

/** The depth that `JSON.stringify` can write without a stack overflow. */
const detailsLimits = { maxDepth: 100, maxValues: Infinity };

/** Details come from another program. Invalid or too deeply nested JSON is shown as a string. */
function jsonOrString(details: string): unknown {
  if (jsonExcess(Buffer.from(details), detailsLimits) !== undefined) return details;
  try {
    return Buffer.from(formatExactJson(parseExactJson(details)));
  } catch {
    return details;
  }
}
