/** What a relief node says about its disk. In a cluster, the condition `Degraded` says it. */
import { z } from "zod";
import { type Problem, problem } from "./problem.ts";
import type { SidecarEndpoint } from "./sidecar-endpoint.ts";

const response = z.object({
  reliefs: z.array(z.object({ tier: z.string(), diskProblem: z.string().optional() })),
});

/** Empty if the node does not respond. */
export async function fetchDiskProblems(endpoint: SidecarEndpoint): Promise<Problem[]> {
  const result = await endpoint.request({ method: "GET", path: "/v1/reliefs", timeoutMs: 5_000 });
  const reliefs = response.safeParse(result.ok && result.body).data?.reliefs ?? [];
  return reliefs.flatMap(({ tier, diskProblem }) =>
    diskProblem === undefined
      ? []
      : problem("DISK_UNHEALTHY", `At ${endpoint.name} of the SessionTier ${tier}, ${diskProblem}`),
  );
}
