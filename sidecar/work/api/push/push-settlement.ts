/**
 * Maps the application's response to a pushed job to a settlement.
 * - The header `Spillway-Sleep` or `Spillway-Unknown-Kind` gives the job back, with any status.
 * - 2xx completes the job.
 * - 408, 425, 429, 5xx and a lost connection fail the attempt, which is retried. With the header
 *   `Spillway-Pause-Tenant`, it also pauses the job's tenant, and with `Spillway-Pause-Demand` all
 *   jobs whose cost is above 0.
 * - The header `Spillway-Cost` corrects the job's cost, with any status.
 * - Every other status rejects the job.
 * - A refused connection releases it. So does a missing route: see push-delivery.ts.
 */
import type { PayloadCodec } from "../../../contract/contract.ts";
import { parseDurationMs } from "../../../../runtime/pure/duration-format.ts";
import { jsonExcess } from "../../../../runtime/pure/value-count.ts";
import { formatExactJson, parseExactJson } from "../../../contract/exact-json.ts";
import { jsonMediaType, mediaTypeOf } from "../../../http/bodies/media-type.ts";
import { payloadFromBytes, redactedDetail } from "../../../http/bodies/payload.ts";
import type { ApplicationErrorInfo, FinalSettlement } from "../../service/work-service.ts";
import { maxCost, validateCost } from "../../core/field-validation.ts";
import { validateDemandPause, validateWait } from "../../worker/long-waits.ts";
import { parseSleep, unknownKind } from "../http/releases.ts";
import type { PushResponse } from "./push-exchange.ts";

/** The limits of an application's error. A longer code or message is truncated. */
const maxCodeLength = 64;
const maxMessageLength = 4_096;
const maxDetailsLength = 16 * 1024;
/** An error body beyond these limits is not parsed as JSON. */
const errorLimits = { maxDepth: 100, maxValues: 100_000 };
/** The longest delay that `Retry-After` can request. */
const maxDelayMs = 24 * 3_600_000;

const retryableStatuses: ReadonlySet<number> = new Set([408, 425, 429]);

/**
 * A response that says something about the job, because the sidecar did not abort the exchange.
 */
export type FinishedResponse = Exclude<PushResponse, { readonly kind: "aborted" }>;

/**
 * @param codec the codec of the contract's response message.
 * @param nowEpochMs the wall-clock time, for a `Retry-After` that is a date.
 */
export function settlementOfResponse(
  response: FinishedResponse,
  codec: PayloadCodec,
  nowEpochMs: number,
): FinalSettlement {
  switch (response.kind) {
    case "refused":
      return { kind: "release", reason: `the application's port refused: ${response.reason}` };
    case "lost": {
      const message = `The connection to the application was lost: ${response.reason}`;
      return { kind: "fail", error: errorOf("CONNECTION_LOST", message, true) };
    }
    case "tooLarge": {
      const message = `The response with status ${String(response.status)} is larger than a message.`;
      return { kind: "reject", error: errorOf("PAYLOAD_TOO_LARGE", message, false) };
    }
    case "answered":
      return withCost(settlementOfStatus(response, codec, nowEpochMs), response.cost);
    default: {
      const never: never = response;
      return never;
    }
  }
}

type HttpResponse = Extract<PushResponse, { readonly kind: "answered" }>;

/** Whether a router would respond like this to an unknown path. */
export function isMissingRoute(response: PushResponse): response is HttpResponse {
  if (response.kind !== "answered" || (response.status !== 404 && response.status !== 405)) {
    return false;
  }
  return (response.sleep ?? response.isUnknownKind) === undefined;
}

function withCost(settlement: FinalSettlement, header: string | undefined): FinalSettlement {
  if (header === undefined) return settlement;
  const cost = header === "" ? Number.NaN : Number(header);
  if (validateCost("cost", cost) === undefined) return { ...settlement, cost };
  const sent = JSON.stringify(header.slice(0, 64));
  const message = `Spillway-Cost is ${sent}. It must be a number from 0 to ${maxCost}.`;
  // A failure keeps its retry and its pause.
  const isFailure = settlement.kind === "fail";
  const error = errorOf("INVALID_ARGUMENT", message, isFailure);
  return isFailure ? { ...settlement, error } : { kind: "reject", error };
}

