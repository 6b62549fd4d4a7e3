/**
 * The operator's control loops, from a watch event to a status write.
 *
 * 1. **Observe.** Every replica fills informer caches with our three kinds, injected pods, contract
 *    ConfigMaps and relief StatefulSets (`cluster-cache.ts`). The leader also gets the reports of
 *    sidecars from the control stream. Only the leader runs the next steps. It starts when all
 *    caches have synced, by enqueuing every object.
 * 2. **Enqueue.** Each kind has a work queue (`kind-controller.ts`), and this file maps each change
 *    to the keys that it affects. A pod or a report affects the resources that select the pod. A
 *    Demand affects the Capabilities that scale for its route, and a ConfigMap the resources that
 *    refer to it. Reports are batched for 100 ms, and changes of the work for 1 s. A change of only
 *    an object's status does not enqueue that object, so the operator's own writes cause no loop.
 * 3. **Reconcile.** The kind's loop (`served-loop.ts`, `capability-loop.ts`, `tier-loop.ts`)
 *    resolves the contract, collects the observed state, and calls the pure function in
 *    `operator/reconcile`. That returns actions, a status, events and a requeue time.
 * 4. **Act.** The loop scales targets, quiesces pods and applies relief StatefulSets. If what is
 *    served of a resource has changed, its pods go to a fourth work queue, which sends each pod its
 *    complete assignment (`assignments.ts`).
 * 5. **Write the status.** The loop hands it to `status-writer.ts` and returns without waiting.
 *    `StatusSchedule` paces the writes. The next reconcile starts from that desired status, even if
 *    it is not stored yet.
 *
 * The loops are level-triggered: a key says only that something may have changed, and a reconcile
 * reads the current state. A key is never reconciled twice at the same time.
 *
 * **Failures.**
 *
 * - A reconcile that throws is retried with exponential backoff. If the API server has rejected the
 *   request, for example for a missing permission, it is retried once a minute (`rejections.ts`).
 * - A namespace that exceeds its memory quota is not reconciled (`quota/namespace-quota.ts`).
 * - All writes use a guarded client, so they stop as soon as the Lease is lost.
 * - A new leader has no reports. It retains the existing statuses for up to 15 s while the sidecars
 *   reconnect, and never counts a missing report as zero.
 *
 * Source: the architecture of controller-runtime (informers, work queues, reconcilers).
 */
import { fieldManagers, labels } from "../manifests/index.ts";
import {
  type ApiClient,
  Controller,
  type EventRecorder,
  keyOf,
  type Reconcile,
  type ResourceType,
  type RuntimeMetrics,
  type ScopedCache,
  type Surroundings,
} from "../kubernetes/index.ts";
import type { WritableStatus } from "../reconcile/index.ts";
import type {
  CapabilityStatus,
  DemandStatus,
  SessionTierStatus,
  StoredMetadata,
} from "../../resources/index.ts";
import type { Metrics } from "../../runtime/index.ts";
import { Assignments } from "./assignments.ts";
import { CapabilityLoop } from "./capability-loop.ts";
import {
  type CachedCapability,
  type CachedDemand,
  type CachedTier,
  capabilities,
  demands,
  sessionTiers,
} from "./cached-resource.ts";
import { type CachedPod, contractMaps, type ContractMap } from "./cluster-objects.ts";
import { ContractResolver, type ContractSources } from "./contract-resolver.ts";
import { EndedPods } from "./ended-pods.ts";
import { type Followed, FollowedKind } from "./followed-kind.ts";
import type { InjectionSettingsCache } from "./injection-settings.ts";
import { readInlineSet } from "./inline-set.ts";
import { LossGauges } from "./loss-gauges.ts";
import { PodQueue } from "./pod-queue.ts";
import { podDiffers } from "./pod-view.ts";
import type { Sidecars } from "./ports.ts";
import { QuiesceOrders } from "./quiesce-orders.ts";
import { RefusalLog } from "./refusal-log.ts";
import type { LoopComponents, Specified } from "./resource-loop.ts";
import { refusedSlowly } from "./refused-slowly.ts";
import { ScaleClient } from "./scale-client.ts";
import { ReliefSets } from "./relief-sets.ts";
import { servedDemands } from "./served-kinds.ts";
import { ServedLoop } from "./served-loop.ts";
import { StatusWrites } from "./status-writes.ts";
import { TierLoop } from "./tier-loop.ts";
import { World } from "./world.ts";

