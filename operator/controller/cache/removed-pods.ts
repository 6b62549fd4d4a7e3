import { removedPodGraceMs } from "../../reconcile/index.ts";
import { estimatedBytes } from "../quota/estimated-bytes.ts";
import type { PodState } from "./reported.ts";

/** About 7,000 usual pods. */
const maxRemovedBytes = 32 * 1024 * 1024;

/** A removed pod, and the last state of its sidecar. */
export interface RemovedPod extends PodState {
  readonly removedAtMs: number;
}

interface NamespacePods {
  /** By uid, the oldest first. */
  readonly pods: Map<string, RemovedPod>;
  bytes: number;
}

/**
 * Recently removed pods. If they take too much memory, the namespace that uses the most loses its
 * oldest. So no namespace can evict the pods of another, which would then count as down while they
 * may still be working.
 */
export class RemovedPods {
  /** By uid, the oldest first. */
  readonly #all = new Map<string, RemovedPod>();
  readonly #namespaces = new Map<string, NamespacePods>();
  #bytes = 0;

  get(uid: string): RemovedPod | undefined {
    return this.#all.get(uid);
  }

  /** The removed pods of one namespace. */
  in(namespace: string): Iterable<RemovedPod> {
    return this.#namespaces.get(namespace)?.pods.values() ?? [];
  }

  /** Also forgets the pods that were removed `removedPodGraceMs` or more before this one. */
  add(removed: RemovedPod): void {
    const { uid = "", namespace = "" } = removed.cached.metadata;
    this.#forget(uid);
    for (const [each, { removedAtMs }] of this.#all) {
      if (removedAtMs + removedPodGraceMs > removed.removedAtMs) break;
      this.#forget(each);
    }
    const own = this.#namespaces.get(namespace) ?? {
      pods: new Map<string, RemovedPod>(),
      bytes: 0,
    };
    this.#namespaces.set(namespace, own);
    this.#all.set(uid, removed);
    own.pods.set(uid, removed);
    const bytes = estimatedBytes(removed.cached);
    own.bytes += bytes;
    this.#bytes += bytes;
    while (this.#bytes > maxRemovedBytes) {
      const largest = [...this.#namespaces.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a));
      const [oldest = ""] = largest.pods.keys();
      this.#forget(oldest);
    }
  }

  #forget(uid: string): void {
    const cached = this.#all.get(uid)?.cached;
    const namespace = cached?.metadata.namespace ?? "";
    const own = this.#namespaces.get(namespace);
    if (cached === undefined || own === undefined) return;
    this.#all.delete(uid);
    own.pods.delete(uid);
    const bytes = estimatedBytes(cached);
    own.bytes -= bytes;
    this.#bytes -= bytes;
    if (own.pods.size === 0) this.#namespaces.delete(namespace);
  }
}
