/**
 * Grants the terms of queues in memory. `TermAuthority` decides,
 * `sidecar/work/replication/queue-pod.ts` explains the protocol, and `term-store.ts` has the
 * compare-and-set. This loop has its own work queue, so a term never waits for a contract or for
 * the pacing of statuses. It also runs while the Demand's reconcile is paused, and for an existing
 * queue while its namespace is full.
 *
 * **Invariants.**
 * - Pods are sent only terms that the API server has returned.
 * - A member of a term counts as terminated only if the API server says so. If it is missing from
 *   the cache and its removal was not seen, the API server is asked, because the cache may be
 *   behind.
 * - A member that is no longer selected stands by, so a new selector loses no queue.
 * - A new leader gives the sidecars time to reconnect before it declares a queue lost.
 * - Thousands of Demands may select thousands of pods. So an authority knows the pods only during a
 *   reconcile, and the `TermNotice` and the pods' statuses are charged to the namespace's quota.
 */
import type { QueueReport } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { JobLoss, StoredTerm } from "../../../resources/index.ts";
import {
  type DemandPod,
  hasEnded,
  isLoss,
  type TermDecision,
} from "../../../sidecar/terms/queue-term.ts";
import {
  type PodStatus,
  TermAuthority,
  type TermNotice,
} from "../../../sidecar/terms/term-authority.ts";
import type {
  ApiClient,
  EventRecorder,
  ReconcileContext,
  ReconcileResult,
} from "../../kubernetes/index.ts";
import { deepEqual, failoverEvents, lossOfTerm, type ObservedTerm } from "../../reconcile/index.ts";
import type { CachedDemand } from "../cache/cached-resource.ts";
import { isInMemory } from "../cache/demand-store.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";
import { doesSelect, replicaUidsOf } from "../cache/selection.ts";
import type { Sidecars } from "../ports.ts";
import { demandPodOf, isPendingPod, mayStandBy, workersOf } from "./queue-pods.ts";
import { reloadMs } from "../quota/namespace-quota.ts";
import { recordEvents, requeue } from "../loops/resource-loop.ts";
import { isNewer } from "../loops/status-writer.ts";
import {
  termFromStored,
  TermStore,
  termToStored,
  type TermVersion,
  versionOf,
} from "./term-store.ts";

export interface TermLoopComponents {
  readonly cluster: ClusterCache;
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly sidecars: Pick<Sidecars, "stateOf" | "setTerm">;
  readonly recorder: Pick<EventRecorder, "record">;
  readonly leaderSinceMs: () => number;
  /** Called when the result of `observedOf` has changed. */
  readonly onChange: (demand: CachedDemand, isNewTerm: boolean) => void;
  /** Called when the result of `needsInterimPods` has changed. */
  readonly onInterimChange: (demand: CachedDemand) => void;
}

/** After a long absence of the operator, a sidecar waits up to 35 s before it tries again. */
const reconnectMs = 40_000;
/** How soon to look again if the cache lacks the pod of a member. */
const cacheRetryMs = 1_000;

/** The memory for a pod's status in the control stream, and for an entry in a notice. */
const statusBytes = 512;
const listedPodBytes = 320;

interface Queue {
  readonly namespace: string;
  chargedBytes: number;
  readonly authority: TermAuthority;
  stored: TermVersion;
  /** The last term that this leader tried to store. The response may have been lost. */
  attempt?: { readonly term: StoredTerm; readonly decision: TermDecision };
  /** The uids of members whose pods are known not to exist. */
  gone: readonly string[];
  /** The selected pods and the standbys. It is empty between two reconciles. */
  pods: readonly DemandPod[];
  /** The last report of a primary. */
  report?: QueueReport | undefined;
  loss?: JobLoss;
  notice?: TermNotice;
  observed?: ObservedTerm;
  needsInterimPods?: boolean;
}

export class TermLoop {
  readonly #components: TermLoopComponents;
  readonly #store: TermStore;
  /** By the uid of the Demand. */
  readonly #queues = new Map<string, Queue>();
  /** Each request is considered only once. */
  readonly #heard = new WeakSet<PodStatus>();

