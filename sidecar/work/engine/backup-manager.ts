import type { NodeId, Random } from "../../../runtime/pure/ports.ts";
import type { DemandQueue } from "./demand-queue.ts";
import type { SendRequest, HandOverResponse, OtherPod } from "./hand-over-events.ts";
import { Backup } from "./backup.ts";

/** The number of pods that are sent an Offer at once. */
const offerFanout = 3;
/** The delay before the next round of offers. */
const offerRetryMs = 500;
/** The delay before an unconfirmed Forget is sent again. */
const forgetRetryMs = 1_000;
/** The maximum number of obsolete replicas for which Forget is still being sent. */
const maxObsolete = 100;

/** What a response has revealed about the backups. */
export interface BackupNews {
  /** A backup is lost. */
  readonly isLost: boolean;
  /** The pod that has taken over the queue, although its response to Give never arrived. */
  readonly takenBy?: NodeId;
}

const noNews: BackupNews = { isLost: false };

/** A replica that is no longer used. Its pod may not know that yet. */
interface ObsoleteReplica {
  readonly nodeId: NodeId;
  readonly number: number;
  call: number | undefined;
}

export interface BackupState {
  readonly nodeId: NodeId;
  /** The number of items that have been sent to it. */
  readonly items: number;
  /** It is filled, so the hand-over only needs the latest changes. */
  readonly isComplete: boolean;
}

/**
 * The stopping pod's side of a hand-over. Chooses a backup, sends it the changes, and replaces it
 * when it is lost or stopping. hand-over-queue.ts explains the protocol.
 */
export class BackupManager {
  readonly #queue: DemandQueue;
  readonly #random: Random;
  readonly #sendRequest: SendRequest;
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
  /** The pods that have lost a replica. They are asked only if there is no other. */
  readonly #failedPods = new Set<NodeId>();