function settlementOfStatus(
  response: HttpResponse,
  codec: PayloadCodec,
  nowEpochMs: number,
): FinalSettlement {
  const { status, sleep, isUnknownKind } = response;
  if (isUnknownKind) return unknownKind;
  if (sleep !== undefined) {
    // The work is not finished, so a wrong value must not complete the job.
    const parsed = parseSleep(sleep, "Spillway-Sleep");
    if (parsed.ok) return parsed.value;
    return { kind: "reject", error: errorOf(parsed.refusal.code, parsed.refusal.detail, false) };
  }
  if (status >= 200 && status < 300) return settlementOfResult(response, codec);
  if (!retryableStatuses.has(status) && status < 500) {
    return { kind: "reject", error: errorOfBody(response, false) };
  }
  const delayMs = parseRetryAfter(response.retryAfter, nowEpochMs);
  const error = errorOfBody(response, true);
  const failure = { kind: "fail", error, ...(delayMs !== undefined && { delayMs }) } as const;
  const pauseTenantMs = parseDurationMs(response.pauseTenant?.slice(0, 64) ?? "");
  const pauseDemandMs = parseDurationMs(response.pauseDemand?.slice(0, 64) ?? "");
  const tooLong =
    validateWait("Spillway-Pause-Tenant", pauseTenantMs) ??
    validateDemandPause("Spillway-Pause-Demand", pauseDemandMs);
  if (tooLong) return { ...failure, error: errorOf(tooLong.code, tooLong.detail, true) };
  return {
    ...failure,
    ...(pauseTenantMs > 0 && { pauseTenantMs }),
    ...(pauseDemandMs > 0 && { pauseDemandMs }),
  };
}

/** An empty body is the empty message, if that is valid, or `null` in a JSON contract. */
function settlementOfResult(
  { contentType, body }: HttpResponse,
  codec: PayloadCodec,
): FinalSettlement {
  if (body.length === 0 && codec.encoding === "json") {
    return { kind: "complete", result: new TextEncoder().encode("null") };
  }
  const type = body.length === 0 ? "application/x-protobuf" : contentType;
  const result = payloadFromBytes(codec, body, type);
  if (result.ok) return { kind: "complete", result: result.value };
  // `explain` shows this message, also to people who may not see results.
  const message = redactedDetail(result.refusal);
  return { kind: "reject", error: errorOf(result.refusal.code, message, false) };
}

function errorOf(code: string, message: string, retryable: boolean): ApplicationErrorInfo {
  return {
    code: code.slice(0, maxCodeLength),
    message: message.slice(0, maxMessageLength),
    retryable,
    details: "",
  };
}

/** Reads `{code, message, details, stack}`, the same in `error`, problem+json, or plain text. */
function errorOfBody(
  { status, contentType, body }: HttpResponse,
  retryable: boolean,
): ApplicationErrorInfo {
  const text = new TextDecoder().decode(body.subarray(0, 256 * 1024));
  const fallback = `The application answered with status ${String(status)}.`;
  const type = mediaTypeOf(contentType);
  const json = type === jsonMediaType || type.endsWith("+json") ? tryParseJson(text) : undefined;
  if (typeof json !== "object" || json === null) {
    const message = type.startsWith("text/plain") && text !== "" ? text : fallback;
    return errorOf(`HTTP_${String(status)}`, message, retryable);
  }
  const inner = field(json, "error");
  const source = typeof inner === "object" && inner !== null ? inner : json;
  const code = stringField(source, "code") ?? `HTTP_${String(status)}`;
  const message = stringField(source, "message") ?? stringField(source, "detail") ?? fallback;
  const stack = stringField(source, "stack");
  const details = field(source, "details");
  const detailsText = details === undefined ? "" : formatExactJson(details);
  if (detailsText.length <= maxDetailsLength) {
    return { ...errorOf(code, message, retryable), details: detailsText, stack };
  }
  const sizes = `${String(detailsText.length)} characters, at most ${String(maxDetailsLength)}`;
  const note = ` (Details were left out: ${sizes}.)`;
  const noted = message.slice(0, maxMessageLength - note.length) + note;
  return { ...errorOf(code, noted, retryable), stack };
}

function tryParseJson(text: string): unknown {
  if (jsonExcess(Buffer.from(text), errorLimits) !== undefined) return undefined;
  try {
    return parseExactJson(text);
  } catch {
    return undefined;
  }
}

function field(value: object, name: string): unknown {
  return Object.getOwnPropertyDescriptor(value, name)?.value;
}

function stringField(value: object, name: string): string | undefined {
  const found = field(value, name);
  return typeof found === "string" && found !== "" ? found : undefined;
}

/** Parses whole seconds or an HTTP date. Source: RFC 9110 §10.2.3. */
function parseRetryAfter(retryAfter: string | undefined, nowEpochMs: number): number | undefined {
  if (retryAfter === undefined) return undefined;
  // Date.parse accepts far more than HTTP does: `-5` would be a year.
  const date = /^[A-Z][a-z]{2}, .+ GMT$/.test(retryAfter) ? Date.parse(retryAfter) : Number.NaN;
  const delayMs = /^[0-9]{1,9}$/.test(retryAfter) ? Number(retryAfter) * 1_000 : date - nowEpochMs;
  return Number.isFinite(delayMs) ? Math.min(Math.max(delayMs, 0), maxDelayMs) : undefined;
}
