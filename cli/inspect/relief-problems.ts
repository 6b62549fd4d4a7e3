/** Fetches a relief node's disk, load and store problems. In a cluster, `Degraded` has them. */
import { z } from "zod";
import { evictionClause, overloadClause } from "../../resources/index.ts";
import { type Problem, problem } from "./problem.ts";
import type { SidecarEndpoint } from "./sidecar-endpoint.ts";

const response = z.object({
  reliefs: z.array(
    z.object({
      tier: z.string(),
      diskProblem: z.string().optional(),
      isOverloaded: z.boolean(),
      evictionPolicy: z.string().optional(),
    }),
  ),
});

/** Empty if the node does not respond. */
export async function fetchReliefProblems(endpoint: SidecarEndpoint): Promise<Problem[]> {
  const result = await endpoint.request({ method: "GET", path: "/v1/reliefs", timeoutMs: 5_000 });
  const reliefs = response.safeParse(result.ok && result.body).data?.reliefs ?? [];
  return reliefs.flatMap(({ tier, diskProblem, isOverloaded, evictionPolicy }) => {
    const at = `At ${endpoint.name} of the SessionTier ${tier}`;
    return [
      ...(diskProblem === undefined ? [] : [problem("DISK_UNHEALTHY", `${at}, ${diskProblem}`)]),
      ...(isOverloaded ? [problem("TIER_OVERLOADED", `${at}, ${overloadClause}`)] : []),
      ...(evictionPolicy === undefined
        ? []
        : [problem("STORE_MAY_EVICT", `${at}, the ${evictionClause(evictionPolicy)}`)]),
    ];
  });
}
