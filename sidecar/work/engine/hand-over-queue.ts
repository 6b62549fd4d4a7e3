/**
 * The hand-over of a queue at a planned stop. `HandOverQueue` wraps the `DemandQueue` of a Demand
 * with durability `Memory` or `Disk`. The messages are in proto/spillway/queues/v1/queues.proto.
 *
 * **Problem.** Each pod of such a Demand is the primary of its own queue, and pods are replaced. A
 * stopping pod must pass its items on, without interrupting the work that is running. `Disk` also
 * writes each change to a write-ahead log (log-writer.ts), and holds the effects of a tick until
 * the log has its changes (uncommitted-effects.ts).
 *
 * **The backup.** A stopping pod picks another pod (backup-manager.ts), and fills a replica there
 * while its program still runs (backup.ts). Nothing waits for that. The backup only stores the
 * records (replica-store.ts). On Give it merges them into its own queue (backup-role.ts), where
 * items retain their tickets but get new sequences and higher delivery numbers.
 *
 * **States** of the primary:
 * - Running. Left by `stopping`.
 * - Stopping: the queue still serves its program, and gets a backup. Left after `handOver`, which
 *   says that the program has ended, once a replica is filled. The primary waits up to 2 s for
 *   pods whose replicas it holds, and up to 1 s for disconnected providers. If there is nothing to
 *   hand over, it emits `drained` instead.
 * - Paused: inputs and timers are suspended until the backup has caught up. Left by sending Give
 *   with the live leases, or back to stopping if the backup is lost.
 * - Giving: Give is repeated for up to 6 s. Left by the response Taken, or back to stopping after a
 *   refusal or the timeout.
 * - Handed over: providers get Moved, and their work continues without a counted attempt.
 *
 * **Invariant.** A backup takes over only on Give, and then it has every change.
 *
 * **Failures.**
 * - The backup is lost, stopping or out of memory: the primary picks another.
 * - Give gets no response: the backup may have the items, and may have passed them on. The primary
 *   holds all effects, asks the other pods which of its tickets they have (claim.ts), and drops
 *   those. It asks the backup too, if that later responds to Forget with TAKEN_OVER. A pod that
 *   stays silent is assumed to have none: running an item twice is preferred to losing it.
 * - A write to the log fails: replies stop waiting for the disk, and the write is retried.
 * - The primary ends before Give: its items are lost, unless a disk has them. To survive that, a
 *   Demand needs the durability `Replicated` (../replication/queue-pod.ts).
 */
import type { NodeId, Random } from "../../../runtime/pure/ports.ts";
import { inQueueOrder } from "./adoption.ts";
import { Claim } from "./claim.ts";
import type { DemandInput, WorkPeer } from "./demand-events.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { LogWriter } from "./log-writer.ts";
import { UncommittedEffects } from "./uncommitted-effects.ts";
import type {
  SendRequest,
  HandOverResponse,
  HandOverEffect,
  HandOverInput,
} from "./hand-over-events.ts";
import { BackupRole } from "./backup-role.ts";
import type { Backup } from "./backup.ts";
import { type KnownPods, RepeatLookups } from "./repeat-lookups.ts";
import { type BackupState, BackupManager } from "./backup-manager.ts";

/** The delay before an unanswered Give is sent again. */
const giveRetryMs = 500;
/**
 * How long the hand-over waits for the primaries of this pod's replicas, and for a backup that is
 * not stopping itself.
 */
const otherPodsWaitMs = 2_000;
/** How long the hand-over waits for providers to reconnect, so that they can receive Moved. */
const providersWaitMs = 1_000;
/** The primary gives up on a backup that has not responded to Give for this long. */
const giveTimeoutMs = 6_000;
/** How long a queue without open items waits for a pod that takes its outcomes. */
const outcomesWaitMs = 3_000;

/** The inputs that nobody repeats, so that a paused queue must not ignore them. */
const deferredInputs: ReadonlySet<DemandInput["type"]> = new Set([
  "configure",
  "remove",
  "pause",
  "resume",
  "drain",
]);

/**
 * A `DemandQueue` with its backup and its write-ahead log, and this pod's replicas of other queues.
 */
