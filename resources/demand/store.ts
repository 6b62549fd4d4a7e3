/** `spec.store` of a Demand. It decides what a user can lose, so it has no default. */
import { z } from "zod";
import { celRule } from "../schema/rule.ts";
import { exampleKeyword } from "../schema/string-format.ts";

const stores =
  "With Memory, the queue is in two sidecars, and is lost if both crash. " +
  "With Postgres, jobs are rows in your database, and outlive all pods";

const choice = `\`store: Memory\` or \`store: Postgres\`. ${stores}`;

export const storeField = z.enum(["Memory", "Postgres"]).meta({
  description: `Where the jobs are. It is required, and cannot be changed. ${stores}.`,
  [exampleKeyword]: choice,
  "x-kubernetes-validations": [
    celRule("self == oldSelf", {
      problem: "cannot be changed",
      remedy:
        "Add a second Demand with the same contract, and delete this one when its work is done. Do not use `kubectl replace --force`, which drops all jobs in memory.",
    }),
  ],
});

/** The schema's `required` would do, but the API server then says only "Required value". */
export const storeIsRequired = celRule(
  "has(self.store)",
  { problem: "is missing", remedy: `Add ${choice}.` },
  "store",
);
