/** Parses the options of an add, from headers (one job) or from JSON (a bulk add). */
import { isUtf8 } from "node:buffer";
import type { Socket } from "node:net";
import { kindForm, validateKey, maxKeyLength } from "../../../../runtime/pure/job-key.ts";
import { validTraceparent } from "../../../../runtime/pure/trace-context.ts";
import { formatDuration, type Timers } from "../../../../runtime/index.ts";
import { longPoll } from "../../../http/server/connection-queue.ts";
import { parseDurationField } from "../../../http/bodies/duration-field.ts";
import { apiLimits } from "../../../http/limits.ts";
import type { Result, Refusal } from "../../../refusals/refusal.ts";
import { urgentPriority } from "../../core/add-options.ts";
import { maxAttemptsLimit } from "../../queue/job-validation.ts";
import type { AddOptions } from "../../service/work-service.ts";
import { costInJson, costSchema } from "./cost-schemas.ts";

const key = { type: "string", minLength: 1, maxLength: maxKeyLength } as const;
const duration = { type: "string", maxLength: 64 } as const;
const idempotency = {
  ...key,
  description:
    "A call with the same key, tenant and kind returns the same job id and adds nothing, while " +
    "the key is kept (`retention.keys`).",
} as const;
const delay = {
  ...duration,
  description: "The job starts after this time, for example 250ms. At most 8784h, a year.",
} as const;
const runAt = {
  type: "string",
  format: "date-time",
  maxLength: 64,
  description:
    "Instead of `delay`: the job starts at this time, for example 2030-01-31T09:00:00+01:00. " +
    "At most 366 days from now. A time in the past means at once.",
} as const;
const deadline = {
  ...duration,
  description:
    "If the job has no result after this time, it expires, for example 1h30m. It must be longer than the delay.",
} as const;
const ordering = {
  ...key,
  description:
    "Jobs with the same key and tenant are done one after the other, in the order in which " +
    "they were added.",
} as const;
const tenant = {
  ...key,
  description:
    "A free slot goes to the tenant that runs fewest jobs. The limits `perTenant` count for " +
    "each. Jobs without one count as one tenant.",
} as const;
const unique = {
  ...key,
  description:
    "If a job with this key, tenant and kind waits, also for a retry, the call replaces its " +
    "request and its delay, and returns its id. If it runs, one more may wait behind it. A delay " +
    "debounces: the job starts after ten delays at the latest.",
} as const;
const ifExists = {
  type: "string",
  enum: ["replace", "keep"],
  description:
    "With `keep`, a job that has the unique key and waits or runs is left as it is, and the " +
    "call returns its id. Default: `replace`.",
} as const;
const cron = {
  ...key,
  description:
    "With a unique key, the job is a schedule. It never runs, but adds a run at each time of " +
    "this expression, for example `0 9 * * 1`. It takes no delay, deadline or idempotency key.",
} as const;
const timeZone = {
  ...key,
  description: "The IANA time zone of the expression, for example Europe/Berlin. Default: UTC.",
} as const;
const kind = {
  type: "string",
  maxLength: kindForm.maxLength,
  description:
    "The sort of work, in letters, digits and `_-.:/`. Workers get it, and filters select by it.",
} as const;
const maxAttempts = {
  type: "integer",
  minimum: 1,
  maximum: maxAttemptsLimit,
  description: "Instead of `retry.maxAttempts` of the Demand.",
} as const;
const traceparent = {
  type: "string",
  description: "W3C trace context. It is ignored if malformed.",
} as const;
const priority = {
  type: "integer",
  minimum: 0,
  maximum: urgentPriority,
  description:
    "A higher one goes first. 10 is urgent: it passes the jobs of other tenants too. Default: 4.",
} as const;

/** A schema would count the bytes of a header, so its length is checked when it is decoded. */
function keyHeader({ description }: { readonly description: string }) {
  return {
    type: "string",
    description: `${description} 1 to ${maxKeyLength} characters, in UTF-8.`,
  } as const;
}

export const addHeadersSchema = {
  type: "object",
  properties: {
    "idempotency-key": keyHeader(idempotency),
    "spillway-priority": priority,
    "spillway-cost": costSchema,
    "spillway-delay": delay,
    "spillway-deadline": deadline,
    "spillway-ordering-key": keyHeader(ordering),
    "spillway-tenant": keyHeader(tenant),
    "spillway-unique-key": keyHeader(unique),
    "spillway-if-exists": ifExists,
    "spillway-cron": cron,
    "spillway-time-zone": timeZone,
    "spillway-kind": kind,
    "spillway-max-attempts": maxAttempts,
    traceparent,
    prefer: {
      type: "string",
      description:
        "`wait=SECONDS`, at most 300. The answer has the outcome if there is one in this time. By default, failed attempts are retried for about two hours. For an earlier outcome, set a deadline, `reject` in the worker, or lower `retry.maxAttempts` of the Demand.",
    },
  },
} as const;

