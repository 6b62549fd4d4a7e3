/** The options of a job, and the checks that come before it is sent. */
import { types } from "node:util";
import type { Add } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  validateKey,
  validateKind,
  validateScheduleOptions,
} from "../../../runtime/pure/job-key.ts";
import type { OptionTypes } from "../option-types.ts";
import type { SystemError } from "./outcome.ts";
import { validatePayloadSize } from "./work-backend.ts";
import { optionsMessage, validateCost } from "../../../sidecar/work/shared-with-clients.ts";

/** Options of a job. All durations are in ms from now. A key has 1 to 256 characters. */
export interface JobOptions {
  /** The sort of work. It has 1 to 64 characters: letters, digits and `_-.:/`. @default none */
  readonly kind?: string;
  /** 1 to 100. @default `retry.maxAttempts` of the Demand */
  readonly maxAttempts?: number;
  /** Adds with the same key, tenant, kind and request are one job, while the key is retained. */
  readonly idempotencyKey?: string;
  /** Jobs with the same key and tenant run one at a time, in the order of adding. */
  readonly orderingKey?: string;
  /** A free slot goes to the tenant that runs fewest jobs. Jobs without one count as one tenant. */
  readonly tenant?: string;
  /**
   * If a job with this key, tenant and kind waits, also for a retry, the add gets its id, and
   * replaces its request, delay, deadline and trace context. Its other keys stay, and so do its
   * priority and its cost unless they are given.
   */
  readonly uniqueKey?: string;
  /**
   * With `keep`, an add whose `uniqueKey` has a job that waits or runs gets the id of that job,
   * and changes nothing. @default "replace"
   */
  readonly ifExists?: "keep" | "replace";
  /**
   * With `uniqueKey`, the job is a schedule. It never runs and has no result, but adds a run at
   * each time of this expression, such as `0 9 * * 1`. Another add with the key changes it. It
   * takes no `delayMs`, `runAt`, `deadlineMs` or `idempotencyKey`.
   */
  readonly cron?: string;
  /** The IANA time zone of `cron`, such as `Europe/Berlin`. @default "UTC" */
  readonly timeZone?: string;
  /**
   * 0 to 10, and a higher one goes first. 10 is urgent: it passes the jobs of other tenants too,
   * and the children of its batches inherit it. @default 4
   */
  readonly priority?: number;
  /**
   * The tokens that each attempt takes from the Demand's rate and from its tenant's, up to
   * 1,000,000,000. With 0, neither the Demand's rate nor `pauseDemandMs` holds the job. @default 1
   */
  readonly cost?: number;
  /** The job does not start before this time has passed. At most 366 days. */
  readonly delayMs?: number;
  /** Instead of `delayMs`: when the job starts, within 366 days. A past time means at once. */
  readonly runAt?: Date;
  /** The job ends with `DEADLINE_EXCEEDED` after this time. At most 7 days more than its delay. */
  readonly deadlineMs?: number;
  /** W3C trace context for the worker. @default that of the active OpenTelemetry span */
  readonly traceparent?: string;
}

/** The options of a job in a batch. It has no key against repeats, and is no schedule. */
export type BatchJobOptions = Omit<
  JobOptions,
  "idempotencyKey" | "uniqueKey" | "ifExists" | "cron" | "timeZone"
>;

/** One page of the requests of a batch. */
export interface BatchPage<Req, Cursor> {
  /** At most 1,000, with about 16 MiB in all, and at most the batch's share of the queue. */
  readonly requests: readonly Req[];
  /** The cursor of the next page: JSON of at most 4,096 characters. The last page has none. */
  readonly next?: Cursor | null | undefined;
}

/**
 * The requests of a batch. An array must be the same in every attempt. A function gets `next` of
 * the page before, or undefined at first, and may be called with one cursor more than once. Give
 * its parameter a type unless the cursor is a number.
 */
export type BatchSource<Req, Cursor = number> =
  | readonly Req[]
  | ((cursor: Cursor | undefined) => BatchPage<Req, Cursor> | Promise<BatchPage<Req, Cursor>>);

export const jobOptionTypes: OptionTypes<JobOptions> = {
  kind: "string",
  maxAttempts: "number",
  ifExists: "string",
  idempotencyKey: "string",
  orderingKey: "string",
  tenant: "string",
  uniqueKey: "string",
  cron: "string",
  timeZone: "string",
  priority: "number",
  cost: "number",
  delayMs: "number",
  runAt: "unchecked",
  deadlineMs: "number",
  traceparent: "string",
};

