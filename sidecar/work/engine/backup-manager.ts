import type { NodeId, Random } from "../../../runtime/pure/ports.ts";
import type { DemandQueue } from "./demand-queue.ts";
import type {
  SendRequest,
  BackupLossCause,
  ReplicationResponse,
  OtherPod,
} from "./replication-events.ts";
import { Backup } from "./backup.ts";

/** The number of pods that are sent an Offer at once. */
const offerFanout = 3;
/**
 * The delay before the next round of offers, while this pod is stopping and while it is running.
 */
const offerRetryMs = { ending: 500, before: 5_000 };
/** The delay before an unconfirmed Forget is sent again. */
const forgetRetryMs = 1_000;
/**
 * How long a pod that has stalled the queue is not used as a backup. A pod stalls the queue by
 * responding slowly, by responding with TAKEN_OVER, or by losing `maxLosses` replicas within this
 * time.
 */
const throttleMs = 60_000;
/**
 * If there is no other pod, a throttled pod gets a second chance after this time. One pause should
 * not leave the queue without a backup for long, but a pod that stays slow should not keep stalling
 * it.
 */
const shortThrottleMs = 5_000;
/** A pod that stalls the queue again within this time gets no second chance. */
const throttleHistoryMs = 2 * throttleMs;
const maxLosses = 3;
/** The maximum number of obsolete replicas for which Forget is still being sent. */
const maxObsolete = 100;

/** What a response has revealed about the backups. */
export interface BackupNews {
  /** A backup is lost. */
  readonly isLost: boolean;
  /** The pod that has declared this one ended and taken over its queue. */
  readonly takenBy?: NodeId;
}

const noNews: BackupNews = { isLost: false };

/** A replica that is no longer used. Its pod may not know that yet. */
interface ObsoleteReplica {
  readonly nodeId: NodeId;
  readonly number: number;
  call: number | undefined;
}

/** The record of a pod that has stalled the queue. */
interface Throttle {
  readonly sinceMs: number;
  /** The incarnation of its sidecar at that time. After a restart it gets another chance. */
  readonly incarnation: number | undefined;
  /** The pod has already had its second chance. */
  readonly isRepeat: boolean;
}

export interface BackupState {
  readonly nodeId: NodeId;
  /** The number of items that have been sent to it. */
  readonly items: number;
  /** It has every change that a reply has reported, and all items that the queue has taken over. */
  readonly isComplete: boolean;
}

/**
 * The primary's side of replication. Chooses a backup, sends it the changes, and replaces it when
 * it is lost, slow or stopping. replicated-queue.ts explains the protocol.
 */
export class BackupManager {
  readonly #queue: DemandQueue;
  readonly #random: Random;
  readonly #sendRequest: SendRequest;
  readonly #onLost: (nodeId: NodeId, cause: BackupLossCause) => void;
  #pods: readonly OtherPod[] = [];
  readonly #stoppingPods = new Set<NodeId>();
  /** The complete backup. `#next` is being filled, and replaces it once it is complete. */
  #current: Backup | undefined;
  #next: Backup | undefined;
  #obsolete: ObsoleteReplica[] = [];
  #forgetAtMs = 0;
  /** The pods that have not responded to their Offer yet, by call. */
  readonly #offers = new Map<number, NodeId>();
  /** The pods that have accepted an Offer, with their uptime. */
  #willing: [number, NodeId][] = [];
  #offerAtMs = 0;
  #lastReplicaNumber = 0;
  #tick = 0;
  /** The last tick in which the queue took over another one. */
  #adoptedTick = 0;
  /** The pods that have recently stalled the queue. */
  readonly #throttled = new Map<NodeId, Throttle>();
  /** The recent losses of backups. */
  #losses: { readonly nodeId: NodeId; readonly atMs: number }[] = [];

  constructor(
    queue: DemandQueue,
    {
      random,
      sendRequest,
      onLost,
    }: {
      readonly random: Random;
      readonly sendRequest: SendRequest;
      readonly onLost: (nodeId: NodeId, cause: BackupLossCause) => void;
    },
  ) {
    this.#queue = queue;
    this.#random = random;
    this.#sendRequest = sendRequest;
    this.#onLost = onLost;
  }

  /** The complete backup, if there is one. */
  get backup(): Backup | undefined {
    return this.#current;
  }

