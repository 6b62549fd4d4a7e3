import type { DemandReport } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { QueueIncarnation } from "../reconcile/index.ts";
import { isReady } from "./cluster-objects.ts";
import { observedPod } from "./pod-view.ts";
import type { PodState } from "./reported.ts";

/**
 * The queue of a Demand in the current and the previous incarnation of a pod's sidecar, for
 * detecting losses.
 * @param originMs converts a time of the monotonic clock to Unix time when added to it.
 */
export function queueIncarnationsOf(
  { cached, state, removedAtMs }: PodState & { readonly removedAtMs?: number },
  demandUid: string,
  originMs: number,
): QueueIncarnation[] {
  if (state?.incarnation === undefined) return [];
  const { uid: podUid, name: podName, terminated } = observedPod(cached);
  const incarnationOf = (
    incarnation: bigint,
    demands: readonly DemandReport[],
    since: Pick<QueueIncarnation, "state" | "sinceMs">,
  ): QueueIncarnation[] => {
    const report = demands.find(({ resource }) => resource?.uid === demandUid);
    if (report === undefined) return [];
    const { isOnDisk, takenOver, copy } = report;
    const start = `${podUid}/${incarnation}`;
    const unsavedItems = Number(report.unsavedItems);
    const replicaAt = copy?.isWhole === true ? copy.nodeId : undefined;
    return [{ start, podUid, podName, unsavedItems, isOnDisk, replicaAt, takenOver, ...since }];
  };
  const currentState = (): Pick<QueueIncarnation, "state" | "sinceMs"> => {
    const sinceMs = state.sinceMs + originMs;
    // The pod of a Job may be removed days after it has terminated.
    if (terminated && !state.attached) return { state: "PodEnded", sinceMs };
    if (removedAtMs !== undefined) return { state: "PodEnded", sinceMs: removedAtMs };
    if (state.attached) return { state: "connected", sinceMs };
    return { state: isReady(cached) ? "disconnected" : "PodUnreachable", sinceMs };
  };
  const { incarnation, report, previous } = state;
  const current = incarnationOf(incarnation, report?.demands ?? [], currentState());
  if (previous === undefined) return current;
  const restart = { state: "SidecarRestarted", sinceMs: previous.replacedAtMs + originMs } as const;
  return [...incarnationOf(previous.incarnation, previous.demands, restart), ...current];
}