/** The schema of `options` in a bulk add. */
export const addOptionsSchema = {
  type: "object",
  additionalProperties: false,
  properties: {
    idempotencyKey: idempotency,
    priority,
    cost: { ...costSchema, ...costInJson },
    delay,
    runAt,
    deadline,
    orderingKey: ordering,
    tenant,
    uniqueKey: unique,
    ifExists,
    cron,
    timeZone,
    kind,
    maxAttempts,
    traceparent,
  },
} as const;

/** The options as they arrive in headers and bulk adds. Durations are still strings. */
export interface AddOptionsInput {
  readonly idempotencyKey?: string | undefined;
  readonly priority?: number | undefined;
  readonly cost?: number | undefined;
  readonly delay?: string | undefined;
  /** It has no header. */
  readonly runAt?: string | undefined;
  readonly deadline?: string | undefined;
  readonly orderingKey?: string | undefined;
  readonly tenant?: string | undefined;
  readonly uniqueKey?: string | undefined;
  readonly ifExists?: "replace" | "keep" | undefined;
  readonly cron?: string | undefined;
  readonly timeZone?: string | undefined;
  readonly kind?: string | undefined;
  readonly maxAttempts?: number | undefined;
  readonly traceparent?: string | undefined;
}

/** The headers of an add, after schema validation. */
export interface AddHeaders {
  readonly "idempotency-key"?: string;
  readonly "spillway-priority"?: number;
  readonly "spillway-cost"?: number;
  readonly "spillway-delay"?: string;
  readonly "spillway-deadline"?: string;
  readonly "spillway-ordering-key"?: string;
  readonly "spillway-tenant"?: string;
  readonly "spillway-unique-key"?: string;
  readonly "spillway-if-exists"?: "replace" | "keep";
  readonly "spillway-cron"?: string;
  readonly "spillway-time-zone"?: string;
  readonly "spillway-kind"?: string;
  readonly "spillway-max-attempts"?: number;
  readonly traceparent?: string;
  readonly prefer?: string;
}

/** Maps an option to the field path that a refusal shows to the caller. */
type FieldPathOf = (field: keyof typeof headerNames) => string;

/** Parses the options of one job from its headers. Refusal: INVALID_ARGUMENT. */
export function addOptionsOfHeaders(headers: AddHeaders): Result<AddOptions> {
  const input: AddOptionsInput = {
    idempotencyKey: decodeKeyHeader(headers["idempotency-key"]),
    priority: headers["spillway-priority"],
    cost: headers["spillway-cost"],
    delay: headers["spillway-delay"],
    deadline: headers["spillway-deadline"],
    orderingKey: decodeKeyHeader(headers["spillway-ordering-key"]),
    tenant: decodeKeyHeader(headers["spillway-tenant"]),
    uniqueKey: decodeKeyHeader(headers["spillway-unique-key"]),
    ifExists: headers["spillway-if-exists"],
    cron: headers["spillway-cron"],
    timeZone: headers["spillway-time-zone"],
    kind: headers["spillway-kind"],
    maxAttempts: headers["spillway-max-attempts"],
    traceparent: headers.traceparent,
  };
  return resolveAddOptions(input, (field) => `headers.${headerNames[field]}`);
}

const headerNames: Readonly<Record<Exclude<keyof AddOptionsInput, "runAt">, string>> = {
  idempotencyKey: "Idempotency-Key",
  priority: "Spillway-Priority",
  cost: "Spillway-Cost",
  delay: "Spillway-Delay",
  deadline: "Spillway-Deadline",
  orderingKey: "Spillway-Ordering-Key",
  tenant: "Spillway-Tenant",
  uniqueKey: "Spillway-Unique-Key",
  ifExists: "Spillway-If-Exists",
  cron: "Spillway-Cron",
  timeZone: "Spillway-Time-Zone",
  kind: "Spillway-Kind",
  maxAttempts: "Spillway-Max-Attempts",
  traceparent: "traceparent",
};

/**
 * Node returns one character for each byte of a header. curl and Go send UTF-8. `fetch` and Python
 * send Latin-1, which is hardly ever valid UTF-8. Both must give the same key as in a JSON bulk
 * add.
 */
function decodeKeyHeader(latin1: string | undefined): string | undefined {
  if (latin1 === undefined || !/[\x80-\xff]/.test(latin1)) return latin1;
  const bytes = Buffer.from(latin1, "latin1");
  return isUtf8(bytes) ? bytes.toString("utf8") : latin1;
}

