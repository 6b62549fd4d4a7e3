/** The loop of Capabilities. It works like that of Demands, and also scales their targets. */
import { setImmediate as othersTurn } from "node:timers/promises";
import {
  type Action,
  type CapabilityOutcome,
  letGo,
  type ObservedScaling,
  type QueuePod,
  reconcileCapability,
  routeOf,
  type ScaleMemory,
  scaledAlreadyBy,
  type SelectedPod,
  workOfRoute,
} from "../reconcile/index.ts";
import { ApiError, type ReconcileAnswer, type ReconcileContext } from "../kubernetes/index.ts";
import type {
  Capability,
  CapabilityStatus,
  StoredCapability,
  StoredMetadata,
} from "../../resources/index.ts";
import { type CachedCapability, readOf } from "./cached-resource.ts";
import { observedPod } from "./pod-view.ts";
import type { QuiesceOrders } from "./quiesce-orders.ts";
import {
  comeAgain,
  contractOf,
  contractStateOf,
  isReconcilePaused,
  keyOfStored,
  type LoopComponents,
  record,
  serve,
  withStatus,
} from "./resource-loop.ts";
import { isTerminal } from "./refused-slowly.ts";
import { type ScaleClient, targetOf } from "./scale-client.ts";

export interface CapabilityLoopComponents extends LoopComponents<Capability, CapabilityStatus> {
  readonly scales: ScaleClient;
  readonly orders: QuiesceOrders;
}

/** The requeue delay if the target was changed or deleted during the reconcile. */
const conflictRetryMs = 1_000;
/** The minimum requeue delay after the API server has rejected the scaling permanently. */
const refusedLookMs = 15_000;

export class CapabilityLoop {
  readonly #components: CapabilityLoopComponents;
  /** By uid of the Capability. */
  readonly #memories = new Map<string, ScaleMemory>();
  /** The state of deleted Capabilities whose deletion costs are still on pods, by key. */
  readonly #leftovers = new Map<string, ScaleMemory>();
  /** The generation whose scaling was rejected permanently, by uid. It is not attempted again. */
  readonly #refused = new Map<string, number>();

  constructor(components: CapabilityLoopComponents) {
    this.#components = components;
  }

  /**
   * Lets a deleted Capability's candidates resume. Its next reconcile removes their deletion costs.
   */
  forget(metadata: StoredMetadata): void {
    const { uid } = metadata;
    const memory = this.#memories.get(uid);
    if (memory !== undefined) this.#leftovers.set(keyOfStored({ metadata }), memory);
    this.#memories.delete(uid);
    this.#refused.delete(uid);
    this.#components.orders.want(uid, []);
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(key: string, { signal }: ReconcileContext): Promise<ReconcileAnswer> {
    await this.#takeMarksBack(key);
    const object = this.#components.world.capabilities.get(key);
    return object === undefined ? {} : await this.#look(object, signal);
  }

  async #takeMarksBack(key: string): Promise<void> {
    const { world, scales } = this.#components;
    const memory = this.#leftovers.get(key);
    if (memory === undefined) return;
    const candidates = memory.scaleIn.candidates.flatMap(({ podUid }) => world.podOf(podUid) ?? []);
    const pods = candidates.map((it) => ({ pod: observedPod(it) }));
    for (const action of letGo(pods, memory)) {
      if (action.type !== "markPod") continue;
      try {
        await scales.mark(namespaceOf(key), action);
      } catch (error) {
        // Give up, because no spec is left whose change could fix it.
        if (isTerminal(error)) this.#leftovers.delete(key);
        throw error;
      }
    }
    this.#leftovers.delete(key);
  }

