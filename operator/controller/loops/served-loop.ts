/**
 * The loop that Demands and SessionTiers share: cache and reports → reconcile → assignments, status
 * and events.
 */
import type { Observed, Outcome, SelectedPod, WritableStatus } from "../../reconcile/index.ts";
import type { ReconcileResult, ReconcileContext } from "../../kubernetes/index.ts";
import type { DefinedKind, ReadStored, Stored } from "../../../resources/index.ts";
import { type AnyResource, type CachedResource, readCached } from "../cache/cached-resource.ts";
import {
  requeue,
  resolveContract,
  contractStateOf,
  isReconcilePaused,
  type LoopComponents,
  recordEvents,
  serve,
  withStatus,
} from "./resource-loop.ts";

/** The parts of the loop that differ between kinds. */
export interface ServedKind<
  Kind extends DefinedKind,
  Resource extends AnyResource,
  Status extends WritableStatus,
  Part,
> {
  /** Returns undefined if the object was deleted. */
  readonly find: (key: string) => CachedResource<Kind, Resource, Status> | undefined;
  /** The pods that it selects, with their sidecars' reports about it. */
  readonly podsOf: (object: CachedResource<Kind, Resource, Status>) => SelectedPod<Part>[];
  readonly decide: (
    read: ReadStored<Stored<Resource, Status> & { readonly kind: Kind }>,
    observed: Observed<Part>,
    nowMs: number,
  ) => Outcome<Status>;
}

/** Reconciles the resources of one kind. */
export class ServedLoop<
  Kind extends DefinedKind,
  Resource extends AnyResource,
  Status extends WritableStatus,
  Part,
> {
  readonly #kind: ServedKind<Kind, Resource, Status, Part>;
  readonly #components: LoopComponents<Resource, Status>;

  constructor(
    kind: ServedKind<Kind, Resource, Status, Part>,
    components: LoopComponents<Resource, Status>,
  ) {
    this.#kind = kind;
    this.#components = components;
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(key: string, { signal }: ReconcileContext): Promise<ReconcileResult> {
    const object = this.#kind.find(key);
    return object === undefined ? {} : await this.#reconcileObject(object, signal);
  }

  async #reconcileObject(
    object: CachedResource<Kind, Resource, Status>,
    signal: AbortSignal,
  ): Promise<ReconcileResult> {
    const { podsOf, decide } = this.#kind;
    const { cluster, statuses, recorder, leaderSinceMs } = this.#components;
    const read = readCached(object);
    const { kind, metadata, cachedStatus } = object;
    const contract = read.ok
      ? await resolveContract(this.#components, object, { spec: read.resource.spec, signal })
      : undefined;
    const outcome = decide(
      withStatus(read, statuses.desired(metadata) ?? read.resource.status),
      {
        pods: read.ok ? podsOf(object) : [],
        contract: kind === "SessionTier" ? undefined : contractStateOf(contract),
        leaderSinceMs: leaderSinceMs(),
        reconcilePaused: isReconcilePaused(metadata),
      },
      cluster.nowMs(),
    );
    serve(this.#components, object, { actions: outcome.actions, contract });
    statuses.setDesired(metadata, outcome.status, cachedStatus);
    recordEvents(recorder, { kind, metadata }, outcome.events);
    return requeue(outcome.requeueAfterMs, contract?.recheckAfterMs ?? Number.POSITIVE_INFINITY);
  }
}
