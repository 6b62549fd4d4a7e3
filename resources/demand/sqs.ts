/** The rules and defaults of a Demand or a Capability with an `sqs` contract. */
import type { z } from "zod";
import { celRule, refusedWith } from "../schema/rule.ts";
import type { Contract } from "./contract.ts";

/** A failed message keeps its slot until its visibility timeout ends, so a pod needs many. */
export const sqsConcurrency = 1_000;

/** The longest time for which SQS hides a message. */
export const maxVisibility = "12h";

/** @returns the name of the SQS queue, or undefined for another kind of contract. */
export function sqsQueueOf(contract: Contract | undefined): string | undefined {
  return contract && "json" in contract && contract.isSqs === true ? contract.json : undefined;
}

/** Each describes a Capability that is refused. */
const mistakes = [
  {
    isSqs: true,
    field: "visibilityTimeout",
    isPresent: false,
    problem: "is missing, but an sqs contract needs it",
    remedy: "Write a time that no job exceeds, such as 30m for Celery.",
  },
  {
    isSqs: false,
    field: "visibilityTimeout",
    isPresent: true,
    problem: "is only for an sqs contract",
    remedy: "Remove it. The Demand's lease.maxRuntime limits an attempt.",
  },
  {
    isSqs: true,
    field: "concurrency",
    isPresent: true,
    problem: "has no effect with an sqs contract",
    remedy: "Remove it, and set the concurrency in your job framework.",
  },
  {
    isSqs: true,
    field: "deliver",
    isPresent: true,
    problem: "does not work with an sqs contract",
    remedy: "Remove it. Your job framework receives the jobs itself.",
  },
] as const;

type CapabilityFields = { readonly contract?: Contract | undefined } & Partial<
  Record<(typeof mistakes)[number]["field"], unknown>
>;

export const sqsRules = {
  refine: (spec: CapabilityFields, context: z.core.$RefinementCtx): void => {
    const isSqs = sqsQueueOf(spec.contract) !== undefined;
    for (const mistake of mistakes) {
      const isPresent = spec[mistake.field] !== undefined;
      if (mistake.isSqs !== isSqs || mistake.isPresent !== isPresent) continue;
      const { error: message, params } = refusedWith(mistake);
      context.addIssue({ code: "custom", path: [mistake.field], message, params });
    }
  },
  cel: mistakes.map((mistake) => {
    const { isSqs, field, isPresent } = mistake;
    const hasSqs = "(has(self.contract) && has(self.contract.sqs))";
    const rule = `${hasSqs} != ${isSqs} || has(self.${field}) != ${isPresent}`;
    return celRule(rule, mistake, field);
  }),
};

/** The slots of an sqs worker are `sqsConcurrency`, whatever its job framework runs at once. */
const percentage = {
  problem: "cannot be a percentage with an sqs contract",
  remedy: "Write a number of jobs, because only your job framework knows its slots.",
};

interface DemandFields {
  readonly contract?: Contract | undefined;
  readonly maxRunning?: { readonly perTenant?: unknown } | undefined;
}

export const sqsDemandRule = {
  refine: ({ contract, maxRunning }: DemandFields, context: z.core.$RefinementCtx): void => {
    if (sqsQueueOf(contract) === undefined || typeof maxRunning?.perTenant !== "string") return;
    const { error: message, params } = refusedWith(percentage);
    context.addIssue({ code: "custom", path: ["maxRunning", "perTenant"], message, params });
  },
  cel: celRule(
    "!has(self.contract) || !has(self.contract.sqs) || !has(self.maxRunning) || " +
      "!has(self.maxRunning.perTenant) || type(self.maxRunning.perTenant) == int",
    percentage,
    "maxRunning.perTenant",
  ),
};
