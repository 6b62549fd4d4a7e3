/** Simulates the pods of the Demand, their rollouts and their faults. */
import {
  isLoss,
  isSameMember,
  type Member,
  type Term,
  type TermDecision,
} from "../../../sidecar/terms/queue-term.ts";
import { Violation } from "../work/observed.ts";
import type { Cut } from "./partitioned-network.ts";
import { isSelected, maxBackoffMs, operatorId, SimOperator } from "./sim-operator.ts";
import { SimPod } from "./sim-pod.ts";
import { SimWorker } from "./sim-worker.ts";
import type { Dependencies } from "./dependencies.ts";

/** `rollouts`: nothing else happens. `one`: also one fault at a time. `many`: faults overlap. */
export type Weather = "rollouts" | "one" | "many";

/** No primary notices a silent backup this soon. */
const beforeStallMs = 500;

/** A stopping worker finishes its short jobs in this time, and abandons the long ones. */
const workerProgramMs = 1_500;

const reportMs = 1_000;
/** The API server declares the pods of a lost node ended after this time. */
const lostNodeMs = 70_000;

export class SimDemand {
  readonly counts = {
    ...{ stops: 0, faults: 0, moves: 0, losses: 0, cleanEnds: 0, kubernetesJobPods: 0 },
    ...{ workerEnds: 0, standbyPrimaries: 0, recalls: 0 },
    ...{ interimPrimaries: 0, refusedEvictions: 0, restores: 0 },
  };
  protected readonly dependencies: Dependencies;
  protected readonly weather: Weather;
  protected readonly busyUntilMs: number;
  protected readonly operator: SimOperator;
  readonly #workers: SimWorker[];
  protected readonly pods = new Map<string, SimPod>();
  /** The pods that ended although they were still needed, because their grace period was over. */
  readonly #forced = new Set<string>();
  protected term: Term | undefined;
  /** Whether all pods were stopped, so that the queue may end without a fault. */
  protected mayEnd = false;
  /** The members of the last term that had a backup. */
  #lastPair: readonly Member[] = [];
  /** The last term that the operator has taken from reports, because its status was deleted. */
  #recovered: Term | undefined;
  /** The next fault strikes when the term changes. */
  #isAimed = false;
  #allHurtUntilMs = 0;

