/** Writes the statuses of one kind. `StatusSchedule` decides when, and explains the pacing. */
import {
  deepEqual,
  StatusSchedule,
  statusRates,
  type WritableStatus,
} from "../../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ResourceType,
  type RuntimeDependencies,
} from "../../kubernetes/index.ts";
import { definedKinds, type StoredMetadata } from "../../../resources/index.ts";
import type { Serialized } from "../cache/serialized.ts";
import type { ErrorLog } from "../error-log.ts";
import { isTerminal } from "./rejections.ts";

export interface StatusWriterOptions {
  /** The kind whose statuses are written. */
  readonly resource: ResourceType<ApiObject>;
  /** The owner of the written fields, at most 128 characters. */
  readonly fieldManager: string;
}

export interface StatusWriterComponents {
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly dependencies: RuntimeDependencies;
  /** Where failed writes are logged. */
  readonly errorLog: ErrorLog;
}

/**
 * Concurrent writes for each kind. This keeps an API server with two cores busy. More would not
 * raise the rate, but each would hold a connection and a request in memory.
 */
const concurrency = 4;

const subresource = "status";

/** The kinds get equal shares of the rate limit for writes that only change counts. */
const rates = { countsPerSecond: statusRates.countsPerSecond / definedKinds.length };

/** An object whose status is waiting, is being written, or has not reached the cache yet. */
interface Pending<Status> {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** The generation that the desired status is about. */
  generation: number;
  /** A status of this generation was rejected permanently. Writes resume with the next one. */
  rejectedGeneration: number | undefined;
  /** The `resourceVersion` after our last write. */
  ownVersion: string | undefined;
  /** The last version that the cache has reported. */
  cached: { readonly version: string; readonly status: Serialized<Status> | undefined } | undefined;
}

/** An object whose cached status equals the desired one. */
interface Settled<Status> {
  /** Shared with the cache, so that it is not stored twice. */
  readonly status: Serialized<Status>;
  readonly writtenAtMs: number | undefined;
}

/** Writes statuses in the background, between `start` and `stop`. */
export class StatusWriter<Status extends WritableStatus> {
  readonly #options: StatusWriterOptions;
  readonly #components: StatusWriterComponents;
  readonly #schedule = new StatusSchedule<Status>(rates);
  readonly #pending = new Map<string, Pending<Status>>();
  /** By uid. */
  readonly #settled = new Map<string, Settled<Status>>();
  #running = 0;
  #cancel: (() => void) | undefined;
  #open = false;
  #idle = Promise.withResolvers<undefined>();

  constructor(options: StatusWriterOptions, components: StatusWriterComponents) {
    this.#options = options;
    this.#components = components;
  }

  /** The number of objects whose status waits to be written. */
  get dirtyCount(): number {
    return this.#schedule.dirtyCount;
  }

  start(): void {
    this.#open = true;
    this.#pump();
  }

