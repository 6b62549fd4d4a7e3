/**
 * Measures the time from adding a job to receiving its outcome, one job at a time. The worker
 * responds at once. Producer and worker run on one Kubernetes node, and then on two.
 */
import { eventually } from "../../support/eventually.ts";
import { kubectl, read } from "../../pods/pod-cluster.ts";
import { inPhase } from "../../pods/pod-object.ts";
import { apply, programPod } from "../../pods/program-pods.ts";
import { demandOf, ends } from "../../pods/route.ts";

/** Where the two pods are. */
export type Places = "one node" | "two nodes";

/**
 * @param namespace one that opted in and has the route and the programs.
 * @returns the time of each job, ms.
 */
export async function measureJobs(
  namespace: string,
  places: Places,
  count: number,
): Promise<number[]> {
  const [first = "", second = ""] = nodes();
  const asks = { namespace, name: "asks" };
  const does = { namespace, name: "does" };
  apply(namespace, [
    programPod(asks.name, {
      run: ["facts.ts", "stay"],
      labels: ends.asks,
      node: first,
      graceSeconds: 2,
    }),
    programPod(does.name, {
      run: ["worker.ts"],
      labels: ends.does,
      graceSeconds: 2,
      node: places === "one node" ? first : second,
    }),
  ]);
  for (const pod of [asks, does]) await inPhase(pod, "Running");
  const isProvided = (): boolean =>
    demandOf(asks)?.workers.some(({ credit }) => credit > 0) === true;
  await eventually(isProvided, { intervalMs: 500, what: "a worker" });
  const run = ["node", "/programs/producer.ts", "asks", String(count)];
  const told = kubectl(["-n", namespace, "exec", asks.name, "-c", "app-0", "--", ...run]);
  kubectl(["-n", namespace, "delete", "pod", asks.name, does.name, "--wait"]);
  return JSON.parse(told) as number[];
}

/** @returns names of nodes that take pods. */
function nodes(): readonly string[] {
  const { items } = read<{
    items: readonly { metadata: { name: string }; spec: { taints?: readonly unknown[] } }[];
  }>(["nodes"]);
  return items.filter(({ spec }) => spec.taints === undefined).map(({ metadata }) => metadata.name);
}