  constructor(dependencies: Dependencies, weather: Weather, busyUntilMs: number) {
    this.dependencies = dependencies;
    this.weather = weather;
    this.busyUntilMs = busyUntilMs;
    const { network, random, world } = dependencies;
    const hasStandbys = dependencies.standbys !== "none";
    const workerIds = hasStandbys ? [] : ["w1", "w2", "w3"];
    this.#workers = workerIds.map((id) => new SimWorker(id, dependencies));
    for (const worker of this.#workers) network.add(worker);
    this.operator = new SimOperator(dependencies, this.#workers, (it) => this.onTerm(it));
    // A single producer is redundant only as long as standbys are on.
    const fewest = dependencies.standbys === "on" ? 1 : 2;
    const producers = random.integer(fewest, hasStandbys ? 3 : 6);
    for (let count = producers; count > 0; count--) this.start();
    if (hasStandbys) {
      for (let count = random.integer(2, 4); count > 0; count--) this.start({ isWorker: true });
      world.after(random.integer(5_000, 30_000), () => this.#changeWorkers());
    }
    world.after(5_000, () => this.drive());
    if (weather !== "rollouts") this.#planFault(10_000);
  }

  /** The selected producers that are neither stopping nor dead. */
  staying(): SimPod[] {
    const running = [...this.pods.values()].filter((it) => it.isAlive && !it.isStopping);
    return running.filter((it) => !it.worker && it.isSelectedProducer);
  }

  /** The pod of the primary, if there is one. */
  primary(): SimPod[] {
    return [...this.pods.values()].filter(({ id }) => id === this.term?.primary.nodeId);
  }

  /** The state of a job at the primary. */
  stateOf(id: string): string | undefined {
    const queue = this.pods.get(this.term?.primary.nodeId ?? "")?.engine.queue;
    return queue?.job(queue.sequenceOf(id) ?? 0)?.state;
  }

  /** Like `staying`, for the pods of workers. Only a run with standbys has any. */
  protected stayingWorkers(): SimPod[] {
    return [...this.pods.values()].filter((it) => it.isAlive && !it.isStopping && it.worker);
  }

  /** Whether the story of the pods is over. */
  get isSettled(): boolean {
    return true;
  }

  /** Whether the queue that ends or begins with this decision is in a file. */
  protected isSaved(_decision: TermDecision): boolean {
    return false;
  }

  /** Called when a pod starts or stops, or a setting changes. */
  protected onWorkersChanged(): void {}

  /** Replaces one worker or all, edits the Capability, or turns standbys off or on. */
  #changeWorkers(): void {
    const { random, standbys, world, startsInterimPods, saved } = this.dependencies;
    if (world.nowMs >= this.busyUntilMs || startsInterimPods || saved) return;
    world.after(random.integer(3_000, 30_000), () => this.#changeWorkers());
    const workers = this.stayingWorkers();
    if (this.operator.isAway || workers.length === 0) return;
    const edits = standbys === "edited" ? ["deselect", "toggle"] : [];
    const change = random.pick(["one", "all", ...edits]);
    world.note(() => `the workers change: ${change}`);
    if (change === "toggle") this.operator.hasStandbys = !this.operator.hasStandbys;
    else {
      for (const pod of change === "all" ? workers : [random.pick(workers)]) {
        if (pod.isSelectedWorker) this.start({ isWorker: true });
        if (change === "deselect") pod.isSelectedWorker = false;
        else this.stop(pod, workerProgramMs);
      }
    }
    this.operator.edited();
    this.onWorkersChanged();
  }

  /** Begins the planned changes of the pods. */
  protected drive(): void {
    if (this.dependencies.changesSelector) this.#changeSelector();
    else this.#rollOut([], 1);
  }

  protected start({
    nodeId = `p${String(this.pods.size + 1)}`,
    incarnation = 1,
    isOfKubernetesJob = false,
    isWorker = false,
    isInterim = false,
  } = {}): SimPod {
    const operator = this.operator;
    const listener = {
      requestTerm: operator.report.bind(operator),
      reportChanged: operator.report.bind(operator),
      canEnd: (from: SimPod) => this.end(from, 500),
    };
    const worker = isWorker ? this.#startWorker() : undefined;
    const self = { nodeId, incarnation };
    const pod = new SimPod(self, this.dependencies, listener, {
      isOfKubernetesJob,
      isInterim,
      worker,
    });
    const role = isOfKubernetesJob
      ? " as a Kubernetes Job"
      : worker
        ? ` with the worker ${worker.id}`
        : isInterim
          ? " as an interim pod"
          : "";
    this.dependencies.world.note(() => `${nodeId} starts${role}`);
    pod.hurtUntilMs = this.#allHurtUntilMs;
    this.pods.set(nodeId, pod);
    this.dependencies.network.add(pod);
    operator.list(pod, "running");
    return pod;
  }

  #startWorker(): SimWorker {
    const worker = new SimWorker(`w${String(this.#workers.length + 1)}`, this.dependencies);
    this.#workers.push(worker);
    this.dependencies.network.add(worker);
    return worker;
  }

  protected end(pod: SimPod, knownAfterMs: number): void {
    if (!pod.isAlive) return;
    const { network, world } = this.dependencies;
    world.note(() => `${pod.id} ends`);
    pod.isAlive = false;
    const afterMs = knownAfterMs === lostNodeMs ? network.timeoutMs : () => network.delayMs();
    network.reset(pod, afterMs);
    if (pod.worker !== undefined) {
      this.counts.workerEnds += 1;
      pod.worker.end();
      network.reset(pod.worker, afterMs);
    }
    world.after(knownAfterMs, () => this.operator.list(pod, "ended"));
  }

  protected stop(pod: SimPod, programMs = 0, graceMs = 30_000): void {
    const { world } = this.dependencies;
    world.note(() => `${pod.id} is stopping`);
    this.counts.stops += 1;
    // The API server does not know that a Kubernetes Job is about to end.
    if (!pod.isOfKubernetesJob) this.operator.list(pod, "stopping");
    pod.stop(programMs);
    pod.worker?.drain();
    world.after(graceMs, () => {
      if (pod.isAlive) this.#forced.add(pod.id);
      this.end(pod, 500);
    });
  }

  /** New pods do not become ready without the operator, so a rollout waits for it. */
  #rollOut(left: SimPod[], size: number): void {
    const { random, world } = this.dependencies;
    if (world.nowMs >= this.busyUntilMs) return;
    const [old, step] = left.length > 0 ? [left, size] : [this.staying(), random.integer(1, 3)];
    if (!this.operator.isAway) {
      for (const pod of old.splice(0, step).filter((it) => it.isAlive)) {
        this.start();
        this.stop(pod);
      }
    }
    const pauseMs = old.length > 0 ? random.integer(500, 6_000) : random.integer(10_000, 50_000);
    world.after(pauseMs, () => this.#rollOut(old, step));
  }

  /**
   * A release changes the selector. The old pods lose the Demand at once, long before the first new
   * pod starts. Their programs could get no responses after that, so they have finished before.
   */
  #changeSelector(): void {
    const { promises, random, world } = this.dependencies;
    if (world.nowMs >= this.busyUntilMs) return;
    const old = this.staying();
    for (const pod of old) pod.isAdding = false;
    if (this.operator.isAway || old.some((it) => promises.isWaiting(it))) {
      world.after(500, () => this.#changeSelector());
      return;
    }
    world.note(() => "the selector changes");
    for (const pod of old) pod.isSelectedProducer = false;
    this.operator.edited();
    const replaceNext = (): void => {
      const pod = this.operator.isAway ? undefined : old.shift();
      if (pod?.isAlive === true) {
        this.start();
        this.stop(pod);
      }
      if (old.length > 0) world.after(random.integer(500, 6_000), replaceNext);
      else world.after(random.integer(10_000, 50_000), () => this.#changeSelector());
    };
    world.after(random.integer(500, 20_000), replaceNext);
  }

  protected onTerm(decision: TermDecision): void {
    const { term, cause } = decision;
    const { number, primary, backup } = term;
    if (cause === "standbys") {
      this.dependencies.world.note(() => `standbys: ${term.standbys?.join(", ") ?? "none"}`);
      return;
    }
    const members = `${primary.nodeId}, ${backup?.nodeId ?? "alone"}`;
    this.dependencies.world.note(() => `term ${String(number)} (${cause}): ${members}`);
    const before = this.term;
    this.term = term;
    if (before !== undefined && term.primarySince !== before.primarySince) {
      this.counts.moves += 1;
      if (cause === "oldReplica" && this.pods.get(primary.nodeId)?.isLingering)
        this.counts.recalls += 1;
      if (this.pods.get(primary.nodeId)?.worker !== undefined) this.counts.standbyPrimaries += 1;
    }
    const hasEnded = term.queueId !== before?.queueId || term.isClosed === true;
    if (before !== undefined && hasEnded && !this.isSaved(decision)) {
      this.#checkReport(before, decision);
      if (before.isClosed !== true) this.#checkEnd(before, decision);
      this.dependencies.promises.queueLost();
    }
    // The status is gone, and so are all pods that knew the last term. Nobody can tell.
    const isForgotten = cause === "recovered" && this.#isForgotten(before, term);
    if (isForgotten) this.dependencies.promises.queueLost();
    if (cause === "recovered") this.#recovered = term;
    if (term.isClosed === true) this.#lastPair = [];
    else if (backup !== undefined) this.#lastPair = [primary, backup];
    this.#allowWorseSide(before, term);
    if (this.#isAimed) this.#fault();
  }

  /** A member goes on without a partner that leaves, even if it reaches only the operator. */
  #allowWorseSide(last: Term | undefined, { primary, backup }: Term): void {
    const partner = isSameMember(last?.primary, primary) ? last?.backup : last?.primary;
    const pod = this.pods.get(partner?.nodeId ?? "");
    if (backup !== undefined || pod === undefined || !this.#isLeaving(pod)) return;
    this.#hurtAll(this.pods.get(primary.nodeId)?.hurtUntilMs ?? 0);
  }

  /** Whether it is stopping, or is a standby that is no longer wanted. */
  #isLeaving({ isStopping, worker, isSelectedWorker, isSelectedProducer }: SimPod): boolean {
    if (isStopping || !isSelectedProducer) return true;
    return worker !== undefined && !(isSelectedWorker && this.operator.hasStandbys);
  }

  #isForgotten(last: Term | undefined, recovered: Term): boolean {
    if (last === undefined || isSameMember(last.primary, recovered.primary)) return false;
    return recovered.number <= last.number && this.pods.get(last.primary.nodeId)?.isAlive !== true;
  }

  /** Every loss is reported once, and a clean end is not. */
  #checkReport(last: Term, decision: TermDecision): void {
    const job = this.dependencies.promises.openJob();
    // If the status is gone with all pods that knew a term, nobody knows that there was a queue.
    const isUnknown = decision.cause === "first" && last.isClosed !== true;
    if (job !== undefined && !isLoss(decision) && !isUnknown) {
      throw new Violation("silent-loss", `job ${String(job.number)} is lost without a warning`);
    }
    const isClean = this.weather === "rollouts" && !this.#forced.has(last.primary.nodeId);
    const isRepeat = last.isClosed === true && !this.operator.hasLostStatus;
    if (isLoss(decision) && (isClean || isRepeat)) {
      throw new Violation("false-loss", `the end of term ${String(last.number)} is called a loss`);
    }
  }

  #checkEnd(last: Term, decision: TermDecision): void {
    // A deleted status names no standbys, so a replica that only they have is lost, as documented.
    const hasLostTerm =
      last === this.#recovered ||
      (this.operator.hasLostStatus && decision.term.number <= last.number);
    const isForgotten = ({ nodeId }: Member): boolean => {
      const pod = this.pods.get(nodeId);
      return hasLostTerm && pod !== undefined && !isSelected(pod);
    };
    // One fault can lose the queue: it keeps the term from changing for a whole grace period.
    const isForced = [last.primary, last.backup].every(
      (it) => it === undefined || this.#forced.has(it.nodeId) || isForgotten(it),
    );
    const isExcused = this.weather === "many" || (this.weather === "one" && isForced);
    // A first primary may drain before it hears of its term, and still linger for other Demands.
    const knownQueueId = this.pods.get(last.primary.nodeId)?.lastQueueId;
    const hasBegun = isLoss(decision) || knownQueueId === last.queueId;
    if (!isExcused && !this.mayEnd && hasBegun) {
      throw new Violation("queue-lost", `the queue was lost in term ${String(last.number)}`);
    }
    if (isLoss(decision)) this.#checkLoss(last, decision.cause);
    this.counts[isLoss(decision) ? "losses" : "cleanEnds"] += 1;
  }

