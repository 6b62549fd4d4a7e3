/**
 * The dedicated pods of a Demand, which keep its queue. A pod is ready when the next one may stop
 * (`QueuePod.isSettled`), so a rollout never stops both members of a term.
 *
 * Without storage they are a Deployment that starts the new pod first, so that the queue is in two
 * pods throughout. With storage they are a StatefulSet, and the disks bridge the gap.
 */
import { labels, type Manifest } from "../../manifests/index.ts";
import { apiVersion, dedicatedPodCount, type ReliefPodOptions } from "../../../resources/index.ts";
import type { JsonObject } from "../json.ts";
import type { InjectionSettings } from "../settings.ts";
import {
  budget,
  type ManifestWithSpec,
  type NamedOwner,
  ownedBy,
  podManagement,
  type PodRole,
  podTemplate,
  volumeClaims,
  workloadName,
} from "./sidecar-pods.ts";

const claimName = "spillway-queue";

/** The fields of a Demand that its dedicated pods depend on. Sizes are byte quantities. */
export interface DedicatedQueue {
  /** `queue.maxBytes`. */
  readonly maxBytes: string;
  /** The size of each disk. Undefined if the queue is only in memory. */
  readonly storage: string | undefined;
  readonly podOptions: ReliefPodOptions | undefined;
  /** In a StatefulSet, only pods that somebody deletes get the new template. @default false */
  readonly isRolloutHeld?: boolean;
}

export function dedicatedWorkloadOf(demand: NamedOwner, { storage }: DedicatedQueue) {
  const kind = storage === undefined ? "Deployment" : "StatefulSet";
  return { kind, name: workloadName(demand, "queue") } as const;
}

/** The workload of the dedicated pods, and their PodDisruptionBudget. */
export function dedicatedObjects(
  demand: NamedOwner & { readonly namespace: string },
  queue: DedicatedQueue,
  settings: InjectionSettings,
): readonly [workload: ManifestWithSpec, budget: Manifest] {
  const { maxBytes, storage, podOptions } = queue;
  const { kind, name } = dedicatedWorkloadOf(demand, queue);
  const roleLabels = { [labels.queue]: demand.name };
  const owner = ownedBy({ apiVersion, kind: "Demand" }, demand);
  const metadata = { namespace: demand.namespace, name, labels: roleLabels, ...owner };
  const role: PodRole = {
    roleLabels,
    options: podOptions,
    dataMemory: maxBytes,
    // The sidecar refuses adds at two thirds of its limit, and also retains outcomes.
    spareMemory: maxBytes,
    queueVolume: storage && claimName,
    readyQuery: "?settled",
    volumes: [],
    mounts: [],
  };
  const ofKind: JsonObject =
    storage === undefined
      ? { strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } }
      : {
          serviceName: name,
          ...podManagement(queue.isRolloutHeld),
          ...volumeClaims(claimName, storage),
        };
  const spec = {
    replicas: dedicatedPodCount,
    selector: { matchLabels: roleLabels },
    template: podTemplate(role, settings),
    ...ofKind,
  };
  return [{ apiVersion: "apps/v1", kind, metadata, spec }, budget(metadata)];
}
