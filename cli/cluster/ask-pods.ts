import { ClusterError } from "./cluster-error.ts";
import type { Pod } from "./resources.ts";

/** The maximum number of sidecars that one command queries. */
export const maxAsked = 100;
const askedAtOnce = 8;

export interface PodAnswers<T> {
  readonly answers: ReadonlyMap<Pod, T>;
  /** The error that stopped the queries because it applies to all pods. */
  readonly notAsked: ClusterError | undefined;
}

/**
 * Queries the first `maxQueriedPods` pods in order, a few at a time.
 * @param query If it throws a ClusterError, no further pod is queried.
 */
export async function askPods<T>(
  pods: readonly Pod[],
  ask: (pod: Pod) => Promise<T>,
): Promise<PodAnswers<T>> {
  const answers = new Map<Pod, T>();
  const left = pods.slice(0, maxAsked);
  let notAsked: ClusterError | undefined;
  const askOn = async (): Promise<void> => {
    for (let pod = left.shift(); pod !== undefined; pod = left.shift()) {
      try {
        answers.set(pod, await ask(pod));
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        notAsked ??= error;
        left.length = 0;
      }
    }
  };
  await Promise.all(Array.from({ length: askedAtOnce }, askOn));
  return { answers, notAsked };
}
