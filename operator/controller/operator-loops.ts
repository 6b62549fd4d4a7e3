/**
 * The loops of the operator: what changed → whose decision it touches → queue → reconcile. A queue
 * for each kind, and one for pods: what selects them is told to their sidecars.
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

/** What the loops work with. */
export interface OperatorLoopsComponents {
  /** Guarded: who does not lead writes nothing. */
  readonly client: ApiClient;
  readonly surroundings: Surroundings;
  readonly metrics: RuntimeMetrics;
  /** Takes the metrics of losses. */
  readonly ownMetrics: Metrics;
  readonly sidecars: Sidecars;
  /** Of every sidecar, as they are now. */
  readonly settings: Pick<InjectionSettingsCache, "settings" | "onChange">;
  /** Writes with a guarded client. */
  readonly recorder: EventRecorder;
  /** PEM of the operator's authorities, as it is now; empty while there is none. */
  readonly bundlePem: () => string;
  /** The operator's own; nothing is scaled there. */
  readonly operatorNamespace: string;
  /** Namespaces that they look at; an empty list is every one. */
  readonly watchNamespaces: readonly string[];
  /** The memory that one namespace may use. */
  readonly namespaceQuotaBytes: number;
}

/** Keys of one kind worked on at once. */
const concurrency = 8;
/** Reports come many at a time; what they touch is looked at once for all of them. */
const gatherReportsMs = 100;
/** A changed Demand touches who scales by it: a read of the target, so not more often than this. */
const gatherWorkMs = 1_000;

/** What every loop works with. */
type Shared = Omit<LoopComponents<Specified, WritableStatus>, "assignments" | "statuses">;

/** What decides about the resources of a kind. */
interface Loop {
  readonly reconcile: Reconcile;
  /** A resource is gone: its key is looked at once more. */
  readonly forget?: (metadata: StoredMetadata) => void;
}

/** How a kind is followed. */
interface Following<Cached extends Followed<Status>, Status extends WritableStatus> {
  readonly name: string;
  readonly resource: ResourceType<Cached>;
  readonly fieldManager: string;
  readonly cache: ScopedCache<Cached>;
  readonly assignments: { readonly forget: (uid: string) => void };
  readonly loopOf: (statuses: StatusWrites<Status>) => Loop;
  /** Something of an object differs: what depends on it is looked at. */
  readonly touch?: (object: Cached) => void;
}

/** The loops; they follow the cluster from `watch` on and act from `lead` on. */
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
  /** The loops begin with a look at each object. Before that, a change touches no others. */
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

  /** Whether every cache was whole once. */
  get hasSynced(): boolean {
    return this.unsynced.length === 0;
  }

  /** Names of caches that were never whole, such as `pods`, or `pods/shop`. */
  get unsynced(): readonly string[] {
    return this.#world.caches.flatMap(({ unsynced }) => unsynced);
  }

  /** Begins to follow the cluster; writes nothing. */
  watch(): void {
    for (const cache of this.#world.caches) cache.start();
  }

  /**
   * Begins to act, once the caches are whole.
   * @throws {ApiError} `ABORTED` when it is stopped before.
   */
  async lead(): Promise<void> {
    this.#leaderSinceMs = this.#world.nowMs();
    await Promise.all(this.#world.caches.map((cache) => cache.synced()));
    this.#isActing = true;
    const { recorder } = this.#components;
    this.#world.quota.lead({ recorder, objectIn: (namespace) => this.#world.objectIn(namespace) });
    for (const part of this.#acting()) part.start();
  }

  /** Acts no more: waits for what runs, then stops to follow the cluster. Final. */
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
      // Those that scale the same.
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

  /** Everything that selects a pod is looked at, and who scales by it. */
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

/** What of a Capability's status is part of that of the Demands of its route. */
function offerOf(capability: CachedCapability | undefined): string {
  const conditions = capability?.shown?.read().conditions ?? [];
  return conditions
    .filter(({ reason }) => reason === "ScaledToZero" || reason === "ApplicationNotAccepting")
    .map(({ type, status }) => `${type} ${status}`)
    .join();
}