  /** A loss must be no greater than necessary, given the pods that the operator has heard. */
  #checkLoss(last: Term, cause: TermDecision["cause"]): void {
    for (const pod of this.pods.values()) {
      if (!pod.isAlive || pod.engine.isDrained || !this.operator.hasHeard(pod, last)) continue;
      // The pod's report that it was proposed takes a moment, or until a fault is over.
      const { term, atMs } = pod.proposed;
      const isOld = this.dependencies.world.nowMs > atMs + reportMs;
      if (term === last.number && isOld && !this.operator.awaitsReport(pod)) {
        throw new Violation("needless-loss", `${pod.id} was proposed, and had the whole queue`);
      }
      if (cause === "empty" && this.#lastPair.some((it) => isSameMember(it, pod.self))) {
        throw new Violation("old-replica", `the queue is empty, although ${pod.id} once had it`);
      }
    }
  }

  #planFault(afterMs: number): void {
    const { random, world } = this.dependencies;
    world.after(afterMs, () => {
      this.#isAimed = random.chance(0.5);
      if (!this.#isAimed) this.#fault();
    });
  }

  #fault(): void {
    const { network, random, world } = this.dependencies;
    this.#isAimed = false;
    if (world.nowMs >= this.busyUntilMs || this.term === undefined) return;
    const { primary, backup = primary } = this.term;
    const staying = this.staying();
    const all = [...staying, ...this.stayingWorkers()];
    const any = all.length === 0 ? primary : random.pick(all).self;
    const id = random.pick([primary, primary, backup, any]).nodeId;
    const pod = this.pods.get(id);
    if (pod === undefined) return;
    const forMs = random.integer(2_000, 40_000);
    const untilMs = world.nowMs + forMs;
    const [name, strike] = random.pick(this.#faults(pod, backup.nodeId, forMs));
    world.note(() => `fault at ${id} for ${String(forMs)} ms: ${name}`);
    this.counts.faults += 1;
    // A worker that is cut off alone, or with a forwarder, loses its leases while the queue works.
    const allowLapses = (): void => {
      const isForwarder = id !== this.term?.primary.nodeId && id !== this.term?.backup?.nodeId;
      const isWorkerCut =
        name.endsWith(" cut off") || (isForwarder && name.includes("cut off with"));
      if (isWorkerCut) this.dependencies.promises.mayCountLapses = true;
    };
    allowLapses();
    // A planned term can make the pod a forwarder before the queue has stalled.
    world.after(beforeStallMs, allowLapses);
    const cut = strike();
    if (cut) network.cut(cut, untilMs);
    // Two pods have no majority, so the worse side may go on, and all others wait.
    if (staying.length < 3) this.#hurtAll(untilMs);
    const other = name === "one way" ? this.pods.get(backup.nodeId) : undefined;
    for (const it of [pod, other ?? pod]) it.hurtUntilMs = Math.max(it.hurtUntilMs, untilMs);
    const overInMs = Math.max(untilMs, this.#allHurtUntilMs) - world.nowMs;
    const isOne = this.weather === "one";
    this.#planFault(
      isOne ? overInMs + random.integer(15_000, 25_000) : random.integer(1_000, 20_000),
    );
  }

  #hurtAll(untilMs: number): void {
    this.#allHurtUntilMs = Math.max(this.#allHurtUntilMs, untilMs);
    for (const it of this.pods.values()) it.hurtUntilMs = Math.max(it.hurtUntilMs, untilMs);
  }

  #faults(pod: SimPod, backup: string, forMs: number): [string, () => Cut | void][] {
    const { network, random, world } = this.dependencies;
    const { id } = pod;
    const worker = random.pick(this.#workers).id;
    const isWorker = pod.worker !== undefined;
    const incarnation = pod.self.incarnation + 1;
    const apart = (side: readonly string[], reachesOperator: boolean): Cut => {
      return (from, to) =>
        side.includes(from) !== side.includes(to) &&
        !(reachesOperator && (from === operatorId || to === operatorId));
    };
    const lose = (knownAfterMs: number, replace: () => void): void => {
      if (pod.isAlive && !pod.isStopping) world.after(1_000, replace);
      this.end(pod, knownAfterMs);
    };
    const freeze = (): void => {
      pod.freeze(forMs);
      if (forMs > 12_000) network.reset(pod, network.timeoutMs);
    };
    const leave = (): void => {
      this.operator.leave(forMs);
      if (!random.chance(0.3)) return;
      this.operator.loseStatus();
      const { promises, standbys, changesSelector = false } = this.dependencies;
      promises.mayLoseStandbys = standbys !== "none" || changesSelector;
      // The term is recovered only from the reports of all pods, also of those that back off.
      this.#hurtAll(world.nowMs + forMs + maxBackoffMs);
    };
    return [
      ["kill", () => lose(1_000, () => this.start({ isWorker }))],
      ["restart", () => lose(lostNodeMs, () => this.start({ nodeId: id, incarnation, isWorker }))],
      ["lost node", () => lose(lostNodeMs, () => this.start({ isWorker }))],
      ["freeze", freeze],
      ["operator away", leave],
      ["reset connections", () => network.reset(pod, () => network.delayMs())],
      ["cut off", () => apart([id], false)],
      ["reaches only the operator", () => apart([id], true)],
      [`cut off with ${worker}`, () => apart([id, worker], random.chance(0.5))],
      ["one way", () => (from, to) => from === id && to === backup],
      [`${worker} cut off`, () => apart([worker], false)],
    ];
  }
}
