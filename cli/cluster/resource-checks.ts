/** The checks of Demands, Capabilities and SessionTiers. No I/O. */
import { annotations, namespaceFull } from "../../operator/manifests/index.ts";
import { type Condition, selects } from "../../resources/index.ts";
import { bad, type CheckLine, good } from "./check-line.ts";
import { conditionProblems } from "./cluster-status.ts";
import {
  type DatedEvent,
  type Deployment,
  isRunning,
  type OwnResource,
  type Pod,
} from "./resources.ts";

export interface FoundResource {
  readonly kind: "Demand" | "Capability" | "SessionTier";
  readonly object: OwnResource;
}

/** The maximum number of messages in one line, and the maximum length of each. */
const maxListed = 5;
const maxLength = 1_000;

/** How many namespaces get their own line. The others are named in the last line. */
const maxNamespaces = 20;

/** Reasons that are transient or that the user chose. */
const benignReasons: ReadonlySet<Condition["reason"]> = new Set(["Scaling", "Paused"]);

/**
 * Repeats the problems in the resources' conditions, one line for each namespace. A resource
 * without a status is left out: the line about the operator or about namespaces explains why it has
 * none.
 */
export function checkResources(found: readonly FoundResource[]): CheckLine[] {
  const wrong = [...Map.groupBy(found, ({ object }) => object.metadata.namespace ?? "")]
    .map(([namespace, resources]) => ({ namespace, problems: resources.flatMap(problemsOf) }))
    .filter(({ problems }) => problems.length > 0)
    .sort((left, right) => (left.namespace < right.namespace ? -1 : 1));
  if (wrong.length === 0) {
    const items = "to see their items: spillway status -n NAMESPACE";
    const isCrowded = found.some(({ object }) =>
      object.status?.conditions?.some(({ reason }) => reason === "TooFewMachines"),
    );
    const state = isCrowded
      ? "all work, but some relief pods share a node (TooFewMachines)"
      : "none has a bad condition";
    return [good("resources", `${found.length} found, ${state}; ${items}`)];
  }
  const rest = wrong.slice(maxNamespaces).map(({ namespace }) => namespace);
  return [
    ...wrong.slice(0, maxNamespaces).map(({ namespace, problems }) => {
      const listed = problems.slice(0, maxListed).map((text) => text.slice(0, maxLength));
      const more = problems.length > maxListed ? [`And ${problems.length - maxListed} more.`] : [];
      return bad(`resources of ${namespace}`, [...listed, ...more].join(" "));
    }),
    ...(rest.length === 0 ? [] : [bad("resources", `also wrong in ${rest.join(", ")}`)]),
  ];
}

function problemsOf({ kind, object: { metadata, status } }: FoundResource): string[] {
  const all = status?.conditions ?? [];
  const conditions = all.filter(({ reason }) => !benignReasons.has(reason));
  if (conditions.length === 0 || metadata.deletionTimestamp !== undefined) return [];
  return conditionProblems(kind, { name: metadata.name, live: false, conditions }).map(
    ({ text }) => text,
  );
}

/**
 * Finds namespaces that exceed their quota in the operator. Only events show this, because the
 * operator writes no status there.
 * @param events The events with the reason `NamespaceFull`.
 * @returns One line if some of them are recent, otherwise none.
 */
export function checkNamespaceQuota(
  events: readonly DatedEvent[],
  nowEpochMs: number,
): CheckLine[] {
  const recentMs = 2 * namespaceFull.gapMs;
  const recent = events.filter(({ eventTime, series }) => {
    return nowEpochMs - Date.parse(series?.lastObservedTime ?? eventTime) <= recentMs;
  });
  const names = [...new Set(recent.map(({ metadata }) => metadata.namespace ?? ""))];
  if (names.length === 0) return [];
  const text =
    `in the last ${recentMs / 1_000} s, the operator had no room for all objects of ` +
    `${names.slice(0, maxNamespaces).join(", ")}. It does not work there until you delete ` +
    "some, or raise the chart value operator.namespaceQuotaPercent or its memory limit.";
  return [bad("full namespaces", text)];
}

