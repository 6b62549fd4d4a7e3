import type { DemandReport } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { QueueStart } from "../reconcile/index.ts";
import { isReady } from "./cluster-objects.ts";
import { observedPod } from "./pod-view.ts";
import type { Hosting } from "./reported.ts";

/**
 * The queue of a Demand in the current and the previous incarnation of a pod's sidecar, for
 * detecting losses.
 * @param originMs converts a time of the monotonic clock to Unix time when added to it.
 */
export function queueStartsOf(
  { cached, state, goneAtMs }: Hosting & { readonly goneAtMs?: number },
  demandUid: string,
  originMs: number,
): QueueStart[] {
  if (state?.incarnation === undefined) return [];
  const { uid: podUid, name: podName, ended } = observedPod(cached);
  const startOf = (
    incarnation: bigint,
    demands: readonly DemandReport[],
    since: Pick<QueueStart, "state" | "sinceMs">,
  ): QueueStart[] => {
    const report = demands.find(({ resource }) => resource?.uid === demandUid);
    if (report === undefined) return [];
    const { isOnDisk, takenOver, copy } = report;
    const start = `${podUid}/${incarnation}`;
    const unsavedItems = Number(report.unsavedItems);
    const replicaAt = copy?.isWhole === true ? copy.nodeId : undefined;
    return [{ start, podUid, podName, unsavedItems, isOnDisk, replicaAt, takenOver, ...since }];
  };
  const presentState = (): Pick<QueueStart, "state" | "sinceMs"> => {
    const sinceMs = state.sinceMs + originMs;
    // The pod of a Job may be removed days after it has terminated.
    if (ended && !state.attached) return { state: "PodEnded", sinceMs };
    if (goneAtMs !== undefined) return { state: "PodEnded", sinceMs: goneAtMs };
    if (state.attached) return { state: "connected", sinceMs };
    return { state: isReady(cached) ? "disconnected" : "PodUnreachable", sinceMs };
  };
  const { incarnation, report, previous } = state;
  const present = startOf(incarnation, report?.demands ?? [], presentState());
  if (previous === undefined) return present;
  const restart = { state: "SidecarRestarted", sinceMs: previous.replacedAtMs + originMs } as const;
  return [...startOf(previous.incarnation, previous.demands, restart), ...present];
}