const maxUint32 = 2 ** 32 - 1;

/** Refuses what the protobuf message cannot represent. The queue validates the rest. */
export function validateAdd(request: Uint8Array, options: JobOptions): SystemError | undefined {
  const tooLarge = validatePayloadSize(request);
  if (tooLarge !== undefined) return { code: "PAYLOAD_TOO_LARGE", message: tooLarge };
  const message =
    validateKey("idempotencyKey", options.idempotencyKey) ??
    validateKey("orderingKey", options.orderingKey) ??
    validateKey("tenant", options.tenant) ??
    validateKey("uniqueKey", options.uniqueKey) ??
    validateIfExists(options) ??
    validateSchedule(options) ??
    validateKind(options.kind) ??
    validateUint32("maxAttempts", options.maxAttempts, "a whole number from 1 to 100") ??
    validateUint32("priority", options.priority, "a whole number from 0 to 10") ??
    validateCost("cost", options.cost)?.detail ??
    validateMs("delayMs", options.delayMs, "0 to 366 days") ??
    validateRunAt(options.runAt) ??
    validateMs("deadlineMs", options.deadlineMs, "1 ms to 7 days more than the delay");
  return message === undefined ? undefined : { code: "INVALID_ARGUMENT", message };
}

/** The message of a valid add. Its producer sets the fields that belong to a stream. */
export function addMessage(request: Uint8Array, options: JobOptions): Add {
  return {
    $typeName: "spillway.app.v1.Add",
    number: 0n,
    request,
    repeat: false,
    confirmedThrough: 0n,
    withoutOutcome: true,
    options: optionsMessage({
      $typeName: "spillway.app.v1.AddOptions",
      kind: options.kind,
      maxAttempts: options.maxAttempts,
      keepExisting: options.ifExists === "keep" || undefined,
      idempotencyKey: options.idempotencyKey,
      orderingKey: options.orderingKey,
      tenant: options.tenant,
      uniqueKey: options.uniqueKey,
      cron: options.cron,
      timeZone: options.timeZone,
      priority: options.priority,
      cost: options.cost,
      delayMs: roundUp(options.delayMs),
      runAtEpochMs: options.runAt?.getTime(),
      deadlineMs: roundUp(options.deadlineMs),
      traceparent: options.traceparent?.slice(0, 512),
    }),
  };
}

function roundUp(valueMs: number | undefined): number | undefined {
  return valueMs === undefined ? undefined : Math.ceil(valueMs);
}

function validateIfExists({ ifExists, uniqueKey }: JobOptions): string | undefined {
  if (ifExists === undefined) return undefined;
  if (!["keep", "replace"].includes(ifExists)) {
    return `ifExists is ${JSON.stringify(ifExists.slice(0, 80))}. It must be "keep" or "replace".`;
  }
  const needsKey = "ifExists needs a uniqueKey, by which the existing job is found.";
  return uniqueKey === undefined ? needsKey : undefined;
}

function validateSchedule(options: JobOptions): string | undefined {
  if ((options.cron ?? options.timeZone) === undefined) return undefined;
  return validateScheduleOptions({ ...options, runAtEpochMs: options.runAt });
}

function validateMs(name: string, ms: number | undefined, allowed: string): string | undefined {
  const fits = ms === undefined || (ms >= 0 && ms <= Number.MAX_SAFE_INTEGER);
  return fits ? undefined : `${name} is ${ms}. It must be ${allowed}.`;
}

function validateRunAt(runAt: Date | undefined): string | undefined {
  if (runAt === undefined || (types.isDate(runAt) && runAt.getTime() >= 0)) return undefined;
  return `runAt is ${String(runAt)}. It must be a valid Date, from 1970 on.`;
}

function validateUint32(
  name: string,
  value: number | undefined,
  allowed: string,
): string | undefined {
  const fits = value === undefined || (Number.isInteger(value) && value >= 0 && value <= maxUint32);
  return fits ? undefined : `${name} is ${value}. It must be ${allowed}.`;
}

/**
 * The options of one step.
 * @example
 * new Capability("welcome", async (mail: Mail, job) => {
 *   await job.step("send", () => send(mail), { maxAttempts: 3 });
 * });
 */
export interface StepOptions {
  /** The step's failure is final after so many attempts. It can only lower the job's number. */
  readonly maxAttempts?: number;
}
