/** The term's authority, with the API server's list of pods. It decides with the real functions. */
import {
  type DemandPod,
  grantTerm,
  needsReview,
  type PodReport,
  reviewTerm,
  type Term,
  type TermDecision,
  type TermRequest,
} from "../../../runtime/pure/queue-term.ts";
import type { SimPod } from "./sim-pod.ts";
import type { SimWorker } from "./sim-worker.ts";
import type { Dependencies } from "./dependencies.ts";

export const operatorId = "operator";

/** How often what was lost on the way to or from the operator is sent again. */
const retryMs = 500;

interface Listed {
  readonly pod: SimPod;
  entry: DemandPod;
  report: PodReport | undefined;
  isReportDue: boolean;
}

export class SimOperator {
  term: Term | undefined;
  awayUntilMs = 0;
  readonly #dependencies: Dependencies;
  readonly #workers: readonly SimWorker[];
  readonly #onTerm: (term: Term, cause: TermDecision["cause"] | "request") => void;
  readonly #pods = new Map<string, Listed>();
  /** Those that have the latest news. */
  readonly #told = new Set<SimPod | SimWorker>();
  /** The arrival of the last message on each way, so that none overtakes another. */
  readonly #arrivalsMs = new Map<string, number>();
  #reviewSinceMs: number | undefined;

  constructor(
    dependencies: Dependencies,
    workers: readonly SimWorker[],
    onTerm: (term: Term, cause: TermDecision["cause"] | "request") => void,
  ) {
    this.#dependencies = dependencies;
    this.#workers = workers;
    this.#onTerm = onTerm;
    const repeat = (): void => {
      for (const { pod, isReportDue } of this.#pods.values()) if (isReportDue) this.report(pod);
      this.#review();
      this.#tell();
      dependencies.world.after(retryMs, repeat);
    };
    dependencies.world.after(0, repeat);
  }

  get isAway(): boolean {
    return this.#dependencies.world.nowMs < this.awayUntilMs;
  }

  /** The API server learns the state of a pod. */
  list(pod: SimPod, state: DemandPod["state"]): void {
    const known = this.#pods.get(pod.id);
    if (known?.pod === pod) {
      known.entry = { ...known.entry, state };
    } else if (state === "running") {
      const { nowMs: startedAtMs } = this.#dependencies.world;
      const host = `host-${String(this.#dependencies.random.integer(1, 3))}`;
      const entry = { ...pod.self, state, canKeep: true, startedAtMs, host };
      this.#pods.set(pod.id, { pod, entry, report: undefined, isReportDue: true });
    }
    this.#told.clear();
    this.#tell();
  }

  /** The Demand's status is deleted while the operator restarts. */
  loseStatus(): void {
    this.term = undefined;
    for (const it of this.#pods.values())
      Object.assign(it, { report: undefined, isReportDue: true });
  }

  request(pod: SimPod, request: TermRequest): void {
    this.#carry(pod.id, operatorId, () => {
      const term = this.term && grantTerm(this.term, request, pod.self);
      if (term !== undefined) this.#store(term, "request");
    });
  }

  report(pod: SimPod): void {
    const listed = this.#pods.get(pod.id);
    if (listed?.pod !== pod || !pod.isAlive) return;
    const report = pod.engine.report();
    const receive = (): void => {
      listed.report = report;
      listed.isReportDue ||= this.isAway;
    };
    listed.isReportDue = pod.isFrozen || !this.#carry(pod.id, operatorId, receive, true);
  }

  #review(): void {
    const { nowMs } = this.#dependencies.world;
    const { term: current } = this;
    const pods = [...this.#pods.values()].map(({ entry, report }) => ({ ...entry, report }));
    if (this.isAway || !needsReview({ current, pods })) {
      this.#reviewSinceMs = undefined;
      return;
    }
    this.#reviewSinceMs ??= nowMs;
    const waitedMs = nowMs - this.#reviewSinceMs;
    const decision = reviewTerm({ current, pods, waitedMs, newQueueId: Math.round(nowMs) });
    if (decision !== undefined) this.#store(decision.term, decision.cause);
  }

  #store(term: Term, cause: TermDecision["cause"] | "request"): void {
    this.term = term;
    this.#reviewSinceMs = undefined;
    this.#onTerm(term, cause);
    this.#told.clear();
    this.#tell();
  }

  #tell(): void {
    const { term } = this;
    if (term === undefined) return;
    const listed = [...this.#pods.values()];
    const pods = listed.map(({ entry }) => entry);
    for (const { pod } of listed) {
      if (this.#told.has(pod) || !pod.isAlive) continue;
      const tell = (): void => pod.run(() => pod.handle({ type: "authority", term, pods }));
      if (this.#carry(operatorId, pod.id, tell, true)) this.#told.add(pod);
    }
    for (const worker of this.#workers) {
      if (this.#told.has(worker)) continue;
      if (this.#carry(operatorId, worker.id, () => worker.learn(term), true))
        this.#told.add(worker);
    }
  }

  /**
   * @param isCertain it arrives even if the operator goes away meanwhile.
   * @returns false if the message is lost.
   */
  #carry(from: string, to: string, arrive: () => void, isCertain = false): boolean {
    const { network, world } = this.#dependencies;
    if (this.isAway || network.isCut(from, to)) return false;
    const way = `${from} ${to}`;
    const atMs = Math.max(this.#arrivalsMs.get(way) ?? 0, world.nowMs + 2 * network.delayMs());
    this.#arrivalsMs.set(way, atMs);
    world.at(atMs, () => {
      if (isCertain || !this.isAway) arrive();
    });
    return true;
  }
}
