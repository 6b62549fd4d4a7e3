/**
 * The OpenAPI v3 document of a zod schema. CRDs are generated from it, and refusals look up limits,
 * field names and descriptions in it.
 */
import { z } from "zod";

export type SchemaDocument = z.core.JSONSchema.BaseSchema;

/**
 * Describes the schema's input, before defaults are filled in. This walks the whole schema, so
 * cache the result.
 */
export function schemaDocument(schema: z.ZodType): SchemaDocument {
  return z.toJSONSchema(schema, { target: "openapi-3.0", io: "input" });
}

/** Keys and list indexes, outermost first. */
export type FieldPath = readonly (string | number)[];

/** The schema of the field at a path, or undefined if there is no such field. */
export function documentAt(document: SchemaDocument, path: FieldPath): SchemaDocument | undefined {
  let part: SchemaDocument | undefined = document;
  for (const key of path) {
    part = typeof key === "number" ? itemsOf(part) : fieldOf(part, key);
  }
  return part;
}

function itemsOf(part: SchemaDocument | undefined): SchemaDocument | undefined {
  const items = part?.items;
  return typeof items === "object" && !Array.isArray(items) ? items : undefined;
}

function fieldOf(part: SchemaDocument | undefined, key: string): SchemaDocument | undefined {
  const properties = part?.properties ?? {};
  const field = Object.hasOwn(properties, key) ? properties[key] : part?.additionalProperties;
  return typeof field === "object" ? field : undefined;
}

/**
 * The schema keyword for a field whose defaults the API server must not store. A stored default
 * looks like the user's choice, so no later release can change it. Readers fill them in instead.
 */
export const unstoredDefaultsKeyword = "x-unstored-defaults";
