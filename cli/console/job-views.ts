/** Builds the Jobs and Job pages. `spillway jobs` uses the same list. */
import {
  type ExplainedProgress,
  explainJob,
  fetchJobs,
  fetchPayloads,
  InspectError,
  lookAtBatch,
  parseCheckpoint,
  type SidecarEndpoint,
  withNames,
} from "../inspect/index.ts";
import type {
  BatchView,
  CheckpointView,
  Coverage,
  JobDetail,
  JobFilter,
  JobList,
  ListedJob,
  JobState,
  ShownPayloads,
} from "./api.ts";
import { noKind, podNamer, queuesByDemand } from "./demand-rows.ts";
import { demandOfJobId, notAJobId } from "./job-ids.ts";
import { type ListPosition, mergeJobs } from "./merge-jobs.ts";
import { payloadText } from "./payload-text.ts";
import { askPrimaries, findQueues, type Queues, requireEndpoints } from "./query-queues.ts";
import type { ConsoleSource, SourceStatus } from "./source.ts";

export interface JobPage extends Coverage, Pick<JobList, "isPartial"> {
  readonly jobs: readonly ListedJob[];
  readonly next?: ListPosition | undefined;
}

/** The most that a sidecar returns in one call. */
export const maxPageJobs = 1_000;

/** A queue selects the jobs without a kind or a tenant by the empty string. */
export function queueFilterOf<T extends Pick<JobFilter, "kind" | "tenant" | "noTenant">>({
  noTenant,
  ...filter
}: T): Omit<T, "noTenant"> {
  if (noTenant && filter.tenant) {
    const text = "the filter has a tenant, and asks for jobs without one";
    throw new InspectError("ARGUMENT_INVALID", text, "Leave one of the two out.");
  }
  return {
    ...filter,
    ...(filter.kind === noKind && { kind: "" }),
    ...(noTenant && { tenant: "" }),
  };
}

/** One page of the jobs of one Demand, or of all. A tenant's may lie behind a flood of others. */
export async function readJobs(
  queues: Queues,
  filter: JobFilter,
  from: ListPosition,
  limit: number,
): Promise<JobPage> {
  let page = await searchOnce(queues, filter, from, limit);
  const isOfTenant = queueFilterOf(filter).tenant !== undefined;
  while (isOfTenant && page.next !== undefined && page.jobs.length < limit && !page.isPartial) {
    const older = await searchOnce(queues, filter, page.next, limit - page.jobs.length);
    page = { ...older, jobs: [...page.jobs, ...older.jobs] };
  }
  return page;
}

/** Each primary looks at a limited number of jobs. */
async function searchOnce(
  queues: Queues,
  filter: JobFilter,
  from: ListPosition,
  limit: number,
): Promise<JobPage> {
  const { sidecars } = queues.status;
  const worker = sidecars.find(({ name }) => name === filter.worker)?.nodeId ?? filter.worker;
  const fetchPage = async (endpoint: SidecarEndpoint) => {
    const query = { ...queueFilterOf(filter), worker };
    // From the top, a primary first returns what was already listed.
    const fromTop = () =>
      fetchJobs(endpoint, { ...query, limit: Math.min(maxPageJobs, limit + from.listed.size) });
    const cursor = from.cursors.get(endpoint.nodeId);
    let result = await (cursor ? fetchJobs(endpoint, { ...query, cursor, limit }) : fromTop());
    // A sidecar that has restarted or taken over refuses the cursor.
    if (cursor && !result.ok && result.code === "INVALID_ARGUMENT") result = await fromTop();
    if (result.ok || result.code !== "INVALID_ARGUMENT") return result;
    throw new InspectError("INPUT_REFUSED", "the filter is refused", result.reason);
  };
  const { responses, ...coverage } = await askPrimaries(queues, fetchPage, (it) => it.demands);
  const pages = responses.map(({ endpoint: { nodeId }, ...page }) => ({ ...page, nodeId }));
  const { jobs, next } = mergeJobs(pages, from, limit);
  const nameOf = podNamer(sidecars);
  const rows = jobs.map((job) => ({
    ...job,
    worker: job.worker && nameOf(job.worker),
    message: job.message && withNames(job.message, sidecars),
  }));
  return { ...coverage, jobs: rows, next };
}

