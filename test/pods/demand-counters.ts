/** Reads the counters of the web pods' queues from the metrics of their sidecars. */
import type { ExamplePod } from "./example-pods.ts";
import { kubectlAside } from "./pod-cluster.ts";

/** Counters of the Demand that say that work failed. Source: docs/reference/metrics.md. */
const counters = {
  failed: "spillway_demand_attempts_failed_total",
  lapsed: "spillway_demand_leases_lapsed_total",
  dead: "spillway_demand_jobs_dead_total",
  added: "spillway_demand_jobs_added_total",
} as const;

/** Sums over queues. */
export type DemandCounters = Readonly<Record<keyof typeof counters, number>>;

/** Reads them through the API server, as a person who may do so would. */
export async function demandCounters(pods: readonly ExamplePod[]): Promise<DemandCounters> {
  const pages = await Promise.all(
    pods.map(({ namespace, name }) => {
      const path = `/api/v1/namespaces/${namespace}/pods/${name}:17078/proxy/metrics`;
      return kubectlAside(["get", "--raw", path]);
    }),
  );
  const sum = (metric: string): number => {
    const line = new RegExp(`^${metric}\\{[^}]*\\} (\\S+)$`, "gm");
    const values = pages.flatMap((page) => [...page.matchAll(line)].map(([, it]) => Number(it)));
    return values.reduce((total, it) => total + it, 0);
  };
  return {
    failed: sum(counters.failed),
    lapsed: sum(counters.lapsed),
    dead: sum(counters.dead),
    added: sum(counters.added),
  };
}
