/** The fields that all statuses share: counts, times and conditions, all with limits. */
import { z } from "zod";
import {
  type ConditionReason,
  type ConditionType,
  isConditionReason,
  isConditionType,
} from "./conditions.ts";

/** Far above what a cluster holds, and exact in every JSON parser. */
const maxCount = 1_000_000_000_000;

export function countField(description: string) {
  return z.int().min(0).max(maxCount).optional().meta({ description });
}

/** The limit for counters that grow for years. */
export const maxSum = Number.MAX_SAFE_INTEGER;

/** A field for the sum of many tables' counters. */
export function sumField(description: string) {
  return z.int().min(0).max(maxSum).optional().meta({ description });
}

/** A field for an RFC 3339 timestamp. */
export function timeField(description: string) {
  return z.string().max(64).meta({ description, format: "date-time" });
}

/** A status's reference to `metadata.generation`. */
export const generationField = z
  .int()
  .min(0)
  .max(Number.MAX_SAFE_INTEGER)
  .meta({ description: "metadata.generation of the spec that this describes." });

/**
 * Type and reason are strings, not enums, because a newer operator may know more of them than the
 * installed CRD. The lists in `conditions.ts` only restrict what this operator writes.
 */
const condition = z
  .strictObject({
    type: z
      .string()
      .min(1)
      .max(64)
      .regex(/^[A-Z][A-Za-z]*$/)
      .meta({
        description: "Accepted, Ready, Progressing, Degraded, Redundant or MulticastReachable.",
      }),
    status: z
      .enum(["True", "False", "Unknown"])
      .meta({ description: "Whether the condition is met." }),
    observedGeneration: generationField,
    lastTransitionTime: timeField("When the status last changed."),
    reason: z
      .string()
      .min(1)
      .max(64)
      .regex(/^[A-Z][A-Za-z]*$/)
      .meta({ description: "The reason, one word. docs/reference/resources.md lists them all." }),
    message: z.string().max(32_768).meta({ description: "The reason in a sentence." }),
  })
  .meta({ description: "One condition of the resource." });

/** The `conditions` of a status, one for each type. */
export const conditionsField = z
  .array(condition)
  .max(8)
  .default([])
  .meta({
    description:
      "The conditions of the resource. The operator writes them when it first reads the resource.",
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": ["type"],
  });

/** A condition as the operator writes it. */
export interface Condition extends z.output<typeof condition> {
  readonly type: ConditionType;
  readonly reason: ConditionReason;
}

/** A stored status, which may have unknown conditions. */
export interface StatusAsStored {
  readonly conditions: readonly z.output<typeof condition>[];
}

/** A status with only the conditions that this version knows. */
export type WithConditions<Status> = Omit<Status, "conditions"> & {
  readonly conditions: readonly Condition[];
};

/**
 * Drops the conditions that this version does not know. A newer operator wrote them, and the status
 * will be written again.
 */
export function withKnownConditions<Status extends StatusAsStored>(
  status: Status,
): WithConditions<Status> {
  return { ...status, conditions: status.conditions.filter(isKnown) };
}

function isKnown(it: z.output<typeof condition>): it is Condition {
  return isConditionType(it.type) && isConditionReason(it.reason);
}
