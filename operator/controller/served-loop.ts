/**
 * The loop that Demands and SessionTiers share: cache and reports → reconcile → assignments, status
 * and events.
 */
import type { Observed, Outcome, SelectedPod, WritableStatus } from "../reconcile/index.ts";
import type { ReconcileAnswer, ReconcileContext } from "../kubernetes/index.ts";
import type { Contract, DefinedKind, ReadStored, Stored } from "../../resources/index.ts";
import { type CachedResource, readOf } from "./cached-resource.ts";
import {
  comeAgain,
  contractOf,
  contractStateOf,
  isReconcilePaused,
  type LoopComponents,
  record,
  serve,
  type Specified,
  withStatus,
} from "./resource-loop.ts";

/** The parts of the loop that differ between kinds. */
export interface ServedKind<
  Kind extends DefinedKind,
  Resource extends Specified,
  Status extends WritableStatus,
  Part,
> {
  /** Returns undefined if the object was deleted. */
  readonly find: (key: string) => CachedResource<Kind, Resource, Status> | undefined;
  /** The pods that it selects, with their sidecars' reports about it. */
  readonly podsOf: (object: CachedResource<Kind, Resource, Status>) => SelectedPod<Part>[];
  /** Absent if the kind has no contract. */
  readonly contractIn?: (spec: Resource["spec"]) => Contract;
  readonly decide: (
    read: ReadStored<Stored<Resource, Status> & { readonly kind: Kind }>,
    observed: Observed<Part>,
    nowMs: number,
  ) => Outcome<Status>;
}

/** Reconciles the resources of one kind. */
export class ServedLoop<
  Kind extends DefinedKind,
  Resource extends Specified,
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
  async reconcile(key: string, { signal }: ReconcileContext): Promise<ReconcileAnswer> {
    const object = this.#kind.find(key);
    return object === undefined ? {} : await this.#look(object, signal);
  }

  async #look(
    object: CachedResource<Kind, Resource, Status>,
    signal: AbortSignal,
  ): Promise<ReconcileAnswer> {
    const { podsOf, contractIn, decide } = this.#kind;
    const { world, statuses, recorder, leaderSinceMs } = this.#components;
    const read = readOf(object);
    const { kind, metadata, shown } = object;
    const contract = read.ok
      ? await contractOf(this.#components, object, {
          contract: contractIn?.(read.resource.spec),
          signal,
        })
      : undefined;
    const outcome = decide(
      withStatus(read, statuses.wanted(metadata) ?? read.resource.status),
      {
        pods: read.ok ? podsOf(object) : [],
        contract: contractIn === undefined ? undefined : contractStateOf(contract),
        leaderSinceMs: leaderSinceMs(),
        reconcilePaused: isReconcilePaused(metadata),
      },
      world.nowMs(),
    );
    serve(this.#components, object, { actions: outcome.actions, contract });
    statuses.want(metadata, outcome.status, shown);
    record(recorder, { kind, metadata }, outcome.events);
    return comeAgain(outcome.requeueAfterMs, contract?.againAfterMs ?? Number.POSITIVE_INFINITY);
  }
}
