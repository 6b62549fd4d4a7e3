/** Converts request bodies to binary payloads, by content type. */
import { setImmediate as nextTick } from "node:timers/promises";
import type { FastifyRequest } from "fastify";
import type { PayloadCodec, PayloadFailure } from "../../contract/contract.ts";
import { apiLimits } from "../limits.ts";
import {
  jsonMediaType,
  mediaTypeOf,
  protobufMediaType,
  registeredProtobufMediaType,
  unsupportedMediaType,
} from "./media-type.ts";
import type { Refusal, Result } from "../../refusals/refusal.ts";

/**
 * @param at path of the payload inside the body, for example `jobs[2].request`; empty for the
 *   body.
 * @returns the refusal that names type, field and rule.
 */
export function invalidPayload(failure: PayloadFailure, at = ""): Refusal {
  const inner = failure.fieldPath;
  const separator = at === "" || inner === "" || inner.startsWith("[") ? "" : ".";
  const fieldPath = `${at}${separator}${inner}`;
  const subject = inner === "" ? "the payload" : `field ${inner}`;
  const detail = `No valid ${failure.typeName}: ${subject}: ${failure.rule}.`;
  return { code: "INVALID_PAYLOAD", detail, ...(fieldPath === "" ? {} : { fieldPath }) };
}

/** Matches the rest of a detail from where it may quote the payload. */
const quotation = /(expected [^,:]*)[^]*|["'][^]*/;

/** The detail of a refused payload without its values, for readers who may not see them. */
export function redactedDetail({ detail }: Refusal): string {
  // The lookbehind matches only at the start of a run. Without it, a long run in a field name would
  // take hours.
  const redacted = detail.replace(quotation, "$1").replace(/(?<![:. ])[:. ]+$/, "");
  return `${redacted}.`;
}

function checkSize(payload: Uint8Array, at: string): Result<Uint8Array> {
  if (payload.length <= apiLimits.payloadBytes) return { ok: true, value: payload };
  const refusal: Refusal = {
    code: "PAYLOAD_TOO_LARGE",
    detail: "The payload is larger than a message may be. Send a reference to the data instead.",
    bound: apiLimits.payloadBytes,
    value: payload.length,
    ...(at === "" ? {} : { fieldPath: at }),
  };
  return { ok: false, refusal };
}

/** Converts JSON to a validated binary payload. For `at`, see `invalidPayload`. */
export function payloadFromJson(
  codec: PayloadCodec,
  json: Uint8Array,
  at: string,
): Result<Uint8Array> {
  const encoded = codec.encodeJsonText(json);
  return encoded.ok
    ? checkSize(encoded.value, at)
    : { ok: false, refusal: invalidPayload(encoded.failure, at) };
}

/** Validates a binary payload. Refusals: INVALID_PAYLOAD, PAYLOAD_TOO_LARGE. */
export function validatePayload(codec: PayloadCodec, bytes: Uint8Array): Result<Uint8Array> {
  const sized = checkSize(bytes, "");
  if (!sized.ok) return sized;
  const failure = codec.check(bytes);
  return failure === undefined ? sized : { ok: false, refusal: invalidPayload(failure) };
}

/**
 * Converts bytes of the given media type to a validated binary payload. Refusals: INVALID_PAYLOAD,
 * PAYLOAD_TOO_LARGE, UNSUPPORTED_MEDIA_TYPE.
 */
export function payloadFromBytes(
  codec: PayloadCodec,
  bytes: Uint8Array,
  contentType: string,
): Result<Uint8Array> {
  switch (mediaTypeOf(contentType)) {
    case registeredProtobufMediaType:
    case protobufMediaType: {
      if (codec.encoding === "json") return { ok: false, refusal: notProtobuf(codec) };
      return validatePayload(codec, bytes);
    }
    case jsonMediaType:
      return payloadFromJson(codec, bytes, "");
    default:
      return { ok: false, refusal: unsupportedMediaType(contentType) };
  }
}

/** Converts the body of a payload route to a validated binary payload. */
export function payloadFromBody(codec: PayloadCodec, request: FastifyRequest): Result<Uint8Array> {
  const { body } = request;
  const contentType = request.headers["content-type"] ?? "";
  return body instanceof Uint8Array
    ? payloadFromBytes(codec, body, contentType)
    : { ok: false, refusal: unsupportedMediaType(contentType) };
}

/** Smaller payloads convert to JSON in negligible time. */
const shortBytes = 4_096;

/**
 * Yields to the event loop after a large payload was converted to JSON. One conversion can take
 * half a second, and many in one tick would make all peer connections time out.
 */
export async function yieldIfLarge(payload: Uint8Array): Promise<void> {
  if (payload.length > shortBytes) await nextTick();
}

/** The refusal of a client that sends or asks for protobuf where the contract is a JSON one. */
export function notProtobuf({ typeName }: PayloadCodec): Refusal {
  const detail = `The contract ${typeName} has no protobuf form. Use ${jsonMediaType}.`;
  return { code: "UNSUPPORTED_MEDIA_TYPE", detail };
}
