/**
 * Measures a sidecar's startup time and idle memory in a pod. Startup lasts from the start of the
 * process until it reports ready, which needs its certificate and configuration. The pods start one
 * at a time.
 */
import { setTimeout as delay } from "node:timers/promises";
import { sidecarName } from "../../../operator/injection/index.ts";
import { kubectl } from "../../pods/pod-cluster.ts";
import { inPhase } from "../../pods/pod-object.ts";
import { apply, programPod } from "../../pods/program-pods.ts";
import { processFigures } from "./process-figures.ts";

/** One sidecar. */
export interface SidecarSample {
  readonly readyMs: number;
  readonly residentMb: number;
  readonly anonymousMb: number;
}

/** The next sidecar must not compete with the start of this pod's program. */
const programStartMs = 3_000;

/** @param namespace one that opted in and has the programs. */
export async function measureSidecars(
  namespace: string,
  count: number,
  restMs: number,
): Promise<SidecarSample[]> {
  const names = Array.from({ length: count }, (_, index) => `idle-${String(index)}`);
  for (const name of names) {
    apply(namespace, [programPod(name, { run: ["facts.ts", "stay"], graceSeconds: 1 })]);
    await inPhase({ namespace, name }, "Running");
    await delay(programStartMs);
  }
  await delay(restMs);
  const samples = names.map((name) => {
    const { startedAtMs, ...memory } = processFigures({ namespace, name }, sidecarName);
    return { ...memory, readyMs: readyAtMs(name, namespace) - startedAtMs };
  });
  kubectl(["-n", namespace, "delete", "pod", ...names]);
  return samples;
}

function readyAtMs(name: string, namespace: string): number {
  const log = kubectl(["-n", namespace, "logs", name, "-c", sidecarName]);
  const lines = log.split("\n").filter((it) => it.startsWith("{"));
  const said = lines.map((it) => JSON.parse(it) as { time: string; msg: string });
  const ready = said.find(({ msg }) => msg === "ready");
  if (ready === undefined) throw new Error(`the sidecar of ${name} is not ready: ${log}`);
  return Date.parse(ready.time);
}
