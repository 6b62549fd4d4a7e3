/**
 * What the sidecar's JSON answers say. They come from another process, which may be newer or older:
 * every field is looked at before it is used.
 */
import { assertNever } from "../../../runtime/pure/ports.ts";
import { jsonExcess } from "../../../runtime/pure/value-count.ts";
import type { SystemError } from "../outcome.ts";
import type { HttpAnswer } from "./sidecar-http.ts";

/** Levels of nesting of JSON: two for each level of a payload, inside those of an item. */
const maxAnswerDepth = 210;

/** A field of an answer, undefined when the value is no object or has no such field. */
export function field(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null
    ? Object.getOwnPropertyDescriptor(value, name)?.value
    : undefined;
}

/** A field that is a string. */
export function text(value: unknown, name: string): string | undefined {
  const found = field(value, name);
  return typeof found === "string" ? found : undefined;
}

/** A field that is a list; one that is none is empty. */
export function listOf(value: unknown, name: string): readonly unknown[] {
  const found = field(value, name);
  return Array.isArray(found) ? found : [];
}

/** A problem+json answer as a refusal. */
export function refusalOf(status: number, json: unknown): SystemError {
  return {
    code: text(json, "code") ?? "INTERNAL",
    message: text(json, "detail") ?? `The sidecar answered with HTTP status ${status}.`,
  };
}

/**
 * The JSON of an answer, an event or carried details.
 * @returns undefined when it is not JSON, or is nested deeper than anything that a sidecar says.
 */
export function parseData(data: Buffer | string): unknown {
  const bytes = typeof data === "string" ? Buffer.from(data) : data;
  if (jsonExcess(bytes, { maxDepth: maxAnswerDepth, maxValues: Infinity }) !== undefined)
    return undefined;
  try {
    return JSON.parse(data.toString());
  } catch {
    return undefined;
  }
}

/** Why there is no good answer, one clause. */
export function describe(answer: HttpAnswer): string {
  switch (answer.kind) {
    case "answered":
      return text(answer.json, "detail") ?? `HTTP status ${answer.status}`;
    case "aborted":
      return "this program stopped waiting";
    case "unreachable":
    case "invalid":
      return answer.reason;
    default:
      return assertNever(answer);
  }
}
