/**
 * Builds the status of a namespace from its pods, the status that the operator wrote into each
 * resource, and live numbers from the sidecars that responded. No I/O.
 */
import { unfinishedJobsOf } from "../../../sidecar/reports/demand-report.ts";
import {
  type CapabilityStatus,
  codeOfLoss,
  type DemandSummary,
  type Problem,
  problem,
  sentence,
  type SidecarReport,
  type StatusSections,
  type TierStatus,
  type ProblemLists,
  toProblemLists,
  withNames,
  workStatus,
} from "../../inspect/index.ts";
import {
  type Condition,
  isLossShown,
  formatJobLoss,
  type ReadStored,
  selects,
  formatSessionLoss,
  type StoredCapability,
  type StoredDemand,
  type StoredSessionTier,
} from "../../../resources/index.ts";
import { isPodOfDemand } from "./demand-pods.ts";
import { describeInterimPods } from "./interim-pods.ts";
import type { Findings } from "./outside-findings.ts";
import { contractNames } from "../../../runtime/pure/contract-names.ts";
import type { ClusterError } from "../cluster-error.ts";
import { isOnLostNode } from "../../../operator/manifests/index.ts";
import { type ContainerStatus, hasFinished, isRunning, type Pod } from "../resources.ts";
import type { KubeconfigOptions } from "../../../operator/kubernetes/index.ts";
import { aimed, withAimedCommands } from "../aimed-commands.ts";

/** A pod with a sidecar, and that sidecar's report. */
export interface ObservedPod {
  readonly pod: Pod;
  /** Undefined if the sidecar was not queried. */
  readonly report: SidecarReport | undefined;
}

export interface ObservedNamespace {
  /** For the commands in the problems. */
  readonly kubeconfig?: KubeconfigOptions;
  readonly namespace: string;
  readonly pods: readonly ObservedPod[];
  readonly demands: readonly ReadStored<StoredDemand>[];
  readonly capabilities: readonly ReadStored<StoredCapability>[];
  readonly tiers: readonly ReadStored<StoredSessionTier>[];
  /** The error that prevented querying the sidecars. */
  readonly queryError: ClusterError | undefined;
  /** Messages about relief pods that share a node without need. @default none */
  readonly sharedNodes?: readonly string[];
  /** @default none */
  readonly outside?: Findings;
  readonly nowEpochMs: number;
}

/** A pod in `spillway status -n NAMESPACE --json`. */
export interface PodStatus {
  readonly name: string;
  /** The pod's `metadata.uid`, which is also the id of its Spillway node. */
  readonly nodeId: string;
  /** `status.phase`, or `Terminating`. `Unknown` if its node has stopped reporting. */
  readonly phase: string;
  readonly ready: boolean;
  /** Whether its sidecar responded. Null if it was not queried. */
  readonly sidecarAnswers: boolean | null;
  /** For a terminating pod: where its jobs are. */
  readonly stopping?: string;
}

/** The fields that a resource has only in a cluster. */
interface FromResource {
  /** False if the numbers come from the resource's status and not from the sidecars. */
  readonly live: boolean;
  readonly conditions: readonly Condition[];
}

/** `spillway status -n NAMESPACE --json`. Like a folder's status, with pods instead of programs. */
export interface ClusterStatus extends ProblemLists {
  readonly pods: readonly PodStatus[];
  readonly demands: readonly (DemandSummary & FromResource)[];
  readonly capabilities: readonly (CapabilityStatus &
    FromResource & { readonly connections: number })[];
  readonly tiers: readonly (TierStatus & FromResource)[];
  /** Sentences about the problems that the user has no permission to look for. */
  readonly notChecked: readonly string[];
  /** Which queues interim pods hold, and what those cost. Absent if there are none. */
  readonly interimPods?: string | undefined;
}