export class HandOverQueue {
  /** For reading only. Inputs must go through this class. */
  readonly queue: DemandQueue;
  readonly #isPersistent: boolean;
  readonly #log: LogWriter;
  readonly #backups: BackupManager;
  readonly #backupRole: BackupRole;
  readonly #lookups: RepeatLookups;
  #isStopping = false;
  /** When the first `handOver` input said that the program has ended. */
  #programEndedAtMs = Infinity;
  /** The backup that Give was sent to. While `call` is undefined, Give must be sent again. */
  #giving:
    | {
        readonly to: Backup;
        readonly sinceMs: number;
        call: number | undefined;
        retryAtMs: number;
      }
    | undefined;
  #isHandedOver = false;
  /** Set while another pod may have taken over items of this queue. The claim finds out which. */
  #takenOver: { readonly by: NodeId; readonly claim: Claim } | undefined;
  #hasLostItems = false;
  /** The queue is paused, so that the backup can catch up for the hand-over. */
  #isPaused = false;
  /** The changes of configuration that came during the pause. They are applied if it ends. */
  readonly #deferred: DemandInput[] = [];
  /** Until when the hand-over waits for providers. Undefined before that wait begins. */
  #providersUntilMs: number | undefined;
  #isDrained = false;
  readonly #uncommitted = new UncommittedEffects();
  /** The time of the last tick. */
  #lastTickMs = 0;
  #calls = 0;
  #effects: HandOverEffect[] = [];
  /** Effects that must wait for the commit of this tick, like the queue's own. */
  #effectsAfterCommit: HandOverEffect[] = [];