  constructor(components: TermLoopComponents) {
    this.#components = components;
    this.#store = new TermStore(components.client);
  }

  /** @returns undefined unless the Demand has its queue in memory. */
  observedOf(demand: CachedDemand): ObservedTerm | undefined {
    if (!isInMemory(demand)) return undefined;
    const { metadata, term } = demand;
    const unreviewed = { term, ended: [], eligiblePods: 1, loss: undefined };
    return this.#queues.get(metadata.uid)?.observed ?? unreviewed;
  }

  /** Until this time, a sidecar that is silent may only not have found the new leader yet. */
  get reconnectedAtMs(): number {
    return this.#components.leaderSinceMs() + reconnectMs;
  }

  /** The last notice that the members of the term were sent. */
  noticeOf({ metadata }: CachedDemand): TermNotice | undefined {
    return this.#queues.get(metadata.uid)?.notice;
  }

  /** @returns undefined until this leader has reviewed the queue. */
  needsInterimPods({ metadata }: CachedDemand): boolean | undefined {
    return this.#queues.get(metadata.uid)?.needsInterimPods;
  }

  /** The authority knows no pods outside a reconcile. */
  authorityOf(demand: CachedDemand): Pick<TermAuthority, "term" | "hasState" | "waits"> {
    return this.#queueOf(demand).authority;
  }

  /** Forgets a deleted Demand. */
  forget(uid: string): void {
    const queue = this.#queues.get(uid);
    if (queue === undefined) return;
    this.#queues.delete(uid);
    this.#components.cluster.quota.charge(queue.namespace, -queue.chargedBytes);
    this.#components.sidecars.setTerm(uid, undefined, []);
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(key: string, { signal }: ReconcileContext): Promise<ReconcileResult> {
    const demand = this.#components.cluster.demands.get(key);
    // An invalid spec selects nothing, which must not look like the end of all pods.
    if (demand === undefined || !isInMemory(demand)) return {};
    const queue = this.#queueOf(demand);
    try {
      return await this.#decide(demand, queue, signal);
    } finally {
      queue.pods = [];
      queue.authority.setPods([]);
      this.#charge(demand, queue);
    }
  }

  async #decide(demand: CachedDemand, queue: Queue, signal: AbortSignal): Promise<ReconcileResult> {
    const { cluster } = this.#components;
    if (isNewer(demand.metadata.resourceVersion, queue.stored.resourceVersion)) {
      this.#learn(demand, queue, versionOf(demand));
    }
    // The cache of a full namespace may lack the pods that have the queue. Only a term names them.
    const isFull = cluster.quota.isFull(demand.metadata.namespace);
    if (isFull && queue.stored.term === undefined) return requeue(reloadMs);
    const isBehind = await this.#isCacheBehind(demand, queue, signal);
    if (isBehind) return requeue(isFull ? reloadMs : cacheRetryMs);
    this.#observePods(demand, queue);
    const decision = queue.authority.decide(cluster.nowMs(), cluster.nowMs());
    // A status must not call the primary missing when it has only finished.
    if (decision?.cause !== "finished") this.#publish(demand, queue);
    if (decision === undefined) {
      const waitMs = queue.authority.nextDeadlineMs() - cluster.nowMs();
      const forgetsAfterMs = queue.authority.nextDeadlineEpochMs - cluster.nowMs();
      return requeue(...[waitMs, forgetsAfterMs].filter((it) => it > 0));
    }
    const term = termToStored(decision.term, (uid) => this.#nameOf(uid, demand, queue));
    queue.attempt = { term, decision };
    const stored = await this.#store.compareAndSet(demand, { known: queue.stored, term }, signal);
    if (stored === undefined) return {};
    this.#learn(demand, queue, stored);
    // Another leader's term may have members that this one has not checked yet.
    if (deepEqual(stored.term, term)) this.#publish(demand, queue);
    return requeue(0);
  }

  #queueOf(demand: CachedDemand): Queue {
    const known = this.#queues.get(demand.metadata.uid);
    if (known !== undefined) return known;
    const authority = new TermAuthority(this.reconnectedAtMs);
    authority.stored(demand.term && termFromStored(demand.term));
    const { namespace, uid } = demand.metadata;
    const stored = versionOf(demand);
    const queue = { namespace, chargedBytes: 0, authority, stored, gone: [], pods: [] };
    this.#queues.set(uid, queue);
    return queue;
  }

