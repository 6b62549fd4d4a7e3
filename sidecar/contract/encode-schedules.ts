/**
 * The checks of a Demand's schedules that a schema cannot make. The operator, `spillway up` and the
 * sidecar share them, so a sidecar can run whatever the other two accept.
 */
import { validateCronRule } from "../../runtime/calendar.ts";
import type { PayloadCodec } from "./contract.ts";

interface Schedule<Request> {
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly request: Request;
  readonly kind?: string | undefined;
}

export type EncodedSchedules =
  | { readonly ok: true; readonly schedules: readonly Schedule<Uint8Array>[] }
  | {
      readonly ok: false;
      /** The path below `spec.schedules`. */
      readonly field: readonly [index: number, name: string];
      /** A clause that follows the field's name. */
      readonly problem: string;
      readonly remedy: string;
      /** All three together. */
      readonly message: string;
    };

/** Validates the times of each schedule, and encodes its request. Takes about 1 ms for each. */
export function encodeSchedules(
  written: readonly Schedule<string>[],
  codec: PayloadCodec,
  nowEpochMs: number,
): EncodedSchedules {
  const schedules: Schedule<Uint8Array>[] = [];
  for (const [index, schedule] of written.entries()) {
    const wrong = validateCronRule(schedule, nowEpochMs);
    if (wrong !== undefined) return refused([index, wrong.field], wrong.problem, wrong.remedy);
    const request = codec.encodeJsonText(new TextEncoder().encode(schedule.request));
    if (!request.ok) {
      const { typeName, fieldPath, rule } = request.failure;
      const subject = fieldPath === "" ? "the request" : `field ${fieldPath}`;
      const problem = `is no valid ${typeName}: ${subject}: ${rule}`;
      return refused([index, "request"], problem, "Write JSON that fits the contract.");
    }
    schedules.push({ ...schedule, request: request.value });
  }
  return { ok: true, schedules };
}

function refused(field: [number, string], problem: string, remedy: string): EncodedSchedules {
  const message = `spec.schedules[${field[0]}].${field[1]} ${problem}. ${remedy}`;
  return { ok: false, field, problem, remedy, message };
}