export function clusterStatus(observed: ObservedNamespace): ClusterStatus {
  const { kubeconfig = {} } = observed;
  const aim = ({ code, text }: Problem) => ({ code, text: withAimedCommands(text, kubeconfig) });
  const names = podNames(observed);
  const finished = finishedResources(observed);
  // The condition of such a Demand says better why its workers are idle.
  const explained = new Set([...finished.demands, ...demandsWithBlockedPort(observed)]);
  // A queue in memory ends with its pods, but rows may still wait.
  const ended = new Set(demandsInMemory(observed).filter((name) => finished.demands.has(name)));
  const work = workStatus(
    observed.pods.flatMap(({ pod, report }) => {
      if (report === undefined) return [];
      const shown = withoutIdleWorkers(report, observed.demands, explained);
      return [{ name: pod.metadata.name, nodeId: uidOf(pod), report: shown }];
    }),
    aimed(`-n ${observed.namespace}`, kubeconfig),
    (demand, subject) =>
      (subject === "workers" ? isScaledToZero : isLeftToOperator)(demand, observed),
    names,
  );
  const demands = observed.demands.map((read) => demandOf(read, work.demands, observed.nowEpochMs));
  const capabilities = observed.capabilities.map((read) => capabilityOf(read, work.capabilities));
  const tiers = observed.tiers.map((read) => tierOf(read, work.tiers));
  const conditions = [
    ...demands.flatMap((it) => conditionProblems("Demand", it, ended)),
    ...capabilities.flatMap((it) => conditionProblems("Capability", it, finished.capabilities)),
    ...tiers.flatMap((it) => conditionProblems("SessionTier", it, finished.tiers)),
  ];
  return {
    pods: observed.pods.map((it) => podStatus(it, names)),
    demands,
    capabilities,
    tiers,
    notChecked: observed.outside?.notChecked ?? [],
    interimPods: describeInterimPods(
      observed.pods.map(({ pod }) => pod),
      observed.demands.map(({ resource }) => resource),
    ),
    ...toProblemLists([
      ...(observed.outside?.problems ?? []).map(aim),
      ...observed.pods.flatMap((it) => podProblems(it, observed.namespace)).map(aim),
      ...unqueriedProblems(observed),
      ...lossProblems(observed).map(aim),
      ...work.problems.map(({ code, text }) => ({ code, text: withNames(text, names) })),
      ...conditions.map(aim),
      ...(observed.sharedNodes ?? []).map((text) => aim(problem("RELIEF_PODS_SHARE_NODE", text))),
    ]),
  };
}

function demandsInMemory({ demands }: ObservedNamespace): string[] {
  const found = demands.filter((read) => read.ok && read.resource.spec.store === "Memory");
  return found.map(({ resource }) => resource.metadata.name);
}

function demandsWithBlockedPort({ demands }: ObservedNamespace): string[] {
  return demands.flatMap(({ resource: { metadata, status } }) =>
    status?.conditions?.some(({ reason }) => reason === "PeerPortBlocked") ? metadata.name : [],
  );
}

/** The members of a term keep their names when their pods are gone. */
function podNames({ pods, demands }: ObservedNamespace) {
  const members = demands.flatMap(({ resource: { status } }) => [
    status?.term?.primary,
    status?.term?.backup,
  ]);
  return [
    ...pods.map(({ pod }) => ({ name: pod.metadata.name, nodeId: uidOf(pod) })),
    ...members.flatMap((it) => (it?.pod ? { name: it.pod, nodeId: it.uid } : [])),
  ];
}

/**
 * Whether only the conditions should report on a Demand's primary and backup. They say it already,
 * with more knowledge of the pods, or the primary was not asked. No condition shows a stall.
 */
function isLeftToOperator({ name, replication }: DemandSummary, observed: ObservedNamespace) {
  const { primary, state } = replication ?? {};
  if (state === "stalled") return false;
  const isUnasked = ({ pod, report }: ObservedPod) =>
    pod.metadata.name === primary && report === undefined && canRespond(pod);
  const stored = observed.demands.find(({ resource }) => resource.metadata.name === name);
  const conditions = stored?.resource.status?.conditions ?? [];
  return (
    observed.pods.some(isUnasked) ||
    conditions.some(({ type, status }) => type === "Redundant" && status === "False")
  );
}

/** Whether it is worth querying the pod's sidecar. */
export function canRespond(pod: Pod): boolean {
  return isRunning(pod) && !isOnLostNode(pod);
}

/** A clause, or undefined if it is worth querying the pod's sidecar. */
export function whyUnreachable(pod: Pod): string | undefined {
  if (canRespond(pod)) return undefined;
  return isOnLostNode(pod) ? "its node is not ready" : `it is ${phaseOf(pod)}`;
}

/** Whether the operator has stopped all workers, and no job needs one yet. */
function isScaledToZero({ name, counts }: DemandSummary, { demands }: ObservedNamespace): boolean {
  const stored = demands.find(({ resource }) => resource.metadata.name === name);
  const conditions = stored?.resource.status?.conditions ?? [];
  return counts.ready === 0 && conditions.some(({ reason }) => reason === "ScaledToZero");
}