export interface OperatorLoopsComponents {
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly surroundings: Surroundings;
  readonly metrics: RuntimeMetrics;
  /** The metrics of losses are registered here. */
  readonly ownMetrics: Metrics;
  readonly sidecars: Sidecars;
  /** The current settings for all sidecars. */
  readonly settings: Pick<InjectionSettingsCache, "settings" | "onChange">;
  /** Writes with a guarded client. */
  readonly recorder: EventRecorder;
  /** Returns the current CA certificates as PEM, or "" while there are none. */
  readonly bundlePem: () => string;
  /** Nothing is scaled in the operator's own namespace. */
  readonly operatorNamespace: string;
  /** The namespaces to watch. An empty list means all. */
  readonly watchNamespaces: readonly string[];
  /** The memory that one namespace may use. */
  readonly namespaceQuotaBytes: number;
}

/** Concurrent reconciles of each kind. */
const concurrency = 8;
/** Reports arrive in bursts, so they are batched into one reconcile. */
const gatherReportsMs = 100;
/** A Demand's change makes its scaling Capability read the target, so these are batched longer. */
const gatherWorkMs = 1_000;

/** The components that all loops share. */
type Shared = Omit<LoopComponents<Specified, WritableStatus>, "assignments" | "statuses">;

/** Reconciles the resources of one kind. */
interface Loop {
  readonly reconcile: Reconcile;
  /** Called when a resource is deleted. Its key is then reconciled once more. */
  readonly forget?: (metadata: StoredMetadata) => void;
}

/** What differs between the controllers of the kinds. */
interface Following<Cached extends Followed<Status>, Status extends WritableStatus> {
  readonly name: string;
  readonly resource: ResourceType<Cached>;
  readonly fieldManager: string;
  readonly cache: ScopedCache<Cached>;
  readonly assignments: { readonly forget: (uid: string) => void };
  readonly loopOf: (statuses: StatusWrites<Status>) => Loop;
  /** Enqueues what depends on an object that has changed. */
  readonly touch?: (object: Cached) => void;
}

/** The loops watch the cluster after `watch`, and act after `lead`. */
export class OperatorLoops {
  readonly #components: OperatorLoopsComponents;
  readonly #world: World;
  readonly #assignments: Assignments;
  readonly #demands: FollowedKind<CachedDemand, DemandStatus>;
  readonly #capabilities: FollowedKind<CachedCapability, CapabilityStatus>;
  readonly #tiers: FollowedKind<CachedTier, SessionTierStatus>;
  readonly #pods: PodQueue;
  readonly #refusals: RefusalLog;
  readonly #lossGauges: LossGauges;
  #leaderSinceMs = Number.POSITIVE_INFINITY;
  /** The start enqueues every object, so earlier changes need not enqueue their dependents. */
  #isActing = false;

