/** Another pod that has a copy of the queue: found, filled, kept up, and replaced when it goes. */
import type { NodeId, Random } from "../../../runtime/pure/ports.ts";
import type { DemandQueue } from "./demand-queue.ts";
import type { AskPod, BackupLossCause, CopyAnswer, OtherPod } from "./lasting-events.ts";
import { QueueCopy } from "./queue-copy.ts";

/** Pods that are asked at once whether they would keep a copy. */
const asked = 3;
/** When nobody would, others are asked after this, ms: while the pod is ending, and before. */
const askAgainMs = { ending: 500, before: 5_000 };
/** Who has a copy that is over is told so again after this, ms. */
const forgetAgainMs = 1_000;
/**
 * A pod that holds up the queue gets no replica for so long, ms: by slow responses, by saying that
 * it took this pod for ended, or by losing `mostLosses` replicas in this time.
 */
const restMs = 60_000;
/**
 * If there is no other pod, it gets a second chance after this time, ms. One pause should not leave
 * the queue without a backup for long, and a pod that stays slow should not keep holding it up.
 */
const shortRestMs = 5_000;
/** A pod that holds up the queue again within this time gets no second chance, ms. */
const restRememberedMs = 2 * restMs;
const mostLosses = 3;
/** Copies that are over, and whose pods are still told so. */
const mostOver = 100;

/** What an answer says about copies. */
export interface CopyNews {
  /** A copy is lost. */
  readonly isLost: boolean;
  /** Another pod took this one for ended, and goes on with the queue. */
  readonly takenBy?: NodeId;
}

const noNews: CopyNews = { isLost: false };

/** A copy that is over, and whose pod may not know it. */
interface OverCopy {
  readonly nodeId: NodeId;
  readonly number: number;
  call: number | undefined;
}

/** A pod that has held up the queue. */
interface Rest {
  readonly sinceMs: number;
  /** Of its sidecar at that time. One that has restarted since gets another chance. */
  readonly incarnation: number | undefined;
  /** It has had its second chance. */
  readonly isRepeat: boolean;
}

/** Where there is a copy. */
export interface CopyState {
  readonly nodeId: NodeId;
  /** Items that it has. */
  readonly items: number;
  /** It has all that replies have reported, and all that the queue has taken over. */
  readonly isWhole: boolean;
}

/** See the head of the file. */
export class SecondPlace {
  readonly #queue: DemandQueue;
  readonly #random: Random;
  readonly #ask: AskPod;
  readonly #onLost: (nodeId: NodeId, cause: BackupLossCause) => void;
  #pods: readonly OtherPod[] = [];
  readonly #endingPods = new Set<NodeId>();
  /** The copy that counts, and the one that takes its place once it is whole. */
  #copy: QueueCopy | undefined;
  #next: QueueCopy | undefined;
  #over: OverCopy[] = [];
  #forgetAtMs = 0;
  /** Pods that were asked and have not answered, by call. */
  readonly #offers = new Map<number, NodeId>();
  /** Those that would keep a copy, and for how long they have run. */
  #willing: [number, NodeId][] = [];
  #offerAtMs = 0;
  #copies = 0;
  #turn = 0;
  /** The last turn in which the queue took over another one. */
  #adoptedTurn = 0;
  /** Pods that get no copy. */
  readonly #resting = new Map<NodeId, Rest>();
  /** Copies that were lost lately. */
  #losses: { readonly nodeId: NodeId; readonly atMs: number }[] = [];

  constructor(
    queue: DemandQueue,
    {
      random,
      ask,
      onLost,
    }: {
      readonly random: Random;
      readonly ask: AskPod;
      readonly onLost: (nodeId: NodeId, cause: BackupLossCause) => void;
    },
  ) {
    this.#queue = queue;
    this.#random = random;
    this.#ask = ask;
    this.#onLost = onLost;
  }

  /** The copy that counts. */
  get copy(): QueueCopy | undefined {
    return this.#copy;
  }

