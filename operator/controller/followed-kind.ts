/**
 * A kind of ours as the operator follows it: what changed → its queue, its statuses, and the pods
 * that it selects.
 */
import type { WritableStatus } from "../reconcile/index.ts";
import {
  type ApiObject,
  type Controller,
  keyOf,
  type Reconcile,
  type ScopedCache,
} from "../kubernetes/index.ts";
import type { StoredMetadata } from "../../resources/index.ts";
import type { CachedAny, CachedMetadata } from "./cached-resource.ts";
import type { Serialized } from "./serialized.ts";
import { differsBesidesStatus, type StatusWrites } from "./status-writes.ts";

/** An object of such a kind. */
export interface Followed<Status> extends ApiObject, CachedAny {
  readonly metadata: CachedMetadata;
  readonly shown?: Serialized<Status> | undefined;
}

/** What a kind is followed with. */
export interface FollowedKindComponents<
  Cached extends Followed<Status>,
  Status extends WritableStatus,
> {
  readonly cache: ScopedCache<Cached>;
  readonly reconcile: Reconcile;
  /** Makes its queue. */
  readonly controller: (reconcile: Reconcile) => Controller;
  readonly statuses: StatusWrites<Status>;
  readonly assignments: { readonly forget: (uid: string) => void };
  /** The pods that an object selects, or may have, are told what selects them now. */
  readonly tellSelected: (object: CachedAny) => void;
  /** Something of an object differs: what depends on it is looked at. @default nothing does */
  readonly touch?: (object: Cached) => void;
  /**
   * An object is gone; its key is looked at once more, for what is to be taken back. @default
   * nothing is
   */
  readonly forget?: ((metadata: StoredMetadata) => void) | undefined;
}

/** See the head of the file. */
export class FollowedKind<Cached extends Followed<Status>, Status extends WritableStatus> {
  readonly #components: FollowedKindComponents<Cached, Status>;
  readonly #queue: Controller;
  /** Keys that are being reconciled, with the objects that were deleted meanwhile. */
  readonly #running = new Map<string, StoredMetadata[]>();
  /** No keys are collected before: those of deleted objects would pile up. */
  #isStarted = false;

  constructor(components: FollowedKindComponents<Cached, Status>) {
    this.#components = components;
    this.#queue = components.controller(async (key, context) => {
      const gone: StoredMetadata[] = [];
      this.#running.set(key, gone);
      try {
        return await components.reconcile(key, context);
      } finally {
        this.#running.delete(key);
        // The run may have remembered them again.
        for (const metadata of gone) this.#forget(metadata);
      }
    });
  }

  /** Hears of the changes that come after `start`. */
  listen(): void {
    this.#components.cache.onChange((change) => {
      if (!this.#isStarted) return;
      if (change.type === "removed") this.#gone(change.object);
      else this.#changed(change.object, change.previous);
    });
  }

  /** Begins to act. */
  start(): void {
    this.#components.statuses.start();
    this.#isStarted = true;
    for (const object of this.#components.cache.list()) this.#queue.enqueue(keyOf(object));
    this.#queue.start();
  }

  /** Acts no more; waits for what runs. Final. */
  async stop(): Promise<void> {
    await this.#queue.stop();
    await this.#components.statuses.stop();
  }

  /** Objects are looked at; of several delays the earliest counts. */
  enqueue(objects: readonly Cached[], delayMs = 0): void {
    if (!this.#isStarted) return;
    // A key that runs already would run again.
    for (const object of new Set(objects)) this.#queue.enqueueAfter(keyOf(object), delayMs);
  }

  #changed(object: Cached, previous: Cached | undefined): void {
    const { statuses, tellSelected, touch } = this.#components;
    const { metadata, shown } = object;
    const before = previous?.metadata;
    if (!differsBesidesStatus(before, metadata)) {
      statuses.observe(metadata, shown);
      return;
    }
    if (previous !== undefined && before?.uid !== metadata.uid) this.#gone(previous);
    this.#queue.enqueue(keyOf(object));
    if (previous !== undefined) tellSelected(previous);
    touch?.(object);
  }

  #gone(object: Cached): void {
    const { tellSelected, touch, forget } = this.#components;
    this.#forget(object.metadata);
    this.#running.get(keyOf(object))?.push(object.metadata);
    if (forget !== undefined) this.#queue.enqueue(keyOf(object));
    tellSelected(object);
    touch?.(object);
  }

  #forget(metadata: StoredMetadata): void {
    const { statuses, assignments, forget } = this.#components;
    statuses.forget(metadata);
    assignments.forget(metadata.uid);
    forget?.(metadata);
  }
}
