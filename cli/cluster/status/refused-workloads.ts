/**
 * Finds workloads that still lack pods because Spillway's webhook failed or refused them. Their
 * controllers retry with exponential backoff: up to 1,000 s, and for a Job up to a minute. But each
 * of them retries at once when its object changes in any way, so a new annotation ends the wait.
 * Source: kube-controller-manager 1.36, the update handlers of these controllers.
 *
 * Only the event `FailedCreate` shows the cause for all kinds. It stays for an hour, so it counts
 * only while the workload lacks pods and has created none since.
 */
import { type ApiObject, resourceType } from "../../../operator/kubernetes/index.ts";
import { ownObjects } from "../../../operator/manifests/index.ts";
import type { ClusterAccess } from "../access/cluster-access.ts";
import { type DatedEvent, type Pod, types } from "../resources.ts";

/** The fields of all kinds that say whether pods are missing. */
interface PodOwner extends ApiObject {
  readonly spec?: {
    readonly replicas?: number;
    readonly parallelism?: number;
    readonly completions?: number;
    readonly suspend?: boolean;
  };
  readonly status?: {
    readonly replicas?: number;
    readonly desiredNumberScheduled?: number;
    readonly updatedNumberScheduled?: number;
    readonly active?: number;
    readonly succeeded?: number;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

const kinds = [
  { group: "apps", kind: "ReplicaSet", lacksPods: lacksReplicas },
  { group: "apps", kind: "StatefulSet", lacksPods: lacksReplicas },
  { group: "", kind: "ReplicationController", lacksPods: lacksReplicas },
  { group: "apps", kind: "DaemonSet", lacksPods: lacksDaemonPods },
  { group: "batch", kind: "Job", lacksPods: lacksJobPods },
] as const;

interface Scope {
  /** Undefined for all namespaces. */
  readonly namespace: string | undefined;
  /** At least those with a sidecar. */
  readonly pods: readonly Pod[];
  readonly nowEpochMs: number;
}

/**
 * Lists a kind only if an event names it.
 * @returns a message for each workload.
 * @throws {ClusterError} `FORBIDDEN`, among others.
 */
export async function refusedWorkloads(
  access: Pick<ClusterAccess, "list">,
  { namespace, pods, nowEpochMs }: Scope,
): Promise<string[]> {
  const selection = { namespace, fieldSelector: "reason=FailedCreate" };
  const refusals = lastRefusals((await access.list(types.events, selection)) ?? [], pods);
  const messages = kinds.map(async ({ group, kind, lacksPods }) => {
    const owners = refusals.map((it) => it.involvedObject).filter((it) => it?.kind === kind);
    if (owners.length === 0) return [];
    const uids = new Set(owners.map((it) => it?.uid));
    const plural = `${kind.toLowerCase()}s`;
    const type = resourceType<PodOwner>({ group, version: "v1", plural, kind, namespaced: true });
    return ((await access.list(type, { namespace })) ?? [])
      .filter(({ metadata }) => uids.has(metadata.uid) && metadata.deletionTimestamp === undefined)
      .filter(lacksPods)
      .map((it) => messageOf(kind, it, nowEpochMs));
  });
  return (await Promise.all(messages)).flat();
}

/** The last failure of each workload, if it names the webhook and no pod has followed it. */
function lastRefusals(failures: readonly DatedEvent[], pods: readonly Pod[]): DatedEvent[] {
  // Both times are the cluster's, in whole seconds of UTC, so they compare as strings.
  const timeOf = ({ lastTimestamp }: DatedEvent): string => lastTimestamp ?? "";
  const inOrder = failures.toSorted((left, right) => timeOf(left).localeCompare(timeOf(right)));
  const last = new Map(inOrder.map((it) => [it.involvedObject?.uid, it]));
  const podsOf = Map.groupBy(pods, ({ metadata }) => {
    return metadata.ownerReferences?.find(({ controller }) => controller)?.uid;
  });
  return [...last].flatMap(([uid, event]) => {
    const isOurs = event.message?.includes(`.${ownObjects.webhookConfiguration}"`) === true;
    const isLater = ({ metadata }: Pod) => (metadata.creationTimestamp ?? "") >= timeOf(event);
    return isOurs && !podsOf.get(uid)?.some(isLater) ? event : [];
  });
}

function lacksReplicas({ spec, status }: PodOwner): boolean {
  return (status?.replicas ?? 0) < (spec?.replicas ?? 1);
}

/** Old pods do not count, because with `maxSurge` they stay until their successors run. */
function lacksDaemonPods({ status }: PodOwner): boolean {
  return (status?.updatedNumberScheduled ?? 0) < (status?.desiredNumberScheduled ?? 0);
}

function lacksJobPods({ spec, status }: PodOwner): boolean {
  const { parallelism = 1, completions, suspend = false } = spec ?? {};
  const { active = 0, succeeded = 0, conditions = [] } = status ?? {};
  const hasEnded = conditions.some(
    (it) => ["Complete", "Failed"].includes(it.type) && it.status === "True",
  );
  // Without `completions`, a Job starts no pod after its first success.
  if (suspend || hasEnded || (completions === undefined && succeeded > 0)) return false;
  return active < Math.min(parallelism, (completions ?? Infinity) - succeeded);
}

/** The annotation has the time as its value, because only a change has an effect. */
function messageOf(kind: string, { metadata }: PodOwner, nowEpochMs: number): string {
  const { name, namespace = "" } = metadata;
  const object = `-n ${namespace} ${kind.toLowerCase()}/${name}`;
  const annotation = `retried-at=${new Date(nowEpochMs).toISOString()}`;
  return (
    `The ${kind} ${name} lacks pods, because Spillway's webhook failed or refused them. ` +
    `kubectl describe ${object} shows why. Kubernetes may wait minutes before it tries again. ` +
    `Once the cause is gone, \`kubectl annotate --overwrite ${object} ${annotation}\` ends the wait.`
  );
}
