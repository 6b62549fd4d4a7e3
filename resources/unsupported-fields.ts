/**
 * Finds fields that the schema accepts but this version does not implement yet, so that they are
 * refused and not silently ignored.
 */
import type { Capability } from "./capability.ts";
import type { Demand } from "./demand.ts";
import type { FieldPath } from "./schema-document.ts";
import type { SessionTier } from "./session-tier.ts";

export interface UnsupportedField {
  readonly path: FieldPath;
  /** A one-word description of the field's value. */
  readonly value: string;
}

export function unsupportedFields(
  resource:
    | Pick<Demand, "kind" | "spec">
    | Pick<Capability, "kind" | "spec">
    | Pick<SessionTier, "kind" | "spec">,
): readonly UnsupportedField[] {
  if (resource.kind !== "Demand") return [];
  const { rateLimit } = resource.spec;
  return rateLimit === undefined ? [] : [{ path: ["spec", "rateLimit"], value: "present" }];
}
