/** Finds the workloads in which a node drain may evict a queue's replicas together. No I/O. */
import { formatSelector, selects } from "../../../resources/index.ts";
import type { Budget, OwnResource, Workload } from "../resources.ts";
import type { CheckLine } from "./check-line.ts";
import { routeOf } from "./queue-checks.ts";

export interface BudgetObjects {
  readonly demands: readonly OwnResource[];
  readonly capabilities: readonly OwnResource[];
  /** Deployments and StatefulSets. */
  readonly workloads: readonly Workload[];
  readonly budgets: readonly Budget[];
}

const maxLines = 10;

/**
 * Each line ends with a command. It selects the pods of the workload and not those of the Demand,
 * because Kubernetes never evicts a pod that has two budgets. A budget cannot help a single pod.
 */
export function checkBudgets(objects: BudgetObjects): CheckLine[] {
  const { demands, workloads, budgets } = objects;
  const queues = demands.map((demand) => ({
    demand,
    withReplicas: replicaWorkloadsOf(demand, objects),
  }));
  const texts = workloads.flatMap((workload) => {
    const { replicas = 1, selector } = workload.spec ?? {};
    const demand = queues.find(({ withReplicas }) => withReplicas.includes(workload))?.demand;
    if (demand === undefined || selector === undefined || replicas < 2) return [];
    if (budgets.some((it) => covers(it, workload))) return [];
    const { namespace = "", name } = workload.metadata;
    return (
      `the pods of ${namespace}/${name} have no PodDisruptionBudget, so a drain may evict both ` +
      `replicas of the queue ${demand.metadata.name} at once while no operator responds. Create one: kubectl create ` +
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

/** The workloads whose pods have the replicas. With fewer than two producers, workers have one. */
function replicaWorkloadsOf(
  demand: OwnResource,
  { capabilities, workloads }: BudgetObjects,
): Workload[] {
  const { standbys = true } = demand.spec?.queue ?? {};
  if (demand.spec?.store === "Postgres") return [];
  const producers = workloads.filter((it) => covers(demand, it));
  const pods = producers.reduce((sum, { spec }) => sum + (spec?.replicas ?? 1), 0);
  if (pods >= 2 || !standbys) return producers;
  const serving = capabilities.filter((it) => routeOf(it) === routeOf(demand));
  return workloads.filter((workload) => serving.some((it) => covers(it, workload)));
}

function covers({ metadata, spec }: Budget | OwnResource, workload: Workload): boolean {
  if (spec?.selector === undefined || metadata.namespace !== workload.metadata.namespace) {
    return false;
  }
  return selects(spec.selector, workload.spec?.template?.metadata?.labels ?? {});
}