/** Parses the options of one job of a bulk add. Refusal: INVALID_ARGUMENT. */
export function addOptionsOfJson(input: AddOptionsInput, at: string): Result<AddOptions> {
  return resolveAddOptions(input, (field) => `${at}.${field}`);
}

const keyFields = ["idempotencyKey", "orderingKey", "tenant", "uniqueKey"] as const;

function resolveAddOptions(input: AddOptionsInput, pathOf: FieldPathOf): Result<AddOptions> {
  for (const field of keyFields) {
    if (input[field] === undefined) continue;
    const fieldPath = pathOf(field);
    const detail = validateKey(fieldPath, input[field]);
    if (detail === undefined) continue;
    return {
      ok: false,
      refusal: { code: "INVALID_ARGUMENT", detail, fieldPath, bound: maxKeyLength },
    };
  }
  if (input.ifExists !== undefined && input.uniqueKey === undefined) {
    const fieldPath = pathOf("ifExists");
    const detail = `${fieldPath} needs ${pathOf("uniqueKey")}, by which the existing job is found.`;
    return { ok: false, refusal: { code: "INVALID_ARGUMENT", detail, fieldPath } };
  }
  const delayMs = parseDurationField(input.delay, pathOf("delay"));
  if (!delayMs.ok) return delayMs;
  const deadlineMs = parseDurationField(input.deadline, pathOf("deadline"));
  if (!deadlineMs.ok) return deadlineMs;
  const options: AddOptions = {
    $typeName: "spillway.app.v1.AddOptions",
    idempotencyKey: input.idempotencyKey,
    priority: input.priority,
    cost: input.cost,
    delayMs: delayMs.value,
    runAtEpochMs: input.runAt === undefined ? undefined : Date.parse(input.runAt),
    deadlineMs: deadlineMs.value,
    orderingKey: input.orderingKey,
    tenant: input.tenant,
    uniqueKey: input.uniqueKey,
    keepExisting: input.ifExists === "keep" || undefined,
    cron: input.cron,
    timeZone: input.timeZone,
    kind: input.kind,
    maxAttempts: input.maxAttempts,
    traceparent: validTraceparent(input.traceparent),
  };
  return { ok: true, value: options };
}

/**
 * Parses an optional wait, in seconds (`5`, `0.5`) or as a duration (`5s`).
 * @returns 0 to 300,000 ms, or the refusal INVALID_ARGUMENT.
 */
export function parseWait(text: string | undefined, fieldPath: string): Result<number | undefined> {
  const seconds = text !== undefined && /^[0-9]{1,9}(\.[0-9]{1,9})?$/.test(text);
  const parsed: Result<number | undefined> = seconds
    ? { ok: true, value: Math.round(Number(text) * 1_000) }
    : parseDurationField(text, fieldPath);
  if (!parsed.ok || parsed.value === undefined || parsed.value <= apiLimits.waitMs) return parsed;
  const bound = formatDuration(apiLimits.waitMs);
  const detail = `${fieldPath} is longer than ${bound}; ask again when the time is over.`;
  const refusal: Refusal = {
    code: "INVALID_ARGUMENT",
    detail,
    fieldPath,
    bound,
    value: text ?? "",
  };
  return { ok: false, refusal };
}

/** The wait of a `Prefer` header, if it has one. Other preferences are ignored (RFC 7240). */
export function parsePreferWait(prefer: string | undefined): Result<number | undefined> {
  for (const preference of (prefer ?? "").split(/[,;]/)) {
    // Trimmed first, because the pattern would backtrack over a long run of spaces.
    const match = /^wait\s*=\s*"?([^"\s]*)"?$/i.exec(preference.trim());
    if (match !== null) return parseWait(match[1], "headers.Prefer");
  }
  return { ok: true, value: undefined };
}

/**
 * Runs an add that may wait for capacity, for at most 300 s.
 * @param wait ends the wait early. It is also aborted on timeout.
 * @returns the result of the add, or QUEUE_FULL on timeout.
 */
export async function addWithTimeout<T>(
  components: { readonly timers: Timers },
  socket: Socket,
  wait: AbortController,
  add: (signal: AbortSignal) => Promise<Result<T>>,
): Promise<Result<T>> {
  const stop = (): void => wait.abort();
  const cancel = components.timers.after(apiLimits.waitMs, stop);
  try {
    const result = await longPoll(socket, add(wait.signal), stop);
    if (result.ok || !wait.signal.aborted) return result;
    const detail =
      "There was no room in the queue for 300 s, or too many calls wait. Try again later.";
    return { ok: false, refusal: { code: "QUEUE_FULL", detail } };
  } finally {
    cancel();
  }
}