/** Returns one line if there are messages about relief pods that share a node, otherwise none. */
export function checkSharedNodes(messages: readonly string[]): CheckLine[] {
  if (messages.length === 0) return [];
  const more = messages.length > maxListed ? [`And ${messages.length - maxListed} more.`] : [];
  return [bad("relief pods", [...messages.slice(0, maxListed), ...more].join(" "))];
}

/**
 * A queue needs a pod that keeps running, or another pod that takes it over.
 * @returns One line if all running pods of a Demand belong to Jobs, otherwise none.
 */
export function checkQueues(demands: readonly OwnResource[], pods: readonly Pod[]): CheckLine[] {
  const running = pods.filter(isRunning);
  const names = demands.flatMap(({ metadata, spec }) => {
    const { name, namespace } = metadata;
    const { selector, queue } = spec ?? {};
    if (selector === undefined || queue?.dedicated !== undefined) return [];
    const own = running.filter(
      (pod) => pod.metadata.namespace === namespace && selects(selector, pod.metadata.labels ?? {}),
    );
    return own.length > 0 && own.every(isOfJob) ? [`${namespace ?? ""}/${name}`] : [];
  });
  if (names.length === 0) return [];
  const remedy =
    "Use queue.dedicated, or run two pods that do not end with the same labels. See docs/queues.md.";
  const which = names.slice(0, maxListed).join(", ");
  return [
    bad("queues", `are lost when their Jobs end: all pods of ${which} belong to Jobs. ${remedy}`),
  ];
}

function isOfJob({ metadata }: Pod): boolean {
  return (metadata.ownerReferences ?? []).some(({ kind }) => kind === "Job");
}

/**
 * `strategy: Recreate` ends all pods of a Deployment before it starts new ones, so none of them can
 * take over a queue. That is harmless if the queue is on a claim, or if the Demand has other pods.
 * @returns a line if a rollout would lose the items of a Demand; else none.
 */
export function checkRollouts(
  demands: readonly OwnResource[],
  deployments: readonly Deployment[],
  pods: readonly Pod[],
): CheckLine[] {
  const recreated = deployments.filter(({ spec }) => spec?.strategy?.type === "Recreate");
  const found = recreated.flatMap((deployment) =>
    demands
      .filter((demand) => losesItems(deployment, demand, pods))
      .map(({ metadata: { namespace = "", name } }) => {
        return `${namespace}/${deployment.metadata.name} (Demand ${name})`;
      }),
  );
  if (found.length === 0) return [];
  const text =
    "lose unfinished items, because strategy: Recreate ends all pods of these Deployments at " +
    `once: ${found.slice(0, maxListed).join(", ")}. Use RollingUpdate, or put the queue on a ` +
    "claim. See docs/queues.md.";
  return [bad("rollouts", text)];
}

function losesItems(deployment: Deployment, demand: OwnResource, pods: readonly Pod[]): boolean {
  const { namespace, name } = deployment.metadata;
  const template = deployment.spec?.template?.metadata;
  const { selector, queue } = demand.spec ?? {};
  if (selector === undefined || demand.metadata.namespace !== namespace) return false;
  if (queue?.dedicated !== undefined || !selects(selector, template?.labels ?? {})) return false;
  const hasClaim = template?.annotations?.[annotations.stateVolume] !== undefined;
  if (queue?.durability === "Disk" && hasClaim) return false;
  const isSuccessor = (pod: Pod): boolean => {
    const { labels = {}, ownerReferences = [] } = pod.metadata;
    const replicaSet = `${name}-${labels["pod-template-hash"] ?? ""}`;
    const isOwn = ownerReferences.some((owner) => owner.name === replicaSet);
    return !isOwn && !isOfJob(pod) && isRunning(pod) && selects(selector, labels);
  };
  return !pods.some((pod) => pod.metadata.namespace === namespace && isSuccessor(pod));
}
