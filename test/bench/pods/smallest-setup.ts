/**
 * Measures resource requests and idle usage of two operators, three relief pods and four sidecars.
 */
import { setTimeout as delay } from "node:timers/promises";
import { sidecarName } from "../../../operator/injection/index.ts";
import { millicores } from "../../../resources/index.ts";
import { quantityBytes } from "../../../resources/settings/index.ts";
import type { Json } from "../../support/manifests.ts";
import { kubectl, read, systemNamespace } from "../../pods/pod-cluster.ts";
import { type BenchOutcome, ratio } from "../report.ts";
import { Figures } from "../sessions/part.ts";
import { processFigures } from "./process-figures.ts";

const mebibyte = 1_048_576;
const anonymous = "anonymous, idle in the example";

/** @param example the namespace in which the example runs. */
export async function measureSmallestSetup(example: string, restMs: number): Promise<BenchOutcome> {
  kubectl(["-n", example, "wait", "tier", "--all", "--for=condition=Ready", "--timeout=100s"]);
  await delay(restMs);
  const roles = [
    ["operator", 2, systemNamespace, "app.kubernetes.io/component=operator"],
    ["relief pod", 3, example, "spillway.dev/relief"],
    ["sidecar", 4, example, "!spillway.dev/relief"],
  ] as const;
  const figures = new Figures();
  for (const [role, , namespace, selector] of roles) {
    for (const { metadata, spec } of read<Json>(["pods", "-n", namespace, "-l", selector]).items) {
      const { name, resources } =
        spec.initContainers?.find((it: Json) => it.name === sidecarName) ?? spec.containers[0];
      const { anonymousMb } = processFigures({ namespace, name: metadata.name }, name);
      figures.add(anonymous, role, "MB", anonymousMb);
      figures.add("CPU request", role, "m", millicores(resources.requests.cpu));
      figures.add(
        "memory request",
        role,
        "Mi",
        quantityBytes(resources.requests.memory) / mebibyte,
      );
    }
  }
  const total = (name: string, unit: string): number => {
    const sum = roles.reduce((all, [role, count]) => all + count * figures.median(name, role), 0);
    figures.add(name, "smallest set-up", unit, sum);
    return sum;
  };
  total(anonymous, "MB");
  const reliefMib = (figures.median(anonymous, "relief pod") * 1e6) / mebibyte;
  const ratios = [
    ratio("idle relief pod: anonymous, MiB", reliefMib, "<= 50"),
    ratio("smallest set-up: memory requests, Mi", total("memory request", "Mi"), "<= 1000"),
    ratio("smallest set-up: CPU requests, m", total("CPU request", "m"), "<= 1000"),
  ];
  return { rows: figures.rows, ratios };
}
