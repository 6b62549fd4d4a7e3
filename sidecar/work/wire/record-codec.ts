/** Validates the records of a queue. */
import {
  type Debounce,
  type Job,
  type JobInfo,
  type KeyBlockRecord,
  type Record as QueueRecord,
  type RunningLease,
  type TenantRecord,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { maxKeyLength } from "../../../runtime/pure/job-key.ts";
import { batchLimits } from "../core/batch-id.ts";
import { countErrorChars } from "../jobs/job-attempts.ts";
import { blockLayout } from "../jobs/keys/key-block.ts";
import { validateSettings } from "../jobs/tenants/tenant-records.ts";
import { largestPayloadBytes, maxErrorChars } from "../core/limits.ts";
import { isJobId } from "../core/job-id.ts";
import { workMessageLimits } from "./work-messages.ts";

/** Longer than any job lives: 300 years. */
const maxTimeMs = 1e13;
/** No real job has this many deliveries or attempts. */
const maxCount = 2 ** 31;
/** The limit of a job's other strings, in characters. */
const maxTextLength = 256;

export function isTime(ms: number): boolean {
  return Math.abs(ms) < maxTimeMs;
}

/** A sequence, a tick or the like: a whole number that can still grow for a lifetime. */
export function isCounter(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= 2 ** 52;
}

function isValidLease({ nodeId, incarnation, capability, runningMs = 0 }: RunningLease): boolean {
  const isShort = Math.max(nodeId.length, capability.length) <= workMessageLimits.nameLength;
  return isShort && isCounter(Number(incarnation)) && isTime(runningMs);
}

function isValidDebounce({ longestMs, firstMsAgo, delayMs, changedMsAgo }: Debounce): boolean {
  return [longestMs, firstMsAgo, delayMs, changedMsAgo].every(isTime);
}

function hasValidTimes(attempt: Pick<Job, "startedMsAgo" | "durationMs">): boolean {
  return isTime(attempt.startedMsAgo) && isTime(attempt.durationMs);
}

/** No option is longer than a key, whose characters may be surrogate pairs. */
function isValidOption(value: unknown): boolean {
  if (typeof value === "string") return value.length <= 2 * maxKeyLength;
  return typeof value !== "number" || isTime(value);
}

export function isValidRecord({ sequence, kind }: QueueRecord): boolean {
  return isCounter(Number(sequence)) && isValidKind(kind);
}

function isValidKind({ case: kind, value }: QueueRecord["kind"]): boolean {
  switch (kind) {
    case "job":
      return isJobId(value.id) && isValidJob(value);
    case "receipt":
      return isJobId(value.jobId) && isValidOption(value.producerId) && isCounter(value.addNumber);
    case "key":
      return isJobId(value.jobId) && Object.values(value).every(isValidOption);
    case "batch": {
      const cursorLength = value.state?.cursor?.length ?? 0;
      return cursorLength <= batchLimits.cursorLength && Object.values(value).every(isValidOption);
    }
    case "keyBlock":
      return isValidKeyBlock(value);
    case "pause":
    case "earlyDrop":
      return Object.values(value).every(isValidOption);
    case "tenant":
      return isValidTenant(value);
    case "journal":
      return false;
    case undefined:
      return true;
  }
}

export function isValidKeyBlock({
  set,
  entries,
  idPrefixes,
  startedMsAgo,
}: KeyBlockRecord): boolean {
  const size = entries.length / blockLayout.entryBytes;
  return (
    Number.isInteger(size) &&
    size > 0 &&
    Math.max(size, idPrefixes.length) <= blockLayout.entries &&
    [set, startedMsAgo, ...idPrefixes].every(isValidOption)
  );
}

function isValidTenant({ name, settings, pause }: TenantRecord): boolean {
  const areSettingsValid = settings === undefined || validateSettings(settings) === undefined;
  return areSettingsValid && [name, ...Object.values(pause ?? {})].every(isValidOption);
}

/**
 * Whether the job can be sent on to other pods and to workers. There, an oversized message would
 * close the connection, and an invalid job id the channel.
 */
function canBeForwarded(job: Job): boolean {
  const { state, digest, producerId, worker, batch, options } = job;
  const strings = [state, digest, producerId, worker];
  const { kind } = job.outcome ?? {};
  const resultBytes = kind?.case === "result" ? kind.value.length : 0;
  return (
    strings.every((text) => text.length <= maxTextLength) &&
    isValidOption(batch) &&
    (options === undefined || Object.values(options).every(isValidOption)) &&
    countErrorChars(job) <= maxErrorChars &&
    Math.max(job.request.length + (job.checkpoint?.data.length ?? 0), resultBytes) <=
      largestPayloadBytes
  );
}

/** The engine needs times that can be reached and counters that can grow. */
function isValidJob(job: Job): boolean {
  const { createdMsAgo, readyInMs, readyMsAgo, deadlineInMs = 0, lifetimeMs = 0 } = job;
  const times = [createdMsAgo, readyInMs, readyMsAgo, deadlineInMs, lifetimeMs];
  const counts = [job.delivery, job.acquired, job.failed, job.interrupted, job.run];
  const areNumbersValid =
    times.every(isTime) &&
    hasValidTimes(job) &&
    job.errors.every(hasValidTimes) &&
    counts.every((it) => it < maxCount) &&
    (job.pauses ?? 0) < maxCount &&
    isTime(job.createdEpochMs ?? 0) &&
    isTime(job.times?.nextEpochMs ?? 0) &&
    isTime(job.times?.lastEpochMs ?? 0) &&
    (job.debounce === undefined || isValidDebounce(job.debounce)) &&
    isTime(job.endedMsAgo ?? 0) &&
    isTime(job.checkpoint?.savedMsAgo ?? 0) &&
    isCounter(job.outcomeNumber ?? 0) &&
    (job.lease === undefined || isValidLease(job.lease)) &&
    Number.isSafeInteger(job.position) &&
    Number.isSafeInteger(job.addNumber);
  return areNumbersValid && canBeForwarded(job);
}

const noErrors: Job["errors"] = [];

/** The API needs valid dates, and errors of a bounded size. */
export function isValidInfo(job: JobInfo): boolean {
  const { progress, details, outcome } = job;
  const errors = details?.errors ?? noErrors;
  return (
    isJobId(job.id) &&
    isTime(job.createdMsAgo) &&
    isTime(job.createdEpochMs ?? 0) &&
    isCounter(job.sequence ?? 0) &&
    Object.values(job.schedule ?? {}).every(isValidOption) &&
    isTime(progress?.reportedMsAgo ?? 0) &&
    countErrorChars({ errors, outcome }) <= maxErrorChars &&
    (details === undefined ||
      (details.worker.length <= maxTextLength && [details, ...errors].every(hasValidTimes)))
  );
}
