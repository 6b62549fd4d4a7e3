import { ClusterError } from "../cluster-error.ts";
import type { Pod } from "../resources.ts";

/** The maximum number of sidecars that one command queries. */
export const maxQueriedPods = 100;
const concurrency = 8;

export interface PodResults<T> {
  readonly results: ReadonlyMap<Pod, T>;
  /** The error that stopped the queries because it applies to all pods. */
  readonly queryError: ClusterError | undefined;
}

/**
 * Queries the first `maxQueriedPods` pods in order, a few at a time.
 * @param query If it throws a ClusterError, no further pod is queried.
 */
export async function queryPods<T>(
  pods: readonly Pod[],
  query: (pod: Pod) => Promise<T>,
): Promise<PodResults<T>> {
  const results = new Map<Pod, T>();
  const remaining = pods.slice(0, maxQueriedPods);
  let queryError: ClusterError | undefined;
  const worker = async (): Promise<void> => {
    for (let pod = remaining.shift(); pod !== undefined; pod = remaining.shift()) {
      try {
        results.set(pod, await query(pod));
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        queryError ??= error;
        remaining.length = 0;
      }
    }
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
  return { results, queryError };
}
