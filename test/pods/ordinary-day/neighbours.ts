import { apply, programPod } from "../program-pods.ts";
import type { Day } from "./day.ts";
import { nodeNames } from "./workloads.ts";

/** Starts a pod on each node that requests 500m, and keeps a core busy. */
export async function startNeighbours(day: Day): Promise<void> {
  const labels = { app: "neighbour", "spillway.dev/inject": "false" };
  const env = { CORES: "1", SECONDS: "600" };
  const busy = { run: ["busy.ts"], labels, env, cpuRequest: "500m", graceSeconds: 1 };
  const pods = nodeNames().map((node) =>
    programPod(`busy-${node}`, { ...busy, node, restartPolicy: "Never" }),
  );
  apply(day.namespace, pods);
  await day.until("busy neighbours", () => day.running("neighbour").length === pods.length);
}