  /** Starts no more writes, and waits for those in flight. */
  async stop(): Promise<void> {
    this.#open = false;
    this.#cancel?.();
    if (this.#running > 0) await this.#idle.promise;
  }

  /** Sets the desired status of an object. `cached` is its status in the informer cache. */
  setDesired(
    metadata: StoredMetadata,
    desired: Status,
    cached: Serialized<Status> | undefined,
  ): void {
    const { uid, generation } = metadata;
    const key = keyOf(metadata);
    this.#forgetRejection(metadata);
    const pending = this.#pendingOf(metadata);
    if (pending !== undefined) {
      pending.generation = generation;
      this.#schedule.setDesired(key, desired, { nowMs: this.#nowMs() });
      this.#settleIfDone(key, pending);
      this.#pump();
      return;
    }
    const settled = this.#settled.get(uid);
    const current = settled?.status ?? cached;
    const stored = current?.read();
    if (current !== undefined && deepEqual(stored, desired)) {
      this.#settled.set(uid, settled ?? { status: current, writtenAtMs: undefined });
      return;
    }
    this.#markPending(metadata, desired, stored);
    this.#pump();
  }

  /** The last desired status of an object, if there is one. */
  desired(metadata: StoredMetadata): Status | undefined {
    return this.#pendingOf(metadata) === undefined
      ? this.#settled.get(metadata.uid)?.status.read()
      : this.#schedule.desired(keyOf(metadata));
  }

  /** Records a status from the cache. If another client overwrote ours, it is written again. */
  observe(metadata: StoredMetadata, cached: Serialized<Status> | undefined): void {
    const { uid, resourceVersion: version } = metadata;
    const pending = this.#pendingOf(metadata);
    if (pending !== undefined) {
      pending.cached = { version, status: cached };
      this.#observe(keyOf(metadata), pending);
    } else {
      const settled = this.#settled.get(uid);
      if (settled === undefined || settled.status === cached) return;
      this.#markPending(metadata, settled.status.read(), cached?.read());
    }
    this.#pump();
  }

  /** Forgets a deleted object. */
  forget(metadata: Pick<StoredMetadata, "namespace" | "name" | "uid">): void {
    this.#settled.delete(metadata.uid);
    if (this.#pendingOf(metadata) === undefined) return;
    const key = keyOf(metadata);
    this.#pending.delete(key);
    this.#schedule.forget(key);
  }

  /** The rejection of one generation does not apply to the next. */
  #forgetRejection(metadata: StoredMetadata): void {
    const rejected = this.#pendingOf(metadata)?.rejectedGeneration;
    if (rejected !== undefined && rejected !== metadata.generation) this.forget(metadata);
  }

  /** A new object with the name of an old one does not inherit its entry. */
  #pendingOf(metadata: Pick<StoredMetadata, "namespace" | "name" | "uid">) {
    const pending = this.#pending.get(keyOf(metadata));
    return pending?.uid === metadata.uid ? pending : undefined;
  }

