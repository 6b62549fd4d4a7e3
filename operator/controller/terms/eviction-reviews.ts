/** Decides whether the eviction of a pod must wait. sidecar/terms/evictions.ts has the rules. */
import {
  AdmittedEvictions,
  maxEvictionWaitMs,
  waitOfEviction,
} from "../../../sidecar/terms/evictions.ts";
import type { Term, WaitingEviction } from "../../../sidecar/terms/queue-term.ts";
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
import { termFromStored } from "./term-store.ts";

export interface EvictionReviewsComponents {
  readonly cluster: ClusterCache;
  readonly sidecars: Pick<Sidecars, "stateOf">;
  readonly recorder: Pick<EventRecorder, "record">;
  /** Undefined unless this process leads. */
  readonly terms: () => Pick<TermLoop, "authorityOf"> | undefined;
  /** Called when the term of a Demand must store a wait. */
  readonly onRefused: (demand: CachedDemand) => void;
}

export interface Eviction {
  readonly namespace: string;
  /** The name of the pod. */
  readonly name: string;
  readonly isDryRun: boolean;
}

export class EvictionReviews {
  readonly #components: EvictionReviewsComponents;
  readonly #admitted = new AdmittedEvictions();

  constructor(components: EvictionReviewsComponents) {
    this.#components = components;
  }

  /** @returns why the eviction must wait, or undefined if it is admitted. */
  review({ namespace, name, isDryRun }: Eviction): string | undefined {
    const { cluster } = this.#components;
    const uid = cluster.pods.get(`${namespace}/${name}`)?.metadata.uid;
    if (uid === undefined) return undefined;
    const waits = cluster.demands.byIndex("namespace", namespace).flatMap((demand) => {
      const wait = isInMemory(demand) ? this.#waitOf(uid, demand) : undefined;
      return wait === undefined ? [] : [{ demand, wait }];
    });
    if (!isDryRun) {
      if (waits.length === 0) this.#admitted.add(uid, cluster.nowMs());
      for (const { demand, wait } of waits) this.#store(name, demand, wait);
    }
    const [first] = waits;
    return first && describeWait(name, first.demand, first.wait);
  }

  #waitOf(podUid: string, demand: CachedDemand): WaitingEviction | undefined {
    const { cluster, sidecars } = this.#components;
    const term = this.#termWithState(demand);
    if (term === undefined) return undefined;
    const pods = [term.primary, term.backup].flatMap((member) => {
      const cached = cluster.podOf(member?.nodeId ?? "");
      const state = sidecars.stateOf(member?.nodeId ?? "");
      return (cached && demandPodOf({ cached, state }, true)) ?? [];
    });
    return waitOfEviction(podUid, { term, pods, admitted: this.#admitted }, cluster.nowMs());
  }

  /** Only the leader can store a wait, and so limit it. Others go by one that is stored. */
  #termWithState(demand: CachedDemand): Term | undefined {
    const authority = this.#components.terms()?.authorityOf(demand);
    if (authority !== undefined) return authority.hasState ? authority.term : undefined;
    return demand.term?.eviction && termFromStored(demand.term);
  }

  #store(pod: string, demand: CachedDemand, wait: WaitingEviction): void {
    const { terms, recorder, onRefused } = this.#components;
    const authority = terms()?.authorityOf(demand);
    if (authority === undefined) return;
    if (authority.term?.eviction?.nodeId !== wait.nodeId) {
      const note = describeWait(pod, demand, wait);
      recordEvents(recorder, demand, [{ type: "Normal", reason: "EvictionWaits", note }]);
    }
    authority.refused(wait);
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
