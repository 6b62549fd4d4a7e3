/**
 * The smallest set-up that delivers jobs: the Demand `asks` for pods labelled `app: asks`, and the
 * Capability `does` for pods labelled `app: does`. Both use the example's contract.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import type { DemandReport } from "../../sidecar/reports/demand-report.ts";
import { exampleFolder } from "./installed.ts";
import { askSidecar, type PodName } from "./inside-pod.ts";
import { apply } from "./program-pods.ts";
import { spillway } from "./pod-cluster.ts";

/** Labels of the pods of each end. */
export const ends = { asks: { app: "asks" }, does: { app: "does" } } as const;

interface Resource {
  readonly kind: string;
  readonly metadata: { name: string };
  readonly spec: {
    selector: { matchLabels: object };
    desiredProviders?: number;
    maxProviders?: number;
    concurrency?: number;
  };
}

/** Makes both resources and their contract in a namespace, with more fields in their specs. */
export function applyRoute(namespace: string, demand: object = {}, capability: object = {}): void {
  const text = readFileSync(join(exampleFolder, "resources.yaml"), "utf8");
  const resources = parseAllDocuments(text)
    .map((it) => it.toJS() as Resource)
    .filter(({ kind }) => kind !== "SessionTier");
  for (const { kind, metadata, spec } of resources) {
    if (kind === "ConfigMap") continue;
    const end = kind === "Demand" ? "asks" : "does";
    metadata.name = end;
    spec.selector.matchLabels = ends[end];
    if (kind === "Demand") Object.assign(spec, { desiredProviders: 8, maxProviders: 8 }, demand);
    else Object.assign(spec, capability);
  }
  apply(namespace, resources);
}

/** @returns the Demand as the sidecar of a pod has it. */
export function demandOf(pod: PodName): DemandReport | undefined {
  const { demands } = askSidecar<{ demands: readonly DemandReport[] }>(pod, "/v1/demands");
  return demands.find(({ name }) => name === "asks");
}

/** Adds a job as a person does. @returns its id. */
export function send(namespace: string): string {
  const sent = spillway(["send", "-n", namespace, "asks", "{}"]);
  return (JSON.parse(sent) as { id: string }).id;
}
