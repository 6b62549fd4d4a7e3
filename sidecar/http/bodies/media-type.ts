/** Media types of payloads, and content negotiation. */
import type { FastifyRequest } from "fastify";
import type { Refusal } from "../../refusals/refusal.ts";

/** Media type of a binary payload. */
export const protobufMediaType = "application/x-protobuf";
/** The IANA-registered name for the same format. */
export const registeredProtobufMediaType = "application/protobuf";
/** Media type of a payload in the protobuf JSON mapping. */
export const jsonMediaType = "application/json";

/** Media type of opaque bytes. */
export const bytesMediaType = "application/octet-stream";

/** The media type without its parameters, lower case. */
export function mediaTypeOf(contentType: string): string {
  if (contentType === jsonMediaType) return contentType;
  return (contentType.split(";", 1)[0] ?? "").trim().toLowerCase();
}

/**
 * A client prefers a binary payload if it names one in `Accept`, and not after JSON.
 * @returns the name that it used; undefined if it prefers JSON.
 */
export function preferredProtobufType(request: FastifyRequest): string | undefined {
  const { accept = "" } = request.headers;
  if (!/protobuf/i.test(accept)) return undefined;
  const known = [jsonMediaType, protobufMediaType, registeredProtobufMediaType];
  const wanted = accept.split(",").map(mediaTypeOf);
  const first = wanted.find((type) => known.includes(type));
  return first === jsonMediaType ? undefined : first;
}

/** The refusal of a body that is neither JSON nor protobuf. */
export function unsupportedMediaType(contentType: string): Refusal {
  const shown =
    contentType === "" ? "no Content-Type" : `Content-Type ${contentType.slice(0, 100)}`;
  const detail = `The body has ${shown}; send ${jsonMediaType} or ${protobufMediaType}.`;
  return { code: "UNSUPPORTED_MEDIA_TYPE", detail };
}
