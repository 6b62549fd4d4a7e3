/** What the operator knows of the cluster: caches, and who selects whom. */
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

/** What a world is made of. */
export interface WorldComponents extends CachesComponents {
  readonly sidecars: Sidecars;
  /** PEM of the operator's authorities, as it is now; empty while there is none. */
  readonly bundlePem: () => string;
}

/** What the names of the pods follow from that keep the sessions of a SessionTier. */
type TierPlace = Pick<CachedMetadata, "namespace" | "name" | "uid">;

/** A pod that is made to keep the sessions of a tier. */
export interface KeeperPod {
  readonly pod: string;
  /** Empty: there is none. */
  readonly uid: string;
  readonly cached?: CachedPod;
}

/** They, and what they follow from besides the pods. */
interface KeeperPods {
  readonly uid: string;
  readonly ring: Ring | undefined;
  readonly pods: readonly KeeperPod[];
}

/** Caches of everything that is watched, and the questions that loops ask of them. */
export class World extends Caches {
  readonly #components: WorldComponents;
  readonly #gone = new GonePods();
  /** By route, as long as nothing changes that they follow from: all Demands of a route ask. */
  readonly #supplies = new Map<string, Supply>();
  /** By namespace and name of the tier: thousands of pods that use hundreds of tiers ask. */
  readonly #keeperPods = new Map<string, KeeperPods>();
  /** What was asked for lately: all pods that keep the sessions of a tier ask for the same. */
  readonly #selected = new Map<CachedAny, CachedPod[]>();
  /** What `bundlePem` said last, and the authorities in it. */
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

  /** Unix time in ms of a clock that never goes back: the time of decisions. */
  nowMs(): number {
    return this.#components.surroundings.clock.nowMs() + this.#originMs;
  }

  /** A pod was removed: its work counts as unknown, or as done, for a while. */
  remember(pod: CachedPod): void {
    const hosting = this.#hosting(pod);
    const { pending, ended } = observedPod(pod);
    // It has no work.
    if ((pending || ended) && (hosting.state === undefined || !wasHeard(hosting.state))) return;
    this.#gone.add({ ...hosting, goneAtMs: this.nowMs() });
  }

  /** A pod that was removed lately. */
  gonePod(uid: string): { readonly cached: CachedPod; readonly goneAtMs: number } | undefined {
    return this.#gone.get(uid);
  }

