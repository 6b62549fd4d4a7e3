import { reliefPodNames, reliefSetName } from "../injection/index.ts";
import {
  type FrontReport,
  isOlder,
  type Keeper,
  type PoolReport,
  type QueuePod,
  type QueueReport,
  type QueueStart,
  type Ring,
  routeOf,
  type SelectedPod,
  type Supply,
  unmadeRing,
} from "../reconcile/index.ts";
import { type ApiObject, type ScopedCache, splitKey } from "../kubernetes/index.ts";
import type { StoredCapability } from "../../resources/index.ts";
import {
  type CachedAny,
  type CachedCapability,
  type CachedDemand,
  type CachedMetadata,
  type CachedTier,
  readOf,
  scaleTargetOf,
} from "./cached-resource.ts";
import { Caches, type CachesComponents } from "./caches.ts";
import { type CachedPod, isReady, tierKeptBy } from "./cluster-objects.ts";
import { authoritiesIn } from "./given-trust.ts";
import { GonePods } from "./gone-pods.ts";
import { doesSelect, observedPod } from "./pod-view.ts";
import type { Sidecars } from "./ports.ts";
import { queueStartsOf } from "./queue-starts.ts";
import { byUid, type Hosting, reportedOf } from "./reported.ts";
import type { TargetPlace } from "./scale-client.ts";
import {
  frontReport,
  poolReport,
  queueReport,
  type ReportOf,
  wasHeard,
  whyNotTaking,
} from "./sidecar-reports.ts";

export interface WorldComponents extends CachesComponents {
  readonly sidecars: Sidecars;
  /** Returns the current CA certificates as PEM, or "" while there are none. */
  readonly bundlePem: () => string;
}

/** The fields of a SessionTier that determine the names of its relief pods. */
type TierPlace = Pick<CachedMetadata, "namespace" | "name" | "uid">;

/** One of the relief pods that a tier should have. */
export interface KeeperPod {
  readonly pod: string;
  /** Empty if the pod does not exist. */
  readonly uid: string;
  readonly cached?: CachedPod;
}

/** A memoized list of relief pods, with the tier's uid and the ring that it was computed for. */
interface KeeperPods {
  readonly uid: string;
  readonly ring: Ring | undefined;
  readonly pods: readonly KeeperPod[];
}

