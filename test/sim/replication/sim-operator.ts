/** Runs the real `TermAuthority` with a simulated list of pods, and connections to those pods. */
import { AdmittedEvictions, isOver, waitOfEviction } from "../../../sidecar/terms/evictions.ts";
import {
  type DemandPod,
  isLaterTerm,
  type PodReport,
  type Term,
  type TermDecision,
  type TermRequest,
} from "../../../sidecar/terms/queue-term.ts";
import { replicaPodsOf } from "../../../sidecar/terms/standbys.ts";
import { noticeFor, TermAuthority } from "../../../sidecar/terms/term-authority.ts";
import type { SimPod } from "./sim-pod.ts";
import type { SimWorker } from "./sim-worker.ts";
import { demandName, type Dependencies } from "./dependencies.ts";

export const operatorId = "operator";

/** How often what was lost on the way to or from the operator is sent again. */
const retryMs = 500;
/** The longest wait of a sidecar between two attempts to reach the operator. */
export const maxBackoffMs = 30_000;
/** For this long a new leader waits for the reports of all pods. */
const patienceMs = 40_000;

interface Listed {
  readonly pod: SimPod;
  entry: DemandPod;
  /** Its last report that has arrived. */
  report: PodReport | undefined;
  isReportDue: boolean;
}

export function isSelected({ worker, isSelectedProducer }: SimPod): boolean {
  return worker === undefined && isSelectedProducer;
}

export class SimOperator {
  hasLostStatus = false;
  /** `spec.queue.standbys`. */
  hasStandbys = true;
  readonly #dependencies: Dependencies;
  readonly #workers: readonly SimWorker[];
  readonly #onTerm: (decision: TermDecision) => void;
  readonly #pods = new Map<string, Listed>();
  /** Those that have the latest news. */
  readonly #told = new Set<SimPod | SimWorker>();
  /** The arrival of the last message on each way, so that none overtakes another. */
  readonly #arrivalsMs = new Map<string, number>();
  /** When each pod is connected again after an outage, by its id. */
  readonly #backAtMs = new Map<string, number>();
  #authority = new TermAuthority();
  #stored: Term | undefined;
  #admitted = new AdmittedEvictions();
  #awayUntilMs = 0;
  #isPodPending = false;

