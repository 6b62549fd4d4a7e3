/** Changes jobs and pauses. The CLI commands also use this to change a single job. */
import {
  type BulkOutcome,
  changeJobs,
  countJobs,
  InspectError,
  redriveJob,
  setPaused,
  setTenantPaused,
  type SidecarEndpoint,
} from "../inspect/index.ts";
import type { ChangeResult, Changes, MatchCounts, Reads } from "./api.ts";
import { failureOf } from "./failure.ts";
import { demandOfJobId, notAJobId } from "./job-ids.ts";
import { queueFilterOf, readJob } from "./job-views.ts";
import type { OnProgress } from "./long-changes.ts";
import { findQueues, requireEndpoints } from "./query-queues.ts";
import { foreseeRun } from "./schedule-runs.ts";
import type { ConsoleSource } from "./source.ts";

type ByIds = Changes["change-jobs"];

/** The bulk call of each action, and which jobs it changes. */
const bulkCalls = {
  cancel: {
    action: "cancel",
    rule: "Only a ready, delayed or running job can be cancelled, and no schedule of the manifest",
  },
  discard: { action: "discard", rule: "Only a dead job can be discarded" },
  redrive: { action: "redrive", rule: "Only a dead job can be tried again" },
  restart: { action: "redrive", rule: "Only a dead job can be restarted" },
  run: { action: "redrive", rule: "Among several jobs, only those that wait for a retry run now" },
} as const;

/** The jobs may be of several Demands. One that cannot be reached does not stop the others. */
export async function changeJobsById(
  source: ConsoleSource,
  { action, ids }: ByIds,
): Promise<ChangeResult> {
  const unique = new Set(ids);
  const isSingleRedrive = unique.size === 1 && (action === "redrive" || action === "run");
  const sum = { changed: 0, problems: new Array<string>() };
  let summary: string | undefined;
  for (const [demand, own] of Map.groupBy(unique, demandOfJobId)) {
    try {
      if (demand === undefined) throw notAJobId();
      const endpoints = await endpointsOf(source, demand);
      const { changed, problems, ...rest } = await (isSingleRedrive
        ? redriveOne(source, endpoints, { demand, id: own[0] ?? "" })
        : changeOfDemand(endpoints, demand, { action, ids: own }));
      ({ summary } = rest);
      sum.changed += changed;
      sum.problems.push(...problems);
    } catch (error) {
      if (!(error instanceof InspectError)) throw error;
      sum.problems.push(notChanged(own.length, failureOf(error).message));
    }
  }
  return { ...sum, summary };
}

async function redriveOne(
  source: ConsoleSource,
  endpoints: readonly SidecarEndpoint[],
  name: { readonly demand: string; readonly id: string },
): Promise<ChangeResult> {
  // These reads only explain. If they fail, the redrive says why.
  const { job } = (await readJob(source, name.id).catch(() => undefined)) ?? {};
  const run = job && (await foreseeRun(endpoints, job).catch(() => undefined));
  const problem = await redriveJob(endpoints, name);
  if (problem !== undefined) return { changed: 0, problems: [problem] };
  return { changed: 1, problems: [], ...run };
}

async function changeOfDemand(
  endpoints: readonly SidecarEndpoint[],
  demand: string,
  { action: kind, ids }: ByIds,
): Promise<ChangeResult> {
  const { action, rule } = bulkCalls[kind];
  const filter = { ids, state: kind === "run" ? "delayed" : undefined } as const;
  const request = { demand, action, filter, limit: ids.length, restart: kind === "restart" };
  const { changed, problems } = resultOf(await changeJobs(endpoints, request));
  if (problems.length > 0 || changed === ids.length) return { changed, problems };
  const reason = `${rule}. spillway explain shows the state of a job.`;
  return { changed, problems: [notChanged(ids.length - changed, reason)] };
}

function notChanged(count: number, reason: string): string {
  return `${count} of the jobs: not changed. ${reason}`;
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
  { demand, action, ...filter }: Reads["counts"]["query"],
): Promise<MatchCounts> {
  const request = { demand, action, filter: queueFilterOf(filter) };
  return { counts: await countJobs(await endpointsOf(source, demand), request) };
}

export async function changeMatching(
  source: ConsoleSource,
  { demand, action, limit, ...fields }: Changes["change-matching"],
  onProgress: OnProgress,
): Promise<ChangeResult> {
  // Only a count that the person has seen confirms an empty filter.
  const scope = { demand, filter: queueFilterOf(fields), limit, all: limit !== undefined };
  const request = { ...scope, action: bulkCalls[action].action, restart: action === "restart" };
  return resultOf(await changeJobs(await endpointsOf(source, demand), request, onProgress));
}

function resultOf({ changed, skipped, problem }: BulkOutcome): ChangeResult {
  return {
    changed,
    problems: [
      ...(skipped ? [`Skipped, because their unique keys have newer requests: ${skipped}.`] : []),
      ...(problem === undefined ? [] : [problem]),
    ],
  };
}

export async function setDemandPaused(
  source: ConsoleSource,
  request: Changes["set-paused"],
): Promise<ChangeResult> {
  const { hasChanged } = await setPaused(await endpointsOf(source, request.demand), request);
  return { changed: Number(hasChanged), problems: [] };
}

export async function changeTenantPause(
  source: ConsoleSource,
  request: Changes["pause-tenant"] & { readonly isPaused: boolean },
): Promise<ChangeResult> {
  const { hasChanged } = await setTenantPaused(await endpointsOf(source, request.demand), request);
  return { changed: Number(hasChanged), problems: [] };
}

async function endpointsOf(source: ConsoleSource, demand: string) {
  return requireEndpoints(await findQueues(source, demand)).endpoints;
}
