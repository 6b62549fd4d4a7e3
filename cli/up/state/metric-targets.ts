/**
 * Lists the sidecars for Prometheus, in the format of its `file_sd_configs`. A sidecar gets another
 * port at each start, so no fixed address would do.
 */
import { join } from "node:path";
import type { RecordedProgram } from "./run-record.ts";
import { replaceFile } from "./state-folder.ts";

export function metricTargetsIn(stateFolder: string): string {
  return join(stateFolder, "metrics.json");
}

/** The dashboard and the alerts need the labels that a cluster's Prometheus gives to a pod. */
export function writeMetricTargets(
  stateFolder: string,
  namespace: string,
  programs: readonly RecordedProgram[],
): void {
  const groups = programs.map(({ name, replica, sidecar: { admin } }) => ({
    targets: admin === undefined ? [] : [`${admin.host}:${admin.port}`],
    labels: { namespace, pod: `${name}-${replica}` },
  }));
  replaceFile(metricTargetsIn(stateFolder), `${JSON.stringify(groups, undefined, 2)}\n`);
}