  async #look(object: CachedCapability, signal: AbortSignal): Promise<ReconcileAnswer> {
    const { world, statuses, recorder, leaderSinceMs } = this.#components;
    const read = readOf(object);
    const { metadata, shown } = object;
    const contract = read.ok
      ? await contractOf(this.#components, object, {
          contract: read.resource.spec.contract,
          signal,
        })
      : undefined;
    const previous = statuses.wanted(metadata) ?? read.resource.status;
    const pods = read.ok ? world.poolsOf(object) : [];
    const memory = this.#memories.get(metadata.uid);
    const outcome = reconcileCapability(
      withStatus(read, previous),
      {
        pods,
        contract: contractStateOf(contract),
        leaderSinceMs: leaderSinceMs(),
        reconcilePaused: isReconcilePaused(metadata),
        scaling: read.ok ? await this.#scaling(read.resource, pods, signal) : noScaling,
        ...(memory === undefined ? {} : { memory }),
      },
      world.nowMs(),
    );
    serve(this.#components, object, { actions: outcome.actions, contract });
    const isRefused = this.#refused.get(metadata.uid) === metadata.generation;
    const failure = read.ok && !isRefused ? await this.#act(read.resource, outcome) : undefined;
    const isDone = failure === undefined && !isRefused;
    statuses.want(metadata, isDone ? outcome.status : unscaled(outcome, previous), shown);
    if (failure === undefined) {
      if (isDone) {
        this.#remember(metadata, outcome.memory);
        record(recorder, { kind: "Capability", metadata }, outcome.events);
      }
      // If scaling is refused, its deadlines stay overdue. The minimum delay prevents a hot loop.
      const lookAfterMs = isDone ? 0 : refusedLookMs;
      return comeAgain(
        Math.max(outcome.requeueAfterMs, lookAfterMs),
        contract?.againAfterMs ?? Number.POSITIVE_INFINITY,
      );
    }
    if (isTerminal(failure)) this.#refuse(metadata);
    const isOld = failure.code === "CONFLICT" || failure.code === "NOT_FOUND";
    if (isOld) return comeAgain(conflictRetryMs);
    throw failure;
  }

  async #scaling(
    capability: StoredCapability,
    pods: readonly SelectedPod<unknown>[],
    signal: AbortSignal,
  ): Promise<ObservedScaling> {
    const target = targetOf(capability);
    if (target === undefined) return noScaling;
    const { world, scales } = this.#components;
    const others = world.scalingLike(capability, target);
    const rival = scaledAlreadyBy(capability, others);
    if (rival !== undefined) return { ...noScaling, scaledAlreadyBy: rival };
    const queues: QueuePod[] = [];
    for (const ofPod of world.queuesIn(routeOf(capability))) {
      queues.push(...ofPod);
      // Yield, because thousands of Demands may be matched against each of thousands of pods.
      await othersTurn();
    }
    const work = workOfRoute(queues, world.nowMs());
    try {
      return { work, target: await scales.read(target, pods, signal) };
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
    const { orders, scales } = this.#components;
    const { uid, namespace } = capability.metadata;
    switch (action.type) {
      case "serve":
        return;
      case "quiesce":
        orders.want(uid, action.podUids);
        return;
      case "markPod":
        await scales.mark(namespace, action);
        return;
      case "scale": {
        const target = targetOf(capability);
        if (target !== undefined) await scales.scale(target, action);
      }
    }
  }

  /** Lets the candidates resume work. The scaling state is retained for the next generation. */
  #refuse(metadata: StoredMetadata): void {
    const { uid, generation } = metadata;
    this.#refused.set(uid, generation);
    this.#components.orders.want(uid, []);
    this.#forgetGone(metadata);
  }

  #remember(metadata: StoredMetadata, memory: ScaleMemory | undefined): void {
    const { uid } = metadata;
    this.#refused.delete(uid);
    if (memory === undefined) this.#memories.delete(uid);
    else this.#memories.set(uid, memory);
    this.#forgetGone(metadata);
  }

  #forgetGone(metadata: StoredMetadata): void {
    // It was deleted during the reconcile. Its key is already enqueued again.
    const now = this.#components.world.capabilities.get(keyOfStored({ metadata }));
    if (now?.metadata.uid !== metadata.uid) this.forget(metadata);
  }
}

function namespaceOf(key: string): string {
  return key.slice(0, key.indexOf("/"));
}

const noScaling: ObservedScaling = {
  work: { items: 0, queues: [], unreported: [], changesAfterMs: Number.POSITIVE_INFINITY },
};

/** The status if the scaling actions were not carried out: `scale` stays as it was. */
function unscaled(
  { status }: CapabilityOutcome,
  previous: CapabilityStatus | undefined,
): CapabilityStatus {
  const { scale, ...rest } = status;
  const before = previous?.scale ?? scale;
  return before === undefined ? rest : { ...rest, scale: before };
}
