/** Changes jobs, pauses and holds. The CLI commands also use this to change a single job. */
import {
  bulkJobs,
  changeJobs,
  InspectError,
  liftHolds,
  sentence,
  setPaused,
} from "../inspect/index.ts";
import type { BulkFilter, ChangeResult, Changes, MatchCounts } from "./api.ts";
import { failureOf } from "./failure.ts";
import { demandOfJobId, queueFilterOf, readJob } from "./job-views.ts";
import type { OnProgress } from "./long-changes.ts";
import { findQueues, queryQueues } from "./query-queues.ts";
import type { ConsoleSource } from "./source.ts";

/** Every pod of the jobs' Demands gets all ids, because an id does not name the primary. */
export async function changeJobsById(
  source: ConsoleSource,
  { action, ids }: Changes["change-jobs"],
): Promise<ChangeResult> {
  const { status, ...all } = await findQueues(source);
  const demands = new Set(ids.map(demandOfJobId));
  const pods = new Set(status.demands.flatMap((it) => (demands.has(it.name) ? it.pods : [])));
  const asked = {
    endpoints: all.endpoints.filter(({ name }) => pods.has(name)),
    silent: all.silent.filter(({ pod }) => pods.has(pod)),
  };
  const unique = [...new Set(ids)];
  const { responses, silent } = await queryQueues(asked, (it) => changeJobs(it, action, unique));
  const changed = new Set(responses.flatMap((it) => it.changed));
  const refusals = new Map(
    responses.flatMap(({ refused }) => refused.map((it) => [it.id, it.detail] as const)),
  );
  const unanswered = silent.map(({ pod, reason }) => `${pod} (${reason})`).join(", ");
  const reasonOf = (id: string): string => {
    const detail = refusals.get(id);
    if (detail !== undefined) return `not changed. ${detail}`;
    if (silent.length === 0) return "not changed, because no queue has them any more.";
    return `may or may not have been changed. There is no response from ${unanswered}.`;
  };
  const others = unique.filter((id) => !changed.has(id));
  const problems = [...Map.groupBy(others, reasonOf)].map(
    ([reason, { length }]) => `${length} of the jobs: ${reason}`,
  );
  return { changed: changed.size, problems };
}

/** The checkpoint that names the batches ends with the job, so it is read first. */
export async function cancelParent(
  source: ConsoleSource,
  id: string,
  onProgress: OnProgress,
): Promise<ChangeResult> {
  const { checkpoint, withheld } = await readJob(source, id);
  const unread = withheld ?? checkpoint?.problem;
  if (unread !== undefined) return { changed: 0, problems: [`Nothing was cancelled. ${unread}`] };
  // A parent whose batch was cancelled before it would go on to its next step.
  const parent = await changeJobsById(source, { action: "cancel", ids: [id] });
  if (parent.changed === 0) {
    return { changed: 0, problems: [...parent.problems, "Its batches were not cancelled."] };
  }
  let { changed } = parent;
  const problems: string[] = [];
  for (const step of checkpoint?.steps ?? []) {
    if (step.type !== "batch" || !step.isAwaited) continue;
    const { demand, id: batch } = step;
    const before = changed;
    const count = (jobs: number): void => onProgress((changed = before + jobs));
    count(0);
    const left = await changeMatching(source, { action: "cancel", demand, batch }, count).then(
      (result) => result.problems,
      (error: unknown) => [failureOf(error).message],
    );
    problems.push(...left.map((it) => `The batch ${batch} of ${demand} may go on. ${it}`));
  }
  return { changed, problems };
}

export async function countMatching(
  source: ConsoleSource,
  { demand, ...filter }: BulkFilter,
): Promise<MatchCounts> {
  const { endpoints, unreached } = await queuesToChange(source, demand);
  const request = { demand, action: "count", filter: queueFilterOf(filter) } as const;
  const { counts, problems } = await bulkJobs(endpoints, request);
  return { counts, problems: unreached("Jobs were not counted at", problems) };
}

export async function changeMatching(
  source: ConsoleSource,
  { demand, action, limit, ...fields }: Changes["change-matching"],
  onProgress: OnProgress,
): Promise<ChangeResult> {
  const { endpoints, unreached } = await queuesToChange(source, demand);
  const restart = action === "restart";
  // Only a count that the person has seen confirms an empty filter.
  const scope = { demand, filter: queueFilterOf(fields), limit, all: limit !== undefined };
  const request = { ...scope, action: restart ? "redrive" : action, restart } as const;
  const { jobs, isFull, skipped, problems } = await bulkJobs(endpoints, request, onProgress);
  return {
    changed: jobs,
    problems: [
      ...(isFull ? ["Others are still dead, because the queue is full."] : []),
      ...(skipped ? [`Skipped, because their unique keys have newer requests: ${skipped}.`] : []),
      ...unreached("Jobs may be left, or changed but not counted, at", problems),
    ],
  };
}

export async function setDemandPaused(
  source: ConsoleSource,
  request: Changes["set-paused"],
): Promise<ChangeResult> {
  const { endpoints, unreached } = await queuesToChange(source, request.demand);
  const { hasChanged, problems } = await setPaused(endpoints, request);
  const lead = request.isPaused ? "It may still run at" : "It may still be paused at";
  return { changed: Number(hasChanged), problems: unreached(lead, problems) };
}

export async function liftDemandHolds(
  source: ConsoleSource,
  request: Changes["lift-holds"],
): Promise<ChangeResult> {
  const { endpoints, unreached } = await queuesToChange(source, request.demand);
  const { lifted, problems } = await liftHolds(endpoints, request);
  return { changed: lifted, problems: unreached("Holds may be left at", problems) };
}

/** `unreached` makes a sentence of each silent pod and each problem, which begins with a pod. */
async function queuesToChange(source: ConsoleSource, demand: string) {
  const { endpoints, silent, status } = await findQueues(source, demand);
  const texts = silent.map(({ pod, reason }) => `${pod}: ${reason}`);
  if (endpoints.length === 0 && texts.length > 0) {
    throw new InspectError("NOTHING_ANSWERS", `no queue responds; ${texts[0]}`, "Try again later.");
  }
  // Any pod of a replicated queue responds for all of it.
  const isShared = status.demands.some((it) => it.name === demand && it.replication !== undefined);
  const unreached = (lead: string, problems: readonly string[]): string[] =>
    [...(isShared ? [] : texts), ...problems].map((text) => `${lead} ${sentence(text)}`);
  return { endpoints, unreached };
}
