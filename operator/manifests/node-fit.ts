/**
 * Decides which Kubernetes nodes a pod may run on (ignoring free capacity), and which nodes are
 * lost.
 */
import { selects } from "../../resources/index.ts";

/** A taint of a node, or the taint that a toleration names. */
export interface Taint {
  readonly key?: string | undefined;
  readonly value?: string | undefined;
  readonly effect?: string | undefined;
}

/** Source: Kubernetes API, `core/v1` Node. */
export interface NodeFields {
  readonly metadata: { readonly name: string; readonly labels?: Readonly<Record<string, string>> };
  readonly spec?: { readonly unschedulable?: boolean; readonly taints?: readonly Taint[] };
  readonly status?: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** A node that accepts pods. */
export interface SchedulableNode {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
}

/** The fields of a pod that restrict its nodes. */
export interface NodeConstraints {
  readonly nodeSelector?: Readonly<Record<string, string>> | undefined;
  readonly tolerations?: readonly (Taint & { readonly operator?: string })[] | undefined;
}

/** @returns nothing if the node is cordoned or not ready. */
export function schedulable({ metadata, spec, status }: NodeFields): SchedulableNode[] {
  const isReady = status?.conditions?.some((it) => it.type === "Ready" && it.status === "True");
  if (spec?.unschedulable === true || isReady !== true) return [];
  return [{ name: metadata.name, labels: metadata.labels ?? {}, taints: spec?.taints ?? [] }];
}

/** Source: Kubernetes, "Taints and Tolerations". */
export function admits(node: SchedulableNode, pod: NodeConstraints = {}): boolean {
  const isTolerated = (taint: Taint): boolean =>
    taint.effect === "PreferNoSchedule" ||
    (pod.tolerations ?? []).some(
      ({ key, operator, value = "", effect }) =>
        (key === undefined || key === taint.key) &&
        (effect === undefined || effect === taint.effect) &&
        (operator === "Exists" || value === (taint.value ?? "")),
    );
  return (
    selects({ matchLabels: pod.nodeSelector ?? {} }, node.labels) && node.taints.every(isTolerated)
  );
}

interface PodStatusFields {
  readonly phase?: string;
  readonly conditions?: readonly {
    readonly type?: string;
    readonly status?: string;
    readonly reason?: string;
  }[];
}

/**
 * Whether the node of a pod has stopped reporting. The phase then stays `Running`, because only the
 * kubelet changes it. The node controller sets `Ready` to false and leaves the other conditions as
 * they were, so this needs no permission to read nodes.
 */
export function isOnLostNode({ status }: { readonly status?: PodStatusFields }): boolean {
  if (status?.phase !== "Running") return false;
  const find = (wanted: string) => status.conditions?.find(({ type }) => type === wanted);
  const ready = find("Ready");
  if (ready?.status !== "False" || ready.reason === "ReadinessGatesNotReady") return false;
  return find("ContainersReady")?.status === "True";
}
