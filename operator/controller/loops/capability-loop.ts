/** The loop of Capabilities. It works like that of Demands, and also scales their targets. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  type Action,
  type CapabilityOutcome,
  releaseCandidates,
  type ObservedScaling,
  type QueuePod,
  reconcileCapability,
  routeOf,
  type ScalingState,
  findRivalScaler,
  type SelectedPod,
  withoutFalseZeros,
  workOfRoute,
} from "../../reconcile/index.ts";
import { ApiError, type ReconcileResult, type ReconcileContext } from "../../kubernetes/index.ts";
import type {
  Capability,
  CapabilityStatus,
  StoredCapability,
  StoredMetadata,
} from "../../../resources/index.ts";
import { type CachedCapability, readCached } from "../cache/cached-resource.ts";
import { observedPod } from "../cache/pod-view.ts";
import type { DeletionCosts } from "./deletion-costs.ts";
import type { QuiesceOrders } from "./quiesce-orders.ts";
import {
  requeue,
  resolveContract,
  contractStateOf,
  isReconcilePaused,
  keyOfStored,
  type LoopComponents,
  recordEvents,
  serve,
  withStatus,
} from "./resource-loop.ts";
import { isTerminal } from "./rejections.ts";
import { type ScaleClient, targetOf } from "../cache/scale-client.ts";

export interface CapabilityLoopComponents extends LoopComponents<Capability, CapabilityStatus> {
  readonly scales: ScaleClient;
  readonly costs: Pick<DeletionCosts, "mark">;
  readonly orders: QuiesceOrders;
}

/** The requeue delay if the target was changed or deleted during the reconcile. */
const conflictRetryMs = 1_000;
/** The minimum requeue delay after the API server has rejected the scaling permanently. */
const rejectedRequeueMs = 15_000;

export class CapabilityLoop {
  readonly #components: CapabilityLoopComponents;
  /** By uid of the Capability. */
  readonly #states = new Map<string, ScalingState>();
  /** The state of deleted Capabilities whose deletion costs are still on pods, by key. */
  readonly #leftovers = new Map<string, ScalingState>();
  /** The generation whose scaling was rejected permanently, by uid. It is not attempted again. */
  readonly #rejected = new Map<string, number>();

  constructor(components: CapabilityLoopComponents) {
    this.#components = components;
  }

  /**
   * Lets a deleted Capability's candidates resume. Its next reconcile removes their deletion costs.
   */
  forget(metadata: StoredMetadata): void {
    const { uid } = metadata;
    const state = this.#states.get(uid);
    if (state !== undefined) this.#leftovers.set(keyOfStored({ metadata }), state);
    this.#states.delete(uid);
    this.#rejected.delete(uid);
    this.#components.orders.setQuiesced(uid, []);
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(key: string, { signal }: ReconcileContext): Promise<ReconcileResult> {
    await this.#cleanUpDeleted(key);
    const object = this.#components.cluster.capabilities.get(key);
    return object === undefined ? {} : await this.#reconcileObject(object, signal);
  }

  async #cleanUpDeleted(key: string): Promise<void> {
    const { cluster, costs } = this.#components;
    const state = this.#leftovers.get(key);
    if (state === undefined) return;
    const candidates = state.scaleIn.candidates.flatMap(
      ({ podUid }) => cluster.podOf(podUid) ?? [],
    );
    const pods = candidates.map((it) => ({ pod: observedPod(it) }));
    for (const action of releaseCandidates(pods, state)) {
      if (action.type !== "markPod") continue;
      try {
        await costs.mark(namespaceOf(key), action);
      } catch (error) {
        // Give up, because no spec is left whose change could fix it.
        if (isTerminal(error)) this.#leftovers.delete(key);
        throw error;
      }
    }
    this.#leftovers.delete(key);
  }