/** The numbers on the tabs, and the entries of the menus. No pod is asked for them. */
export function listControls(
  { demands, sidecars }: SourceStatus,
  { demand, state: _state, ...others }: JobFilter,
): Pick<JobList, "counts" | "areCountsPartial" | "choices"> {
  const workers = sidecars.filter(({ report }) => report.ok && report.capabilities.length > 0);
  const queues = queuesByDemand(sidecars);
  const chosen = demands.filter(({ name }) => name === (demand ?? name));
  const known = chosen
    .filter(({ numbers }) => numbers === "live")
    .flatMap(({ name }) => queues.get(name) ?? []);
  const kinds = new Set(known.flatMap(({ kinds = [] }) => kinds.map(({ name }) => name)));
  const choices = {
    demand: demands.map((it) => it.name),
    kind: kinds.size === 0 ? [] : [...[...kinds].sort(), noKind],
    worker: workers.map((it) => it.name),
  };
  if (Object.values(others).some((it) => it !== undefined)) return { choices };
  const count = (state: JobState): number | null =>
    known.length === 0 ? null : known.reduce((sum, { counts }) => sum + counts[state], 0);
  const open = { ready: count("ready"), delayed: count("delayed"), running: count("running") };
  const ended = { done: count("done"), cancelled: count("cancelled"), expired: count("expired") };
  const counts = { ...open, ...ended, dead: count("dead") };
  return { choices, counts, areCountsPartial: known.length < chosen.length };
}

/** The batch of a list, if its filter names one. */
export async function readBatchView(
  { endpoints }: Queues,
  { demand, batch: id }: JobFilter,
): Promise<BatchView | undefined> {
  if (demand === undefined || id === undefined) return undefined;
  return { demand, id, ...(await lookAtBatch(async () => endpoints, { demand, id })) };
}

function queuesOfJobId(source: ConsoleSource, id: string): Promise<Queues> {
  const demand = demandOfJobId(id);
  if (demand === undefined) throw notAJobId();
  return findQueues(source, demand);
}

async function explain(source: ConsoleSource, queues: Queues, id: string) {
  const { endpoints, status } = requireEndpoints(queues);
  const endpointsOf = async (demand: string) => (await findQueues(source, demand)).endpoints;
  const explained = await explainJob(endpoints, id, status.sidecars, endpointsOf);
  const { found, primary, code, text } = explained;
  if (found !== undefined) return { found, primary };
  const mayReturn = code === "QUEUE_AWAY" || code === "NOT_CONFIGURED";
  const failure = mayReturn ? "NOTHING_ANSWERS" : "UNKNOWN_JOB";
  throw new InspectError(failure, "the job cannot be shown", text.trim());
}

export async function readJob(source: ConsoleSource, id: string): Promise<JobDetail> {
  const queues = await queuesOfJobId(source, id);
  const { job, checkpoint, ...found } = (await explain(source, queues, id)).found;
  const coverage = { readAtMs: Date.now(), silent: queues.status.silent };
  // The job's page polls this, and reads the whole request once, with `readPayloads`.
  const shown = job && { ...job, preview: undefined };
  return {
    ...coverage,
    id,
    ...found,
    job: shown,
    checkpoint: checkpoint && viewOf(checkpoint),
  };
}

/** It leaves out the results and the cursor, which are shown like the request. */
function viewOf({ sizeBytes, steps, cursor, problem }: ExplainedProgress): CheckpointView {
  const shown = steps?.map((step) =>
    step.type === "step" ? { ...step, result: undefined } : step,
  );
  return { sizeBytes, steps: shown, hasCursor: cursor !== undefined, problem };
}

export async function readPayloads(source: ConsoleSource, id: string): Promise<ShownPayloads> {
  const queues = await queuesOfJobId(source, id);
  const { primary } = await explain(source, queues, id);
  const fetched = primary && (await fetchPayloads(primary, id));
  if (fetched?.ok !== true) {
    const text = `the primary does not answer: ${fetched?.reason ?? "it is not running"}`;
    throw new InspectError("NOTHING_ANSWERS", text, "Try again.");
  }
  const { request, result, checkpoint = "" } = fetched.value;
  const { steps, cursor } = parseCheckpoint(Buffer.from(checkpoint, "base64"));
  const indented = (text: string) => payloadText({ encoding: "json", text, isTruncated: false });
  return {
    request: request && payloadText(request),
    result: result && payloadText(result),
    cursor: cursor && indented(cursor),
    steps: steps?.flatMap((it) =>
      it.type === "step" && it.result ? { name: it.name, result: indented(it.result) } : [],
    ),
  };
}
