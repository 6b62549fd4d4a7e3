/** The releases with which an HTTP worker puts a job to sleep, or reports an unknown job kind. */
import { ReleaseCause } from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { parseDurationField } from "../../../http/bodies/duration-field.ts";
import type { Result } from "../../../refusals/refusal.ts";
import type { FinalSettlement } from "../../service/work-service.ts";
import { validateWait } from "../../worker/long-waits.ts";

export const unknownKind: FinalSettlement = {
  kind: "release",
  reason: "",
  cause: ReleaseCause.UNKNOWN_KIND,
};

/** Parses the duration of a sleep or of a pause. Refusal: INVALID_ARGUMENT. */
export function parseWaitField(
  text: string | undefined,
  fieldPath: string,
  validate = validateWait,
): Result<number | undefined> {
  const parsed = parseDurationField(text, fieldPath);
  const refusal = parsed.ok ? validate(fieldPath, parsed.value) : undefined;
  return refusal === undefined ? parsed : { ok: false, refusal: { ...refusal, fieldPath } };
}

/** @param value a duration. Refusal: INVALID_ARGUMENT. */
export function parseSleep(value: string, fieldPath: string): Result<FinalSettlement> {
  const parsed = parseWaitField(value, fieldPath);
  if (!parsed.ok) return parsed;
  const { value: delayMs = 0 } = parsed;
  return { ok: true, value: { kind: "release", reason: "", delayMs, cause: ReleaseCause.SLEEP } };
}
