/** The schemas of a job's cost, and of what an attempt has really cost. */
import { maxCost } from "../../core/field-validation.ts";

const range = { type: "number", minimum: 0, maximum: maxCost } as const;

export const costSchema = {
  ...range,
  description:
    "The tokens that each attempt takes from the rates. With 0, the Demand's rate does not hold " +
    "the job. Default: 1.",
} as const;

export const realCostSchema = {
  ...range,
  description: "What the attempt has really cost. It replaces the job's cost in the rates.",
} as const;

/** JSON writes NaN as null. The schema would turn that into 0, so it is left to `validateCost`. */
export const costInJson = { nullable: true } as const;
