/** Writes the statuses of one kind. `StatusSchedule` decides when, and explains the pacing. */
import { sameValue, StatusSchedule, statusRates, type WritableStatus } from "../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ResourceType,
  type Surroundings,
} from "../kubernetes/index.ts";
import { definedKinds, type StoredMetadata } from "../../resources/index.ts";
import type { Serialized } from "./serialized.ts";
import type { RefusalLog } from "./refusal-log.ts";
import { isTerminal } from "./refused-slowly.ts";

export interface StatusWritesOptions {
  /** The kind whose statuses are written. */
  readonly resource: ResourceType<ApiObject>;
  /** The owner of the written fields, at most 128 characters. */
  readonly fieldManager: string;
}

export interface StatusWritesComponents {
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly surroundings: Surroundings;
  /** Where failed writes are logged. */
  readonly refusals: RefusalLog;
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
interface Target<Status> {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** The generation that the desired status is about. */
  generation: number;
  /** A status of this generation was rejected permanently. Writes resume with the next one. */
  refusedGeneration: number | undefined;
  /** The `resourceVersion` after our last write. */
  ownVersion: string | undefined;
  /** The last version that the cache has reported. */
  shown: { readonly version: string; readonly status: Serialized<Status> | undefined } | undefined;
}

/** An object whose cached status equals the desired one. */
interface Rest<Status> {
  /** Shared with the cache, so that it is not stored twice. */
  readonly status: Serialized<Status>;
  readonly writtenAtMs: number | undefined;
}

/** Writes statuses in the background, between `start` and `stop`. */
export class StatusWrites<Status extends WritableStatus> {
  readonly #options: StatusWritesOptions;
  readonly #components: StatusWritesComponents;
  readonly #schedule = new StatusSchedule<Status>(rates);
  readonly #targets = new Map<string, Target<Status>>();
  /** By uid. */
  readonly #resting = new Map<string, Rest<Status>>();
  #running = 0;
  #cancel: (() => void) | undefined;
  #open = false;
  #idle = Promise.withResolvers<undefined>();

  constructor(options: StatusWritesOptions, components: StatusWritesComponents) {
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
  want(metadata: StoredMetadata, wanted: Status, shown: Serialized<Status> | undefined): void {
    const { uid, generation } = metadata;
    const key = keyOf(metadata);
    this.#forgetRefusal(metadata);
    const target = this.#targetOf(metadata);
    if (target !== undefined) {
      target.generation = generation;
      this.#schedule.want(key, wanted, { nowMs: this.#nowMs() });
      this.#restIfDone(key, target);
      this.#pump();
      return;
    }
    const rest = this.#resting.get(uid);
    const stands = rest?.status ?? shown;
    const stored = stands?.read();
    if (stands !== undefined && sameValue(stored, wanted)) {
      this.#resting.set(uid, rest ?? { status: stands, writtenAtMs: undefined });
      return;
    }
    this.#wake(metadata, wanted, stored);
    this.#pump();
  }

  /** The last desired status of an object, if there is one. */
  wanted(metadata: StoredMetadata): Status | undefined {
    return this.#targetOf(metadata) === undefined
      ? this.#resting.get(metadata.uid)?.status.read()
      : this.#schedule.wanted(keyOf(metadata));
  }

  /** Records a status from the cache. If another client overwrote ours, it is written again. */
  observe(metadata: StoredMetadata, shown: Serialized<Status> | undefined): void {
    const { uid, resourceVersion: version } = metadata;
    const target = this.#targetOf(metadata);
    if (target !== undefined) {
      target.shown = { version, status: shown };
      this.#observe(keyOf(metadata), target);
    } else {
      const rest = this.#resting.get(uid);
      if (rest === undefined || rest.status === shown) return;
      this.#wake(metadata, rest.status.read(), shown?.read());
    }
    this.#pump();
  }

  /** Forgets a deleted object. */
  forget(metadata: Pick<StoredMetadata, "namespace" | "name" | "uid">): void {
    this.#resting.delete(metadata.uid);
    if (this.#targetOf(metadata) === undefined) return;
    const key = keyOf(metadata);
    this.#targets.delete(key);
    this.#schedule.forget(key);
  }

  /** The rejection of one generation does not apply to the next. */
  #forgetRefusal(metadata: StoredMetadata): void {
    const refused = this.#targetOf(metadata)?.refusedGeneration;
    if (refused !== undefined && refused !== metadata.generation) this.forget(metadata);
  }

  /** A new object with the name of an old one does not inherit its entry. */
  #targetOf(metadata: Pick<StoredMetadata, "namespace" | "name" | "uid">) {
    const target = this.#targets.get(keyOf(metadata));
    return target?.uid === metadata.uid ? target : undefined;
  }

