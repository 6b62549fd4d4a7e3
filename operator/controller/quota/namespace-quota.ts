/**
 * The limits of one namespace in the operator. One operator serves all namespaces, so none of them
 * may fill its memory or hold up the others.
 *
 * The main limit is memory. Every cached object is charged to its namespace with an estimate, and
 * so is what the loops retain: served contracts, and what each pod was assigned. A namespace is in
 * one of two states:
 *
 * - within its quota: the caches have all its objects, and it is reconciled.
 * - full: a cache has left out an object that did not fit, or a charge has exceeded the quota.
 *   Nothing is reconciled there, because a Demand that is missing from the cache would look deleted
 *   and its queues would be closed. The sidecars continue as they do without an operator. Only
 *   the terms of existing replicated queues still change (`term-loop.ts`).
 *
 * A watch does not repeat what was left out. So every 30 s the caches that lack objects list the
 * namespace again. It leaves the state `full` when all these lists fit and the total is within the
 * quota. An object is charged with its largest version, because an old one may still be in use.
 *
 * Two smaller limits refuse a single contract and leave the namespace working: `served-sets.ts`
 * limits their bytes, and `decoding-time.ts` the time that decoding them takes.
 */
import { apiVersion } from "../../../resources/index.ts";
import {
  type ApiObject,
  type EventRecorder,
  keyOf,
  type Reconcile,
  type ResourceCacheComponents,
  ScopedCache,
  type ScopedCacheOptions,
} from "../../kubernetes/index.ts";
import { namespaceFull } from "../../manifests/index.ts";
import { DecodingTime } from "./decoding-time.ts";
import { estimatedBytes } from "./estimated-bytes.ts";

/** The time between two attempts to load a full namespace. */
export const reloadMs = 30_000;

export interface NamespaceQuotaComponents extends ResourceCacheComponents {
  /** The memory that one namespace may use. */
  readonly namespaceQuotaBytes: number;
}

type Reloadable = Pick<ScopedCache<ApiObject>, "reload">;

/** Where the leader reports a full namespace. */
interface Reporter {
  readonly recorder: Pick<EventRecorder, "record">;
  /** Finds an object of the namespace that the event can refer to. */
  readonly objectIn: (namespace: string) => ApiObject | undefined;
}

interface FullNamespace {
  /** The caches that have left out some of its objects. */
  readonly incomplete: Set<Reloadable>;
  reportedAtMs: number;
  cancelReload?: () => void;
}

/** Accounts for the memory of each namespace, and suspends those that exceed their quota. */
export class NamespaceQuota {
  readonly decodingTime: DecodingTime;
  readonly #components: NamespaceQuotaComponents;
  readonly #usedBytes = new Map<string, number>();
  readonly #full = new Map<string, FullNamespace>();
  #reporter: Reporter | undefined;
  #isStopped = false;

  constructor(components: NamespaceQuotaComponents) {
    this.#components = components;
    this.decodingTime = new DecodingTime(components.dependencies.clock);
  }

