import { goneAfterMs } from "../reconcile/index.ts";
import { estimatedBytes } from "./quota/estimated-bytes.ts";
import type { Hosting } from "./reported.ts";

/** About 7,000 usual pods. */
const maxGoneBytes = 32 * 1024 * 1024;

/** A removed pod, and the last state of its sidecar. */
export interface GonePod extends Hosting {
  readonly goneAtMs: number;
}

interface OfNamespace {
  /** By uid, the oldest first. */
  readonly pods: Map<string, GonePod>;
  bytes: number;
}

/**
 * Recently removed pods. If they take too much memory, the namespace that uses the most loses its
 * oldest. So no namespace can evict the pods of another, which would then count as down while they
 * may still be working.
 */
export class GonePods {
  /** By uid, the oldest first. */
  readonly #all = new Map<string, GonePod>();
  readonly #namespaces = new Map<string, OfNamespace>();
  #bytes = 0;

  get(uid: string): GonePod | undefined {
    return this.#all.get(uid);
  }

  /** The removed pods of one namespace. */
  in(namespace: string): Iterable<GonePod> {
    return this.#namespaces.get(namespace)?.pods.values() ?? [];
  }

  /** Also forgets the pods that were removed `removedPodGraceMs` or more before this one. */
  add(gone: GonePod): void {
    const { uid = "", namespace = "" } = gone.cached.metadata;
    this.#forget(uid);
    for (const [each, { goneAtMs }] of this.#all) {
      if (goneAtMs + goneAfterMs > gone.goneAtMs) break;
      this.#forget(each);
    }
    const own = this.#namespaces.get(namespace) ?? { pods: new Map<string, GonePod>(), bytes: 0 };
    this.#namespaces.set(namespace, own);
    this.#all.set(uid, gone);
    own.pods.set(uid, gone);
    const bytes = estimatedBytes(gone.cached);
    own.bytes += bytes;
    this.#bytes += bytes;
    while (this.#bytes > maxGoneBytes) {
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
