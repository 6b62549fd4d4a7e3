/** JSON schemas that several routes share, for validation and for OpenAPI. */
import { apiLimits } from "../limits.ts";

/** A name in a path. */
export const nameSchema = {
  type: "string",
  pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
  maxLength: 63,
} as const;

/** `?limit=&cursor=` of every list. */
export const pageQuerySchema = {
  type: "object",
  additionalProperties: false,
  properties: {
    limit: {
      type: "integer",
      minimum: 1,
      maximum: apiLimits.maxPageSize,
      default: apiLimits.defaultPageSize,
    },
    cursor: { type: "string", maxLength: 256, description: "`next` from the page before." },
  },
} as const;

/** An object schema that takes these properties and no others. */
export function closedObject(
  properties: Readonly<Record<string, object>>,
  required: readonly string[] = [],
): object {
  return { type: "object", additionalProperties: false, properties, required };
}