  /** Pods that a Demand selects, with what their sidecars say of its queue. */
  queuesOf(demand: CachedDemand): SelectedPod<QueueReport>[] {
    return this.podsSelectedBy(demand).map((cached) => {
      const hosting = this.#hosting(cached);
      const starts = queueStartsOf(hosting, demand.metadata.uid, this.#originMs);
      return { ...this.#queuePod(demand, hosting), ...(starts.length > 0 && { starts }) };
    });
  }

  /** Queues of a Demand in pods that were removed lately. */
  removedQueuesOf(demand: CachedDemand): QueueStart[] {
    const { uid, namespace } = demand.metadata;
    const gone = [...this.#gone.in(namespace)].filter(({ cached }) => doesSelect(demand, cached));
    return gone.flatMap((it) => queueStartsOf(it, uid, this.#originMs));
  }

  /**
   * Queues of a route, and pods whose queue is not known; also of pods that are gone since a little
   * while. Pod by pod: thousands of Demands may select thousands of pods.
   */
  *queuesIn(route: string): Generator<readonly QueuePod[]> {
    const demands = byUid(this.demandsOf(route));
    const { namespace = "" } = splitKey(route);
    for (const it of this.#hostingIn(namespace)) yield this.#queuesOfPod(it, demands);
    for (const { goneAtMs, ...it } of this.#gone.in(namespace)) {
      yield this.#queuesOfPod(it, demands).map((queue) => ({ ...queue, goneAtMs }));
    }
  }

  /** Pods that a Capability selects, with what their sidecars say of it. */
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

  /** Pods that the front of a SessionTier selects, with what their sidecars say of its table. */
  frontsOf(tier: CachedTier): SelectedPod<FrontReport>[] {
    const fronts = this.podsSelectedBy(tier).filter((pod) => tierKeptBy(pod) === undefined);
    return fronts.map((cached): SelectedPod<FrontReport> => {
      const { state } = this.#hosting(cached);
      if (state === undefined || !wasHeard(state)) return this.#unheard(cached);
      const pod = observedPod(cached);
      return { pod, report: frontReport(state, this.#reportOf(tier.metadata.uid, [])) };
    });
  }

  /** Who is to keep the sessions of a tier; undefined: nobody is made yet. */
  ringOf(tier: TierPlace): Ring | undefined {
    return this.reliefSets.get(`${tier.namespace}/${reliefSetName(tier)}`)?.ring;
  }

  /** Pods that are made to keep the sessions of a tier: the same list until one changes. */
  keeperPodsOf(tier: TierPlace): readonly KeeperPod[] {
    const { namespace, name, uid } = tier;
    const ring = this.ringOf(tier);
    const known = this.#keeperPods.get(`${namespace}/${name}`);
    if (known?.uid === uid && known.ring === ring) return known.pods;
    const pods = reliefPodNames(tier, (ring ?? unmadeRing).pods).map((pod): KeeperPod => {
      const cached = this.pods.get(`${namespace}/${pod}`);
      // Another pod may have the name.
      if (cached === undefined || tierKeptBy(cached) !== name) return { pod, uid: "" };
      return { pod, uid: cached.metadata.uid ?? "", cached };
    });
    this.#keeperPods.set(`${namespace}/${name}`, { uid, ring, pods });
    return pods;
  }

  /** The same pods, with what their sidecars say. */
  keepersOf(tier: TierPlace): Keeper[] {
    return this.keeperPodsOf(tier).map(({ pod, cached }) => {
      if (cached === undefined) return { pod, isReady: false };
      const { state } = this.#hosting(cached);
      const { part: kept } = state ? frontReport(state, this.#reportOf(tier.uid, [])) : {};
      const start = state?.attached === true ? state.incarnation?.toString() : undefined;
      // The API server sets the time stamp to the end of the grace period.
      const { uid = "", deletionTimestamp: end } = cached.metadata;
      const deletion = end === undefined ? undefined : { uid, graceEndsAtMs: Date.parse(end) };
      const machine = cached.spec?.nodeName;
      return { pod, isReady: isReady(cached), deletion, kept, start, machine };
    });
  }

  /** Demands whose work a route is. */
  demandsOf(route: string): CachedDemand[] {
    return this.demands.byIndex("route", route);
  }

  /** Capabilities that scale by the work of a route. */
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
   * The oldest Capability that scales by the same route as one, and the oldest that scales the same
   * target; it may be among them. Only these are read: there may be hundreds, and each asks.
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

  /** Uids of the Capabilities that select a pod. */
  capabilityUidsOf(pod: CachedPod): string[] {
    return selectingIn(this.capabilities, pod).map(({ metadata }) => metadata.uid);
  }

  /** Resources that select a pod. */
  selecting(pod: CachedPod) {
    return {
      demands: selectingIn(this.demands, pod),
      capabilities: selectingIn(this.capabilities, pod),
      tiers: selectingIn(this.tiers, pod),
    };
  }

  /**
   * Pods that a resource selects, those that keep the sessions of a tier too; none when it cannot
   * be read.
   */
  podsSelectedBy(object: CachedAny): CachedPod[] {
    const known = this.#selected.get(object);
    if (known !== undefined) return known;
    const all = this.pods.byIndex("namespace", object.metadata.namespace);
    const pods = all.filter((pod) => doesSelect(object, pod));
    if (this.#selected.size >= maxSelected) this.#selected.clear();
    this.#selected.set(object, pods);
    return pods;
  }

  /** Capabilities of a namespace that scale something. */
  scaledIn(namespace: string): CachedCapability[] {
    return this.capabilities.byIndex("scaledIn", namespace);
  }

  /** Resources of a namespace that cannot be read: whom they select is not known. */
  unreadIn(namespace: string) {
    return {
      demands: this.demands.byIndex("unread", namespace),
      capabilities: this.capabilities.byIndex("unread", namespace),
      tiers: this.tiers.byIndex("unread", namespace),
    };
  }

  /** The pod of a uid. */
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
    // Of those that are not known one is enough: the pod's work may be anything.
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

  /** Made once for each bundle: after a change of leader it is asked for every pod. */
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

/** Resources whose pods are remembered: there may be thousands, of thousands of pods each. */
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