  /** Schedules an object whose desired status differs from the stored one. */
  #markPending(
    { namespace, name, uid, generation }: StoredMetadata,
    desired: Status,
    stored: Status | undefined,
  ): void {
    const key = keyOf({ namespace, name });
    // Any earlier object with this name has been deleted.
    this.#schedule.forget(key);
    const writtenAtMs = this.#settled.get(uid)?.writtenAtMs;
    this.#settled.delete(uid);
    this.#pending.set(key, {
      namespace,
      name,
      uid,
      generation,
      rejectedGeneration: undefined,
      ownVersion: undefined,
      cached: undefined,
    });
    this.#schedule.setDesired(key, desired, { stored, writtenAtMs, nowMs: this.#nowMs() });
  }

  /**
   * A version that is cached during a write counts only once the response shows that it is newer.
   */
  #observe(key: string, pending: Pending<Status>): void {
    const { cached, ownVersion } = pending;
    if (cached === undefined) return;
    if (isNewer(cached.version, ownVersion)) {
      this.#schedule.observe(key, cached.status?.read(), this.#nowMs());
    }
    this.#settleIfDone(key, pending);
  }

  /** Once the cache has the desired status, nothing else has to be retained. */
  #settleIfDone(key: string, { uid, cached, ownVersion }: Pending<Status>): void {
    if (cached?.status === undefined) return;
    if (ownVersion !== undefined && isNewer(ownVersion, cached.version)) return;
    if (!this.#schedule.isSettled(key)) return;
    if (!deepEqual(cached.status.read(), this.#schedule.desired(key))) return;
    const writtenAtMs = this.#schedule.settle(key);
    this.#pending.delete(key);
    this.#settled.set(uid, { status: cached.status, writtenAtMs });
  }

  #pump(): void {
    if (!this.#open) return;
    this.#cancel?.();
    this.#cancel = undefined;
    const nowMs = this.#nowMs();
    for (const { key, status } of this.#schedule.takeDue(nowMs, concurrency - this.#running)) {
      const pending = this.#pending.get(key);
      if (pending === undefined) continue;
      if (this.#running === 0) this.#idle = Promise.withResolvers<undefined>();
      this.#running += 1;
      void this.#write(key, pending, status);
    }
    if (this.#running >= concurrency) return;
    const delayMs = this.#schedule.nextDueMs(nowMs) - nowMs;
    if (!Number.isFinite(delayMs)) return;
    const { timers } = this.#components.dependencies;
    this.#cancel = timers.after(Math.max(delayMs, 1), () => {
      this.#pump();
    });
  }

  /** Never rejects. */
  async #write(key: string, pending: Pending<Status>, status: Status): Promise<void> {
    const { generation } = pending;
    try {
      pending.ownVersion = await this.#apply(pending, status);
      if (this.#isCurrent(key, pending)) this.#schedule.done(key, status, this.#nowMs());
    } catch (error) {
      if (this.#isCurrent(key, pending)) this.#failed(pending, { generation, error });
    } finally {
      if (this.#isCurrent(key, pending)) this.#observe(key, pending);
      this.#running -= 1;
      if (this.#running === 0) this.#idle.resolve(undefined);
      this.#pump();
    }
  }

  /** The object may have been deleted and recreated under the same name meanwhile. */
  #isCurrent(key: string, pending: Pending<Status>): boolean {
    return this.#pending.get(key) === pending;
  }

  #apply({ namespace, name, uid }: Pending<Status>, status: Status): Promise<string> {
    const { resource, fieldManager } = this.#options;
    // With the uid, the write fails if the object was recreated under the same name.
    const object = { metadata: { namespace, name, uid }, status };
    const options = { fieldManager, subresource, fieldValidation: "Ignore" } as const;
    return this.#components.client.applyForVersion(resource, object, options);
  }

  /** @param failure.generation the generation of the status that was written. */
  #failed(
    pending: Pending<Status>,
    { generation, error }: { readonly generation: number; readonly error: unknown },
  ): void {
    const code = error instanceof ApiError ? error.code : "UNKNOWN";
    if (code === "NOT_FOUND") {
      this.forget(pending);
      return;
    }
    const isPermanent = isTerminal(error) && generation === pending.generation;
    if (isPermanent) {
      pending.rejectedGeneration = generation;
      this.#schedule.refused(keyOf(pending), this.#nowMs());
    } else {
      this.#schedule.failed(keyOf(pending), this.#nowMs());
    }
    const { namespace, name } = pending;
    this.#components.errorLog.report({
      level: "warn",
      kind: this.#options.resource.kind,
      code,
      fields: { namespace, name, error },
      message: isPermanent
        ? "the API server refuses a status. Not trying again until the spec changes"
        : "cannot write a status. Trying again",
    });
  }

  #nowMs(): number {
    return this.#components.dependencies.clock.nowMs();
  }
}

function keyOf(object: { readonly namespace: string; readonly name: string }): string {
  return `${object.namespace}/${object.name}`;
}

/** The versions of one object are increasing numbers. Source: Kubernetes, KEP-5504. */
export function isNewer(version: string, than: string | undefined): boolean {
  if (than === undefined) return true;
  const left = Number(version);
  const right = Number(than);
  return Number.isNaN(left) || Number.isNaN(right) ? version !== than : left > right;
}

/** Whether two versions of an object differ in anything but their status. */
export function differsBesidesStatus(
  before: StoredMetadata | undefined,
  after: StoredMetadata,
): boolean {
  if (before === undefined) return true;
  const relevant = ({
    uid,
    generation,
    annotations,
    deletionTimestamp,
  }: StoredMetadata): object => ({
    uid,
    generation,
    annotations,
    deletionTimestamp,
  });
  return !deepEqual(relevant(before), relevant(after));
}