  /** Schedules an object whose desired status differs from the stored one. */
  #wake(
    { namespace, name, uid, generation }: StoredMetadata,
    wanted: Status,
    stored: Status | undefined,
  ): void {
    const key = keyOf({ namespace, name });
    // Any earlier object with this name has been deleted.
    this.#schedule.forget(key);
    const writtenAtMs = this.#resting.get(uid)?.writtenAtMs;
    this.#resting.delete(uid);
    this.#targets.set(key, {
      namespace,
      name,
      uid,
      generation,
      refusedGeneration: undefined,
      ownVersion: undefined,
      shown: undefined,
    });
    this.#schedule.want(key, wanted, { stored, writtenAtMs, nowMs: this.#nowMs() });
  }

  /**
   * A version that is cached during a write counts only once the response shows that it is newer.
   */
  #observe(key: string, target: Target<Status>): void {
    const { shown, ownVersion } = target;
    if (shown === undefined) return;
    if (isNewer(shown.version, ownVersion)) {
      this.#schedule.observe(key, shown.status?.read(), this.#nowMs());
    }
    this.#restIfDone(key, target);
  }

  /** Once the cache has the desired status, nothing else has to be retained. */
  #restIfDone(key: string, { uid, shown, ownVersion }: Target<Status>): void {
    if (shown?.status === undefined) return;
    if (ownVersion !== undefined && isNewer(ownVersion, shown.version)) return;
    if (!this.#schedule.isSettled(key)) return;
    if (!sameValue(shown.status.read(), this.#schedule.wanted(key))) return;
    const writtenAtMs = this.#schedule.settle(key);
    this.#targets.delete(key);
    this.#resting.set(uid, { status: shown.status, writtenAtMs });
  }

  #pump(): void {
    if (!this.#open) return;
    this.#cancel?.();
    this.#cancel = undefined;
    const nowMs = this.#nowMs();
    for (const { key, status } of this.#schedule.takeDue(nowMs, concurrency - this.#running)) {
      const target = this.#targets.get(key);
      if (target === undefined) continue;
      if (this.#running === 0) this.#idle = Promise.withResolvers<undefined>();
      this.#running += 1;
      void this.#write(key, target, status);
    }
    if (this.#running >= concurrency) return;
    const delayMs = this.#schedule.nextDueMs(nowMs) - nowMs;
    if (!Number.isFinite(delayMs)) return;
    const { timers } = this.#components.surroundings;
    this.#cancel = timers.after(Math.max(delayMs, 1), () => {
      this.#pump();
    });
  }

  /** Never rejects. */
  async #write(key: string, target: Target<Status>, status: Status): Promise<void> {
    const { generation } = target;
    try {
      target.ownVersion = await this.#apply(target, status);
      if (this.#isCurrent(key, target)) this.#schedule.done(key, status, this.#nowMs());
    } catch (error) {
      if (this.#isCurrent(key, target)) this.#failed(target, { generation, error });
    } finally {
      if (this.#isCurrent(key, target)) this.#observe(key, target);
      this.#running -= 1;
      if (this.#running === 0) this.#idle.resolve(undefined);
      this.#pump();
    }
  }

  /** The object may have been deleted and recreated under the same name meanwhile. */
  #isCurrent(key: string, target: Target<Status>): boolean {
    return this.#targets.get(key) === target;
  }

  #apply({ namespace, name, uid }: Target<Status>, status: Status): Promise<string> {
    const { resource, fieldManager } = this.#options;
    // With the uid, the write fails if the object was recreated under the same name.
    const object = { metadata: { namespace, name, uid }, status };
    const options = { fieldManager, subresource, fieldValidation: "Ignore" } as const;
    return this.#components.client.applyForVersion(resource, object, options);
  }

  /** @param failure.generation the generation of the status that was written. */
  #failed(
    target: Target<Status>,
    { generation, error }: { readonly generation: number; readonly error: unknown },
  ): void {
    const code = error instanceof ApiError ? error.code : "UNKNOWN";
    if (code === "NOT_FOUND") {
      this.forget(target);
      return;
    }
    const isForGood = isTerminal(error) && generation === target.generation;
    if (isForGood) {
      target.refusedGeneration = generation;
      this.#schedule.refused(keyOf(target), this.#nowMs());
    } else {
      this.#schedule.failed(keyOf(target), this.#nowMs());
    }
    const { namespace, name } = target;
    this.#components.refusals.note({
      level: "warn",
      kind: this.#options.resource.kind,
      code,
      fields: { namespace, name, error },
      sentence: isForGood
        ? "the API server refuses a status. Not trying again until the spec changes"
        : "cannot write a status. Trying again",
    });
  }

  #nowMs(): number {
    return this.#components.surroundings.clock.nowMs();
  }
}

function keyOf(object: { readonly namespace: string; readonly name: string }): string {
  return `${object.namespace}/${object.name}`;
}

/** The versions of one object are increasing numbers. Source: Kubernetes, KEP-5504. */
function isNewer(version: string, than: string | undefined): boolean {
  if (than === undefined) return true;
  const [left, right] = [Number(version), Number(than)];
  return Number.isNaN(left) || Number.isNaN(right) ? version !== than : left > right;
}

/** Whether two versions of an object differ in anything but their status. */
export function differsBesidesStatus(
  before: StoredMetadata | undefined,
  after: StoredMetadata,
): boolean {
  if (before === undefined) return true;
  const seen = ({ uid, generation, annotations, deletionTimestamp }: StoredMetadata): object => ({
    uid,
    generation,
    annotations,
    deletionTimestamp,
  });
  return !sameValue(seen(before), seen(after));
}
