/**
 * Builds the Overview, Demand and Workers pages. Only error messages and batch ids need a sidecar's
 * token.
 */
import type { QueueActivity } from "../../sidecar/reports/inspection.ts";
import { CodedError } from "../../runtime/pure/coded-error.ts";
import type { DemandReport } from "../../sidecar/reports/demand-report.ts";
import { aimed } from "../cluster/index.ts";
import {
  type ActivityQuery,
  fetchActivity,
  fetchDemands,
  type Fetched,
  type Problem,
  type SidecarEndpoint,
  withNames,
} from "../inspect/index.ts";
import { failureRows, historyPoint } from "./activity-rows.ts";
import type { DemandDetail, Overview, StalledBatchRow, WorkerList } from "./api.ts";
import { demandRow, kindRows, pauseRows, queuesByDemand, workerRows } from "./demand-rows.ts";
import {
  askPrimaries,
  findQueues,
  type Queues,
  uniqueByPod,
  unknownDemand,
} from "./query-queues.ts";
import type { ConsoleSource, SourceStatus } from "./source.ts";

export async function readOverview(source: ConsoleSource): Promise<Overview> {
  const status = await source.status();
  const queues = queuesByDemand(status.sidecars);
  return {
    readAtMs: status.readAtMs,
    silent: status.silent,
    problems: namedProblems(status),
    interimPods: status.interimPods,
    demands: status.demands.map((demand) => demandRow(demand, queues.get(demand.name))),
  };
}

function namedProblems({ problems, sidecars }: SourceStatus): Problem[] {
  return problems.map(({ code, text }) => ({ code, text: withNames(text, sidecars) }));
}

export async function readDemand(source: ConsoleSource, name: string): Promise<DemandDetail> {
  const found = await findQueues(source, name);
  const { status } = found;
  const demand = status.demands.find((it) => it.name === name);
  if (demand === undefined) throw unknownDemand(name);
  const { responses, ...coverage } = await readActivity(found, { demand: name, steps: true });
  const primary = responses.find(({ queues }) => queues.length > 0);
  const { endpoint, bucketsMs = [], queues: [activity] = [] } = primary ?? {};
  const errors = endpoint && activity && (await withMessages(endpoint, activity));
  const queue = queuesByDemand(status.sidecars).get(name);
  const { replication } = demand;
  const concerns = ({ code, text }: Problem): boolean =>
    code === "NOT_LIVE" ||
    [...text.matchAll(/Demand ([-\w.]*\w)/g)].some(([, named]) => named === name);
  return {
    ...coverage,
    demand: demandRow(demand, queue),
    request: demand.request,
    response: demand.response,
    problems: namedProblems(status).filter(concerns),
    history: activity?.steps.map((step) => historyPoint(step, bucketsMs)) ?? null,
    failures: errors ? failureRows(errors.failures) : null,
    retries: failureRows(errors?.retries ?? []),
    limited: demand.limited,
    hasBusyTenants: (demand.busiestTenants ?? []).length > 0,
    schedules: demand.schedules ?? [],
    replication: replication && {
      ...replication,
      forwarders: demand.pods.filter(
        (it) => it !== replication.primary && it !== replication.backup,
      ).length,
    },
    workers: workerRows(status.sidecars, primary?.queues ?? []).filter((it) => it.demand === name),
    kinds: queue ? kindRows(queue) : [],
    stalledBatches: queue ? await readStalled(endpoint, queue) : [],
    pauses: pauseRows(demand, queue),
    resumeHint: resumeHint(source, name),
  };
}

export async function readWorkers(source: ConsoleSource): Promise<WorkerList> {
  const found = await findQueues(source);
  const { responses, ...coverage } = await readActivity(found, {});
  const activity = responses.flatMap(({ queues }) => queues);
  return { ...coverage, workers: workerRows(found.status.sidecars, activity) };
}

/** Without the right to forward ports, the page still shows what the resources say. */
async function readActivity(found: Queues, query: ActivityQuery) {
  const { responses, silent } = await askPrimaries(
    found,
    (endpoint) => fetchActivity(endpoint, query).catch(unlessForbidden),
    ({ queues }) => queues.map(({ demand }) => demand),
  );
  const { status } = found;
  return {
    responses,
    readAtMs: status.readAtMs,
    silent: uniqueByPod([...silent, ...status.silent]),
  };
}

/** It needs a token only if errors are grouped by message. Without one, the page shows codes. */
async function withMessages(primary: SidecarEndpoint, activity: QueueActivity) {
  const { demand, failures, retries } = activity;
  if (![...failures, ...retries].some(({ byMessage }) => byMessage.length > 0)) return activity;
  const whole = await fetchActivity(primary, { demand, messages: true }).catch(unlessForbidden);
  return (whole.ok ? whole.value.queues[0] : undefined) ?? activity;
}

/** A report that was read without a token has empty ids, so the primary is asked again. */
async function readStalled(
  primary: SidecarEndpoint | undefined,
  { name, stalledBatches = [] }: DemandReport,
): Promise<StalledBatchRow[]> {
  let batches = stalledBatches;
  if (primary !== undefined && batches.some(({ id }) => id === "")) {
    const whole = await fetchDemands({
      request: (call) => primary.request({ ...call, needsToken: true }),
    }).catch(unlessForbidden);
    const report = "entries" in whole ? whole.entries.find((it) => it.name === name) : undefined;
    batches = report?.stalledBatches ?? batches;
  }
  return batches.map((it) => ({ ...it, id: it.id || undefined }));
}

function unlessForbidden(error: unknown): Fetched<never> {
  if (!(error instanceof CodedError) || error.code !== "FORBIDDEN") throw error;
  return { ok: false, reason: error.message };
}

function resumeHint(
  { target, kubeconfig = {} }: ConsoleSource,
  name: string,
): DemandDetail["resumeHint"] {
  const change = "set spec.paused to false in its manifest";
  if (target.kind !== "cluster") return { text: `To resume it, ${change}.` };
  const patch = JSON.stringify({ spec: { paused: false } });
  const words = `-n ${target.name} patch demand ${name} --type merge -p '${patch}'`;
  return {
    text: `To resume it, run this command. If Argo CD or Flux manages it, ${change} instead.`,
    command: `${aimed("kubectl", kubeconfig)} ${words}`,
  };
}
