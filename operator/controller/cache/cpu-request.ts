import { millicores } from "../../../resources/index.ts";

interface Requesting {
  readonly resources?: { readonly requests?: { readonly cpu?: string } };
}

/** The fields of a pod's spec that request CPU. */
export interface CpuRequests extends Requesting {
  readonly containers?: readonly Requesting[];
  readonly initContainers?: readonly (Requesting & { readonly restartPolicy?: string })[];
}

/**
 * The CPU request of a running pod, which is its weight on a busy node. The sidecar can use the
 * part that the programs leave. A request of the pod itself overrides those of its containers.
 */
export function cpuMillicoresOf(spec: CpuRequests = {}): number {
  const { containers = [], initContainers = [] } = spec;
  const running = [...containers, ...initContainers.filter((it) => it.restartPolicy === "Always")];
  return requestOf(spec) || running.reduce((sum, it) => sum + requestOf(it), 0);
}

function requestOf({ resources }: Requesting): number {
  return millicores(resources?.requests?.cpu ?? "0") || 0;
}
