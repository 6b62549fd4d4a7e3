/** The status of a Demand, which the operator aggregates from the sidecars' reports. */
import { z } from "zod";
import { jobLossesField } from "../losses.ts";
import {
  conditionsField,
  countField,
  generationField,
  sumField,
  timeField,
  type WithConditions,
} from "../status.ts";

const jobs = z
  .strictObject({
    ready: countField("Jobs that wait for a worker pod."),
    delayed: countField("Jobs that wait for their start time or for the next attempt."),
    running: countField("Jobs that a worker runs, or has leased ahead."),
    done: countField("Finished jobs whose result is kept."),
    dead: countField("Dead jobs that are kept: they were given up."),
    cancelled: countField("Cancelled jobs whose outcome is kept."),
    expired: countField("Jobs whose deadline passed and whose outcome is kept."),
  })
  .meta({
    description: "Number of jobs in each state. Updated every 30 s at most.",
  });

const whole = (description: string) => sumField(description).unwrap().meta({ description });

const namedPod = {
  pod: z.string().max(253).meta({ description: "The name of the pod." }),
  uid: z.string().max(63).meta({ description: "The uid of the pod." }),
};

const member = (description: string) =>
  z
    .strictObject({ ...namedPod, incarnation: whole("Which start of its sidecar.") })
    .meta({ description });

const term = z
  .strictObject({
    number: whole("Rises with each change of the primary or the backup."),
    primary: member("The pod that has the queue."),
    backup: member("The pod that has its replica. Absent while the primary is alone.").optional(),
    primarySince: whole("The number of the term in which this pod became the primary."),
    queueId: whole("Changes only when another queue begins."),
    finishedSince: whole("The queues that have ended since this id had no jobs left.").optional(),
    standbys: z
      .array(z.strictObject(namedPod).meta({ description: "A standby." }))
      .max(16)
      .optional()
      .meta({
        description:
          "The pods that may keep the queue while the producers cannot: workers, interim pods, and a primary or backup that is no longer selected.",
      }),
    eviction: z
      .strictObject({
        ...namedPod,
        since: timeField("When it was first refused."),
      })
      .optional()
      .meta({
        description:
          "The pod whose eviction waits, for at most 10 minutes, because it has the last replica.",
      }),
    closed: z.boolean().optional().meta({
      description: "The queue has ended, and any loss was reported. The next pod begins another.",
    }),
  })
  .meta({
    description:
      "With `store: Memory`: which pods keep the queue. The pods obey it, so never edit it.",
  });

export type StoredTerm = z.output<typeof term>;

/** Reads `status.term` alone, so that no problem in the rest of a status can hide it. */
export function readStoredTerm(value: unknown): StoredTerm | undefined {
  return term.safeParse(value).data;
}

export const demandStatus = z
  .strictObject({
    observedGeneration: generationField.optional(),
    selectedPods: countField("Pods that the selector matches."),
    term: term.optional(),
    jobs: jobs.optional(),
    oldestReadySince: timeField(
      "Since when the oldest ready job waits. Absent if no job is ready.",
    ).optional(),
    connectedWorkers: countField("Connected worker pods."),
    workerDeficit: countField("How many worker pods are missing to reach desiredProviders."),
    losses: jobLossesField,
    conditions: conditionsField,
  })
  .meta({ description: "The state of the resource. Only the operator writes it." });

export type DemandStatus = WithConditions<z.output<typeof demandStatus>>;