  constructor(components: OperatorLoopsComponents) {
    const { surroundings, sidecars } = components;
    this.#components = components;
    this.#refusals = new RefusalLog(surroundings);
    this.#lossGauges = new LossGauges(components.ownMetrics);
    const world = new World(components);
    const { quota } = world;
    this.#world = world;
    this.#assignments = new Assignments({ world, quota, sidecars });
    const shared = this.#shared();
    this.#demands = this.#followDemands(shared);
    this.#capabilities = this.#followCapabilities(shared);
    this.#tiers = this.#followTiers(shared);
    this.#pods = new PodQueue({
      world,
      assignments: this.#assignments,
      controller: (name, tell) =>
        this.#controller(
          name,
          quota.unlessFull(world.pods, tell, (pod) => this.#assignments.recount(pod)),
        ),
    });
    this.#listen();
  }

  /** Whether the initial list of every cache has completed. */
  get hasSynced(): boolean {
    return this.unsynced.length === 0;
  }

  /** The names of the caches that have not synced yet, such as `pods` or `pods/shop`. */
  get unsynced(): readonly string[] {
    return this.#world.caches.flatMap(({ unsynced }) => unsynced);
  }

  /** Starts the informer caches. It writes nothing. */
  watch(): void {
    for (const cache of this.#world.caches) cache.start();
  }

  /**
   * Starts to reconcile, once the caches have synced.
   * @throws {ApiError} `ABORTED` if the loops are stopped first.
   */
  async lead(): Promise<void> {
    this.#leaderSinceMs = this.#world.nowMs();
    await Promise.all(this.#world.caches.map((cache) => cache.synced()));
    this.#isActing = true;
    const { recorder } = this.#components;
    this.#world.quota.lead({ recorder, objectIn: (namespace) => this.#world.objectIn(namespace) });
    for (const part of this.#acting()) part.start();
  }

  /** Stops for good. It waits for running reconciles, and then stops the caches. */
  async stop(): Promise<void> {
    await Promise.all(this.#acting().map((part) => part.stop()));
    this.#refusals.end();
    this.#world.quota.stop();
    await Promise.all(this.#world.caches.map((cache) => cache.stop()));
  }

  #acting() {
    return [this.#demands, this.#capabilities, this.#tiers, this.#pods] as const;
  }

  #shared(): Shared {
    return {
      world: this.#world,
      contracts: this.#contracts(),
      recorder: this.#components.recorder,
      leaderSinceMs: () => this.#leaderSinceMs,
      tellPods: (namespace: string, names?: readonly string[]) => {
        this.#pods.addNamed(namespace, names);
      },
    };
  }

  #followDemands(shared: Shared): FollowedKind<CachedDemand, DemandStatus> {
    const world = this.#world;
    const assignments = this.#assignments.demands;
    return this.#follow<CachedDemand, DemandStatus>({
      name: "demand",
      resource: demands,
      fieldManager: fieldManagers.demandStatus,
      cache: world.demands,
      assignments,
      loopOf: (statuses) => {
        const kind = servedDemands(world, this.#lossGauges);
        const loop = new ServedLoop(kind, { ...shared, assignments, statuses });
        return {
          reconcile: (key, context) => loop.reconcile(key, context),
          forget: (metadata) => {
            this.#lossGauges.forget(metadata);
          },
        };
      },
      touch: (object) => {
        this.#touchScaling([object]);
      },
    });
  }

  #followCapabilities(shared: Shared): FollowedKind<CachedCapability, CapabilityStatus> {
    const { client, sidecars, surroundings, operatorNamespace } = this.#components;
    const world = this.#world;
    const assignments = this.#assignments.capabilities;
    return this.#follow<CachedCapability, CapabilityStatus>({
      name: "capability",
      resource: capabilities,
      fieldManager: fieldManagers.capabilityStatus,
      cache: world.capabilities,
      assignments,
      loopOf: (statuses) =>
        new CapabilityLoop({
          ...{ ...shared, assignments, statuses },
          scales: new ScaleClient(client, operatorNamespace),
          orders: new QuiesceOrders({ world, sidecars, clock: surroundings.clock }),
        }),
      // These may compete with it for a route or a target.
      touch: ({ metadata }) => {
        if (this.#isActing) this.#capabilities.enqueue(world.scaledIn(metadata.namespace));
      },
    });
  }

  #followTiers(shared: Shared): FollowedKind<CachedTier, SessionTierStatus> {
    const { client, settings } = this.#components;
    const world = this.#world;
    const assignments = this.#assignments.tiers;
    const reliefSets = new ReliefSets({ client, world, settings: () => settings.settings });
    return this.#follow<CachedTier, SessionTierStatus>({
      name: "sessiontier",
      resource: sessionTiers,
      fieldManager: fieldManagers.sessionTierStatus,
      cache: world.tiers,
      assignments,
      loopOf: (statuses) =>
        new TierLoop({
          ...shared,
          assignments,
          statuses,
          client,
          reliefSets,
          lossGauges: this.#lossGauges,
        }),
    });
  }

  #follow<Cached extends Followed<Status>, Status extends WritableStatus>({
    name,
    resource,
    fieldManager,
    loopOf,
    ...rest
  }: Following<Cached, Status>): FollowedKind<Cached, Status> {
    const { client, surroundings } = this.#components;
    const statuses = new StatusWrites<Status>(
      { resource, fieldManager },
      { client, surroundings, refusals: this.#refusals },
    );
    const loop = loopOf(statuses);
    const reconcile: Reconcile = (key, context) => loop.reconcile(key, context);
    return new FollowedKind<Cached, Status>({
      ...rest,
      statuses,
      reconcile: this.#world.quota.unlessFull(rest.cache, reconcile),
      controller: (run) => this.#controller(name, run),
      tellSelected: (object) => {
        this.#pods.addSelected(object);
      },
      forget: loop.forget && ((metadata) => loop.forget?.(metadata)),
    });
  }

  #controller(name: string, reconcile: Reconcile): Controller {
    const slowly = refusedSlowly(reconcile, { kind: name, refusals: this.#refusals });
    return new Controller({ name, reconcile: slowly, concurrency }, this.#components);
  }

  #contracts(): ContractResolver {
    const { client, surroundings } = this.#components;
    const sources: ContractSources = {
      watched: (key) => this.#world.contracts.get(key)?.metadata.resourceVersion,
      read: (place, signal) => client.get(contractMaps, place, { signal }),
      readInline: (owner, signal) => readInlineSet(client, owner, signal),
      nowMs: () => surroundings.clock.nowMs(),
    };
    return new ContractResolver(sources, this.#world.quota.decodingTime);
  }

  #listen(): void {
    const { sidecars } = this.#components;
    for (const kind of [this.#demands, this.#capabilities, this.#tiers]) kind.listen();
    this.#world.pods.onChange((change) => {
      if (change.type === "removed") this.#podGone(change.object);
      else if (podDiffers(change.previous, change.object)) {
        this.#podChanged(change.object, change.previous);
      }
    });
    this.#world.capabilities.onChange((change) => {
      const before = change.type === "removed" ? change.object : change.previous;
      const after = change.type === "removed" ? undefined : change.object;
      if (offerOf(before) === offerOf(after)) return;
      const route = change.object.kept?.facts?.route ?? "";
      this.#demands.enqueue(this.#world.demandsOf(route), gatherReportsMs);
    });
    this.#world.contracts.onChange(({ object }) => {
      this.#contractChanged(object);
    });
    this.#world.reliefSets.onChange(({ object: { metadata } }) => {
      const key = `${metadata.namespace ?? ""}/${metadata.labels?.[labels.relief] ?? ""}`;
      this.#tiers.enqueue([this.#world.tiers.get(key)].flatMap((it) => it ?? []));
    });
    this.#components.settings.onChange(() => {
      this.#tiers.enqueue(this.#world.tiers.list().filter(isShared));
    });
    const ended = new EndedPods({
      quota: this.#world.quota,
      ...{ world: this.#world, sidecars, recorder: this.#components.recorder },
      clock: this.#components.surroundings.clock,
      leaderSinceMs: () => this.#leaderSinceMs,
    });
    sidecars.onChange((podUid) => {
      ended.answer(podUid);
      const pod = this.#world.podOf(podUid);
      if (pod !== undefined) this.#touch([pod], gatherReportsMs);
    });
  }

  #podChanged(pod: CachedPod, previous: CachedPod | undefined): void {
    if (pod.hasTooManyLabels === true && previous?.hasTooManyLabels !== true) this.#notePod(pod);
    // After a gap in the watch, a list shows a new pod under the name of a removed one.
    if (previous !== undefined && previous.metadata.uid !== pod.metadata.uid) {
      this.#podGone(previous);
    }
    this.#pods.add(pod);
    this.#touch(previous === undefined ? [pod] : [pod, previous]);
  }

  #notePod({ metadata: { namespace, name } }: CachedPod): void {
    this.#refusals.note({
      ...{ level: "warn", kind: "pod", code: "TOO_MANY_LABELS", fields: { namespace, name } },
      sentence: "ignored a pod, because it has more than 16 KiB of labels. Remove some",
    });
  }

  #podGone(pod: CachedPod): void {
    this.#world.remember(pod);
    this.#assignments.release(pod);
    this.#touch([pod]);
  }

  #contractChanged(map: ContractMap): void {
    const { demands: ofDemands, capabilities: ofCapabilities } = this.#world;
    this.#demands.enqueue(ofDemands.byIndex("contract", keyOf(map)));
    this.#capabilities.enqueue(ofCapabilities.byIndex("contract", keyOf(map)));
  }

  /** Enqueues the resources that select a pod, and the Capabilities that scale for its Demands. */
  #touch(versions: readonly CachedPod[], delayMs = 0): void {
    if (!this.#isActing) return;
    const selecting = versions.map((pod) => this.#world.selecting(pod));
    const touched = selecting.flatMap((it) => it.demands);
    this.#demands.enqueue(touched, delayMs);
    this.#touchScaling(touched);
    this.#capabilities.enqueue(
      selecting.flatMap((it) => it.capabilities),
      delayMs,
    );
    this.#tiers.enqueue(
      selecting.flatMap((it) => it.tiers),
      delayMs,
    );
  }

  #touchScaling(changed: readonly CachedDemand[]): void {
    if (!this.#isActing) return;
    const routes = new Set(changed.flatMap(({ kept }) => kept?.facts?.route ?? []));
    for (const route of routes) {
      this.#capabilities.enqueue(this.#world.scalingBy(route), gatherWorkMs);
    }
  }
}

function isShared({ kept }: CachedTier): boolean {
  return kept?.facts?.relief !== undefined;
}

/** The part of a Capability's status on which the Demands of its route depend. */
function offerOf(capability: CachedCapability | undefined): string {
  const conditions = capability?.shown?.read().conditions ?? [];
  return conditions
    .filter(({ reason }) => reason === "ScaledToZero" || reason === "ApplicationNotAccepting")
    .map(({ type, status }) => `${type} ${status}`)
    .join();
}
