/** Lost jobs and sessions as a status records them, and the sentences that report them. */
import { z } from "zod";
import { sumField, timeField } from "./status.ts";

/** A loss stays in a status for this long, as an event does in a cluster with default settings. */
export const lossShownMs = 3_600_000;

/** The maximum number of losses in the status of one Demand. */
export const maxLosses = 50;

const count = (description: string) => sumField(description).unwrap().meta({ description });
const startId = z.string().max(96);

const jobLoss = z
  .strictObject({
    pod: z.string().max(253).meta({ description: "The pod that had the queue." }),
    start: startId.meta({ description: "The uid of the pod, and which start of its sidecar." }),
    cause: z.enum(["PairEnded", "OldReplica", "Recreated", "Stranded"]).meta({
      description:
        "What happened. PairEnded: the primary and the backup have both ended. OldReplica: the same, but another pod had some of the jobs. Recreated: the Demand was deleted, and created again with another store or contract. Stranded: the same, but the jobs are still in PostgreSQL.",
    }),
    jobs: sumField("Unfinished jobs in the queue, as last reported. Absent if that is unknown."),
    deadJobs: sumField("Dead jobs in the queue, as last reported. Absent if none."),
    time: timeField("When it happened."),
  })
  .meta({ description: "A queue that was lost." });

/** `status.losses` of a Demand. */
export const jobLossesField = z.array(jobLoss).max(maxLosses).optional().meta({
  description: "Queues that were lost in the last hour, the latest 50.",
});

const sessionLoss = z.strictObject({
  sessions: count("How many sessions were lost, as last reported."),
  time: timeField("When the relief pods came back without them."),
});

/** `status.loss` of a SessionTier. */
export const sessionLossField = sessionLoss.optional().meta({
  description: "All relief pods lost their sessions at once in the last hour.",
});

/** `status.lastInSync` of a SessionTier. */
export const lastInSyncField = z
  .strictObject({
    entries: count("Number of sessions at that time."),
    starts: z
      .array(startId.meta({ description: "One start of the sidecar in a relief pod." }))
      .max(15)
      .meta({ description: "The processes that had them." }),
  })
  .optional()
  .meta({
    description:
      "The last time that relief pods had all sessions. The operator needs it to notice a loss, also after its own restart.",
  });

export type JobLoss = z.output<typeof jobLoss>;

/** The loss of all sessions of a tier. */
export type SessionLoss = z.output<typeof sessionLoss>;

/** Whether a loss is recent enough to be shown. */
export function isLossShown({ time }: { readonly time: string }, nowEpochMs: number): boolean {
  return nowEpochMs - Date.parse(time) < lossShownMs;
}

function describeJobs({ jobs, deadJobs = 0 }: Pick<JobLoss, "jobs" | "deadJobs">): string {
  if (jobs === undefined) return "an unknown number of jobs";
  if (jobs + deadJobs === 0)
    return "its keys, outcomes, pauses and settings, and any jobs that were added after its last report, which had none";
  const unfinished = jobs > 0 ? [`${jobs.toLocaleString("en")} unfinished`] : [];
  const dead = deadJobs > 0 ? [`${deadJobs.toLocaleString("en")} dead`] : [];
  const noun = jobs + deadJobs === 1 ? "job" : "jobs";
  return `about ${[...unfinished, ...dead].join(" and ")} ${noun}, as last reported`;
}

/** The message about lost jobs, for an event and for `spillway status`. */
export function formatJobLoss(demand: string, loss: Omit<JobLoss, "start">): string {
  const { pod, cause, jobs, time } = loss;
  const what = describeJobs(loss);
  const lost = jobs === undefined ? "may have lost" : "lost";
  const messages = {
    PairEnded:
      `The Demand ${demand} ${lost} ${what}: its primary ${pod} ended at ${time}, and no backup was ` +
      "left. Add the jobs again. docs/jobs/queues.md#what-still-loses-a-queue lists the causes. " +
      "To outlive both pods, a queue needs store: Postgres.",
    OldReplica:
      `The Demand ${demand} may have lost some of ${what}: its primary ${pod} ended at ${time}, ` +
      "and no backup was left. The queue continues from an older replica, so the latest jobs are " +
      "missing, and finished or cancelled ones may run again.",
    Recreated:
      `The Demand ${demand} lost ${what}: it was deleted, and created again with another store or ` +
      `contract, so ${pod} dropped the old queue at ${time}. Add the jobs again. Next time, let ` +
      "the old queue run empty first.",
    Stranded:
      `The Demand ${demand} left jobs in PostgreSQL that nothing runs (${what}): it was created ` +
      `again with store: Memory at ${time}. Jobs that are added in SQL wait there too. To run ` +
      "them, let the new queue run empty, and create the Demand again with store: Postgres. To " +
      `delete them: \`spillway postgres drop ${demand} | psql\`.`,
  };
  return messages[cause];
}

/** The message about lost sessions, for an event and for `spillway status`. */
export function formatSessionLoss(tier: string, { sessions, time }: SessionLoss): string {
  return (
    `The SessionTier ${tier} lost its sessions, about ${sessions.toLocaleString("en")} as last ` +
    `reported: all relief pods were lost together, and came back without them at ${time}. Their ` +
    "users must sign in again. Spread the pods over three nodes, or give them disks."
  );
}
