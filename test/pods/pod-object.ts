/** The fields of a Kubernetes Pod that tests read. */
import { eventually } from "../support/eventually.ts";
import type { PodName } from "./inside-pod.ts";
import { read } from "./pod-cluster.ts";

/** How a container is. */
export interface ContainerStatus {
  readonly name: string;
  readonly containerID?: string;
  readonly restartCount: number;
  readonly state: {
    readonly running?: { readonly startedAt: string };
    readonly terminated?: { readonly exitCode: number; readonly finishedAt: string };
  };
}

export interface PodObject {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
    readonly labels: Readonly<Record<string, string>>;
  };
  readonly spec: {
    readonly nodeName: string;
    readonly initContainers: readonly {
      readonly name: string;
      readonly volumeMounts: readonly { readonly name: string }[];
      readonly resources: object;
    }[];
    readonly containers: readonly { readonly name: string }[];
  };
  readonly status: {
    readonly phase: string;
    readonly podIP: string;
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses: readonly ContainerStatus[];
  };
}

/** Reads a pod. @throws {Error} when it is not there. */
export function readPod({ namespace, name }: PodName): PodObject {
  return read<PodObject>(["pod", name, "-n", namespace]);
}

/** Waits until a pod came so far. */
export async function inPhase(name: PodName, phase: string): Promise<PodObject> {
  const probe = (): PodObject | undefined => {
    const pod = readPod(name);
    return pod.status.phase === phase ? pod : undefined;
  };
  const what = `${phase} of ${name.name}`;
  return eventually(probe, { timeoutMs: 100_000, intervalMs: 500, what });
}

/** @returns how a container of a pod is. @throws {Error} when it has none of that name. */
export function containerOf({ status }: PodObject, name: string): ContainerStatus {
  const all = [...(status.initContainerStatuses ?? []), ...status.containerStatuses];
  const found = all.find((it) => it.name === name);
  if (found === undefined) throw new Error(`there is no container ${name}`);
  return found;
}
