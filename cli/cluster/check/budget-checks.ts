/** Finds the workloads whose replicas of a queue a drain may evict together. No I/O. */
import { formatSelector, selects } from "../../../resources/index.ts";
import type { Budget, OwnResource, Workload } from "../resources.ts";
import type { CheckLine } from "./check-line.ts";

export interface BudgetObjects {
  readonly demands: readonly OwnResource[];
  /** Deployments and StatefulSets. */
  readonly workloads: readonly Workload[];
  readonly budgets: readonly Budget[];
}

const maxLines = 10;

/**
 * Each line ends with a command. It selects the pods of the workload and not those of the Demand,
 * because Kubernetes never evicts a pod that has two budgets. A budget cannot help a single pod.
 */
export function checkBudgets({ demands, workloads, budgets }: BudgetObjects): CheckLine[] {
  const replicated = demands.filter(({ spec }) => {
    const { durability = "Replicated", dedicated } = spec?.queue ?? {};
    return durability === "Replicated" && dedicated === undefined;
  });
  const texts = workloads.flatMap((workload) => {
    const { replicas = 1, selector } = workload.spec ?? {};
    const demand = replicated.find((it) => covers(it, workload));
    if (demand === undefined || selector === undefined || replicas < 2) return [];
    if (budgets.some((it) => covers(it, workload))) return [];
    const { namespace = "", name } = workload.metadata;
    return (
      `the pods of ${namespace}/${name} have no PodDisruptionBudget, so a drain may evict both ` +
      `replicas of the queue ${demand.metadata.name} at once. Create one: kubectl create ` +
      `poddisruptionbudget ${name}-spillway -n ${namespace} --max-unavailable=1 ` +
      `--selector='${formatSelector(selector)}'`
    );
  });
  const more =
    texts.length > maxLines ? [`${texts.length - maxLines} more workloads lack one`] : [];
  return [...texts.slice(0, maxLines), ...more].map((text) => ({
    status: "warning",
    subject: "budgets",
    text,
  }));
}

function covers({ metadata, spec }: Budget | OwnResource, workload: Workload): boolean {
  if (spec?.selector === undefined || metadata.namespace !== workload.metadata.namespace) {
    return false;
  }
  return selects(spec.selector, workload.spec?.template?.metadata?.labels ?? {});
}