  #charge(demand: CachedDemand, queue: Queue): void {
    const { cluster, sidecars } = this.#components;
    const { uid } = demand.metadata;
    if (this.#queues.get(uid) !== queue) return;
    const reporting = cluster
      .podsSelectedBy(demand)
      .filter(({ metadata }) => sidecars.stateOf(metadata.uid ?? "")?.queues?.has(uid) === true);
    const bytes =
      reporting.length * statusBytes + (queue.notice?.pods.length ?? 0) * listedPodBytes;
    cluster.quota.charge(queue.namespace, bytes - queue.chargedBytes);
    queue.chargedBytes = bytes;
  }

  /** Takes what the API server has returned. A term of this leader gets its events now. */
  #learn({ metadata }: CachedDemand, queue: Queue, stored: TermVersion): void {
    const before = queue.stored.term;
    const after = stored.term;
    queue.stored = stored;
    queue.authority.stored(after && termFromStored(after));
    const { attempt, report } = queue;
    if (attempt === undefined || !deepEqual(attempt.term, after)) return;
    delete queue.attempt;
    if (before === undefined) return;
    const { cluster, recorder } = this.#components;
    const events = failoverEvents(before, attempt.term);
    if (isLoss(attempt.decision)) {
      const dead = report?.counts?.dead ?? 0;
      const reported = report && { jobs: report.unsavedJobs, deadJobs: dead };
      const lost = { demand: metadata.name, term: before, decision: attempt.decision, reported };
      const { loss, event } = lossOfTerm(lost, cluster.nowMs());
      queue.loss = loss;
      events.push(event);
    }
    recordEvents(recorder, { kind: "Demand", metadata }, events);
    if (before.queueId !== attempt.term.queueId) queue.report = undefined;
  }

  /** Whether the pod of a member exists, although the cache does not have it. */
  async #isCacheBehind(demand: CachedDemand, queue: Queue, signal: AbortSignal): Promise<boolean> {
    const { cluster } = this.#components;
    const gone: string[] = [];
    for (const member of membersOf(queue)) {
      const { uid, pod } = member;
      if (cluster.podOf(uid) !== undefined) continue;
      const isKnown =
        pod === "" || queue.gone.includes(uid) || cluster.removedPod(uid) !== undefined;
      const { namespace } = demand.metadata;
      if (!isKnown && (await this.#store.readPod(namespace, member, signal))) return true;
      gone.push(uid);
    }
    queue.gone = gone;
    return false;
  }

  #observePods(demand: CachedDemand, queue: Queue): void {
    const { cluster, sidecars } = this.#components;
    const members = membersOf(queue).map(({ uid }) => uid);
    const selected = cluster.podsSelectedBy(demand).filter((it) => doesSelect(demand, it));
    const found = selected.flatMap((cached) => {
      const { uid = "" } = cached.metadata;
      const state = sidecars.stateOf(uid);
      const pod = demandPodOf({ cached, state }, members.includes(uid));
      return pod === undefined ? [] : [{ pod, state }];
    });
    const pods = found.map(({ pod }) => pod);
    const workers = workersOf(demand, queue.stored.term, this.#components);
    const standbyUids = replicaUidsOf(queue.stored.term);
    for (const pod of workers.filter(({ nodeId }) => standbyUids.includes(nodeId))) {
      found.push({ pod, state: sidecars.stateOf(pod.nodeId) });
    }
    queue.pods = found.map(({ pod }) => pod);
    queue.authority.setPods(pods, {
      isPodPending: selected.some(isPendingPod) || this.#awaitsWorker(demand, queue),
      startsInterimPods: true,
      workers: { demand: demand.metadata.name, pods: workers },
    });
    for (const { pod, state } of found) {
      const status = state?.queues?.get(demand.metadata.uid);
      if (status === undefined) continue;
      const isRepeat = status.request !== undefined && this.#heard.has(status);
      if (status.request !== undefined) this.#heard.add(status);
      queue.authority.heard(pod, isRepeat ? { report: status.report } : status);
    }
    const { term } = queue.stored;
    if (term === undefined) return;
    queue.report = this.#lastReportOf(demand, term) ?? queue.report;
    // A primary that has left may have terminated before this reconcile.
    const { uid: nodeId } = term.primary;
    const state = sidecars.stateOf(nodeId) ?? cluster.removedPod(nodeId)?.state;
    const report = state?.queues?.get(demand.metadata.uid)?.report;
    const from = { nodeId, incarnation: Number(state?.incarnation) };
    if (report?.hasLeft === true) queue.authority.heard(from, { report });
  }

  /** Whether all pods are stopping, and a worker is starting that could take the queue over. */
  #awaitsWorker(demand: CachedDemand, { pods }: Queue): boolean {
    const { cluster } = this.#components;
    if (pods.length === 0 || pods.some(({ state }) => state === "running")) return false;
    return cluster.pods
      .byIndex("namespace", demand.metadata.namespace)
      .some((it) => isPendingPod(it) && mayStandBy(demand, it, cluster));
  }

  /** The primary's last report as such. Its pod may be gone, or its sidecar may have restarted. */
  #lastReportOf({ metadata }: CachedDemand, { primary }: StoredTerm): QueueReport | undefined {
    const { cluster, sidecars } = this.#components;
    const state = sidecars.stateOf(primary.uid) ?? cluster.removedPod(primary.uid)?.state;
    const starts = [{ ...state, demands: state?.report?.demands }, state?.previous];
    const start = starts.find((it) => it?.incarnation === BigInt(primary.incarnation));
    return start?.demands?.find((it) => it.resource?.uid === metadata.uid && it.primaryTerm > 0n);
  }

  #nameOf(podUid: string, { metadata }: CachedDemand, queue: Queue): string {
    const { cluster } = this.#components;
    const pod = cluster.podOf(podUid);
    const isOwn = pod?.metadata.namespace === metadata.namespace;
    // A sidecar can name any uid, and must not learn the names of other namespaces' pods.
    return isOwn
      ? pod.metadata.name
      : (membersOf(queue).find(({ uid }) => uid === podUid)?.pod ?? "");
  }

  #publish(demand: CachedDemand, queue: Queue): void {
    const { sidecars, onChange, onInterimChange } = this.#components;
    const { uid } = demand.metadata;
    // The Demand may have been deleted during a request.
    if (this.#queues.get(uid) !== queue) return;
    const notice = queue.authority.notice();
    if (notice !== undefined && !deepEqual(notice, queue.notice)) {
      queue.notice = notice;
      sidecars.setTerm(
        uid,
        notice,
        queue.pods.map(({ nodeId }) => nodeId),
      );
    }
    const { needsInterimPods } = queue.authority;
    if (needsInterimPods !== queue.needsInterimPods) {
      queue.needsInterimPods = needsInterimPods;
      onInterimChange(demand);
    }
    const ended = (["primary", "backup"] as const).filter((role) => {
      const member = notice?.term[role];
      return (
        member &&
        hasEnded(
          member,
          notice?.pods.find((it) => it.nodeId === member.nodeId),
        )
      );
    });
    const eligiblePods = queue.pods.filter(({ isEligible }) => isEligible).length;
    const { stored, loss } = queue;
    const observed = { term: stored.term, ended, eligiblePods, loss };
    if (deepEqual(observed, queue.observed)) return;
    const isNewTerm = !deepEqual(observed.term, queue.observed?.term);
    queue.observed = observed;
    onChange(demand, isNewTerm);
  }
}

function membersOf({ stored: { term } }: Queue): StoredTerm["primary"][] {
  return [term?.primary, term?.backup].filter((it) => it !== undefined);
}
