import type { QueueReport } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Backlog } from "../../reconcile/index.ts";
import type { CachedAny } from "./cached-resource.ts";
import type { CachedPod } from "./cluster-objects.ts";
import { isGivenTo } from "./selection.ts";
import type { SidecarState } from "../ports.ts";

/** A pod and the state of its sidecar. */
export interface PodState {
  readonly cached: CachedPod;
  readonly state: SidecarState | undefined;
}

export function byUid<Cached extends CachedAny>(
  all: readonly Cached[],
): ReadonlyMap<string, Cached> {
  return new Map(all.map((it) => [it.metadata.uid, it]));
}

/** The resources that a pod is given, and that appear in its sidecar's report. */
export function reportedOf<Cached extends CachedAny>(
  resources: ReadonlyMap<string, Cached>,
  reports: readonly { readonly resource?: { readonly uid: string } }[] = [],
  pod: CachedPod,
): Cached[] {
  const reported = reports.flatMap(({ resource }) => resources.get(resource?.uid ?? "") ?? []);
  return [...new Set(reported)].filter((it) => isGivenTo(it, pod));
}

/** A sidecar's reports about the queues whose primary it is. */
export function primaryReportsOf(state: SidecarState | undefined): readonly QueueReport[] {
  return state?.report?.demands.filter(({ primaryTerm }) => primaryTerm > 0n) ?? [];
}

/** Jobs in a database do not count, because no pod has to copy them. */
export function backlogOf(queues: readonly QueueReport[]): Backlog {
  const copied = queues.filter(({ unsavedJobs }) => unsavedJobs > 0);
  return {
    jobs: copied.reduce((sum, it) => sum + it.unsavedJobs, 0),
    bytes: copied.reduce((sum, it) => sum + Number(it.pendingBytes), 0),
  };
}