/** The names of the resources whose pods have all finished, as those of a Kubernetes Job do. */
function finishedResources({ pods, demands, capabilities, tiers }: ObservedNamespace) {
  const namesOf = <Stored extends StoredDemand | StoredCapability | StoredSessionTier>(
    all: readonly ReadStored<Stored>[],
    isOwn: (resource: Stored, pod: Pod) => boolean,
  ): ReadonlySet<string> => {
    const found = all.filter((read) => {
      if (!read.ok) return false;
      const own = pods.filter(({ pod }) => isOwn(read.resource, pod));
      return own.length > 0 && own.every(({ pod }) => hasFinished(pod));
    });
    return new Set(found.map(({ resource }) => resource.metadata.name));
  };
  const labelsOf = ({ metadata }: Pod) => metadata.labels ?? {};
  return {
    demands: namesOf(demands, isPodOfDemand),
    capabilities: namesOf(capabilities, ({ spec }, pod) => selects(spec.selector, labelsOf(pod))),
    tiers: namesOf(tiers, ({ spec }, pod) => selects(spec.front.selector, labelsOf(pod))),
  };
}

/** A worker that gets no jobs is not a problem if all its Demands are among `explained`. */
function withoutIdleWorkers(
  report: SidecarReport,
  demands: ObservedNamespace["demands"],
  explained: ReadonlySet<string>,
): SidecarReport {
  if (!report.ok || explained.size === 0) return report;
  const capabilities = report.capabilities.map((capability) => {
    const served = demands.filter((read) => {
      const { request, response } = read.ok ? contractNames(read.resource.spec.contract) : {};
      return request === capability.request && response === capability.response;
    });
    const isIdle =
      served.length > 0 && served.every((it) => explained.has(it.resource.metadata.name));
    return isIdle ? { ...capability, notDelivering: undefined } : capability;
  });
  return { ...report, capabilities };
}

/** The sections of the text output. */
export function clusterSections({ pods, ...work }: ClusterStatus): StatusSections {
  const responseLabels = {
    true: "sidecar answers",
    false: "sidecar does not answer",
    null: "not asked",
  };
  const rows = pods.map(({ name, phase, ready, sidecarAnswers, stopping = "" }) => [
    name,
    phase,
    ready ? "ready" : "not ready",
    responseLabels[`${sidecarAnswers}`],
    stopping,
  ]);
  return { hosts: { title: "pods", rows }, ...work };
}

function podStatus(
  { pod, report }: ObservedPod,
  names: Parameters<typeof withNames>[1],
): PodStatus {
  const stopping = withNames(describeStopping(report), names);
  return {
    name: pod.metadata.name,
    nodeId: uidOf(pod),
    phase: phaseOf(pod),
    ready: isReady(pod),
    sidecarAnswers: report?.ok ?? null,
    ...(stopping !== "" && { stopping }),
  };
}

function phaseOf(pod: Pod): string {
  if (isOnLostNode(pod)) return "Unknown";
  return pod.metadata.deletionTimestamp === undefined
    ? (pod.status?.phase ?? "Unknown")
    : "Terminating";
}

/** Describes where a terminating pod's jobs are. Empty if it has none or is not terminating. */
function describeStopping(report: SidecarReport | undefined): string {
  if (report?.ok !== true) return "";
  const texts = report.demands.flatMap((demand) => {
    const { name, isStopping, replication } = demand;
    const unfinished = unfinishedJobsOf(demand);
    if (!isStopping || unfinished === 0) return [];
    if (replication?.backup !== undefined) return `${replication.backup} takes over ${name}`;
    const text = `only this pod has ${unfinished.toLocaleString("en")} unfinished jobs of ${name}`;
    return replication === undefined ? text : `${text}. Start another that the Demand selects`;
  });
  return texts.length === 0 ? "" : `stopping: ${texts.join("; ")}`;
}

function uidOf({ metadata }: Pod): string {
  return metadata.uid ?? "";
}

function isReady({ status }: Pod): boolean {
  return (status?.conditions ?? []).some(
    ({ type, status: holds }) => type === "Ready" && holds === "True",
  );
}

