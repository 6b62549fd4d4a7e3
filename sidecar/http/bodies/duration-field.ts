import { parseDuration } from "../../../runtime/index.ts";
import type { Result } from "../../refusals/refusal.ts";

/** Parses an optional duration. The refusal is an INVALID_ARGUMENT that names the field. */
export function parseDurationField(
  text: string | undefined,
  fieldPath: string,
): Result<number | undefined> {
  if (text === undefined) return { ok: true, value: undefined };
  const parsed = parseDuration(text);
  if (parsed.ok) return { ok: true, value: parsed.valueMs };
  const detail = `${fieldPath}: ${parsed.error.message}.`;
  return { ok: false, refusal: { code: "INVALID_ARGUMENT", detail, fieldPath, value: text } };
}
