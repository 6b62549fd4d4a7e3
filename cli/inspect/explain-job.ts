/** `spillway explain`: asks the job's queue why the job is not moving. */
import { ExplainedSchema } from "../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { CodedError } from "../../runtime/pure/coded-error.ts";
import { manifestKeyPrefix } from "../../runtime/pure/job-key.ts";
import type { JobState, ListedAttempt, ListedJob } from "../../sidecar/reports/inspection.ts";
import { parseBatchId } from "../../sidecar/work/core/batch-id.ts";
import { jobStates } from "../../sidecar/work/core/job.ts";
import {
  describeWaits,
  type EndpointsOf,
  type ExplainedProgress,
  formatProgress,
  readProgress,
  redriveWarningOf,
  type UnsavedStep,
  unsavedStepOf,
} from "./explain-steps.ts";
import { seeStatus, InspectError } from "./inspect-error.ts";
import { sentence } from "./problem.ts";
import { fetchJob } from "./queue-reports.ts";
import { readJson } from "./read-json.ts";
import { type OpsResult, type SidecarEndpoint, withNames } from "./sidecar-endpoint.ts";
import { parseProblem, throwIfBadInput } from "./sidecar-problem.ts";
import { formatSchedule, oneLine } from "./status-text.ts";

/** The known facts about a job, with the names of pods in place of node ids. */
interface FoundJob {
  readonly state: JobState;
  readonly reasons: readonly { readonly code: string; readonly text: string }[];
  readonly job?: ListedJob;
  readonly checkpoint?: ExplainedProgress | undefined;
  readonly unsavedStep?: UnsavedStep | undefined;
  /** The saved sleeps and batches that it waits for, which a redrive does not end. */
  readonly waits?: string | undefined;
  readonly redriveWarning?: string | undefined;
  /** Only for a schedule: what a redrive and a cancel do to it, as sentences. */
  readonly scheduleNote?: string | undefined;
  /** Why `job` is absent, as a sentence. */
  readonly withheld?: string;
}

type Pods = readonly Pick<SidecarEndpoint, "name" | "nodeId">[];

export interface ExplainResult {
  readonly found?: FoundJob;
  /** The sidecar that has the job, if it can be asked. */
  readonly primary?: SidecarEndpoint | undefined;
  /** The code of the refusal, if the job was not found. */
  readonly code?: string;
  /** The output of `spillway explain --json`. */
  readonly body: unknown;
  /** The text output, ending in a newline. */
  readonly text: string;
  /** False if the job is no longer known, or not known yet. */
  readonly good: boolean;
}

const timeoutMs = 10_000;

/** How many characters of an invalid job id are quoted. */
const maxQuotedJobId = 64;

/** The maximum number of sidecars to try. Those without the Demand do not count. */
const maxQueried = 20;

/**
 * Every pod of the Demand can explain the job, but only the primary shows its details.
 * @param pods All pods that the explanation may name.
 * @param endpointsOf It is asked for the Demands of the job's batches.
 * @throws {InspectError} `NOTHING_ANSWERS`, `ARGUMENT_INVALID`, `INPUT_REFUSED`.
 */
