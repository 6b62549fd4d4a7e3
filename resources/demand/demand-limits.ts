/** The limits and schedules of a Demand. */
import { z } from "zod";
import { kindForm } from "../../runtime/pure/job-key.ts";
import { countOrPercentage } from "../schema/count-or-percentage.ts";
import { dayFields, shortZones } from "../../runtime/pure/cron-rule.ts";
import {
  type CelRule,
  celRule,
  hasUniqueNames,
  refusedWith,
  sameNames,
  uniqueNames,
} from "../schema/rule.ts";
import { formattedField, type StringFormat } from "../schema/string-format.ts";

const maxCount = 1_000_000;

const count = (description: string) => z.int().min(1).max(maxCount).meta({ description });

export const maxRunningField = z
  .strictObject({
    demand: count("Most jobs of the whole queue that run at once.").optional(),
    perTenant: countOrPercentage(
      "Most jobs of one tenant that run at once. Jobs without one count as one tenant. A percentage refers to the slots of the connected workers, rounds down, and is at least 1.",
      maxCount,
    ).optional(),
  })
  .meta({ description: "How many jobs may run at once." });

/** One job in 1,000 s. */
const minRate = 0.001;

const rate = (description: string) =>
  z
    .strictObject({
      perSecond: z
        .number()
        .min(minRate)
        .max(1_000_000)
        .meta({
          description: "Tokens per second. Each attempt takes its job's cost, by default 1.",
          // For an integer value, the API server truncates the minimum too, so 0 would pass.
          "x-kubernetes-validations": [
            celRule(`self >= ${minRate}`, {
              problem: "is out of range",
              remedy: `Write a number from ${minRate} to 1000000.`,
            }),
          ],
        }),
      burst: count("The most tokens that are saved in an idle time.").default(1),
    })
    .meta({ description });

export const rateLimitField = z
  .strictObject({
    demand: rate("The rate of the whole queue.").optional(),
    perTenant: rate("The rate of each tenant. Jobs without one count as one tenant.").optional(),
  })
  .meta({
    description:
      "How fast jobs are given to workers. Every attempt counts, except a parent's look at its batch.",
  });

export const scheduleNameFormat: StringFormat = {
  pattern: /^[a-z0-9][-a-z0-9]*$/,
  form: "a name of a to z, 0 to 9 and hyphens, such as nightly",
  maxLength: 63,
};

export const kindFormat: StringFormat = {
  pattern: /^[-A-Za-z0-9_.:/]+$/,
  form: "a kind of letters, digits and _-.:/, such as resize",
  maxLength: kindForm.maxLength,
};

const text = (maxLength: number, description: string, rule?: CelRule) =>
  z
    .string()
    .min(1)
    .max(maxLength)
    .meta({ description, ...(rule && { "x-kubernetes-validations": [rule] }) });

/**
 * These two rules have no refinement, because a stored Demand that breaks one must go on. The API
 * server spares an unchanged list, and `spillway up` asks `ambiguityOf`.
 */
const oneReading = celRule(
  `!self.matches(r'${dayFields.hasStarredStep.source}') || self.matches(r'${dayFields.hasOneReading.source}')`,
  {
    problem:
      "has a step after * in one day field, and restricts the other. Kubernetes fires that on the " +
      "days that match either, and Debian's cron only on those that match both",
    remedy: "Write a range such as 1-31/2 for either, and put + before the weekdays for both.",
  },
);

const ianaName = celRule(
  `!self.matches('(?i)^([a-z]{3}|SystemV/.*)$') || self.matches('(?i)^(${shortZones})$')`,
  {
    problem: "is an abbreviation, which may mean another country than you think",
    remedy: "Use an IANA name, such as Europe/London for BST, or America/Los_Angeles for PST.",
  },
);

const schedule = z
  .strictObject({
    name: formattedField(scheduleNameFormat, { description: "Its name in status and metrics." }),
    cron: text(
      128,
      "Five fields (minute, hour, day of month, month, day of week) such as `30 2 * * *`, or a name such as `@daily`.",
      oneReading,
    ),
    timeZone: text(64, "The time zone of `cron`, such as `Europe/Berlin`.", ianaName).default(
      "UTC",
    ),
    request: text(
      2_048,
      "The request of each job, as a string of JSON that fits the contract.",
    ).default("{}"),
    kind: formattedField(kindFormat, { description: "The kind of each job." }).optional(),
  })
  .meta({ description: "One schedule." });

export const schedulesField = z
  .array(schedule)
  .max(32)
  .refine(hasUniqueNames, refusedWith(sameNames))
  .meta({
    description:
      "Each adds a run at the times of a cron expression. Runs never overlap, and at most one " +
      "waits. Missed times add one run, with the latest of them.",
    "x-kubernetes-validations": [uniqueNames],
  });
