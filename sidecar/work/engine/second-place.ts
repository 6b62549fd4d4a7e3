import type { NodeId, Random } from "../../../runtime/pure/ports.ts";
import type { DemandQueue } from "./demand-queue.ts";
import type { AskPod, BackupLossCause, CopyAnswer, OtherPod } from "./lasting-events.ts";
import { QueueCopy } from "./queue-copy.ts";

/** The number of pods that are sent an Offer at once. */
const asked = 3;
/**
 * The delay before the next round of offers, while this pod is stopping and while it is running.
 */
const askAgainMs = { ending: 500, before: 5_000 };
/** The delay before an unconfirmed Forget is sent again. */
const forgetAgainMs = 1_000;
/**
 * How long a pod that has stalled the queue is not used as a backup. A pod stalls the queue by
 * responding slowly, by responding with TAKEN_OVER, or by losing `maxLosses` replicas within this
 * time.
 */
const restMs = 60_000;
/**
 * If there is no other pod, a throttled pod gets a second chance after this time. One pause should
 * not leave the queue without a backup for long, but a pod that stays slow should not keep stalling
 * it.
 */
const shortRestMs = 5_000;
/** A pod that stalls the queue again within this time gets no second chance. */
const restRememberedMs = 2 * restMs;
const mostLosses = 3;
/** The maximum number of obsolete replicas for which Forget is still being sent. */
const mostOver = 100;

/** What a response has revealed about the backups. */
export interface CopyNews {
  /** A backup is lost. */
  readonly isLost: boolean;
  /** The pod that has declared this one ended and taken over its queue. */
  readonly takenBy?: NodeId;
}

const noNews: CopyNews = { isLost: false };

/** A replica that is no longer used. Its pod may not know that yet. */
interface OverCopy {
  readonly nodeId: NodeId;
  readonly number: number;
  call: number | undefined;
}

/** The record of a pod that has stalled the queue. */
interface Rest {
  readonly sinceMs: number;
  /** The incarnation of its sidecar at that time. After a restart it gets another chance. */
  readonly incarnation: number | undefined;
  /** The pod has already had its second chance. */
  readonly isRepeat: boolean;
}

export interface CopyState {
  readonly nodeId: NodeId;
  /** The number of items that have been sent to it. */
  readonly items: number;
  /** It has every change that a reply has reported, and all items that the queue has taken over. */
  readonly isWhole: boolean;
}

/**
 * The primary's side of replication. Chooses a backup, sends it the changes, and replaces it when
 * it is lost, slow or stopping. lasting-queue.ts explains the protocol.
 */
export class SecondPlace {
  readonly #queue: DemandQueue;
  readonly #random: Random;
  readonly #ask: AskPod;
  readonly #onLost: (nodeId: NodeId, cause: BackupLossCause) => void;
  #pods: readonly OtherPod[] = [];
  readonly #endingPods = new Set<NodeId>();
  /** The complete backup. `#next` is being filled, and replaces it once it is complete. */
  #copy: QueueCopy | undefined;
  #next: QueueCopy | undefined;
  #over: OverCopy[] = [];
  #forgetAtMs = 0;
  /** The pods that have not responded to their Offer yet, by call. */
  readonly #offers = new Map<number, NodeId>();
  /** The pods that have accepted an Offer, with their uptime. */
  #willing: [number, NodeId][] = [];
  #offerAtMs = 0;
  #copies = 0;
  #turn = 0;
  /** The last tick in which the queue took over another one. */
  #adoptedTurn = 0;
  /** The pods that have recently stalled the queue. */
  readonly #resting = new Map<NodeId, Rest>();
  /** The recent losses of backups. */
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

  /** The complete backup, if there is one. */
  get copy(): QueueCopy | undefined {
    return this.#copy;
  }

  /** Whether there is a complete backup at a pod that is not stopping. */
  get hasGoodCopy(): boolean {
    return this.#copy !== undefined && !this.#endingPods.has(this.#copy.nodeId);
  }

  /** Whether a new replica is being filled. */
  get isBeginning(): boolean {
    return this.#next !== undefined;
  }

  /** Whether all other pods are stopping, or there are none. */
  get isAlone(): boolean {
    return this.#pods.every(({ nodeId }) => this.#endingPods.has(nodeId));
  }