  /** Whether there is a complete backup at a pod that is not stopping. */
  get hasStableBackup(): boolean {
    return this.#current !== undefined && !this.#stoppingPods.has(this.#current.nodeId);
  }

  /** Whether a new replica is being filled. */
  get isFilling(): boolean {
    return this.#next !== undefined;
  }

  /** Whether all other pods are stopping, or there are none. */
  get isAlone(): boolean {
    return this.#pods.every(({ nodeId }) => this.#stoppingPods.has(nodeId));
  }

  /** The pods that have a replica, are getting one, or may still have an obsolete one. */
  get pods(): readonly NodeId[] {
    const replicas = [this.#current, this.#next, ...this.#obsolete];
    return replicas.flatMap((backup) => backup?.nodeId ?? []);
  }

  /** The number of the last tick. */
  get tick(): number {
    return this.#tick;
  }

  /** The state of the complete backup, or else of the one being filled. */
  state(): BackupState | undefined {
    const backup = this.#current ?? this.#next;
    if (backup === undefined) return undefined;
    const items = Math.max(0, this.#queue.size - backup.unsentItems);
    const isComplete = backup.isComplete && backup.committedTick >= this.#adoptedTick;
    return { nodeId: backup.nodeId, items, isComplete };
  }

  /** The effects of all ticks up to this one need not wait for any backup. */
  get committedTick(): number {
    const next = this.#next?.isAwaited === true ? this.#next.committedTick : Infinity;
    return Math.min(this.#current?.committedTick ?? Infinity, next);
  }

  /** Sets the other pods that have a queue of the Demand. */
  setPods(pods: readonly OtherPod[]): void {
    const nodeIds = new Set(pods.map(({ nodeId }) => nodeId));
    if (pods.length > this.#pods.length) this.#offerAtMs = 0;
    // A sidecar that was stopping can restart in the same pod, without ever leaving the list.
    const incarnationOf = (list: readonly OtherPod[], nodeId: NodeId) =>
      list.find((pod) => pod.nodeId === nodeId)?.incarnation;
    for (const nodeId of this.#stoppingPods) {
      const hasRestarted =
        (incarnationOf(pods, nodeId) ?? 0) > (incarnationOf(this.#pods, nodeId) ?? Infinity);
      if (hasRestarted || !nodeIds.has(nodeId)) this.#stoppingPods.delete(nodeId);
    }
    this.#pods = pods;
    this.#obsolete = this.#obsolete.filter(({ nodeId }) => nodeIds.has(nodeId));
  }

  /** Lets the next round of offers start at once, because this pod is stopping. */
  offerNow(): void {
    this.#offerAtMs = 0;
  }

  podStopping(nodeId: NodeId): void {
    this.#stoppingPods.add(nodeId);
  }

  /**
   * Called in a tick that adopts items. They were acknowledged long ago, but no backup has them
   * yet.
   */
  adopted(): void {
    this.#adoptedTick = this.#tick + 1;
  }

  /** Ends a tick that changed these items. */
  endTick(changes: Iterable<number>): void {
    this.#tick += 1;
    this.#current?.changed(changes, this.#tick);
    this.#next?.changed(changes, this.#tick);
  }

  /** @returns when the next Offer or Forget is due, or Infinity. */
  nextDeadlineMs(isWanted: boolean, isStopping: boolean): number {
    const isForgetDue = this.#obsolete.some(({ call }) => call === undefined);
    return Math.min(
      isWanted && this.#mayOffer(isStopping) && this.#pods.length > 0 ? this.#offerAtMs : Infinity,
      isForgetDue ? this.#forgetAtMs : Infinity,
    );
  }

  /** A stopping pod has no time to wait for outstanding responses before it sends more offers. */
  #mayOffer(isStopping: boolean): boolean {
    return !this.hasStableBackup && !this.isFilling && (isStopping || this.#offers.size === 0);
  }

  /**
   * Sends offers to a few random pods, preferring those on other hosts. Of the pods that accept,
   * the one that started last is chosen, because it is the least likely to stop soon.
   */
  findBackup(nowMs: number, isStopping: boolean): void {
    if (!this.#mayOffer(isStopping) || nowMs < this.#offerAtMs) return;
    if (this.#willing.length > 0) {
      this.#startBackup();
      return;
    }
    const open = this.#offers;
    const pods = this.#candidates(nowMs, isStopping);
    for (let count = 0; count < offerFanout && pods.length > 0; count++) {
      const otherHosts = pods.filter(({ isSameHost }) => isSameHost !== true);
      const from = otherHosts.length > 0 ? otherHosts : pods;
      const pod = from[Math.floor(this.#random.next() * from.length)];
      pods.splice(
        pods.findIndex((it) => it === pod),
        1,
      );
      const value = { $typeName: "spillway.queues.v1.Offer" } as const;
      if (pod !== undefined)
        open.set(this.#sendRequest(pod.nodeId, { case: "offer", value }), pod.nodeId);
    }
    this.#offerAtMs = nowMs + (isStopping ? offerRetryMs.ending : offerRetryMs.before);
  }

  #candidates(nowMs: number, isStopping: boolean): OtherPod[] {
    for (const [nodeId, { sinceMs }] of this.#throttled)
      if (nowMs >= sinceMs + throttleHistoryMs) this.#throttled.delete(nodeId);
    const excluded = new Set([...this.#stoppingPods, ...this.#offers.values()]);
    const pods = this.#pods.filter(({ nodeId }) => !excluded.has(nodeId));
    const unthrottled = pods.filter(
      ({ nodeId }) => nowMs >= (this.#throttled.get(nodeId)?.sinceMs ?? -Infinity) + throttleMs,
    );
    if (unthrottled.length > 0) return unthrottled;
    // For a stopping pod, any backup is better than none.
    if (isStopping) return pods;
    return pods.filter(({ nodeId, incarnation }) => {
      const throttle = this.#throttled.get(nodeId);
      if (throttle === undefined || nowMs < throttle.sinceMs + shortThrottleMs) return false;
      return !throttle.isRepeat || throttle.incarnation !== incarnation;
    });
  }

  #throttle(nodeId: NodeId, nowMs: number): void {
    const incarnation = this.#pods.find((pod) => pod.nodeId === nodeId)?.incarnation;
    const before = this.#throttled.get(nodeId);
    // One incident can be noticed several times within moments.
    const agoMs = nowMs - (before?.sinceMs ?? nowMs);
    const isRepeat =
      agoMs < throttleHistoryMs && (before?.isRepeat === true || agoMs >= shortThrottleMs);
    this.#throttled.set(nodeId, { sinceMs: nowMs, incarnation, isRepeat });
  }

  /** Sends the changes to the backups, and Forget to the pods with obsolete replicas. */
  flush(nowMs: number): void {
    for (const backup of [this.#current, this.#next])
      backup?.flush(this.#queue, this.#sendRequest, nowMs);
    if (nowMs < this.#forgetAtMs) return;
    for (const obsolete of this.#obsolete) {
      if (obsolete.call !== undefined) continue;
      const value = { $typeName: "spillway.queues.v1.Forget", copy: obsolete.number } as const;
      obsolete.call = this.#sendRequest(obsolete.nodeId, { case: "forget", value });
    }
  }

  /** Handles the response to an Offer, Records or Forget. */
  handleResponse(
    call: number,
    response: ReplicationResponse | undefined,
    nowMs: number,
  ): BackupNews {
    if (this.#handleOfferResponse(call, response)) return noNews;
    const isTaken = response?.case === "refused" && response.value.code === "TAKEN_OVER";
    const obsolete = this.#obsolete.find((it) => it.call === call);
    if (obsolete !== undefined) {
      obsolete.call = undefined;
      this.#forgetAtMs = nowMs + forgetRetryMs;
      if (response?.case === "kept")
        this.#obsolete = this.#obsolete.filter((it) => it !== obsolete);
      return isTaken ? this.#handleTakenOver(obsolete, nowMs) : noNews;
    }
    const backup = [this.#current, this.#next].find((it) => it?.isInFlight(call));
    if (backup === undefined) return noNews;
    if (response?.case !== "kept") {
      const refusal = isTaken ? "takenOver" : "refused";
      this.lose(backup, response === undefined ? "noResponse" : refusal, nowMs);
      return { ...(isTaken && this.#handleTakenOver(backup, nowMs)), isLost: true };
    }
    backup.acknowledge(call, nowMs);
    if (backup.isSlow) {
      this.#throttle(backup.nodeId, nowMs);
      this.lose(backup, "slow", nowMs);
      return { isLost: true };
    }
    this.#promoteNext();
    return noNews;
  }

  /**
   * Handles TAKEN_OVER for this replica. The claim that follows covers all items, so only the
   * latest of the pod's other obsolete replicas still matters. Otherwise the pod could stall the
   * queue once for each of them.
   */
  #handleTakenOver({ nodeId, number }: Omit<ObsoleteReplica, "call">, nowMs: number): BackupNews {
    this.#throttle(nodeId, nowMs);
    const last = this.#obsolete.findLast((it) => it.nodeId === nodeId && it.number > number);
    this.#obsolete = this.#obsolete.filter((it) => it.nodeId !== nodeId || it === last);
    return { isLost: false, takenBy: nodeId };
  }

  /**
   * Called when another pod becomes unreachable.
   * @returns whether it was a backup.
   */
  podLost(nodeId: NodeId, nowMs: number): boolean {
    this.#willing = this.#willing.filter(([, it]) => it !== nodeId);
    const lost = [this.#current, this.#next].filter((backup) => backup?.nodeId === nodeId);
    for (const backup of lost) if (backup !== undefined) this.lose(backup, "noResponse", nowMs);
    return lost.length > 0;
  }

  /** Gives up a backup. The queue continues without it until there is another. */
  lose(backup: Backup, cause: BackupLossCause, nowMs: number): void {
    if (this.#current === backup) this.#current = undefined;
    if (this.#next === backup) this.#next = undefined;
    this.#retire(backup);
    const { nodeId } = backup;
    this.#onLost(nodeId, cause);
    this.#losses = this.#losses.filter(({ atMs }) => nowMs < atMs + throttleMs);
    this.#losses.push({ nodeId, atMs: nowMs });
    const isOften = this.#losses.filter((it) => it.nodeId === nodeId).length >= maxLosses;
    if (isOften) this.#throttle(nodeId, nowMs);
    this.#offerAtMs = isOften ? nowMs + offerRetryMs.ending : nowMs;
  }

  /** Stops replicating without sending Forget, so that the replicas survive this process. */
  freeze(): void {
    this.#current = undefined;
    this.#next = undefined;
    this.#obsolete = [];
  }

  /** Gives up all backups, because none is needed any more. */
  retireAll(): void {
    for (const backup of [this.#current, this.#next])
      if (backup !== undefined) this.#retire(backup);
    this.#current = undefined;
    this.#next = undefined;
  }

  /**
   * Schedules a Forget. Otherwise the pod would take over from this outdated replica in a failover.
   */
  #retire({ nodeId, number }: Backup): void {
    if (!this.#pods.some((pod) => pod.nodeId === nodeId)) return;
    this.#obsolete = [...this.#obsolete, { nodeId, number, call: undefined }].slice(-maxObsolete);
  }

  #handleOfferResponse(call: number, response: ReplicationResponse | undefined): boolean {
    const nodeId = this.#offers.get(call);
    if (nodeId === undefined) return false;
    this.#offers.delete(call);
    if (response?.case === "offered") {
      const { isWilling, isEnding, runningMs } = response.value;
      if (isWilling) this.#willing.push([runningMs, nodeId]);
      if (isEnding) this.#stoppingPods.add(nodeId);
    }
    if (this.#offers.size === 0) this.#startBackup();
    return true;
  }

  #startBackup(): void {
    const willing = this.#willing;
    this.#willing = [];
    this.#offers.clear();
    const sameHost = new Set(this.#pods.flatMap((it) => (it.isSameHost === true ? it.nodeId : [])));
    const otherHosts = willing.filter(([, nodeId]) => !sameHost.has(nodeId));
    const [best] = (otherHosts.length > 0 ? otherHosts : willing).toSorted(
      ([one], [other]) => one - other,
    );
    if (best === undefined) return;
    this.#lastReplicaNumber += 1;
    this.#queue.trackChanges(true);
    this.#next = new Backup(
      { nodeId: best[1], number: this.#lastReplicaNumber },
      { sequences: this.#queue.sequences(), tick: this.#tick },
    );
    this.#promoteNext();
  }

  /** Promotes the new backup once it is complete. Until then the previous one stays in use. */
  #promoteNext(): void {
    if (this.#next?.isComplete !== true) return;
    if (this.#current !== undefined) this.#retire(this.#current);
    this.#current = this.#next;
    this.#next = undefined;
  }
}