export async function explainJob(
  endpoints: readonly SidecarEndpoint[],
  id: string,
  pods: Pods = endpoints,
  endpointsOf: EndpointsOf = async () => endpoints,
): Promise<ExplainResult> {
  if (!/^[A-Za-z0-9_-]{1,256}$/.test(id)) {
    const text = `"${id.slice(0, maxQuotedJobId)}" is not a job id`;
    throw new InspectError(
      "ARGUMENT_INVALID",
      text,
      "Write the job id that `spillway send` printed.",
    );
  }
  const reply = await queryEach(issuerFirst(endpoints, id), id);
  const redacted = explanationOf(reply.response);
  if (redacted === undefined) return toRefusal(reply, id, pods);
  const primary = endpoints.find(({ nodeId }) => nodeId === redacted.nodeId);
  const details = await fetchDetails(primary, id, pods);
  // Only a call with a token gets the ids of other jobs and the text of an error.
  const call = { method: "GET", path: pathOf(id), timeoutMs, needsToken: true } as const;
  const whole = details.job && (await primary?.request(call));
  const explained = explanationOf(whole) ?? redacted;
  const sizeBytes = details.job?.checkpointBytes;
  const checkpoint =
    primary && sizeBytes ? await readProgress(primary, { id, sizeBytes }, endpointsOf) : undefined;
  // The parent of a batch wakes often, so the two responses may disagree.
  const isSleeping =
    details.job?.isSleeping === true || explained.reasons.some(({ code }) => code === "SLEEPING");
  const waits = isSleeping ? describeWaits(checkpoint, Date.now()) : undefined;
  // The queue knows only when it looks at the job again, which may be earlier.
  const nextMs = details.job?.schedule?.nextEpochMs;
  const better: Record<string, string | undefined> = {
    SLEEPING: waits,
    DELAYED: nextMs ? `it waits until ${new Date(nextMs).toISOString()}` : undefined,
  };
  const reasons = explained.reasons.map((it) => ({
    ...it,
    message: better[it.code] ?? it.message,
  }));
  const found: FoundJob = {
    state: explained.state,
    reasons: reasons.map(({ code, message }) => ({ code, text: withNames(message, pods) })),
    ...details,
    checkpoint,
    unsavedStep: details.job && unsavedStepOf(details.job, checkpoint),
    waits,
    redriveWarning: details.job && redriveWarningOf(details.job, checkpoint),
    scheduleNote: details.job && scheduleNoteOf(details.job),
  };
  const { job, withheld } = found;
  const body = {
    ...explained,
    reasons,
    attempts: job?.attempts,
    schedule: job?.schedule,
    ...inputOf(job),
    checkpoint,
    withheld,
  };
  return { found, primary, body, text: formatFound(id, found), good: true };
}

function explanationOf(response: OpsResult | undefined) {
  const explained = readJson(ExplainedSchema, response?.ok === true && response.body);
  const state = jobStates.find((it) => it === explained?.state);
  return explained && state && { ...explained, state };
}

/** The explanation needs only a port forward, so a missing right is not an error here. */
async function fetchDetails(
  primary: SidecarEndpoint | undefined,
  id: string,
  pods: Pods,
): Promise<Pick<FoundJob, "job" | "withheld">> {
  const fetched = await (primary && fetchJob(primary, id))?.catch((error: unknown) => {
    if (!(error instanceof CodedError)) throw error;
    return { ok: false, reason: error.message } as const;
  });
  if (fetched?.ok !== true) {
    const reason = fetched?.reason ?? "the primary cannot be asked";
    return { withheld: sentence(`Its attempts cannot be shown: ${reason}`) };
  }
  const named = <T extends { worker?: string | undefined; message?: string | undefined }>(
    it: T,
  ) => ({
    ...it,
    ...(it.worker !== undefined && { worker: withNames(it.worker, pods) }),
    ...(it.message !== undefined && { message: withNames(it.message, pods) }),
  });
  return { job: { ...named(fetched.value), attempts: fetched.value.attempts.map(named) } };
}

function scheduleNoteOf({ schedule, state }: ListedJob): string | undefined {
  if (schedule === undefined) return undefined;
  if (state === "dead") {
    return "This schedule adds no runs. Add it again with a valid request, expression and zone.";
  }
  const ending = schedule.uniqueKey.startsWith(manifestKeyPrefix)
    ? "To end it, remove it from spec.schedules of the Demand."
    : "A cancel by its id ends only the schedule. One by its unique key also ends its runs.";
  return `This schedule adds a run at each of its times, and a redrive adds one now. ${ending}`;
}

function inputOf(job: ListedJob | undefined): Record<string, string | undefined> {
  const { idempotencyKey, orderingKey, tenant, uniqueKey, preview: request } = job ?? {};
  const { kind, batch } = job ?? {};
  const parent = batch && parseBatchId(batch)?.parentId;
  return { kind, batch, parent, idempotencyKey, orderingKey, tenant, uniqueKey, request };
}

function formatFound(id: string, found: FoundJob): string {
  const { state, reasons, job, checkpoint, redriveWarning, scheduleNote, withheld } = found;
  const attempts = job?.attempts.flatMap(formatAttempt) ?? [];
  const lines = [
    `${id} is ${state}`,
    ...reasons.map(({ text }) => `  ${text}`),
    ...(job?.schedule === undefined ? [] : [`schedule  ${formatSchedule(job.schedule)}`]),
    ...(scheduleNote === undefined ? [] : [`  ${scheduleNote}`]),
    ...(checkpoint === undefined ? [] : formatProgress(checkpoint)),
    ...(redriveWarning === undefined ? [] : [redriveWarning]),
    ...(attempts.length === 0 ? [] : ["attempts", ...attempts]),
    ...Object.entries(inputOf(job)).flatMap(([name, text]) => (text ? `${name}  ${text}` : [])),
    ...(withheld === undefined ? [] : [withheld]),
  ];
  return `${lines.map(oneLine).join("\n")}\n`;
}