  /**
   * Creates a cache that charges each object to its namespace, and leaves out what does not fit.
   */
  cache<T extends ApiObject>(
    options: ScopedCacheOptions<T>,
    sizeOf: (object: T) => number = estimatedBytes,
  ): ScopedCache<T> {
    const chargedBytes = new Map<string, number>();
    const admit = (object: T): boolean => {
      const { namespace = "" } = object.metadata;
      const growthBytes = sizeOf(object) - (chargedBytes.get(keyOf(object)) ?? 0);
      if (this.#fits(namespace, growthBytes)) return true;
      this.#suspend(namespace).incomplete.add(cache);
      return false;
    };
    const cache: ScopedCache<T> = new ScopedCache({ ...options, admit }, this.#components);
    cache.onChange((change) => {
      const { namespace = "", uid } = change.object.metadata;
      const key = keyOf(change.object);
      const beforeBytes = chargedBytes.get(key) ?? 0;
      if (change.type === "removed") chargedBytes.delete(key);
      else {
        const minBytes = change.previous?.metadata.uid === uid ? beforeBytes : 0;
        chargedBytes.set(key, Math.max(minBytes, sizeOf(change.object)));
      }
      this.charge(namespace, (chargedBytes.get(key) ?? 0) - beforeBytes);
    });
    return cache;
  }

  /** Charges memory to a namespace, even if that makes it full. A negative size releases it. */
  charge(namespace: string, sizeBytes: number): void {
    const usedBytes = (this.#usedBytes.get(namespace) ?? 0) + sizeBytes;
    if (usedBytes > 0) this.#usedBytes.set(namespace, usedBytes);
    else this.#usedBytes.delete(namespace);
    if (!this.#fits(namespace, 0)) this.#suspend(namespace);
  }

  /** Whether a namespace is suspended. An object that its caches lack may well exist. */
  isFull(namespace: string): boolean {
    return this.#full.has(namespace);
  }

  /**
   * Wraps a reconcile, so that it postpones the objects of full namespaces. Removals do not wait.
   * @param instead is called with each object that is postponed.
   */
  unlessFull<T extends ApiObject>(
    cache: Pick<ScopedCache<T>, "get">,
    reconcile: Reconcile,
    instead?: (object: T) => void,
  ): Reconcile {
    return (key, context) => {
      const object = cache.get(key);
      if (object === undefined || !this.isFull(object.metadata.namespace ?? "")) {
        return reconcile(key, context);
      }
      instead?.(object);
      return Promise.resolve({ requeueAfterMs: reloadMs });
    };
  }

  /** From now on, full namespaces also get events. Only the leader may write them. */
  lead(reporter: Reporter): void {
    this.#reporter = reporter;
    for (const [namespace, full] of this.#full) this.#recordEvent(namespace, full);
  }

  /** Cancels the timers. Final. */
  stop(): void {
    this.#isStopped = true;
    for (const full of this.#full.values()) full.cancelReload?.();
  }

  #fits(namespace: string, growthBytes: number): boolean {
    const usedBytes = this.#usedBytes.get(namespace) ?? 0;
    return usedBytes + growthBytes <= this.#components.namespaceQuotaBytes;
  }

  #suspend(namespace: string): FullNamespace {
    const known = this.#full.get(namespace);
    if (known !== undefined) return known;
    const full: FullNamespace = { incomplete: new Set(), reportedAtMs: -Infinity };
    this.#full.set(namespace, full);
    this.#stayFull(namespace, full);
    return full;
  }

  #stayFull(namespace: string, full: FullNamespace): void {
    if (this.#isStopped) return;
    const { metrics, dependencies, namespaceQuotaBytes: maxBytes } = this.#components;
    const { timers, log } = dependencies;
    full.cancelReload = timers.after(reloadMs, () => void this.#reload(namespace, full));
    metrics.reflector.full.set({ full_namespace: namespace }, 1);
    log.error(
      { namespace, maxBytes },
      "the objects of a namespace need too much memory. Delete some",
    );
    this.#recordEvent(namespace, full);
  }

  async #reload(namespace: string, full: FullNamespace): Promise<void> {
    for (const cache of [...full.incomplete]) {
      // It is removed first, so that an object that is left out meanwhile puts it back.
      full.incomplete.delete(cache);
      if (!(await cache.reload(namespace))) full.incomplete.add(cache);
    }
    if (full.incomplete.size > 0 || !this.#fits(namespace, 0)) {
      return this.#stayFull(namespace, full);
    }
    const { metrics, dependencies } = this.#components;
    this.#full.delete(namespace);
    metrics.reflector.full.remove({ full_namespace: namespace });
    dependencies.log.info({ namespace }, "the objects of a namespace fit again");
  }

  #recordEvent(namespace: string, full: FullNamespace): void {
    const nowMs = this.#components.dependencies.clock.nowMs();
    if (nowMs < full.reportedAtMs + namespaceFull.gapMs) return;
    const object = this.#reporter?.objectIn(namespace);
    if (object === undefined) return;
    full.reportedAtMs = nowMs;
    const { kind, metadata } = object;
    // Only our own resources retain their kind in the cache.
    const type = kind === undefined ? { apiVersion: "v1", kind: "Pod" } : { apiVersion, kind };
    const maxMiB = Math.ceil(this.#components.namespaceQuotaBytes / 2 ** 20);
    this.#reporter?.recorder.record({
      regarding: { ...type, namespace, name: metadata.name, uid: metadata.uid },
      action: "Reconcile",
      type: "Warning",
      reason: namespaceFull.reason,
      note:
        `The resources and pods of this namespace need more than ${maxMiB} MiB in the operator. ` +
        "It has stopped working here, so each status may be old. Delete some of them, or raise " +
        "the chart value operator.namespaceQuotaPercent or the operator's memory limit.",
    });
  }
}
