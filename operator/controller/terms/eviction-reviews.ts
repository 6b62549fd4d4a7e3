/** Decides whether the eviction of a pod must wait. sidecar/terms/evictions.ts has the rules. */
import {
  AdmittedEvictions,
  cancelledAfterMs,
  isOver,
  maxEvictionWaitMs,
  waitOfEviction,
} from "../../../sidecar/terms/evictions.ts";
import type { WaitingEviction } from "../../../sidecar/terms/queue-term.ts";
import type { EventRecorder } from "../../kubernetes/index.ts";
import { ownObjects } from "../../manifests/index.ts";
import { formatTime } from "../../reconcile/index.ts";
import type { CachedDemand } from "../cache/cached-resource.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";
import { isInMemory } from "../cache/demand-store.ts";
import { recordEvents } from "../loops/resource-loop.ts";
import type { Sidecars } from "../ports.ts";
import { demandPodOf } from "./queue-pods.ts";
import type { TermLoop } from "./term-loop.ts";

export interface EvictionReviewsComponents {
  readonly cluster: ClusterCache;
  readonly sidecars: Pick<Sidecars, "stateOf">;
  readonly recorder: Pick<EventRecorder, "record">;
  /** Undefined unless this process leads. */
  readonly terms: () => Terms | undefined;
  /** Called when the term of a Demand must store a wait. */
  readonly onRefused: (demand: CachedDemand) => void;
}

export interface Eviction {
  readonly namespace: string;
  /** The name of the pod. */
  readonly name: string;
  readonly isDryRun: boolean;
}

type Terms = Pick<TermLoop, "authorityOf">;

/** The Lease of a leader that has crashed ends after 15 s. */
const leaderlessWaitMs = 60_000;

export class EvictionReviews {
  readonly #components: EvictionReviewsComponents;
  readonly #admitted = new AdmittedEvictions();
  /** The first and the last of a series of members' evictions that no leader has reviewed. */
  #leaderless = { firstMs: -Infinity, lastMs: -Infinity };

  constructor(components: EvictionReviewsComponents) {
    this.#components = components;
  }

  /** @returns why the eviction must wait, or undefined if it is admitted. */
  review(eviction: Eviction): string | undefined {
    const { namespace, name, isDryRun } = eviction;
    const { cluster } = this.#components;
    const { uid, deletionTimestamp } = cluster.pods.get(`${namespace}/${name}`)?.metadata ?? {};
    if (uid === undefined || deletionTimestamp !== undefined) return undefined;
    const demands = cluster.demands.byIndex("namespace", namespace).filter(isInMemory);
    const terms = this.#components.terms();
    if (terms === undefined) return this.#reviewWithoutLeader(eviction, uid, demands);
    const waits = demands.flatMap((demand) => {
      const wait = this.#waitOf(uid, demand, terms);
      return wait === undefined ? [] : [{ demand, wait }];
    });
    // The ten minutes are the pod's, and not each queue's.
    const [first] = waits.toSorted((a, b) => a.wait.sinceEpochMs - b.wait.sinceEpochMs);
    const isAdmitted = first === undefined || isOver(first.wait, cluster.nowMs());
    if (!isDryRun) {
      if (isAdmitted) this.#admitted.add(uid, cluster.nowMs());
      for (const { demand, wait } of waits) {
        if (wait.nodeId === uid) this.#store(name, demand, wait, terms);
      }
    }
    return isAdmitted ? undefined : describeWait(name, first.demand, first.wait);
  }

  /** Only a leader knows which pods stay, and no queue can move without one. */
  #reviewWithoutLeader(
    { name, isDryRun }: Eviction,
    podUid: string,
    demands: readonly CachedDemand[],
  ): string | undefined {
    const held = demands.find(
      ({ term }) => !term?.closed && [term?.primary.uid, term?.backup?.uid].includes(podUid),
    );
    if (held === undefined) return undefined;
    const nowMs = this.#components.cluster.nowMs();
    const { firstMs: seriesMs, lastMs } = this.#leaderless;
    const firstMs = nowMs - lastMs < cancelledAfterMs ? seriesMs : nowMs;
    if (!isDryRun) this.#leaderless = { firstMs, lastMs: nowMs };
    if (nowMs - firstMs >= leaderlessWaitMs) return undefined;
    return (
      `The pod ${name} has a replica of the queue of the Demand ${held.metadata.name}. Its ` +
      "eviction waits until an operator of Spillway leads, and for at most a minute."
    );
  }

  #waitOf(podUid: string, demand: CachedDemand, terms: Terms): WaitingEviction | undefined {
    const { cluster, sidecars } = this.#components;
    const { term, hasState } = terms.authorityOf(demand);
    if (term === undefined || !hasState) return undefined;
    const pods = [term.primary, term.backup].flatMap((member) => {
      const cached = cluster.podOf(member?.nodeId ?? "");
      const state = sidecars.stateOf(member?.nodeId ?? "");
      return (cached && demandPodOf({ cached, state }, true)) ?? [];
    });
    return waitOfEviction(podUid, { term, pods, admitted: this.#admitted }, cluster.nowMs());
  }

  #store(pod: string, demand: CachedDemand, wait: WaitingEviction, terms: Terms): void {
    const { cluster, recorder, onRefused } = this.#components;
    const authority = terms.authorityOf(demand);
    if (authority.term?.eviction?.nodeId !== wait.nodeId) {
      const note = describeWait(pod, demand, wait);
      recordEvents(recorder, demand, [{ type: "Normal", reason: "EvictionWaits", note }]);
    }
    authority.waits(wait, cluster.nowMs());
    onRefused(demand);
  }
}

function describeWait(pod: string, { metadata }: CachedDemand, wait: WaitingEviction): string {
  return (
    `The pod ${pod} has the last replica of the queue of the Demand ${metadata.name}. Its ` +
    "eviction waits until another pod has the queue, and at most until " +
    `${formatTime(wait.sinceEpochMs + maxEvictionWaitMs)}. Make room for a pod of the application, ` +
    `or of the Deployment ${metadata.namespace}/${ownObjects.interimDeployment}.`
  );
}