  constructor(
    queue: DemandQueue,
    {
      self,
      random,
      pods,
      isPersistent = false,
    }: {
      readonly self: WorkPeer;
      readonly random: Random;
      /** Read only while a repeated add is looked up. */
      readonly pods: () => KnownPods;
      /**
       * The next incarnation will find the disk's contents, even after a planned stop.
       * @default false
       */
      readonly isPersistent?: boolean;
    },
  ) {
    this.queue = queue;
    this.#isPersistent = isPersistent;
    this.#log = new LogWriter(queue);
    this.#backups = new BackupManager(queue, random, this.#sendRequest);
    this.#backupRole = new BackupRole(queue, self);
    this.#lookups = new RepeatLookups({
      queue,
      sendRequest: this.#sendRequest,
      pods,
      inReplicas: (producerId) => this.#backupRole.arrivingReceipts(producerId),
      release: (input, nowMs) => this.#takeOwn(input, nowMs),
    });
  }

  /** Whether Give has been sent, so that another pod has the items or is about to. */
  get isHandedOver(): boolean {
    return this.#giving !== undefined || this.#isHandedOver;
  }

  /** Whether items that this queue does not know may be at another pod. */
  get hasLostItems(): boolean {
    return this.isHandedOver || this.#hasLostItems;
  }

  /**
   * Whether an item that no queue has now may still appear. It must not be reported as lost then.
   */
  get expectsItems(): boolean {
    return this.isHandedOver || this.#backupRole.isAdopting;
  }

  /** Whether the queue is on a disk that outlives the pod. */
  get #isOnPersistentDisk(): boolean {
    return this.#isPersistent && this.queue.isOnDisk;
  }

  /** The state of the backup, which may still be filling. Undefined if there is none. */
  get backup(): BackupState | undefined {
    return this.#backups.state();
  }

  /** The number of unfinished items that are neither handed over nor on a persistent disk. */
  get unsavedItems(): number {
    return this.#isHandedOver || this.#isOnPersistentDisk ? 0 : this.queue.openItems;
  }

  /** The sidecars whose queues were taken over, the latest last. */
  get predecessors(): readonly WorkPeer[] {
    return this.#backupRole.predecessors;
  }

  /** Whether a pod that is not stopping has a replica, or a new replica is being filled. */
  get hasSuccessor(): boolean {
    return this.#backups.hasStableBackup || this.#backups.isFilling;
  }

  /** Whether this pod holds replicas of other pods' queues. */
  get hasReplicas(): boolean {
    return this.#backupRole.hasReplicas;
  }

  /** Bytes of the results and replies that wait for the disk. */
  get uncommittedBytes(): number {
    return this.#uncommitted.bytes;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** The pods that have a replica of this queue, or are about to. */
  get backupPods(): readonly NodeId[] {
    return this.#backups.pods;
  }

  begin(nowMs: number): void {
    this.#backupRole.expire(nowMs);
    if (!this.#isPaused) this.queue.begin(nowMs);
  }

  take(input: HandOverInput, nowMs: number): void {
    switch (input.type) {
      case "restored":
        this.queue.adopt(inQueueOrder(input.items), nowMs);
        this.#log.restored();
        return;
      case "written":
        this.#log.writeFinished(input.write, input.succeeded, nowMs);
        return;
      case "pods":
        this.#backups.setPods(input.pods);
        this.#takenOver?.claim.retainPods(input.pods.map(({ nodeId }) => nodeId));
        return;
      case "stopping":
        if (!this.#isStopping) this.#effects.push({ type: "announceStopping" });
        this.#isStopping = true;
        return;
      case "handOver":
        this.#isStopping = true;
        this.#programEndedAtMs = Math.min(this.#programEndedAtMs, nowMs);
        return;
      case "podResponse":
        this.#handleResponse(input.call, input.response, nowMs);
        return;
      case "podStopping":
        this.#backups.podStopping(input.nodeId);
        return;
      case "podLost":
        if (!this.isHandedOver && this.#backups.podLost(input.nodeId, nowMs)) this.#resume(nowMs);
        return;
      case "primaryLost":
        this.#backupRole.primaryLost(input.nodeId, nowMs);
        return;
      case "dropReplicas":
        this.#backupRole.drop();
        return;
      case "podRequest":
        this.#handleRequest(input, nowMs);
        return;
      default:
        if (input.type === "addCancelled") this.#lookups.abandon(input.call);
        if (input.type !== "add" || !this.#lookups.hold(input, nowMs)) this.#takeOwn(input, nowMs);
    }
  }

  #takeOwn(input: DemandInput, nowMs: number): void {
    if (this.#isPaused) {
      if (deferredInputs.has(input.type)) this.#deferred.push(input);
      else this.#replyWhilePaused(input);
      return;
    }
    if (input.type === "close" && input.code === "SHUTDOWN") {
      // Closing cancels all items, but only in this process. The log and the backup must not see
      // that.
      const last = this.#log.close(nowMs);
      if (last !== undefined) this.#effects.push(last);
      this.#backups.retireAll();
    }
    this.queue.take(input, nowMs);
    if (input.type === "configure") this.#log.setEnabled(this.queue.isOnDisk);
  }

  finish(nowMs: number): readonly HandOverEffect[] {
    this.#lastTickMs = nowMs;
    this.#lookups.advance(nowMs);
    if (!this.#isPaused) this.#advanceTakeovers(nowMs);
    const queueEffects = this.#finishTick(nowMs);
    const isNothingQueued =
      this.#effects.length === 0 &&
      this.#effectsAfterCommit.length === 0 &&
      this.#uncommitted.isEmpty;
    // Changes made during a write only go into the next one.
    const isWritten = this.#log.lastWrite <= this.#log.finishedWrite;
    if (!this.#isStopping && isNothingQueued && isWritten) return queueEffects;
    this.#uncommitted.add([...queueEffects, ...this.#effectsAfterCommit], {
      tick: 0,
      write: this.#log.lastWrite,
    });
    this.#effectsAfterCommit = [];
    if (!this.isHandedOver) {
      if (this.#needsBackup) this.#backups.findBackup(nowMs);
      this.#backups.flush(nowMs);
    }
    // Release first: the hand-over waits until nothing is held, and no further tick may come.
    this.#releaseCommitted();
    if (this.#isStopping) this.#handOver(nowMs);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  nextDeadlineMs(): number {
    const own = Math.min(
      this.#isPaused ? Infinity : this.queue.nextDeadlineMs(),
      this.#isPaused ? Infinity : this.#log.nextDeadlineMs(),
      this.#isPaused ? Infinity : this.#backupRole.nextDeadlineMs(),
      this.#takenOver?.claim.nextDeadlineMs() ?? Infinity,
      this.#lookups.nextDeadlineMs(),
    );
    if (this.#isHandedOver) return own;
    const giveRetryAtMs = this.#giving?.call === undefined ? this.#giving?.retryAtMs : undefined;
    const backupsMs = this.isHandedOver
      ? Infinity
      : this.#backups.nextDeadlineMs(this.#needsBackup);
    const waits = [outcomesWaitMs, otherPodsWaitMs]
      .map((waitsMs) => this.#programEndedAtMs + waitsMs)
      .concat(this.#providersUntilMs ?? Infinity)
      .filter((atMs) => atMs > this.#lastTickMs && !this.#isDrained && !this.isHandedOver);
    return Math.min(own, giveRetryAtMs ?? Infinity, backupsMs, ...waits);
  }

  get #needsBackup(): boolean {
    return this.#isStopping && this.queue.size > 0;
  }

  readonly #sendRequest: SendRequest = (to, request) => {
    this.#calls += 1;
    this.#effects.push({ type: "sendRequest", to, call: this.#calls, request });
    return this.#calls;
  };

  #finishTick(nowMs: number): readonly HandOverEffect[] {
    if (this.#isPaused) {
      // The hand-over waits for the held replies, and they wait for these changes.
      const write = this.isHandedOver ? undefined : this.#log.next([], nowMs);
      if (write !== undefined) this.#effects.push(write);
      return [];
    }
    const effects = this.queue.finish(nowMs);
    const changes = this.queue.takeChanges();
    const write = this.#log.next(changes, nowMs);
    if (write !== undefined) this.#effects.push(write);
    this.#backups.changed(changes);
    // A queue without open items still has dead items and outcomes to hand over.
    return this.#isStopping ? effects.filter(({ type }) => type !== "drained") : effects;
  }

  #releaseCommitted(): void {
    if (this.#takenOver !== undefined) return;
    const committed = { tick: 0, write: this.#log.finishedWrite };
    this.#effects = this.#effects.concat(this.#uncommitted.release(committed));
  }

  #handleResponse(call: number, response: HandOverResponse | undefined, nowMs: number): void {
    if (this.#giving?.call === call) {
      this.#handleGiveResponse(this.#giving, response, nowMs);
      return;
    }
    if (this.#takenOver?.claim.handleResponse(call, response, nowMs) === true) return;
    if (this.#lookups.handleResponse(call, response, nowMs)) return;
    const { isLost, takenBy } = this.#backups.handleResponse(call, response, nowMs);
    if (takenBy !== undefined && !this.isHandedOver) this.#claimOwnItems(takenBy, [takenBy], nowMs);
    if (isLost) this.#resume(nowMs);
  }

  #claimOwnItems(by: NodeId, pods: readonly NodeId[], nowMs: number): void {
    this.#takenOver ??= { by, claim: new Claim(this.queue.tickets(), pods, nowMs) };
  }

  /** Resumes a paused queue, because the backup for its hand-over is gone. */
  #resume(nowMs: number): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#providersUntilMs = undefined;
    // Messages from providers were ignored during the pause. They resend them on new channels.
    this.queue.closeChannels(nowMs);
    for (const input of this.#deferred.splice(0)) this.#takeOwn(input, nowMs);
  }

  /** Advances takeovers: those of other pods' queues, and another pod's takeover of this queue. */
  #advanceTakeovers(nowMs: number): void {
    // With `Disk`, a takeover is only confirmed once the log has the adopted items.
    this.#effectsAfterCommit.push(...this.#backupRole.adoptBatch(nowMs));
    if (this.#takenOver === undefined) return;
    const { by, claim } = this.#takenOver;
    claim.flush(this.#sendRequest, nowMs);
    if (!claim.isFinished(nowMs)) return;
    this.#takenOver = undefined;
    this.#hasLostItems = true;
    this.queue.drop(claim.heldElsewhere);
    this.queue.closeChannels(nowMs);
    // Discard the held outcomes of the dropped items, and the messages for the closed channels.
    const isOurs = (effect: HandOverEffect): boolean =>
      effect.type !== "send" &&
      (effect.type !== "outcome" || !claim.heldElsewhere.has(effect.item.ticket));
    this.#uncommitted.retain(isOurs);
    if (claim.heldElsewhere.size > 0)
      this.#effects.push({ type: "takenOver", by, items: claim.heldElsewhere.size });
  }

  #handOver(nowMs: number): void {
    if (nowMs < this.#programEndedAtMs || this.#isHandedOver || this.#takenOver !== undefined)
      return;
    if (this.#giving !== undefined) {
      if (this.#giving.call === undefined && nowMs >= this.#giving.retryAtMs) this.#sendGive(nowMs);
      return;
    }
    const { backup, isFilling, hasStableBackup } = this.#backups;
    const isLate = nowMs >= this.#programEndedAtMs + otherPodsWaitMs;
    const isBusy = this.#backupRole.isNeeded && !isLate;
    // A backup that is stopping too is the last resort. It hands the items on if it has time.
    const isReady = backup !== undefined && !isFilling && (hasStableBackup || isLate) && !isBusy;
    if (isReady && this.queue.size > 0) {
      this.#providersUntilMs ??= nowMs + providersWaitMs;
      if (this.queue.hasDisconnectedProvider && nowMs < this.#providersUntilMs) return;
      this.#isPaused = true;
      if (!backup.isCaughtUp || !this.#uncommitted.isEmpty) return;
      this.#giving = { to: backup, sinceMs: nowMs, call: undefined, retryAtMs: nowMs };
      this.#sendGive(nowMs);
    } else if (!this.#isDrained && this.#canStop(nowMs)) {
      this.#isDrained = true;
      this.#effects.push({ type: "drained" });
    }
  }

  /** Whether the pod can stop without a hand-over. */
  #canStop(nowMs: number): boolean {
    if (!this.#uncommitted.isEmpty) return false;
    if (this.queue.size === 0) {
      return !this.#backupRole.isNeeded || nowMs >= this.#programEndedAtMs + otherPodsWaitMs;
    }
    const isAlone = this.#backups.isAlone || nowMs >= this.#programEndedAtMs + outcomesWaitMs;
    const resumesFromDisk = this.#log.isEnabled && this.#isPersistent;
    return isAlone && (resumesFromDisk || this.queue.openItems === 0);
  }

  #sendGive(nowMs: number): void {
    if (this.#giving === undefined) return;
    const { to } = this.#giving;
    const value = {
      $typeName: "spillway.queues.v1.Give",
      copy: to.number,
      leases: this.queue.runningLeases(nowMs),
    } as const;
    this.#giving.call = this.#sendRequest(to.nodeId, { case: "give", value });
  }

  #handleGiveResponse(
    { to, sinceMs }: { readonly to: Backup; readonly sinceMs: number },
    response: HandOverResponse | undefined,
    nowMs: number,
  ): void {
    if (response?.case === "taken") {
      this.#isHandedOver = true;
      const emptyLog = this.#log.clear();
      if (emptyLog !== undefined) this.#effects.push(emptyLog);
      const { incarnation, leases } = response.value;
      this.#effects.push(...this.queue.announceMove({ nodeId: to.nodeId, incarnation }, leases));
      this.#effects.push({ type: "handedOver", to: to.nodeId });
    } else if (response === undefined && nowMs < sinceMs + giveTimeoutMs) {
      // The backup may have taken over. Only it can tell, so ask again.
      this.#giving = { to, sinceMs, call: undefined, retryAtMs: nowMs + giveRetryMs };
    } else {
      // The backup refused, for example after a restart, or it timed out. Resume, because running
      // an item twice is better than never. But a silent backup may have passed the items on: claim
      // them.
      this.#giving = undefined;
      const others = this.#backups.otherPods.filter((it) => it !== to.nodeId);
      if (response === undefined) this.#claimOwnItems(to.nodeId, others, nowMs);
      this.#backups.lose(to, nowMs);
      this.#resume(nowMs);
    }
  }

  #handleRequest(
    input: Extract<HandOverInput, { readonly type: "podRequest" }>,
    nowMs: number,
  ): void {
    // A pod that claims its own items may have received them from this queue.
    const isDropping = this.#takenOver !== undefined || this.isHandedOver;
    const state = { isStopping: this.#isStopping, canAdopt: !this.#isPaused, isDropping };
    const response = this.#backupRole.handleRequest(input, state, nowMs);
    if (response !== undefined)
      this.#effects.push({ type: "sendResponse", call: input.call, response });
  }

  /**
   * Refuses calls during the pause, except for repeats with a receipt. Other inputs are ignored.
   */
  #replyWhilePaused(input: DemandInput): void {
    if (!("call" in input) || input.type === "addCancelled") return;
    const add = input.type === "add" ? input : undefined;
    const reply = add?.options.origin && this.queue.findAdd(add.options.origin);
    if (reply !== undefined) {
      // The reply to the first add may still wait for its commit.
      (this.#uncommitted.isEmpty ? this.#effects : this.#effectsAfterCommit).push({
        type: "reply",
        call: input.call,
        reply,
      });
      return;
    }
    const detail = "The pod is shutting down, and another one continues its queue. Ask that one.";
    const refusal = add?.refusal ?? ({ code: "DRAINING", detail } as const);
    this.#effects.push({ type: "reply", call: input.call, reply: { kind: "refused", refusal } });
  }
}