  /** The pods that have a replica, are getting one, or may still have an obsolete one. */
  get pods(): readonly NodeId[] {
    const copies = [this.#copy, this.#next, ...this.#over];
    return copies.flatMap((copy) => copy?.nodeId ?? []);
  }

  /** The number of the last tick. */
  get turn(): number {
    return this.#turn;
  }

  /** The state of the complete backup, or else of the one being filled. */
  state(): CopyState | undefined {
    const copy = this.#copy ?? this.#next;
    if (copy === undefined) return undefined;
    const items = Math.max(0, this.#queue.size - copy.untoldItems);
    const isWhole = copy.isWhole && copy.keptTurn >= this.#adoptedTurn;
    return { nodeId: copy.nodeId, items, isWhole };
  }

  /** The effects of all ticks up to this one need not wait for any backup. */
  get keptTurn(): number {
    const next = this.#next?.isAwaited === true ? this.#next.keptTurn : Infinity;
    return Math.min(this.#copy?.keptTurn ?? Infinity, next);
  }

  /** Sets the other pods that have a queue of the Demand. */
  usePods(pods: readonly OtherPod[]): void {
    const nodeIds = new Set(pods.map(({ nodeId }) => nodeId));
    if (pods.length > this.#pods.length) this.#offerAtMs = 0;
    // A sidecar that was stopping can restart in the same pod, without ever leaving the list.
    const startOf = (list: readonly OtherPod[], nodeId: NodeId) =>
      list.find((pod) => pod.nodeId === nodeId)?.incarnation;
    for (const nodeId of this.#endingPods) {
      const hasRestarted = (startOf(pods, nodeId) ?? 0) > (startOf(this.#pods, nodeId) ?? Infinity);
      if (hasRestarted || !nodeIds.has(nodeId)) this.#endingPods.delete(nodeId);
    }
    this.#pods = pods;
    this.#over = this.#over.filter(({ nodeId }) => nodeIds.has(nodeId));
  }

  /** Lets the next round of offers start at once, because this pod is stopping. */
  hurry(): void {
    this.#offerAtMs = 0;
  }

  podEnding(nodeId: NodeId): void {
    this.#endingPods.add(nodeId);
  }

  /**
   * Called in a tick that adopts items. They were acknowledged long ago, but no backup has them
   * yet.
   */
  adopted(): void {
    this.#adoptedTurn = this.#turn + 1;
  }

  /** Ends a tick that changed these items. */
  turned(changes: Iterable<number>): void {
    this.#turn += 1;
    this.#copy?.changed(changes, this.#turn);
    this.#next?.changed(changes, this.#turn);
  }

  /** @returns when the next Offer or Forget is due, or Infinity. */
  nextDeadlineMs(isWanted: boolean, isEnding: boolean): number {
    const isUntold = this.#over.some(({ call }) => call === undefined);
    return Math.min(
      isWanted && this.#mayAsk(isEnding) && this.#pods.length > 0 ? this.#offerAtMs : Infinity,
      isUntold ? this.#forgetAtMs : Infinity,
    );
  }

  /** A stopping pod has no time to wait for outstanding responses before it sends more offers. */
  #mayAsk(isEnding: boolean): boolean {
    return !this.hasGoodCopy && !this.isBeginning && (isEnding || this.#offers.size === 0);
  }

  /**
   * Sends offers to a few random pods, preferring those on other hosts. Of the pods that accept,
   * the one that started last is chosen, because it is the least likely to stop soon.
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
    // For a stopping pod, any backup is better than none.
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

  /** Sends the changes to the backups, and Forget to the pods with obsolete replicas. */
  tell(nowMs: number): void {
    for (const copy of [this.#copy, this.#next]) copy?.tell(this.#queue, this.#ask, nowMs);
    if (nowMs < this.#forgetAtMs) return;
    for (const over of this.#over) {
      if (over.call !== undefined) continue;
      const value = { $typeName: "spillway.queues.v1.Forget", copy: over.number } as const;
      over.call = this.#ask(over.nodeId, { case: "forget", value });
    }
  }

  /** Handles the response to an Offer, Records or Forget. */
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
   * Handles TAKEN_OVER for this replica. The claim that follows covers all items, so only the
   * latest of the pod's other obsolete replicas still matters. Otherwise the pod could stall the
   * queue once for each of them.
   */
  #taken({ nodeId, number }: Omit<OverCopy, "call">, nowMs: number): CopyNews {
    this.#rest(nodeId, nowMs);
    const last = this.#over.findLast((it) => it.nodeId === nodeId && it.number > number);
    this.#over = this.#over.filter((it) => it.nodeId !== nodeId || it === last);
    return { isLost: false, takenBy: nodeId };
  }

  /**
   * Called when another pod becomes unreachable.
   * @returns whether it was a backup.
   */
  podLost(nodeId: NodeId, nowMs: number): boolean {
    this.#willing = this.#willing.filter(([, it]) => it !== nodeId);
    const lost = [this.#copy, this.#next].filter((copy) => copy?.nodeId === nodeId);
    for (const copy of lost) if (copy !== undefined) this.lose(copy, "noResponse", nowMs);
    return lost.length > 0;
  }

  /** Gives up a backup. The queue continues without it until there is another. */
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

  /** Stops replicating without sending Forget, so that the replicas survive this process. */
  freeze(): void {
    this.#copy = undefined;
    this.#next = undefined;
    this.#over = [];
  }

  /** Gives up all backups, because none is needed any more. */
  leaveAll(): void {
    for (const copy of [this.#copy, this.#next]) if (copy !== undefined) this.#leave(copy);
    this.#copy = undefined;
    this.#next = undefined;
  }

  /**
   * Schedules a Forget. Otherwise the pod would take over from this outdated replica in a failover.
   */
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

  /** Promotes the new backup once it is complete. Until then the previous one stays in use. */
  #takeNext(): void {
    if (this.#next?.isWhole !== true) return;
    if (this.#copy !== undefined) this.#leave(this.#copy);
    this.#copy = this.#next;
    this.#next = undefined;
  }
}
