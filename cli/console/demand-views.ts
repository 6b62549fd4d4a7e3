/**
 * Builds the Overview, Demand and Workers pages. Only error messages and batch ids need a sidecar's
 * token.
 */
import { CodedError } from "../../runtime/pure/coded-error.ts";
import {
  fetchActivity,
  fetchDemands,
  type Fetched,
  fetchErrorMessages,
  type Problem,
  withNames,
  withQueue,
} from "../inspect/index.ts";
import type { Coverage, DemandDetail, Overview, StalledBatchRow, WorkerList } from "./api.ts";
import {
  demandRow,
  kindRows,
  pauseRows,
  type PodQueue,
  queueRows,
  queuesByDemand,
  workerRows,
} from "./demand-rows.ts";
import { mergeFailures, mergeHistory } from "./merge-activity.ts";
import { findQueues, type Queues, queryQueues, unknownDemand } from "./query-queues.ts";
import type { ConsoleSource, SourceStatus } from "./source.ts";

export async function readOverview(source: ConsoleSource): Promise<Overview> {
  const status = await source.status();
  const queues = queuesByDemand(status.sidecars);
  return {
    readAtMs: status.readAtMs,
    silent: status.silent,
    problems: namedProblems(status),
    demands: status.demands.map((demand) => demandRow(demand, queues.get(demand.name) ?? [])),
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
  const { activity, ...coverage } = await readActivity(found, { demand: name, steps: true });
  const messages = await readMessages(found, name, activity);
  const queues = queuesByDemand(status.sidecars).get(name) ?? [];
  const { replication } = demand;
  const concerns = ({ code, text }: Problem): boolean =>
    code === "NOT_LIVE" ||
    [...text.matchAll(/Demand ([-\w.]*\w)/g)].some(([, named]) => named === name);
  return {
    ...coverage,
    demand: demandRow(demand, queues),
    request: demand.request,
    response: demand.response,
    problems: namedProblems(status).filter(concerns),
    history: mergeHistory(activity, coverage.silent.length),
    failures: mergeFailures(activity, "failures", messages),
    retries: mergeFailures(activity, "retries", messages),
    limited: demand.limited,
    schedules: demand.schedules ?? [],
    replication: replication && {
      ...replication,
      forwarders: demand.pods.filter(
        (it) => it !== replication.primary && it !== replication.backup,
      ).length,
    },
    queues: queueRows(demand, queues),
    workers: workerRows(status.sidecars, activity).filter((row) => row.demand === name),
    kinds: kindRows(queues),
    stalledBatches: await readStalled(found, queues),
    pauses: pauseRows(demand, queues),
    resumeHint: resumeHint(source.target, name),
  };
}

export async function readWorkers(source: ConsoleSource): Promise<WorkerList> {
  const found = await findQueues(source);
  const { activity, ...coverage } = await readActivity(found, {});
  return { ...coverage, workers: workerRows(found.status.sidecars, activity) };
}

/** Without the right to forward ports, the page still shows what the resources say. */
async function readActivity(found: Queues, query: Parameters<typeof fetchActivity>[1]) {
  const { responses, silent } = await queryQueues(found, (endpoint) =>
    fetchActivity(endpoint, query).catch(unlessForbidden),
  );
  const byPod = new Map([...silent, ...found.status.silent].map((it) => [it.pod, it]));
  const coverage: Coverage = { readAtMs: found.status.readAtMs, silent: [...byPod.values()] };
  return { ...coverage, activity: responses };
}

/** Asks only the pods that have such groups. Without a token, the page shows their codes. */
async function readMessages(
  found: Queues,
  demand: string,
  activity: Awaited<ReturnType<typeof readActivity>>["activity"],
): Promise<Map<string, string>> {
  const grouping = activity.filter(({ queues }) =>
    queues.some(({ failures, retries }) => [...failures, ...retries].some((it) => it.byMessage)),
  );
  const endpoints = found.endpoints.filter((it) =>
    grouping.some((pod) => pod.nodeId === it.nodeId),
  );
  const { responses } = await queryQueues({ ...found, endpoints }, (endpoint) =>
    fetchErrorMessages(endpoint, demand).catch(unlessForbidden),
  );
  return new Map(responses.flatMap(({ messages }) => Object.entries(messages)));
}

/** A report that was read without a token has empty ids, so its pod is asked again. */
async function readStalled(found: Queues, queues: readonly PodQueue[]): Promise<StalledBatchRow[]> {
  const lists = withQueue(queues).map(async ({ pod, name, stalledBatches = [] }) => {
    const endpoint = found.endpoints.find((it) => it.name === pod);
    if (endpoint === undefined || stalledBatches.every(({ id }) => id !== ""))
      return stalledBatches;
    const whole = await fetchDemands({
      request: (call) => endpoint.request({ ...call, needsToken: true }),
    }).catch(unlessForbidden);
    const report = "entries" in whole ? whole.entries.find((it) => it.name === name) : undefined;
    return report?.stalledBatches ?? stalledBatches;
  });
  return (await Promise.all(lists)).flat().map((it) => ({ ...it, id: it.id || undefined }));
}

function unlessForbidden(error: unknown): Fetched<never> {
  if (!(error instanceof CodedError) || error.code !== "FORBIDDEN") throw error;
  return { ok: false, reason: error.message };
}

function resumeHint(target: ConsoleSource["target"], name: string): DemandDetail["resumeHint"] {
  const change = "set spec.paused to false in its manifest";
  if (target.kind !== "cluster") return { text: `To resume it, ${change}.` };
  const context = target.context === undefined ? "" : ` --context ${shellWord(target.context)}`;
  const patch = JSON.stringify({ spec: { paused: false } });
  return {
    text: `To resume it, run this command. If Argo CD or Flux manages it, ${change} instead.`,
    command: `kubectl${context} -n ${target.name} patch demand ${name} --type merge -p '${patch}'`,
  };
}

function shellWord(text: string): string {
  return /^[-\w.:/@]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
