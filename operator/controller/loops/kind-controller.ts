import type { WritableStatus } from "../../reconcile/index.ts";
import {
  type ApiObject,
  type Controller,
  keyOf,
  type Reconcile,
  type ScopedCache,
} from "../../kubernetes/index.ts";
import type { StoredMetadata } from "../../../resources/index.ts";
import type { CachedAny, CachedMetadata } from "../cache/cached-resource.ts";
import type { Serialized } from "../cache/serialized.ts";
import { differsBesidesStatus, type StatusWriter } from "./status-writer.ts";

/** A cached object of one of our kinds. */
export interface ControlledObject<Status> extends ApiObject, CachedAny {
  readonly metadata: CachedMetadata;
  readonly cachedStatus?: Serialized<Status> | undefined;
}

export interface KindControllerComponents<
  Cached extends ControlledObject<Status>,
  Status extends WritableStatus,
> {
  readonly cache: ScopedCache<Cached>;
  readonly reconcile: Reconcile;
  /** Creates the controller that runs the reconciles. */
  readonly controller: (reconcile: Reconcile) => Controller;
  readonly statuses: StatusWriter<Status>;
  readonly assignments: { readonly forget: (uid: string) => void };
  /** Enqueues the pods that an object selects, or may have selected, for a new assignment. */
  readonly enqueueSelectedPods: (object: CachedAny) => void;
  /** Enqueues what depends on an object that has changed. @default nothing does */
  readonly enqueueDependents?: (object: Cached) => void;
  /**
   * Called when an object is deleted. Its key is then reconciled once more, for cleanup.
   * @default no cleanup
   */
  readonly forget?: ((metadata: StoredMetadata) => void) | undefined;
}

/** Connects the informer cache of one kind to its work queue, its status writer and its pods. */
export class KindController<
  Cached extends ControlledObject<Status>,
  Status extends WritableStatus,
> {
  readonly #components: KindControllerComponents<Cached, Status>;
  readonly #queue: Controller;
  /** Keys that are being reconciled, with the objects that were deleted meanwhile. */
  readonly #running = new Map<string, StoredMetadata[]>();
  /** Keys are not collected before the start, or those of deleted objects would pile up. */
  #isStarted = false;

  constructor(components: KindControllerComponents<Cached, Status>) {
    this.#components = components;
    this.#queue = components.controller(async (key, context) => {
      const deleted: StoredMetadata[] = [];
      this.#running.set(key, deleted);
      try {
        return await components.reconcile(key, context);
      } finally {
        this.#running.delete(key);
        // The reconcile may have stored state for them again.
        for (const metadata of deleted) this.#forget(metadata);
      }
    });
  }

  /** Subscribes to the cache. Changes before `start` are ignored. */
  listen(): void {
    this.#components.cache.onChange((change) => {
      if (!this.#isStarted) return;
      if (change.type === "removed") this.#deleted(change.object);
      else this.#changed(change.object, change.previous);
    });
  }

  /** Enqueues every object, and starts to reconcile. */
  start(): void {
    this.#components.statuses.start();
    this.#isStarted = true;
    for (const object of this.#components.cache.list()) this.#queue.enqueue(keyOf(object));
    this.#queue.start();
  }

  /** Stops for good, and waits for running reconciles and writes. */
  async stop(): Promise<void> {
    await this.#queue.stop();
    await this.#components.statuses.stop();
  }

  /** Enqueues objects after a delay. Of several deadlines, the earliest applies. */
  enqueue(objects: readonly Cached[], delayMs = 0): void {
    if (!this.#isStarted) return;
    // Deduplicate, because a key that has already started would run again.
    for (const object of new Set(objects)) this.#queue.enqueueAfter(keyOf(object), delayMs);
  }

  #changed(object: Cached, previous: Cached | undefined): void {
    const { statuses, enqueueSelectedPods, enqueueDependents } = this.#components;
    const { metadata, cachedStatus } = object;
    const before = previous?.metadata;
    if (!differsBesidesStatus(before, metadata)) {
      statuses.observe(metadata, cachedStatus);
      return;
    }
    if (previous !== undefined && before?.uid !== metadata.uid) this.#deleted(previous);
    this.#queue.enqueue(keyOf(object));
    if (previous !== undefined) enqueueSelectedPods(previous);
    enqueueDependents?.(object);
  }

  #deleted(object: Cached): void {
    const { enqueueSelectedPods, enqueueDependents, forget } = this.#components;
    this.#forget(object.metadata);
    this.#running.get(keyOf(object))?.push(object.metadata);
    if (forget !== undefined) this.#queue.enqueue(keyOf(object));
    enqueueSelectedPods(object);
    enqueueDependents?.(object);
  }

  #forget(metadata: StoredMetadata): void {
    const { statuses, assignments, forget } = this.#components;
    statuses.forget(metadata);
    assignments.forget(metadata.uid);
    forget?.(metadata);
  }
}