  constructor(
    dependencies: Dependencies,
    workers: readonly SimWorker[],
    onTerm: (decision: TermDecision) => void,
  ) {
    this.#dependencies = dependencies;
    this.#workers = workers;
    this.#onTerm = onTerm;
    const repeat = (): void => {
      for (const id of this.isAway ? [] : this.#backAtMs.keys()) {
        const pod = this.#pods.get(id)?.pod;
        if (pod?.engine.waitsForTerm(dependencies.world.nowMs) !== false) this.#backAtMs.delete(id);
      }
      if (dependencies.standbys !== "none") this.#setPods();
      for (const { pod, isReportDue } of this.#pods.values()) if (isReportDue) this.report(pod);
      this.#decide();
      this.#tell();
      dependencies.world.after(retryMs, repeat);
    };
    dependencies.world.after(0, repeat);
  }

  get isAway(): boolean {
    return this.#dependencies.world.nowMs < this.#awayUntilMs;
  }

  /** The operator is away for a while. The pods' backoff grows meanwhile. */
  leave(forMs: number): void {
    this.#awayUntilMs = this.#dependencies.world.nowMs + forMs;
    const backAtMs = this.#awayUntilMs + Math.min(forMs, maxBackoffMs);
    for (const id of this.#pods.keys()) this.#backAtMs.set(id, backAtMs);
    // Its wait for the reports begins again with each start.
    if (this.hasLostStatus && this.#authority.term === undefined) this.loseStatus();
  }

  get needsInterimPods(): boolean {
    return this.#authority.needsInterimPods;
  }

  /** The webhook's review of an eviction. @returns whether it is admitted. */
  admits({ id }: SimPod): boolean {
    const { nowMs } = this.#dependencies.world;
    const { term, hasState } = this.#authority;
    const pods = [...this.#pods.values()].map(({ entry }) => entry);
    const queue = term && hasState && { term, pods, admitted: this.#admitted };
    const wait = queue ? waitOfEviction(id, queue, nowMs) : undefined;
    const isAdmitted = wait === undefined || isOver(wait, nowMs);
    if (isAdmitted) this.#admitted.add(id, nowMs);
    if (wait?.nodeId === id) this.#authority.waits(wait, nowMs);
    this.#decide();
    return isAdmitted;
  }

  /** Another leader takes over at once, and knows only the stored term. */
  replaceLeader(): void {
    this.#authority = new TermAuthority(this.#dependencies.world.nowMs + patienceMs);
    this.#authority.stored(this.#stored);
    this.#admitted = new AdmittedEvictions();
    this.edited();
    for (const it of this.#pods.values())
      Object.assign(it, { report: undefined, isReportDue: true });
  }

  /** The API server has a pod whose sidecar has not started, or no longer has one. */
  setPending(isPodPending: boolean): void {
    this.#isPodPending = isPodPending;
    this.#setPods();
    this.#told.clear();
    this.#tell();
  }

  /** Whether the pod's report of this term has arrived. */
  hasHeard(pod: SimPod, term: Term): boolean {
    const listed = this.#pods.get(pod.id);
    return listed?.pod === pod && !isLaterTerm(term, listed.report?.term);
  }

  /** Whether the pod's last report was lost, and has not been sent again. */
  awaitsReport(pod: SimPod): boolean {
    return this.#pods.get(pod.id)?.isReportDue === true;
  }

  /** The API server learns the state of a pod, and deletes one that has ended. */
  list(pod: SimPod, state: DemandPod["state"]): void {
    const known = this.#pods.get(pod.id);
    if (known?.pod === pod) {
      known.entry = { ...known.entry, state };
      if (state === "ended") this.#pods.delete(pod.id);
    } else if (state === "running") {
      const { nowMs: startedAtMs } = this.#dependencies.world;
      const host = `host-${String(this.#dependencies.random.integer(1, 3))}`;
      const { isOfKubernetesJob } = pod;
      const entry = { ...pod.self, state, isEligible: true, isOfKubernetesJob, startedAtMs, host };
      this.#pods.set(pod.id, { pod, entry, report: undefined, isReportDue: true });
    }
    this.#setPods();
    this.#told.clear();
    this.#tell();
  }

  /** The Demand's status is deleted while the operator restarts. */
  loseStatus(): void {
    this.hasLostStatus = true;
    this.#stored = undefined;
    this.#authority = new TermAuthority(this.#awayUntilMs + patienceMs);
    this.#setPods();
    if (this.#dependencies.standbys !== "none") this.#told.clear();
    for (const it of this.#pods.values())
      Object.assign(it, { report: undefined, isReportDue: true });
  }

  /** A pod sends its status. A report that is lost is sent again, and a request is not. */
  report(pod: SimPod, request?: TermRequest): void {
    const listed = this.#pods.get(pod.id);
    if (listed?.pod !== pod || !pod.isAlive) return;
    const report = pod.engine.report();
    const receive = (): void => {
      listed.isReportDue ||= this.isAway;
      if (this.isAway || this.#pods.get(pod.id) !== listed || !this.#hasDemand(pod)) return;
      // The notice says which pods have reported, and which are stopping or have left.
      const { isStopping, hasLeft, hasState } = listed.report ?? {};
      if (this.#dependencies.startsInterimPods && hasState !== report.hasState) this.#told.clear();
      if (isStopping !== report.isStopping || hasLeft !== report.hasLeft) this.#told.clear();
      // A retiring standby is listed as stopping, unless it is being filled.
      if (!isSelected(pod)) this.#told.clear();
      listed.report = report;
      this.#authority.heard(pod.self, { report, request });
      this.#decide();
      this.#tell();
    };
    listed.isReportDue = pod.isFrozen || !this.#carry(pod.id, operatorId, receive);
  }

  /** A Capability or the Demand was edited. */
  edited(): void {
    this.#setPods();
    this.#told.clear();
  }

  #hasDemand(pod: SimPod): boolean {
    return isSelected(pod) || replicaPodsOf(this.#authority.term).includes(pod.id);
  }

  #setPods(): void {
    const { network } = this.#dependencies;
    const listed = [...this.#pods.values()];
    const pods = listed.flatMap(({ pod, entry }) => (isSelected(pod) ? [entry] : []));
    const workers = listed
      .filter(({ pod }) => !isSelected(pod))
      .map(({ pod, entry }) => ({
        ...entry,
        isInterim: pod.isInterim,
        isEligible: this.hasStandbys && pod.worker !== undefined && pod.isSelectedWorker,
        mustLeave: !this.hasStandbys && pod.worker !== undefined && pod.isSelectedWorker,
        isConnected: pod.isAlive && !pod.isFrozen && !network.isCut(pod.id, operatorId),
      }));
    this.#authority.setPods(pods, {
      isPodPending: this.#isPodPending,
      startsInterimPods: this.#dependencies.startsInterimPods,
      workers: { demand: demandName, pods: workers },
    });
  }

  #decide(): void {
    const { nowMs } = this.#dependencies.world;
    const decision = this.isAway ? undefined : this.#authority.decide(nowMs, nowMs);
    if (decision === undefined) return;
    this.#stored = decision.term;
    this.#authority.stored(decision.term);
    this.#onTerm(decision);
    this.#told.clear();
  }

  #tell(): void {
    if (this.#told.size === this.#pods.size + this.#workers.length) return;
    const notice = this.#authority.notice();
    for (const { pod } of this.#pods.values()) {
      if (this.#told.has(pod) || !pod.isAlive) continue;
      if (!this.#hasDemand(pod)) {
        const remove = (): void => pod.run(() => pod.configure(false));
        if (this.#carry(operatorId, pod.id, remove)) this.#told.add(pod);
        continue;
      }
      if (notice === undefined) continue;
      const input = { type: "authority", ...noticeFor(pod.id, notice) } as const;
      const tell = (): void =>
        pod.run(() => {
          pod.configure(true);
          pod.handle(input);
        });
      if (this.#carry(operatorId, pod.id, tell)) this.#told.add(pod);
    }
    for (const worker of this.#workers) {
      if (this.#told.has(worker) || notice === undefined) continue;
      if (this.#carry(operatorId, worker.id, () => worker.learn(notice.term)))
        this.#told.add(worker);
    }
  }

  /** @returns false if the message is lost. */
  #carry(from: string, to: string, arrive: () => void): boolean {
    const { network, world } = this.#dependencies;
    const backAtMs = this.#backAtMs.get(from === operatorId ? to : from) ?? 0;
    if (this.isAway || world.nowMs < backAtMs || network.isCut(from, to)) return false;
    const way = `${from} ${to}`;
    const atMs = Math.max(this.#arrivalsMs.get(way) ?? 0, world.nowMs + 2 * network.delayMs());
    this.#arrivalsMs.set(way, atMs);
    world.at(atMs, arrive);
    return true;
  }
}