  /** Whether the copy that counts is at a pod that stays. */
  get hasGoodCopy(): boolean {
    return this.#copy !== undefined && !this.#endingPods.has(this.#copy.nodeId);
  }

  /** Whether a copy is being made. */
  get isBeginning(): boolean {
    return this.#next !== undefined;
  }

  /** Whether all other pods are ending too, or there are none. */
  get isAlone(): boolean {
    return this.#pods.every(({ nodeId }) => this.#endingPods.has(nodeId));
  }

  /** Pods that have a copy, are about to, or may have an old one. */
  get pods(): readonly NodeId[] {
    const copies = [this.#copy, this.#next, ...this.#over];
    return copies.flatMap((copy) => copy?.nodeId ?? []);
  }

  /** The last turn. */
  get turn(): number {
    return this.#turn;
  }

  /** The copy that counts, or else the one that is being made. */
  state(): CopyState | undefined {
    const copy = this.#copy ?? this.#next;
    if (copy === undefined) return undefined;
    const items = Math.max(0, this.#queue.size - copy.untoldItems);
    const isWhole = copy.isWhole && copy.keptTurn >= this.#adoptedTurn;
    return { nodeId: copy.nodeId, items, isWhole };
  }

  /** The replies of the turns up to this one need not wait for any replica. */
  get keptTurn(): number {
    const next = this.#next?.isAwaited === true ? this.#next.keptTurn : Infinity;
    return Math.min(this.#copy?.keptTurn ?? Infinity, next);
  }

  /** Other pods that have a queue of the Demand. */
  usePods(pods: readonly OtherPod[]): void {
    const nodeIds = new Set(pods.map(({ nodeId }) => nodeId));
    if (pods.length > this.#pods.length) this.#offerAtMs = 0;
    // A sidecar that was ending can restart in the same pod, without ever leaving the list.
    const startOf = (list: readonly OtherPod[], nodeId: NodeId) =>
      list.find((pod) => pod.nodeId === nodeId)?.incarnation;
    for (const nodeId of this.#endingPods) {
      const hasRestarted = (startOf(pods, nodeId) ?? 0) > (startOf(this.#pods, nodeId) ?? Infinity);
      if (hasRestarted || !nodeIds.has(nodeId)) this.#endingPods.delete(nodeId);
    }
    this.#pods = pods;
    this.#over = this.#over.filter(({ nodeId }) => nodeIds.has(nodeId));
  }

  /** This pod is ending: it cannot wait for its next turn to ask. */
  hurry(): void {
    this.#offerAtMs = 0;
  }

  /** Another pod is ending. */
  podEnding(nodeId: NodeId): void {
    this.#endingPods.add(nodeId);
  }

  /** This turn takes over items. They were acknowledged long ago, and no replica has them yet. */
  adopted(): void {
    this.#adoptedTurn = this.#turn + 1;
  }

  /** A turn is over, which changed these items. */
  turned(changes: Iterable<number>): void {
    this.#turn += 1;
    this.#copy?.changed(changes, this.#turn);
    this.#next?.changed(changes, this.#turn);
  }

  /** @returns when `find` has something to do; Infinity: when something else happens. */
  nextDeadlineMs(isWanted: boolean, isEnding: boolean): number {
    const isUntold = this.#over.some(({ call }) => call === undefined);
    return Math.min(
      isWanted && this.#mayAsk(isEnding) && this.#pods.length > 0 ? this.#offerAtMs : Infinity,
      isUntold ? this.#forgetAtMs : Infinity,
    );
  }

  /** A pod that is ending has no time to wait for one that is silent. */
  #mayAsk(isEnding: boolean): boolean {
    return !this.hasGoodCopy && !this.isBeginning && (isEnding || this.#offers.size === 0);
  }

  /**
   * Asks some of the pods, first those of other machines, and takes the one that started last: it
   * will not end soon.
   */
  find(nowMs: number, isEnding: boolean): void {
    if (!this.#mayAsk(isEnding) || nowMs < this.#offerAtMs) return;
    if (this.#willing.length > 0) {
      this.#begin();
      return;
    }
    const open = this.#offers;
    const pods = this.#candidates(nowMs, isEnding);
    for (let count = 0; count < asked && pods.length > 0; count++) {
      const far = pods.filter(({ isNear }) => isNear !== true);
      const from = far.length > 0 ? far : pods;
      const pod = from[Math.floor(this.#random.next() * from.length)];
      pods.splice(
        pods.findIndex((it) => it === pod),
        1,
      );
      const value = { $typeName: "spillway.queues.v1.Offer" } as const;
      if (pod !== undefined) open.set(this.#ask(pod.nodeId, { case: "offer", value }), pod.nodeId);
    }
    this.#offerAtMs = nowMs + (isEnding ? askAgainMs.ending : askAgainMs.before);
  }

  #candidates(nowMs: number, isEnding: boolean): OtherPod[] {
    for (const [nodeId, { sinceMs }] of this.#resting)
      if (nowMs >= sinceMs + restRememberedMs) this.#resting.delete(nodeId);
    const leftOut = new Set([...this.#endingPods, ...this.#offers.values()]);
    const pods = this.#pods.filter(({ nodeId }) => !leftOut.has(nodeId));
    const rested = pods.filter(
      ({ nodeId }) => nowMs >= (this.#resting.get(nodeId)?.sinceMs ?? -Infinity) + restMs,
    );
    if (rested.length > 0) return rested;
    // For a pod that is ending, any other one is better than none.
    if (isEnding) return pods;
    return pods.filter(({ nodeId, incarnation }) => {
      const rest = this.#resting.get(nodeId);
      if (rest === undefined || nowMs < rest.sinceMs + shortRestMs) return false;
      return !rest.isRepeat || rest.incarnation !== incarnation;
    });
  }

  #rest(nodeId: NodeId, nowMs: number): void {
    const incarnation = this.#pods.find((pod) => pod.nodeId === nodeId)?.incarnation;
    const before = this.#resting.get(nodeId);
    // One incident can be noticed several times within moments.
    const agoMs = nowMs - (before?.sinceMs ?? nowMs);
    const isRepeat =
      agoMs < restRememberedMs && (before?.isRepeat === true || agoMs >= shortRestMs);
    this.#resting.set(nodeId, { sinceMs: nowMs, incarnation, isRepeat });
  }

  /** Tells the copies what changed, and who has one that is over. */
  tell(nowMs: number): void {
    for (const copy of [this.#copy, this.#next]) copy?.tell(this.#queue, this.#ask, nowMs);
    if (nowMs < this.#forgetAtMs) return;
    for (const over of this.#over) {
      if (over.call !== undefined) continue;
      const value = { $typeName: "spillway.queues.v1.Forget", copy: over.number } as const;
      over.call = this.#ask(over.nodeId, { case: "forget", value });
    }
  }

  /** An answer to what was asked here. */
  answered(call: number, answer: CopyAnswer | undefined, nowMs: number): CopyNews {
    if (this.#offerAnswered(call, answer)) return noNews;
    const isTaken = answer?.case === "refused" && answer.value.code === "TAKEN_OVER";
    const over = this.#over.find((it) => it.call === call);
    if (over !== undefined) {
      over.call = undefined;
      this.#forgetAtMs = nowMs + forgetAgainMs;
      if (answer?.case === "kept") this.#over = this.#over.filter((it) => it !== over);
      return isTaken ? this.#taken(over, nowMs) : noNews;
    }
    const copy = [this.#copy, this.#next].find((it) => it?.isAsked(call));
    if (copy === undefined) return noNews;
    if (answer?.case !== "kept") {
      const refusal = isTaken ? "takenOver" : "refused";
      this.lose(copy, answer === undefined ? "noResponse" : refusal, nowMs);
      return { ...(isTaken && this.#taken(copy, nowMs)), isLost: true };
    }
    copy.kept(call, nowMs);
    if (copy.isSlow) {
      this.#rest(copy.nodeId, nowMs);
      this.lose(copy, "slow", nowMs);
      return { isLost: true };
    }
    this.#takeNext();
    return noNews;
  }

  /**
   * A pod goes on from this copy. It is asked for all items, so of its other copies only the last
   * one still matters. Else it could hold up the queue once for each of them.
   */
  #taken({ nodeId, number }: Omit<OverCopy, "call">, nowMs: number): CopyNews {
    this.#rest(nodeId, nowMs);
    const last = this.#over.findLast((it) => it.nodeId === nodeId && it.number > number);
    this.#over = this.#over.filter((it) => it.nodeId !== nodeId || it === last);
    return { isLost: false, takenBy: nodeId };
  }

  /** Another pod cannot be reached. @returns whether a copy is lost with it. */
  podLost(nodeId: NodeId, nowMs: number): boolean {
    this.#willing = this.#willing.filter(([, it]) => it !== nodeId);
    const lost = [this.#copy, this.#next].filter((copy) => copy?.nodeId === nodeId);
    for (const copy of lost) if (copy !== undefined) this.lose(copy, "noResponse", nowMs);
    return lost.length > 0;
  }

  /** The queue goes on alone until there is another copy. */
  lose(copy: QueueCopy, cause: BackupLossCause, nowMs: number): void {
    if (this.#copy === copy) this.#copy = undefined;
    if (this.#next === copy) this.#next = undefined;
    this.#leave(copy);
    const { nodeId } = copy;
    this.#onLost(nodeId, cause);
    this.#losses = this.#losses.filter(({ atMs }) => nowMs < atMs + restMs);
    this.#losses.push({ nodeId, atMs: nowMs });
    const isOften = this.#losses.filter((it) => it.nodeId === nodeId).length >= mostLosses;
    if (isOften) this.#rest(nodeId, nowMs);
    this.#offerAtMs = isOften ? nowMs + askAgainMs.ending : nowMs;
  }

  /** What changes from now on is told to nobody: the process is ending. */
  freeze(): void {
    this.#copy = undefined;
    this.#next = undefined;
    this.#over = [];
  }

  /** No copy is wanted any more. */
  leaveAll(): void {
    for (const copy of [this.#copy, this.#next]) if (copy !== undefined) this.#leave(copy);
    this.#copy = undefined;
    this.#next = undefined;
  }

  /** Its pod has to know: else it would go on with it when this one has ended. */
  #leave({ nodeId, number }: QueueCopy): void {
    if (!this.#pods.some((pod) => pod.nodeId === nodeId)) return;
    this.#over = [...this.#over, { nodeId, number, call: undefined }].slice(-mostOver);
  }

  #offerAnswered(call: number, answer: CopyAnswer | undefined): boolean {
    const nodeId = this.#offers.get(call);
    if (nodeId === undefined) return false;
    this.#offers.delete(call);
    if (answer?.case === "offered") {
      const { isWilling, isEnding, runningMs } = answer.value;
      if (isWilling) this.#willing.push([runningMs, nodeId]);
      if (isEnding) this.#endingPods.add(nodeId);
    }
    if (this.#offers.size === 0) this.#begin();
    return true;
  }

  #begin(): void {
    const willing = this.#willing;
    this.#willing = [];
    this.#offers.clear();
    const near = new Set(this.#pods.flatMap((it) => (it.isNear === true ? it.nodeId : [])));
    const far = willing.filter(([, nodeId]) => !near.has(nodeId));
    const [best] = (far.length > 0 ? far : willing).toSorted(([one], [other]) => one - other);
    if (best === undefined) return;
    this.#copies += 1;
    this.#queue.noteChanges(true);
    this.#next = new QueueCopy(
      { nodeId: best[1], number: this.#copies },
      { sequences: this.#queue.sequences(), turn: this.#turn },
    );
    this.#takeNext();
  }

  /** The copy before counts until the new one is whole. */
  #takeNext(): void {
    if (this.#next?.isWhole !== true) return;
    if (this.#copy !== undefined) this.#leave(this.#copy);
    this.#copy = this.#next;
    this.#next = undefined;
  }
}
