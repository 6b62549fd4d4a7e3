/** Finds the Demands and workers whose jobs would wait in normal operation. No I/O. */
import { annotations } from "../../../operator/manifests/index.ts";
import { selects } from "../../../resources/index.ts";
import type { CheckLine } from "./check-line.ts";
import { isRunning, type OwnResource, type Pod, type Workload } from "../resources.ts";

/** The objects that `spillway check` has read from the cluster, or from one namespace. */
export interface QueueObjects {
  readonly demands: readonly OwnResource[];
  readonly capabilities: readonly OwnResource[];
  readonly deployments: readonly Workload[];
  readonly statefulSets: readonly Workload[];
  readonly pods: readonly Pod[];
}

type KindedWorkload = Workload & { readonly kind: "Deployment" | "StatefulSet" };

type Labels = Readonly<Record<string, string>>;

const maxListed = 5;

/** Returns a few lines for Demands in a database, and a few for workers of SQS queues. */
export function checkQueues(objects: QueueObjects): CheckLine[] {
  const running = Map.groupBy(objects.pods.filter(isRunning), namespaceOf);
  const all = [
    ...objects.deployments.map((it) => ({ ...it, kind: "Deployment" as const })),
    ...objects.statefulSets.map((it) => ({ ...it, kind: "StatefulSet" as const })),
  ];
  const workloads = Map.groupBy(all, namespaceOf);
  const inDatabase = objects.demands.flatMap((demand) => {
    if (demand.spec?.store !== "Postgres") return [];
    const namespace = namespaceOf(demand);
    const pods = (running.get(namespace) ?? []).filter(({ metadata }) =>
      isSelected(metadata.labels, [demand]),
    );
    const selected = (workloads.get(namespace) ?? []).filter(({ spec }) =>
      isSelected(spec?.template?.metadata?.labels, [demand]),
    );
    const name = `${namespace}/${demand.metadata.name}`;
    return databaseLines(name, pods, selected, objects.capabilities);
  });
  return [
    ...inDatabase.slice(0, maxListed),
    ...objects.capabilities.flatMap((it) => sqsLines(it, objects)).slice(0, maxListed),
  ];
}

/** A job framework retries by sending, so a worker that cannot send receives nothing. */
function sqsLines(capability: OwnResource, objects: QueueObjects): CheckLine[] {
  const queue = capability.spec?.contract?.sqs;
  if (queue === undefined) return [];
  const isBeside = (it: Pick<Pod, "metadata">) => namespaceOf(it) === namespaceOf(capability);
  const demands = objects.demands.filter((it) => isBeside(it) && it.spec?.contract?.sqs === queue);
  const workloads = [...objects.deployments, ...objects.statefulSets].filter(isBeside);
  const pods = objects.pods.filter((it) => isBeside(it) && isRunning(it));
  const isUnserved = (labels: Labels | undefined): boolean =>
    isSelected(labels, [capability]) && !isSelected(labels, demands);
  const worker =
    workloads.find(({ spec }) => isUnserved(spec?.template?.metadata?.labels)) ??
    pods.find(({ metadata }) => isUnserved(metadata.labels));
  if (worker === undefined) return [];
  const text =
    `the worker ${namespaceOf(worker)}/${worker.metadata.name} gets no jobs of the SQS queue ` +
    `${queue}, because no Demand with this contract selects it. Let the Demand's selector match ` +
    "the workers too. See docs/jobs/keep-your-framework.md.";
  return [{ status: "warning", subject: "queues", text }];
}

/** Rows outlive all pods, but only a pod of the Demand hands them to workers. */
function databaseLines(
  name: string,
  pods: readonly Pod[],
  workloads: readonly KindedWorkload[],
  capabilities: readonly OwnResource[],
): CheckLine[] {
  const line = (text: string): CheckLine[] => [
    { status: "warning", subject: "queues", text: `${text} See docs/jobs/postgres.md.` },
  ];
  const pod = pods.find(({ metadata }) => !metadata.annotations?.[annotations.postgresSecret]);
  if (pod !== undefined) {
    const remedy = `Set the annotation ${annotations.postgresSecret}.`;
    return line(`the pod ${pod.metadata.name} has no database for the Demand ${name}. ${remedy}`);
  }
  const hasLastingPod =
    workloads.some((it) => !scalesToZero(it, capabilities)) ||
    pods.some((it) => isUnmanaged(it, workloads));
  if (hasLastingPod || pods.length + workloads.length === 0) return [];
  return line(
    `all pods of the Demand ${name} can end. Its rows then wait, and start no worker. Let its ` +
      "selector match a pod that always runs.",
  );
}

function isSelected(labels: Labels | undefined, by: readonly OwnResource[]): boolean {
  return by.some(({ spec }) => spec?.selector && selects(spec.selector, labels ?? {}));
}

/** It is the same for a Demand and the Capabilities that work for it. */
export function routeOf({ metadata, spec: { contract } = {} }: OwnResource): string {
  const name = contract === undefined ? metadata.name : (contract.json ?? contract.sqs);
  return [metadata.namespace, name, contract?.request, contract?.response].join();
}

/** Whether a pod belongs to none of these workloads and to no Kubernetes Job. It may last. */
function isUnmanaged(pod: Pod, workloads: readonly KindedWorkload[]): boolean {
  return !isOwnedBy(pod, "Job") && !workloads.some((owner) => isOfWorkload(pod, owner));
}

function isScaledBy(workload: KindedWorkload, capability: OwnResource): boolean {
  const { kind, name } = capability.spec?.scale?.targetRef ?? {};
  const isTarget = kind === workload.kind && name === workload.metadata.name;
  return isTarget && namespaceOf(capability) === namespaceOf(workload);
}

function scalesToZero(workload: KindedWorkload, capabilities: readonly OwnResource[]): boolean {
  const scalers = capabilities.filter((it) => isScaledBy(workload, it));
  const mayBeZero = scalers.some(({ spec }) => (spec?.scale?.minReplicas ?? 0) === 0);
  return workload.spec?.replicas === 0 || mayBeZero;
}

function isOfWorkload(pod: Pod, { kind, metadata: { name } }: KindedWorkload): boolean {
  if (kind === "StatefulSet") return isOwnedBy(pod, kind, name);
  return isOwnedBy(pod, "ReplicaSet", `${name}-${pod.metadata.labels?.["pod-template-hash"]}`);
}

function isOwnedBy({ metadata }: Pod, kind: string, name?: string): boolean {
  const owners = metadata.ownerReferences ?? [];
  return owners.some((owner) => owner.kind === kind && owner.name === (name ?? owner.name));
}

function namespaceOf({ metadata }: Pick<Pod, "metadata">): string {
  return metadata.namespace ?? "";
}
