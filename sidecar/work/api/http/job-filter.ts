/** The filter by which routes list, count and change jobs, as a query or in a body. */
import { maxKeyLength } from "../../../../runtime/pure/job-key.ts";
import { parseDurationField } from "../../../http/bodies/duration-field.ts";
import type { Result } from "../../../refusals/refusal.ts";
import { batchLimits } from "../../core/batch-id.ts";
import type { JobFilter } from "../../service/work-service.ts";
import { jobStateSchema } from "./job-schemas.ts";

const text = { type: "string", maxLength: maxKeyLength } as const;
const key = { ...text, minLength: 1 } as const;

export const batchIdSchema = { ...text, minLength: 1, maxLength: batchLimits.idLength } as const;

/** The queue checks the values further. */
export const filterFields = {
  state: { ...jobStateSchema, description: "Only jobs in this state." },
  kind: { ...text, description: "Only jobs of this kind. Empty: those without one." },
  batch: { ...batchIdSchema, description: "Only the jobs of the batch with this id." },
  tenant: { ...text, description: "Only jobs of this tenant. Empty: those without one." },
  idempotencyKey: { ...key, description: "Only jobs that an add with this key has made." },
  uniqueKey: { ...key, description: "Only jobs with this unique key." },
  orderingKey: { ...key, description: "Only jobs with this ordering key." },
  isSchedule: {
    type: "boolean",
    description:
      "Only schedules that are open or dead, or with false only other jobs. Without it, a cancel " +
      "skips schedules, unless it has `ids` or `uniqueKey`.",
  },
  code: {
    ...text,
    minLength: 1,
    description:
      "Only jobs whose last error has this code, for example `ATTEMPTS_EXHAUSTED`. The code of " +
      "one of the console's groups by message works too, for example `Error:5f3a09c1`.",
  },
  olderThan: {
    type: "string",
    maxLength: 64,
    description:
      "Only jobs that ended at least this long ago, for example 1h. An open job counts from " +
      "its last failure, or else from its add.",
  },
} as const;

export interface FilterInput extends Omit<JobFilter, "olderThanMs"> {
  readonly olderThan?: string | undefined;
}

/** Ignores other fields. Refusal: INVALID_ARGUMENT. */
export function parseFilter(input: FilterInput): Result<JobFilter> {
  const { state, kind, batch, isSchedule, code, ids } = input;
  const { tenant, idempotencyKey, uniqueKey, orderingKey } = input;
  const keys = { tenant, idempotencyKey, uniqueKey, orderingKey };
  const olderThan = parseDurationField(input.olderThan, "olderThan");
  if (!olderThan.ok) return olderThan;
  const olderThanMs = olderThan.value;
  return { ok: true, value: { state, kind, batch, ...keys, isSchedule, code, olderThanMs, ids } };
}