function demandOf(
  { resource, ...read }: ReadStored<StoredDemand>,
  live: readonly DemandSummary[],
  nowEpochMs: number,
): ClusterStatus["demands"][number] {
  const { name } = resource.metadata;
  const conditions = resource.status?.conditions ?? [];
  const summed = live.find((demand) => demand.name === name);
  if (summed !== undefined && summed.countsUnknown !== true) {
    return { ...summed, live: true, conditions };
  }
  const { jobs, oldestReadySince, connectedWorkers = 0 } = resource.status ?? {};
  const { ready = 0, running = 0, delayed = 0, done = 0, dead = 0 } = jobs ?? {};
  const sinceMs = oldestReadySince === undefined ? nowEpochMs : Date.parse(oldestReadySince);
  const spec = read.ok && "spec" in resource ? resource.spec : undefined;
  return {
    name,
    counts: { ready, running, delayed, done, dead },
    ...(jobs === undefined && { countsUnknown: true }),
    oldestReadySeconds: Math.max(0, Math.round((nowEpochMs - sinceMs) / 1_000)),
    desiredProviders: spec?.desiredProviders ?? 0,
    maxProviders: spec?.maxProviders ?? 0,
    workers: [],
    connectedWorkers,
    replication: summed?.replication,
    live: false,
    conditions,
  };
}

function capabilityOf(
  { resource, ...read }: ReadStored<StoredCapability>,
  live: readonly CapabilityStatus[],
): ClusterStatus["capabilities"][number] {
  const { name } = resource.metadata;
  const { conditions = [], running = 0, workers = 0, connections = 0 } = resource.status ?? {};
  const summed = live.find((capability) => capability.name === name);
  if (summed !== undefined) {
    return { ...summed, connections: summed.demands.length, live: true, conditions };
  }
  const spec = read.ok && "spec" in resource ? resource.spec : undefined;
  const slots = (spec?.concurrency ?? 0) * workers;
  return { name, running, slots, demands: [], connections, live: false, conditions };
}

function tierOf(
  read: ReadStored<StoredSessionTier>,
  live: readonly TierStatus[],
): ClusterStatus["tiers"][number] {
  const { resource } = read;
  const { name } = resource.metadata;
  const { conditions = [], fronts = 0, entries = 0, capacity = 0 } = resource.status ?? {};
  const { hits: front = 0, misses = 0, evictions = 0 } = resource.status ?? {};
  const summed = live.find((tier) => tier.name === name);
  const desired = read.ok ? read.resource.spec.relay?.replicas : undefined;
  const ready = resource.status?.readyRelays ?? 0;
  const relays = desired === undefined ? {} : { relays: { ready, desired } };
  if (summed !== undefined) return { ...summed, ...relays, live: true, conditions };
  const reads = { hits: { front }, misses, evictions };
  return { name, fronts, entries, capacity, ...reads, ...relays, live: false, conditions };
}

function podProblems({ pod, report }: ObservedPod, namespace: string): Problem[] {
  const { name, deletionTimestamp } = pod.metadata;
  if (isOnLostNode(pod)) {
    const node = pod.spec?.nodeName ?? "";
    const text =
      `The pod ${name} cannot be reached, because its node ${node} is not ready. ` +
      `kubectl describe node ${node} shows since when`;
    return [problem("POD_NOT_RUNNING", text)];
  }
  if (deletionTimestamp !== undefined || hasFinished(pod)) return [];
  if (!isRunning(pod)) {
    const phase = pod.status?.phase ?? "Unknown";
    return [
      problem(
        "POD_NOT_RUNNING",
        `The pod ${name} is ${phase}${describeUnreadyContainer(pod, namespace)}`,
      ),
    ];
  }
  const problems = isReady(pod)
    ? []
    : [
        problem(
          "POD_NOT_READY",
          `The pod ${name} is not ready${describeUnreadyContainer(pod, namespace)}`,
        ),
      ];
  if (report?.ok === false) {
    const { reason, remedy } = report;
    const message = sentence(`The sidecar of ${name} does not answer: ${reason}`);
    problems.push(
      problem("SIDECAR_SILENT", remedy === undefined ? message : `${message} ${remedy}`),
    );
  }
  return problems;
}

/** Describes the first container that keeps a pod from being ready. Empty if none is known. */
function describeUnreadyContainer({ metadata, status }: Pod, namespace: string): string {
  // The sidecar is an init container.
  const all = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const found = all.find(isFailing);
  if (found === undefined) return "";
  const { name, image = "", restartCount = 0, state, lastState } = found;
  if (restartCount > 0) {
    const code = lastState?.terminated?.exitCode;
    const last = code === undefined ? "" : `, the last time with exit code ${code}`;
    const times = restartCount === 1 ? "once" : `${restartCount} times`;
    const logs = `kubectl logs -n ${namespace} ${metadata.name} -c ${name} --previous`;
    return `: its container ${name} restarted ${times}${last}. ${logs} shows its last log lines`;
  }
  const reason = state?.waiting?.reason ?? "";
  const what = reason.includes("Image") ? ` for the image ${image}` : "";
  return `: its container ${name} waits${what} (${reason})`;
}

