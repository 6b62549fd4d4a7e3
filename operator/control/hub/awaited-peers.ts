/**
 * The pods that an earlier leader may have named as peers, but whose sidecars have not told this
 * one their address. After an outage, a sidecar backs off for 30 s, and one that is cut off from
 * the operator alone may work for days.
 */
import type { AssignedPod, PodAssignment } from "../config/pod-assignment.ts";

/** Whether the pod runs, and has something that others connect to. */
export function mayBePeer({ pod, demands, servedTierUid }: PodAssignment): boolean {
  const isRunning = pod.ips.length > 0 && pod.hasEnded !== true;
  return isRunning && (demands.length > 0 || servedTierUid !== undefined);
}

export class AwaitedPeers {
  /** No set is empty. */
  readonly #byNamespace = new Map<string, Set<string>>();

  has(namespace: string): boolean {
    return this.#byNamespace.has(namespace);
  }

  /** @returns whether this pod was the last of its namespace that was awaited. */
  set({ namespace, uid }: AssignedPod, isAwaited: boolean): boolean {
    const uids = this.#byNamespace.get(namespace) ?? new Set();
    if (isAwaited) this.#byNamespace.set(namespace, uids.add(uid));
    else if (uids.delete(uid) && uids.size === 0) return this.#byNamespace.delete(namespace);
    return false;
  }
}
