import { annotations, reconcilePaused } from "../../manifests/index.ts";
import type { ObjectMeta } from "../../kubernetes/index.ts";

/** Reduces metadata to identity, versions, timestamps, and our annotation if it says `paused`. */
export function slimMetadata(metadata: ObjectMeta): ObjectMeta {
  const { name, namespace, uid, resourceVersion, generation } = metadata;
  const { creationTimestamp, deletionTimestamp } = metadata;
  const isPaused = metadata.annotations?.[annotations.reconcile] === reconcilePaused;
  return {
    name,
    ...(namespace === undefined ? {} : { namespace }),
    ...(uid === undefined ? {} : { uid }),
    ...(resourceVersion === undefined ? {} : { resourceVersion }),
    ...(generation === undefined ? {} : { generation }),
    ...(creationTimestamp === undefined ? {} : { creationTimestamp }),
    ...(deletionTimestamp === undefined ? {} : { deletionTimestamp }),
    ...(isPaused ? { annotations: { [annotations.reconcile]: reconcilePaused } } : {}),
  };
}