  constructor(queue: DemandQueue, random: Random, sendRequest: SendRequest) {
    this.#queue = queue;
    this.#random = random;
    this.#sendRequest = sendRequest;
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

  get otherPods(): readonly NodeId[] {
    return this.#pods.map(({ nodeId }) => nodeId);
  }

  /** The pods that have a replica, are getting one, or may still have an obsolete one. */
  get pods(): readonly NodeId[] {
    const replicas = [this.#current, this.#next, ...this.#obsolete];
    return replicas.flatMap((backup) => backup?.nodeId ?? []);
  }

  /** The state of the complete backup, or else of the one being filled. */
  state(): BackupState | undefined {
    const backup = this.#current ?? this.#next;
    if (backup === undefined) return undefined;
    const items = Math.max(0, this.#queue.size - backup.unsentItems);
    return { nodeId: backup.nodeId, items, isComplete: backup === this.#current };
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

  podStopping(nodeId: NodeId): void {
    this.#stoppingPods.add(nodeId);
  }

  changed(sequences: Iterable<number>): void {
    this.#current?.changed(sequences);
    this.#next?.changed(sequences);
  }

  /** @returns when the next Offer or Forget is due, or Infinity. */
  nextDeadlineMs(isWanted: boolean): number {
    const isForgetDue = this.#obsolete.some(({ call }) => call === undefined);
    return Math.min(
      isWanted && this.#mayOffer && this.#pods.length > 0 ? this.#offerAtMs : Infinity,
      isForgetDue ? this.#forgetAtMs : Infinity,
    );
  }

  get #mayOffer(): boolean {
    return !this.hasStableBackup && !this.isFilling;
  }

  /**
   * Sends offers to a few random pods, preferring those on other hosts. Of the pods that accept,
   * the one that started last is chosen, because it is the least likely to stop soon.
   */
  findBackup(nowMs: number): void {
    if (!this.#mayOffer || nowMs < this.#offerAtMs) return;
    if (this.#willing.length > 0) {
      this.#startBackup();
      return;
    }
    const open = this.#offers;
    const pods = this.#candidates();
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
    this.#offerAtMs = nowMs + offerRetryMs;
  }

  #candidates(): OtherPod[] {
    const excluded = new Set([...this.#stoppingPods, ...this.#offers.values()]);
    const pods = this.#pods.filter(({ nodeId }) => !excluded.has(nodeId));
    const untried = pods.filter(({ nodeId }) => !this.#failedPods.has(nodeId));
    return untried.length > 0 ? untried : pods;
  }

  /** Sends the changes to the backups, and Forget to the pods with obsolete replicas. */
  flush(nowMs: number): void {
    for (const backup of [this.#current, this.#next]) {
      backup?.flush(
        this.#queue,
        (value) => this.#sendRequest(backup.nodeId, { case: "records", value }),
        nowMs,
      );
    }
    if (nowMs < this.#forgetAtMs) return;
    for (const obsolete of this.#obsolete) {
      if (obsolete.call !== undefined) continue;
      const value = { $typeName: "spillway.queues.v1.Forget", copy: obsolete.number } as const;
      obsolete.call = this.#sendRequest(obsolete.nodeId, { case: "forget", value });
    }
  }

  /** Handles the response to an Offer, Records or Forget. */
  handleResponse(call: number, response: HandOverResponse | undefined, nowMs: number): BackupNews {
    if (this.#handleOfferResponse(call, response)) return noNews;
    const obsolete = this.#obsolete.find((it) => it.call === call);
    if (obsolete !== undefined) {
      obsolete.call = undefined;
      this.#forgetAtMs = nowMs + forgetRetryMs;
      const isTaken = response?.case === "refused" && response.value.code === "TAKEN_OVER";
      if (isTaken || response?.case === "kept")
        this.#obsolete = this.#obsolete.filter((it) => it !== obsolete);
      return isTaken ? { isLost: false, takenBy: obsolete.nodeId } : noNews;
    }
    const backup = [this.#current, this.#next].find((it) => it?.isInFlight(call));
    if (backup === undefined) return noNews;
    if (response?.case !== "kept") {
      this.lose(backup, nowMs);
      return { isLost: true };
    }
    backup.acknowledge(call);
    this.#promoteNext();
    return noNews;
  }

  /**
   * Called when another pod becomes unreachable.
   * @returns whether it was a backup.
   */
  podLost(nodeId: NodeId, nowMs: number): boolean {
    this.#willing = this.#willing.filter(([, it]) => it !== nodeId);
    const lost = [this.#current, this.#next].filter((backup) => backup?.nodeId === nodeId);
    for (const backup of lost) if (backup !== undefined) this.lose(backup, nowMs);
    return lost.length > 0;
  }

  /** Gives up a backup. The queue continues without it until there is another. */
  lose(backup: Backup, nowMs: number): void {
    if (this.#current === backup) this.#current = undefined;
    if (this.#next === backup) this.#next = undefined;
    this.#retire(backup);
    this.#offerAtMs = this.#failedPods.has(backup.nodeId) ? nowMs + offerRetryMs : nowMs;
    this.#failedPods.add(backup.nodeId);
  }

  /** Gives up all backups, because none is needed any more. */
  retireAll(): void {
    for (const backup of [this.#current, this.#next])
      if (backup !== undefined) this.#retire(backup);
    this.#current = undefined;
    this.#next = undefined;
  }

  /** Schedules a Forget, which frees the memory, and reveals a takeover that went unheard. */
  #retire({ nodeId, number }: Backup): void {
    if (!this.#pods.some((pod) => pod.nodeId === nodeId)) return;
    this.#obsolete = [...this.#obsolete, { nodeId, number, call: undefined }].slice(-maxObsolete);
  }

  #handleOfferResponse(call: number, response: HandOverResponse | undefined): boolean {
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
    const replica = { nodeId: best[1], number: this.#lastReplicaNumber };
    this.#next = new Backup(replica, this.#queue.sequences());
    this.#promoteNext();
  }

  /** Promotes the new backup once it is complete. Until then the previous one stays in use. */
  #promoteNext(): void {
    if (this.#next?.isFilled !== true) return;
    if (this.#current !== undefined) this.#retire(this.#current);
    this.#current = this.#next;
    this.#next = undefined;
  }
}