  async #reconcileObject(object: CachedCapability, signal: AbortSignal): Promise<ReconcileResult> {
    const { cluster, statuses, recorder, leaderSinceMs } = this.#components;
    const read = readCached(object);
    const { metadata, cachedStatus } = object;
    const contract = read.ok
      ? await resolveContract(this.#components, object, { spec: read.resource.spec, signal })
      : undefined;
    const previous = statuses.desired(metadata) ?? read.resource.status;
    const pods = read.ok ? cluster.poolsOf(object) : [];
    const state = this.#states.get(metadata.uid);
    const outcome = reconcileCapability(
      withStatus(read, previous),
      {
        pods,
        contract: contractStateOf(contract),
        leaderSinceMs: leaderSinceMs(),
        reconcilePaused: isReconcilePaused(metadata),
        scaling: read.ok ? await this.#observeScaling(read.resource, pods, signal) : noScaling,
        ...(state === undefined ? {} : { state }),
      },
      cluster.nowMs(),
    );
    serve(this.#components, object, { actions: outcome.actions, contract });
    const isRejected = this.#rejected.get(metadata.uid) === metadata.generation;
    const failure = read.ok && !isRejected ? await this.#act(read.resource, outcome) : undefined;
    const isDone = failure === undefined && !isRejected;
    statuses.setDesired(
      metadata,
      isDone ? outcome.status : withPreviousScale(outcome, previous),
      cachedStatus,
    );
    if (failure === undefined) {
      if (isDone) {
        this.#saveState(metadata, outcome.state);
        recordEvents(recorder, { kind: "Capability", metadata }, outcome.events);
      }
      // If scaling is refused, its deadlines stay overdue. The minimum delay prevents a hot loop.
      const minRequeueMs = isDone ? 0 : rejectedRequeueMs;
      return requeue(
        Math.max(outcome.requeueAfterMs, minRequeueMs),
        contract?.recheckAfterMs ?? Number.POSITIVE_INFINITY,
      );
    }
    if (isTerminal(failure)) this.#markRejected(metadata);
    const isStale = failure.code === "CONFLICT" || failure.code === "NOT_FOUND";
    if (isStale) return requeue(conflictRetryMs);
    throw failure;
  }

  async #observeScaling(
    capability: StoredCapability,
    pods: readonly SelectedPod<unknown>[],
    signal: AbortSignal,
  ): Promise<ObservedScaling> {
    const target = targetOf(capability);
    if (target === undefined) return noScaling;
    const { cluster, scales } = this.#components;
    const others = cluster.oldestRivals(capability, target);
    const rival = findRivalScaler(capability, others);
    if (rival !== undefined) return { ...noScaling, rivalScaler: rival };
    const queues: QueuePod[] = [];
    for (const podQueues of cluster.queuesIn(routeOf(capability))) {
      queues.push(...withoutFalseZeros(podQueues));
      // Yield, because thousands of Demands may be matched against each of thousands of pods.
      await yieldToEventLoop();
    }
    const work = workOfRoute(queues, cluster.nowMs());
    const kept = cluster.keptQueuesOf(routeOf(capability));
    try {
      return { work, kept, target: await scales.read(target, pods, signal) };
    } catch (error) {
      // Reconcile everything except the target, which is read again soon.
      if (error instanceof ApiError) return { work };
      throw error;
    }
  }

  /** Carries out the actions in order. Stops at the first failure, and returns it. */
  async #act(
    capability: StoredCapability,
    { actions }: CapabilityOutcome,
  ): Promise<ApiError | undefined> {
    try {
      for (const action of actions) await this.#actOne(capability, action);
      return undefined;
    } catch (error) {
      if (error instanceof ApiError) return error;
      throw error;
    }
  }

  async #actOne(capability: StoredCapability, action: Action): Promise<void> {
    const { costs, orders, scales } = this.#components;
    const { uid, namespace } = capability.metadata;
    switch (action.type) {
      case "serve":
        return;
      case "quiesce":
        orders.setQuiesced(uid, action.podUids);
        return;
      case "markPod":
        await costs.mark(namespace, action);
        return;
      case "scale": {
        const target = targetOf(capability);
        if (target !== undefined) await scales.scale(target, action);
      }
    }
  }

  /** Lets the candidates resume work. The scaling state is retained for the next generation. */
  #markRejected(metadata: StoredMetadata): void {
    const { uid, generation } = metadata;
    this.#rejected.set(uid, generation);
    this.#components.orders.setQuiesced(uid, []);
    this.#forgetIfDeleted(metadata);
  }

  #saveState(metadata: StoredMetadata, state: ScalingState | undefined): void {
    const { uid } = metadata;
    this.#rejected.delete(uid);
    if (state === undefined) this.#states.delete(uid);
    else this.#states.set(uid, state);
    this.#forgetIfDeleted(metadata);
  }

  #forgetIfDeleted(metadata: StoredMetadata): void {
    // It was deleted during the reconcile. Its key is already enqueued again.
    const now = this.#components.cluster.capabilities.get(keyOfStored({ metadata }));
    if (now?.metadata.uid !== metadata.uid) this.forget(metadata);
  }
}

function namespaceOf(key: string): string {
  return key.slice(0, key.indexOf("/"));
}

const noScaling: ObservedScaling = {
  work: { jobs: 0, queues: [], unreported: [], changesAfterMs: Number.POSITIVE_INFINITY },
};

/** The status if the scaling actions were not carried out: `scale` stays as it was. */
function withPreviousScale(
  { status }: CapabilityOutcome,
  previous: CapabilityStatus | undefined,
): CapabilityStatus {
  const { scale, ...rest } = status;
  const before = previous?.scale ?? scale;
  return before === undefined ? rest : { ...rest, scale: before };
}
