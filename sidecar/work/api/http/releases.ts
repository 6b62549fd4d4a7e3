/** The releases with which an HTTP worker puts a job to sleep, or reports an unknown job kind. */
import { ReleaseCause } from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { formatDurationMs } from "../../../../runtime/pure/duration-format.ts";
import { parseDurationField } from "../../../http/bodies/duration-field.ts";
import type { Result } from "../../../refusals/refusal.ts";
import { maxDurationMs } from "../../core/limits.ts";
import type { Settlement } from "../../service/work-service.ts";

export const unknownKind: Settlement = {
  kind: "release",
  reason: "",
  cause: ReleaseCause.UNKNOWN_KIND,
};

/** @param value a duration. Refusal: INVALID_ARGUMENT. */
export function parseSleep(value: string, fieldPath: string): Result<Settlement> {
  const parsed = parseDurationField(value, fieldPath);
  if (!parsed.ok) return parsed;
  const { value: delayMs = 0 } = parsed;
  if (delayMs <= maxDurationMs) {
    return { ok: true, value: { kind: "release", reason: "", delayMs, cause: ReleaseCause.SLEEP } };
  }
  const bound = formatDurationMs(maxDurationMs);
  const detail =
    `${fieldPath} is ${value}, but may be ${bound} at most. To sleep longer, save the end in the ` +
    "checkpoint, and sleep again.";
  return { ok: false, refusal: { code: "INVALID_ARGUMENT", detail, fieldPath, bound, value } };
}
