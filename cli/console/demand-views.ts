/** The pages Overview, Demand and Workers. Only the messages of errors need a token. */
import { CodedError } from "../../runtime/pure/coded-error.ts";
import {
  fetchActivity,
  type Fetched,
  fetchErrorMessages,
  type Problem,
  withNames,
} from "../inspect/index.ts";
import type { Coverage, DemandDetail, Overview, WorkerList } from "./api.ts";
import { demandRow, queueRows, queuesByDemand, workerRows } from "./demand-rows.ts";
import { mergeFailures, mergeHistory } from "./merge-activity.ts";
import { findQueues, type Queues, queryQueues, unknownDemand } from "./query-queues.ts";
import type { ConsoleSource, SourceDemand, SourceStatus } from "./source.ts";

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
    pauseHint: pauseHint(source.target, demand),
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

function unlessForbidden(error: unknown): Fetched<never> {
  if (!(error instanceof CodedError) || error.code !== "FORBIDDEN") throw error;
  return { ok: false, reason: error.message };
}

function pauseHint(
  target: ConsoleSource["target"],
  { name, isPaused }: SourceDemand,
): DemandDetail["pauseHint"] {
  const goal = isPaused ? "To resume it" : "To pause it";
  const change = `set spec.paused to ${!isPaused} in its manifest`;
  if (target.kind !== "cluster") return { text: `${goal}, ${change}.` };
  const context = target.context === undefined ? "" : ` --context ${shellWord(target.context)}`;
  const patch = JSON.stringify({ spec: { paused: !isPaused } });
  return {
    text: `${goal}, run this command. If Argo CD or Flux manages it, ${change} instead.`,
    command: `kubectl${context} -n ${target.name} patch demand ${name} --type merge -p '${patch}'`,
  };
}

function shellWord(text: string): string {
  return /^[-\w.:/@]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