function formatAttempt({
  worker,
  startAtMs,
  durationMs,
  end,
  step,
  ...error
}: ListedAttempt): string[] {
  const time = `${end === "running" ? "for" : "after"} ${Math.round(durationMs)} ms`;
  const isLost = end === "failed" && [undefined, "APPLICATION_GONE"].includes(error.code);
  const where = step ? `, ${isLost ? "last seen in" : "in"} the step ${JSON.stringify(step)}` : "";
  const outcome = [`${end} ${time}${where}`, error.code, error.message].filter(Boolean).join(": ");
  const stack = error.stack?.trimEnd().replaceAll("\t", "    ").split(/\r?\n/) ?? [];
  const head = `  ${new Date(startAtMs).toISOString()}  ${worker}  ${outcome}`;
  return [head, ...stack.map((line) => `    ${line}`)];
}

interface Reply {
  readonly endpoint: SidecarEndpoint;
  readonly response: Extract<OpsResult, { readonly ok: true }>;
}

/** A job id contains the id of the node that issued it, which is likely to have its Demand. */
function issuerFirst(
  endpoints: readonly SidecarEndpoint[],
  id: string,
): readonly SidecarEndpoint[] {
  const content = Buffer.from(id, "base64url");
  const issuers = endpoints.filter(({ nodeId }) => nodeId !== "" && content.includes(nodeId));
  return [...issuers, ...endpoints.filter((endpoint) => !issuers.includes(endpoint))];
}

/** These refusals say nothing about the job, so the next pod is asked. The best comes first. */
const inconclusive = ["QUEUE_AWAY", "UNKNOWN_DEMAND", "NOT_CONFIGURED"];

function codeOf({ response }: Reply): string {
  return parseProblem(response.body)?.code ?? "";
}

/** Returns the response of the queue, or else the refusal that says most. */
async function queryEach(endpoints: readonly SidecarEndpoint[], id: string): Promise<Reply> {
  let unreachable: InspectError | undefined;
  const refusals: Reply[] = [];
  let queriedCount = 0;
  for (const endpoint of endpoints) {
    if (queriedCount >= maxQueried) break;
    const response = await endpoint.request({ method: "GET", path: pathOf(id), timeoutMs });
    const code = response.ok ? codeOf({ endpoint, response }) : undefined;
    if (!response.ok) unreachable ??= noResponseError(endpoint, response);
    else if (inconclusive.includes(code ?? "")) refusals.push({ endpoint, response });
    else return { endpoint, response };
    // A namespace may have many workers before the first pod of the Demand.
    if (code !== "UNKNOWN_DEMAND") queriedCount += 1;
  }
  const rank = (reply: Reply): number => inconclusive.indexOf(codeOf(reply));
  const [best] = refusals.sort((one, other) => rank(one) - rank(other));
  // The sidecar that did not respond may be the only one that has the Demand.
  if (best !== undefined && !(unreachable && codeOf(best) === "UNKNOWN_DEMAND")) return best;
  const remedy = "Start programs with sidecars first.";
  throw unreachable ?? new InspectError("NOTHING_ANSWERS", "there is no sidecar to ask", remedy);
}

function noResponseError(
  endpoint: SidecarEndpoint,
  { reason, remedy = seeStatus }: { readonly reason: string; readonly remedy?: string },
): InspectError {
  const text = `the sidecar of ${endpoint.name} does not answer: ${reason}`;
  return new InspectError("NOTHING_ANSWERS", text, remedy);
}

function pathOf(id: string): string {
  return `/v1/jobs/${id}/explain`;
}

function toRefusal({ endpoint, response }: Reply, id: string, pods: Pods): ExplainResult {
  const { body } = response;
  const problem = parseProblem(body);
  if (problem === undefined)
    throw noResponseError(endpoint, { reason: `it answered ${String(response.status)}` });
  throwIfBadInput(body, `"${id.slice(0, maxQuotedJobId)}"`);
  const { code, detail } = problem;
  const text = code === "NOT_CONFIGURED" ? `not configured yet: ${detail}` : `${code}: ${detail}`;
  return { code, body, text: `${withNames(text, pods)}\n`, good: false };
}