/** The operator's view of the cluster: the informer caches, and the loops' queries on them. */
export class World extends Caches {
  readonly #components: WorldComponents;
  readonly #gone = new GonePods();
  /** Memoized by route until an input changes, because all Demands of a route need it. */
  readonly #supplies = new Map<string, Supply>();
  /**
   * Memoized by `namespace/name` of the tier, because thousands of pods may use hundreds of tiers.
   */
  readonly #keeperPods = new Map<string, KeeperPods>();
  /** Memoizes recent selections, because all relief pods of a tier need the same one. */
  readonly #selected = new Map<CachedAny, CachedPod[]>();
  /** The last result of `bundlePem`, and the fingerprints of its CAs. */
  #present: { readonly bundlePem: string; readonly authorities: readonly string[] } = {
    bundlePem: "",
    authorities: [],
  };
  readonly #originMs: number;

  constructor(components: WorldComponents) {
    super(components);
    this.#components = components;
    const { wallClock, clock } = components.surroundings;
    this.#originMs = wallClock.nowEpochMs() - clock.nowMs();
    this.#listen();
  }

  /** Unix time on a clock that never goes back. Reconciles use this time. */
  nowMs(): number {
    return this.#components.surroundings.clock.nowMs() + this.#originMs;
  }

  /** Remembers a removed pod for a while, because its work may still count as unknown or lost. */
  remember(pod: CachedPod): void {
    const hosting = this.#hosting(pod);
    const { pending, ended } = observedPod(pod);
    // Such a pod cannot have any work.
    if ((pending || ended) && (hosting.state === undefined || !wasHeard(hosting.state))) return;
    this.#gone.add({ ...hosting, goneAtMs: this.nowMs() });
  }

  /** A recently removed pod. */
  gonePod(uid: string): { readonly cached: CachedPod; readonly goneAtMs: number } | undefined {
    return this.#gone.get(uid);
  }

  /** The pods that a Demand selects, with their sidecars' reports about its queue. */
  queuesOf(demand: CachedDemand): SelectedPod<QueueReport>[] {
    return this.podsSelectedBy(demand).map((cached) => {
      const hosting = this.#hosting(cached);
      const starts = queueStartsOf(hosting, demand.metadata.uid, this.#originMs);
      return { ...this.#queuePod(demand, hosting), ...(starts.length > 0 && { starts }) };
    });
  }

  /** The queues of a Demand in recently removed pods. */
  removedQueuesOf(demand: CachedDemand): QueueStart[] {
    const { uid, namespace } = demand.metadata;
    const gone = [...this.#gone.in(namespace)].filter(({ cached }) => doesSelect(demand, cached));
    return gone.flatMap((it) => queueStartsOf(it, uid, this.#originMs));
  }

  /**
   * The queues of a route, including unreported ones and those of recently removed pods. They are
   * yielded pod by pod, because thousands of Demands may select thousands of pods.
   */
  *queuesIn(route: string): Generator<readonly QueuePod[]> {
    const demands = byUid(this.demandsOf(route));
    const { namespace = "" } = splitKey(route);
    for (const it of this.#hostingIn(namespace)) yield this.#queuesOfPod(it, demands);
    for (const { goneAtMs, ...it } of this.#gone.in(namespace)) {
      yield this.#queuesOfPod(it, demands).map((queue) => ({ ...queue, goneAtMs }));
    }
  }

  /** The pods that a Capability selects, with their sidecars' reports about it. */
  poolsOf(capability: CachedCapability): SelectedPod<PoolReport>[] {
    const { uid } = capability.metadata;
    return this.podsSelectedBy(capability).map((cached): SelectedPod<PoolReport> => {
      const { state } = this.#hosting(cached);
      if (state === undefined || !wasHeard(state)) return this.#unheard(cached);
      const pod = observedPod(cached);
      const capabilityUids = state.quiesced.size === 0 ? [] : this.capabilityUidsOf(cached);
      return { pod, report: poolReport(state, this.#reportOf(uid, capabilityUids)) };
    });
  }

  /** The fronts of a SessionTier, with their sidecars' reports about its table. */
  frontsOf(tier: CachedTier): SelectedPod<FrontReport>[] {
    const fronts = this.podsSelectedBy(tier).filter((pod) => tierKeptBy(pod) === undefined);
    return fronts.map((cached): SelectedPod<FrontReport> => {
      const { state } = this.#hosting(cached);
      if (state === undefined || !wasHeard(state)) return this.#unheard(cached);
      const pod = observedPod(cached);
      return { pod, report: frontReport(state, this.#reportOf(tier.metadata.uid, [])) };
    });
  }

  /** The ring of a tier. Undefined until its StatefulSet exists. */
  ringOf(tier: TierPlace): Ring | undefined {
    return this.reliefSets.get(`${tier.namespace}/${reliefSetName(tier)}`)?.ring;
  }

  /** The relief pods that a tier should have. It returns the same array until one changes. */
  keeperPodsOf(tier: TierPlace): readonly KeeperPod[] {
    const { namespace, name, uid } = tier;
    const ring = this.ringOf(tier);
    const known = this.#keeperPods.get(`${namespace}/${name}`);
    if (known?.uid === uid && known.ring === ring) return known.pods;
    const pods = reliefPodNames(tier, (ring ?? unmadeRing).pods).map((pod): KeeperPod => {
      const cached = this.pods.get(`${namespace}/${pod}`);
      // An unrelated pod may have the name.
      if (cached === undefined || tierKeptBy(cached) !== name) return { pod, uid: "" };
      return { pod, uid: cached.metadata.uid ?? "", cached };
    });
    this.#keeperPods.set(`${namespace}/${name}`, { uid, ring, pods });
    return pods;
  }

  /** The same pods, with their sidecars' reports. */
  keepersOf(tier: TierPlace): Keeper[] {
    return this.keeperPodsOf(tier).map(({ pod, cached }) => {
      if (cached === undefined) return { pod, isReady: false };
      const { state } = this.#hosting(cached);
      const { part: kept } = state ? frontReport(state, this.#reportOf(tier.uid, [])) : {};
      const start = state?.attached === true ? state.incarnation?.toString() : undefined;
      // The API server sets `deletionTimestamp` to the end of the grace period.
      const { uid = "", deletionTimestamp: end } = cached.metadata;
      const deletion = end === undefined ? undefined : { uid, graceEndsAtMs: Date.parse(end) };
      const machine = cached.spec?.nodeName;
      return { pod, isReady: isReady(cached), deletion, kept, start, machine };
    });
  }

  /** The Demands of a route. */
  demandsOf(route: string): CachedDemand[] {
    return this.demands.byIndex("route", route);
  }

  /** The Capabilities that scale for the work of a route. */
  scalingBy(route: string): CachedCapability[] {
    return this.capabilities.byIndex("scalesBy", route);
  }

  /** What the Capabilities of a route offer. */
  supplyOf(route: string): Supply {
    const supply = this.#supplies.get(route) ?? this.#findSupply(route);
    this.#supplies.set(route, supply);
    return supply;
  }

  #findSupply(route: string): Supply {
    const offers = byUid(this.capabilities.byIndex("route", route));
    const stalled = this.#hostingIn(splitKey(route).namespace ?? "").flatMap(({ cached, state }) =>
      reportedOf(offers, state?.report?.capabilities, cached).flatMap(({ metadata }) => {
        const why = state && whyNotTaking(state, metadata.uid);
        return why === undefined ? [] : [{ pod: observedPod(cached), why }];
      }),
    );
    const scaling = this.scalingBy(route).map(({ metadata: { name }, shown }) => {
      const conditions = shown?.read().conditions ?? [];
      return { name, atZero: conditions.some(({ reason }) => reason === "ScaledToZero") };
    });
    const scaledBy = scaling.find(({ atZero }) => atZero) ?? scaling[0];
    return { stalled, ...(scaledBy === undefined ? {} : { scaledBy }) };
  }

  /**
   * The oldest Capability that scales for the same route, and the oldest that scales the same
   * target. Either may be the given one. Only these two are deserialized, because there may be
   * hundreds and each makes this query.
   */
  scalingLike(capability: StoredCapability, target: TargetPlace): StoredCapability[] {
    const oldest = [
      this.scalingBy(routeOf(capability)),
      this.capabilities.byIndex("scaleTarget", scaleTargetOf(target)),
    ].flatMap((all) => (all.length === 0 ? [] : [all.reduce(older)]));
    return oldest.flatMap((it) => {
      const read = readOf(it);
      return read.ok ? [read.resource] : [];
    });
  }

  /** The uids of the Capabilities that select a pod. */
  capabilityUidsOf(pod: CachedPod): string[] {
    return selectingIn(this.capabilities, pod).map(({ metadata }) => metadata.uid);
  }

  /** The resources that select a pod. */
  selecting(pod: CachedPod) {
    return {
      demands: selectingIn(this.demands, pod),
      capabilities: selectingIn(this.capabilities, pod),
      tiers: selectingIn(this.tiers, pod),
    };
  }

  /** The pods that a resource selects, including a tier's relief pods. None if it is invalid. */
  podsSelectedBy(object: CachedAny): CachedPod[] {
    const known = this.#selected.get(object);
    if (known !== undefined) return known;
    const all = this.pods.byIndex("namespace", object.metadata.namespace);
    const pods = all.filter((pod) => doesSelect(object, pod));
    if (this.#selected.size >= maxSelected) this.#selected.clear();
    this.#selected.set(object, pods);
    return pods;
  }

  /** The Capabilities of a namespace that scale something. */
  scaledIn(namespace: string): CachedCapability[] {
    return this.capabilities.byIndex("scaledIn", namespace);
  }

  /** The invalid resources of a namespace. It is unknown which pods they select. */
  unreadIn(namespace: string) {
    return {
      demands: this.demands.byIndex("unread", namespace),
      capabilities: this.capabilities.byIndex("unread", namespace),
      tiers: this.tiers.byIndex("unread", namespace),
    };
  }

  podOf(uid: string): CachedPod | undefined {
    return this.pods.byIndex("uid", uid)[0];
  }

  #listen(): void {
    const forgetSupplies = (): void => {
      this.#supplies.clear();
    };
    this.pods.onChange((change) => {
      this.#selected.clear();
      const before = change.type === "removed" ? undefined : change.previous;
      for (const pod of [before, change.object]) {
        const tier = pod && tierKeptBy(pod);
        if (tier !== undefined) this.#keeperPods.delete(`${pod?.metadata.namespace ?? ""}/${tier}`);
      }
    });
    this.tiers.onChange(({ type, object: { metadata } }) => {
      if (type === "removed") this.#keeperPods.delete(`${metadata.namespace}/${metadata.name}`);
    });
    this.pods.onChange(forgetSupplies);
    this.capabilities.onChange(forgetSupplies);
    this.#components.sidecars.onChange(forgetSupplies);
  }

  #hostingIn(namespace: string): Hosting[] {
    return this.pods.byIndex("namespace", namespace).map((cached) => this.#hosting(cached));
  }

  #hosting(cached: CachedPod): Hosting {
    return { cached, state: this.#components.sidecars.stateOf(cached.metadata.uid ?? "") };
  }

  #queuesOfPod(of: Hosting, demands: ReadonlyMap<string, CachedDemand>): QueuePod[] {
    const { cached, state } = of;
    const known = new Set(reportedOf(demands, state?.report?.demands, cached));
    const queues = [...known].map((it) => {
      const { maxItems = 0, maxProviders = 0 } = it.kept?.facts ?? {};
      return { ...this.#queuePod(it, of), maxItems, maxProviders };
    });
    const { pending, ended } = observedPod(cached);
    if (pending || ended) return queues;
    // One unreported queue is enough to make the pod's work unknown.
    for (const demand of demands.values()) {
      if (known.has(demand) || !doesSelect(demand, cached)) continue;
      return [...queues, { ...this.#queuePod(demand, of), maxItems: 0, maxProviders: 0 }];
    }
    return queues;
  }

  #queuePod(demand: CachedDemand, { cached, state }: Hosting): SelectedPod<QueueReport> {
    if (state === undefined || !wasHeard(state)) return this.#unheard(cached);
    const pod = observedPod(cached);
    const of = this.#reportOf(demand.metadata.uid, []);
    return { pod, report: queueReport(state, of, demand.kept?.facts?.desiredProviders ?? 0) };
  }

  #unheard(cached: CachedPod): Omit<SelectedPod<never>, "report"> {
    const pod = observedPod(cached);
    const { trust } = cached;
    const present = this.#presentAuthorities();
    if (trust === undefined || present.length === 0) return { pod };
    const isKnown = trust.authorities.some((it) => present.includes(it));
    return isKnown ? { pod } : { pod, restart: trust.restart };
  }

  /** Memoized for each bundle, because a new leader needs it for every pod. */
  #presentAuthorities(): readonly string[] {
    const bundlePem = this.#components.bundlePem();
    if (bundlePem !== this.#present.bundlePem) {
      this.#present = { bundlePem, authorities: authoritiesIn(bundlePem) };
    }
    return this.#present.authorities;
  }

  #reportOf(uid: string, capabilityUids: readonly string[]): ReportOf {
    const nowMs = this.#components.surroundings.clock.nowMs();
    return { uid, originMs: this.#originMs, capabilityUids, nowMs };
  }
}

/** The limit of memoized selections. Thousands of resources may each select thousands of pods. */
const maxSelected = 64;

function selectingIn<Cached extends CachedAny & ApiObject>(
  cache: ScopedCache<Cached>,
  pod: CachedPod,
): Cached[] {
  return cache
    .byIndex("namespace", pod.metadata.namespace ?? "")
    .filter((it) => doesSelect(it, pod));
}

function older(one: CachedCapability, other: CachedCapability): CachedCapability {
  return isOlder(other, one) ? other : one;
}