/** With `PodInitializing`, a container only waits for an init container. */
function isFailing({ ready, restartCount = 0, state }: ContainerStatus): boolean {
  const reason = state?.waiting?.reason;
  const isStuck = reason !== undefined && reason !== "PodInitializing";
  return ready !== true && (restartCount > 0 || isStuck);
}

/** Filters by age, because old losses stay in a status while no operator runs. */
function lossProblems({ demands, tiers, nowEpochMs }: ObservedNamespace): Problem[] {
  return [
    ...demands.flatMap(({ resource: { metadata, status } }) =>
      (status?.losses ?? [])
        .filter((loss) => isLossShown(loss, nowEpochMs))
        .map((loss) => problem(codeOfLoss(loss), formatJobLoss(metadata.name, loss))),
    ),
    ...tiers.flatMap(({ resource: { metadata, status } }) =>
      status?.loss !== undefined && isLossShown(status.loss, nowEpochMs)
        ? [problem("SESSIONS_LOST", formatSessionLoss(metadata.name, status.loss))]
        : [],
    ),
  ];
}

function unqueriedProblems({ pods, queryError }: ObservedNamespace): Problem[] {
  if (queryError !== undefined) {
    return [
      problem(
        "NOT_LIVE",
        `The numbers are old, because the sidecars could not be asked: ${queryError.message}`,
      ),
    ];
  }
  const running = pods.filter(({ pod }) => canRespond(pod));
  const queried = running.filter(({ report }) => report !== undefined).length;
  if (queried === running.length) return [];
  const found = `Only ${queried} of ${running.length} sidecars were asked, so the numbers cover only those`;
  return [problem("NOT_ALL_ASKED", found)];
}

/** Reasons that the sidecars' live reports cover better, and with numbers. */
const coveredByLiveReports: ReadonlySet<string> = new Set([
  "ApplicationNotAccepting",
  "BelowDesired",
  "NoWorkers",
]);

/**
 * Reports each reason once, because a refused spec makes several conditions bad.
 * @param finished The names of resources whose pods have all finished. `NoPods` is expected for
 *   them.
 */
export function conditionProblems(
  kind: string,
  { name, live, conditions }: FromResource & { readonly name: string },
  finished: ReadonlySet<string> = new Set(),
): Problem[] {
  if (conditions.length === 0) {
    const unseen = `The ${kind} ${name} has no status, because no operator has read it`;
    return [problem("NO_STATUS", `${unseen}. spillway check says why`)];
  }
  const reported = new Set<string>(finished.has(name) ? ["NoPods"] : []);
  // A Demand without pods has no primary either, which is no second problem.
  if (conditions.some(({ reason }) => reason === "NoPods")) reported.add("NoEligiblePod");
  return conditions.flatMap((condition) => {
    const { reason, message } = condition;
    const wrong = describeCondition(condition);
    const isCovered = live && (coveredByLiveReports.has(reason) || isQueuePaused(condition));
    if (wrong === undefined || reported.has(reason) || isCovered) return [];
    reported.add(reason);
    return [problem("CONDITION", `The ${kind} ${name} ${wrong} (${reason}): ${message}`)];
  });
}

const fatalEvents: Partial<Record<Condition["reason"], string>> = {
  BackupOnSameNode: "a node were lost",
  TooFewMachines: "a node were lost",
  SessionsMove: "a node were lost",
  BacklogTooLarge: "two pods stopped together",
};

/** The annotation that stops reconciliation has the same reason, with the status `Unknown`. */
function isQueuePaused({ type, status, reason }: Condition): boolean {
  return type === "Ready" && status === "True" && reason === "Paused";
}

/** Returns undefined if the condition is healthy or does not affect the work. */
function describeCondition(condition: Condition): string | undefined {
  const { type, status, reason } = condition;
  if (isQueuePaused(condition)) return "is paused";
  switch (type) {
    case "Accepted":
    case "Ready":
      return status === "True" ? undefined : `is not ${type.toLowerCase()}`;
    case "Degraded":
      return status === "True" ? "is degraded" : undefined;
    case "Progressing":
      // Reconciliation is paused.
      return status === "Unknown" ? "is not updated" : undefined;
    case "Redundant":
      return status === "True"
        ? undefined
        : `would lose data if ${fatalEvents[reason] ?? "a pod were lost"}`;
    default:
      return undefined;
  }
}
