/**
 * Replication, hand-over and failover of a queue. `ReplicatedQueue` wraps a `DemandQueue`, so that
 * its items outlive the pod. The messages are in proto/spillway/queues/v1.
 *
 * **Problem.** A queue lives in its producer's sidecar, and pods are replaced or crash. Each pod of
 * a Demand is the primary of its own queue, and can be the backup of other pods' queues. A queue
 * has a backup always (durability `Copy`), or only while its pod is stopping (`Memory`, `Disk`).
 * `Disk` also writes each change to a write-ahead log (disk-changes.ts).
 *
 * **Replication.** Each changed item is sent as a complete record. The primary picks a backup
 * (second-place.ts) and fills its replica (queue-copy.ts). From then on, the effects of a tick are
 * held until the backup and the log have committed that tick's changes (held-turns.ts). Grants and
 * renewals are not replicated as changes. The backup only stores the records (kept-queues.ts). On a
 * takeover it merges them into its own queue (other-queues.ts), where items retain their tickets
 * but get new sequences and higher delivery numbers.
 *
 * **Hand-over** is the planned case. The states of the primary:
 * - Running. Left by `stopping`.
 * - Stopping: the queue still serves its program, and gets a backup. Left after `handOver`, which
 *   says that the program has ended, once a replica is complete. The primary waits up to 2 s for
 *   pods whose replicas it holds, and up to 1 s for disconnected providers. If there is nothing to
 *   hand over, it emits `drained` instead.
 * - Paused: inputs and timers are suspended until the backup has caught up. Left by sending Give
 *   with the live leases, or back to stopping if the backup is lost.
 * - Giving: Give is repeated for up to 6 s. Left by the response Taken, or back to stopping after a
 *   refusal or the timeout. After a timeout the backup may have the items, so the primary first
 *   sends a claim to the other pods.
 * - Handed over: providers get Moved, and their work continues without a counted attempt.
 *
 * **Failover.** A backup takes over only when the primary has certainly ended: its pod reports a
 * newer incarnation, or it is disconnected and `podsEnded` names it. A lost connection alone proves
 * nothing. The backup first sends a claim, a list of the replica's tickets, to the other pods
 * (claim.ts). It drops the whole replica if one of them has a newer one, and otherwise adopts the
 * items that nobody else has. Items that were running are granted again.
 *
 * **Invariants.**
 * - A complete replica has every change that a reply has reported. Only such a replica is taken
 *   over.
 * - An old replica stays in use until its replacement is complete.
 * - After a takeover, the backup rejects records for that replica with TAKEN_OVER (fencing).
 *
 * **Failures.**
 * - The backup is lost, slow or out of memory: the primary continues alone and picks another. It is
 *   not redundant until that replica is complete. There is no quorum: availability comes first.
 * - The primary was wrongly declared ended: it gets TAKEN_OVER, holds all effects, claims its own
 *   tickets, and drops the items that the other pod has.
 * - A pod does not respond to a claim in time: it is assumed to have none of the items. Running an
 *   item twice is preferred to losing it.
 * - A write to the log fails: replies stop waiting for the disk, and the write is retried.
 * - Primary and backup are both lost: so are the items, unless a disk has them.
 *
 * This is primary-backup replication: N. Budhiraja et al., "The Primary-Backup Approach", 1993.
 */
import type { NodeId, Random } from "../../../runtime/pure/ports.ts";
import { inQueueOrder } from "./adoption.ts";
import { Claim } from "./claim.ts";
import type { DemandInput, WorkPeer } from "./demand-events.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { DiskChanges } from "./disk-changes.ts";
import { HeldTurns } from "./held-turns.ts";
import type { AskPod, CopyAnswer, LastingEffect, LastingInput } from "./lasting-events.ts";
import { OtherQueues } from "./other-queues.ts";
import type { QueueCopy } from "./queue-copy.ts";
import { type KnownPods, RepeatLookups } from "./repeat-lookups.ts";
import { type CopyState, SecondPlace } from "./second-place.ts";

/** The delay before an unanswered Give is sent again. */
const giveAgainMs = 500;
/**
 * How long the hand-over waits for the primaries of this pod's replicas, and for a backup that is
 * not stopping itself.
 */
const keepersMs = 2_000;
/** How long the hand-over waits for providers to reconnect, so that they can receive Moved. */
const providersMs = 1_000;
/** The primary gives up on a backup that has not responded to Give for this long. */
const silentMs = 6_000;
/** How long a queue without open items waits for a pod that takes its outcomes. */
const outcomesMs = 3_000;

/**
 * A `DemandQueue` with its backup and its write-ahead log, and this pod's replicas of other queues.
 */
export class LastingQueue {
  /** For reading only. Inputs must go through this class. */
  readonly queue: DemandQueue;
  readonly #isStateKept: boolean;
  readonly #disk: DiskChanges;
  readonly #place: SecondPlace;
  readonly #others: OtherQueues;
  readonly #lookups: RepeatLookups;
  #isStopping = false;
  /** When the first `handOver` input said that the program has ended. */
  #overAtMs = Infinity;
  /** The backup that Give was sent to. While `call` is undefined, Give must be sent again. */
  #given:
    | {
        readonly to: QueueCopy;
        readonly sinceMs: number;
        call: number | undefined;
        askAtMs: number;
      }
    | undefined;
  #isHandedOver = false;
  /** Set while another pod may have taken over items of this queue. The claim finds out which. */
  #taken: { readonly by: NodeId; readonly claim: Claim } | undefined;
  #hasLostItems = false;
  /** The queue is paused, so that the backup can catch up for the hand-over. */
  #isStill = false;
  /** Until when the hand-over waits for providers. Undefined before that wait begins. */
  #providersUntilMs: number | undefined;
  #isDrained = false;
  readonly #held = new HeldTurns();
  /** The time of the last tick. */
  #finishedMs = 0;
  #calls = 0;
  #out: LastingEffect[] = [];
  /** Effects that must wait for the commit of this tick, like the queue's own. */
  #said: LastingEffect[] = [];

  constructor(
    queue: DemandQueue,
    {
      self,
      random,
      pods,
      isStateKept = false,
    }: {
      readonly self: WorkPeer;
      readonly random: Random;
      /** Read only while a repeated add is looked up. */
      readonly pods: () => KnownPods;
      /**
       * The next incarnation will find the disk's contents, even after a planned stop. @default
       * false
       */
      readonly isStateKept?: boolean;
    },
  ) {
    this.queue = queue;
    this.#isStateKept = isStateKept;
    this.#disk = new DiskChanges(queue);
    this.#place = new SecondPlace(queue, {
      random,
      ask: this.#ask,
      onLost: (peer, cause) => {
        // A stopping pod only reports it if no other pod takes its items.
        if (!this.#isStopping) this.#out.push({ type: "backupLost", peer, cause });
      },
    });
    this.#others = new OtherQueues(queue, self, this.#ask);
    this.#lookups = new RepeatLookups({
      queue,
      ask: this.#ask,
      pods,
      inReplicas: (producerId) => this.#others.replicatedReceipts(producerId),
      release: (input, nowMs) => this.#takeOwn(input, nowMs),
    });
  }

  /** Whether Give has been sent, so that another pod has the items or is about to. */
  get isGiven(): boolean {
    return this.#given !== undefined || this.#isHandedOver;
  }

  /** Whether items that this queue does not know may be at another pod. */
  get hasLostItems(): boolean {
    return this.isGiven || this.#hasLostItems;
  }

  /**
   * Whether everything here would survive the loss of this pod: its own queue, and the replicas of
   * lost pods.
   */
  get isRedundant(): boolean {
    return this.copy?.isWhole === true && !this.#others.hasOrphans;
  }

  /**
   * Whether an item that no queue has now may still appear. It must not be reported as lost then.
   */
  get expectsItems(): boolean {
    return this.isGiven || this.#others.hasOrphans;
  }

  /** Whether the queue is on a disk that outlives the pod. */
  get #isOnLastingDisk(): boolean {
    return this.#isStateKept && this.queue.isOnDisk;
  }

  /** The state of the backup, which may still be filling. Undefined if there is none. */
  get copy(): CopyState | undefined {
    const state = this.#place.state();
    return state && this.#others.isAdopting ? { ...state, isWhole: false } : state;
  }

  /** The number of unfinished items that are neither handed over nor on a persistent disk. */
  get unsavedItems(): number {
    return this.#isHandedOver || this.#isOnLastingDisk ? 0 : this.queue.openItems;
  }

  /** The sidecars whose queues were taken over, the latest last. */
  get predecessors(): readonly WorkPeer[] {
    return this.#others.predecessors;
  }

  /** Whether a pod that is not stopping has a replica, or a new replica is being filled. */
  get hasSuccessor(): boolean {
    return this.#place.hasGoodCopy || this.#place.isBeginning;
  }

  /** Whether this pod holds replicas of other pods' queues. */
  get hasCopies(): boolean {
    return this.#others.hasCopies;
  }

  /** Bytes of the results and replies that wait for the backup or the disk. */
  get uncommittedBytes(): number {
    return this.#held.bytes;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** The pods that have a replica of this queue, or are about to. */
  get copyPods(): readonly NodeId[] {
    return this.#place.pods;
  }

  /** See `BackupRole.lostPods`. */
  lostPods(): readonly NodeId[] {
    return this.#others.lostPods();
  }

  begin(nowMs: number): void {
    this.#others.expire(nowMs);
    if (!this.#isStill) this.queue.begin(nowMs);
  }

  take(input: LastingInput, nowMs: number): void {
    switch (input.type) {
      case "restored":
        this.queue.adopt(inQueueOrder(input.items), nowMs);
        this.#disk.restored();
        return;
      case "written":
        this.#disk.ended(input.write, input.isGood, nowMs);
        return;
      case "pods":
        this.#place.usePods(input.pods);
        this.#others.usePods(input.pods, nowMs);
        this.#taken?.claim.keepPods(input.pods.map(({ nodeId }) => nodeId));
        return;
      case "podsEnded":
        this.#others.podsEnded(input.nodeIds, nowMs);
        return;
      case "stopping":
        if (!this.#isStopping) this.#out.push({ type: "tellEnding" });
        this.#place.hurry();
        this.#isStopping = true;
        return;
      case "handOver":
        this.#isStopping = true;
        this.#overAtMs = Math.min(this.#overAtMs, nowMs);
        return;
      case "podAnswered":
        this.#answered(input.call, input.answer, nowMs);
        return;
      case "podEnding":
        this.#place.podEnding(input.nodeId);
        return;
      case "podLost":
        if (!this.isGiven && this.#place.podLost(input.nodeId, nowMs)) this.#goOn(nowMs);
        return;
      case "ownerLost":
        this.#others.podLost(input.nodeId, nowMs);
        return;
      case "dropCopies":
        this.#others.drop();
        return;
      case "podAsked":
        this.#podAsked(input, nowMs);
        return;
      default:
        if (input.type === "addCancelled") this.#lookups.abandon(input.call);
        if (input.type !== "add" || !this.#lookups.hold(input, nowMs)) this.#takeOwn(input, nowMs);
    }
  }

  #takeOwn(input: DemandInput, nowMs: number): void {
    if (this.#isStill) {
      this.#answerWhileStill(input);
      return;
    }
    if (input.type === "close" && input.code === "SHUTDOWN") {
      // Closing cancels all items, but only in this process. The log and the backup must not see
      // that.
      const last = this.#disk.leave(nowMs);
      if (last !== undefined) this.#out.push(last);
      this.#place.freeze();
    }
    this.queue.take(input, nowMs);
    if (input.type === "configure") this.#disk.use(this.queue.isOnDisk);
  }

  finish(nowMs: number): readonly LastingEffect[] {
    this.#finishedMs = nowMs;
    this.#lookups.advance(nowMs);
    if (!this.#isStill) this.#settleLosses(nowMs);
    const said = this.#finishTurn(nowMs);
    const isAlone = !this.#isStopping && !this.queue.isCopied && this.#place.pods.length === 0;
    const isFirst = this.#out.length === 0 && this.#said.length === 0 && this.#held.isEmpty;
    // Changes made during a write only go into the next one.
    const isWritten = this.#disk.lastWrite <= this.#disk.endedWrite;
    if (isAlone && isFirst && isWritten) return said;
    this.#held.add([...said, ...this.#said], {
      turn: this.#place.turn,
      write: this.#disk.lastWrite,
    });
    this.#said = [];
    if (!this.isGiven) {
      if (this.#wantsCopy) this.#place.find(nowMs, this.#isStopping);
      else if (!this.#isStopping) this.#place.leaveAll();
      this.#place.tell(nowMs);
    }
    // Release first: the hand-over waits until nothing is held, and no further tick may come.
    this.#release();
    if (this.#isStopping) this.#handOver(nowMs);
    const out = this.#out;
    this.#out = [];
    return out;
  }

  nextDeadlineMs(): number {
    const own = Math.min(
      this.#isStill ? Infinity : this.queue.nextDeadlineMs(),
      this.#isStill ? Infinity : this.#disk.nextDeadlineMs(),
      this.#isStill ? Infinity : this.#others.nextDeadlineMs(),
      this.#taken?.claim.nextDeadlineMs() ?? Infinity,
      this.#lookups.nextDeadlineMs(),
    );
    if (this.#isHandedOver) return own;
    const again = this.#given?.call === undefined ? this.#given?.askAtMs : undefined;
    const placeMs = this.isGiven
      ? Infinity
      : this.#place.nextDeadlineMs(this.#wantsCopy, this.#isStopping);
    const waits = [outcomesMs, keepersMs]
      .map((waitsMs) => this.#overAtMs + waitsMs)
      .concat(this.#providersUntilMs ?? Infinity)
      .filter((atMs) => atMs > this.#finishedMs && !this.#isDrained && !this.isGiven);
    return Math.min(own, again ?? Infinity, placeMs, ...waits);
  }

  get #wantsCopy(): boolean {
    return this.#isStopping ? this.queue.size > 0 : this.queue.isCopied;
  }

  readonly #ask: AskPod = (to, request) => {
    this.#calls += 1;
    this.#out.push({ type: "askPod", to, call: this.#calls, request });
    return this.#calls;
  };

  #finishTurn(nowMs: number): readonly LastingEffect[] {
    if (this.#isStill) {
      // The hand-over waits for the held replies, and they wait for these changes.
      const rest = this.isGiven ? undefined : this.#disk.next([], nowMs);
      if (rest !== undefined) this.#out.push(rest);
      return [];
    }
    const effects = this.queue.finish(nowMs);
    const changes = this.queue.takeChanges();
    const toDisk = this.#disk.next(changes, nowMs);
    if (toDisk !== undefined) this.#out.push(toDisk);
    this.#place.turned(changes);
    // A queue without open items still has dead items and outcomes to hand over.
    return this.#isStopping ? effects.filter(({ type }) => type !== "drained") : effects;
  }

  #release(): void {
    if (this.#taken !== undefined) return;
    const saved = { turn: this.#place.keptTurn, write: this.#disk.endedWrite };
    this.#out = this.#out.concat(this.#held.release(saved));
  }

  #answered(call: number, answer: CopyAnswer | undefined, nowMs: number): void {
    if (this.#given?.call === call) {
      this.#givenAnswered(this.#given, answer, nowMs);
      return;
    }
    if (this.#taken?.claim.answered(call, answer, nowMs) === true) return;
    if (this.#lookups.answered(call, answer, nowMs)) return;
    if (this.#others.answered(call, answer, nowMs)) return;
    const { isLost, takenBy } = this.#place.answered(call, answer, nowMs);
    if (takenBy !== undefined && !this.isGiven) this.#askWhoHas(takenBy, [takenBy], nowMs);
    if (isLost) this.#goOn(nowMs);
  }

  #askWhoHas(by: NodeId, pods: readonly NodeId[], nowMs: number): void {
    this.#taken ??= { by, claim: new Claim({ tickets: this.queue.tickets() }, pods, nowMs) };
  }

  /** Resumes a paused queue, because the backup for its hand-over is gone. */
  #goOn(nowMs: number): void {
    if (!this.#isStill) return;
    this.#isStill = false;
    this.#providersUntilMs = undefined;
    // Messages from providers were ignored during the pause. They resend them on new channels.
    this.queue.closeLinks(nowMs);
  }

  /** Advances takeovers: those of other pods' queues, and another pod's takeover of this queue. */
  #settleLosses(nowMs: number): void {
    // A takeover is only confirmed once this queue's own backup has the adopted items.
    const adopted = this.#others.goOn(nowMs);
    this.#said.push(...adopted);
    if (adopted.length > 0) this.#place.adopted();
    if (this.#taken === undefined) return;
    const { by, claim } = this.#taken;
    claim.ask(this.#ask, nowMs);
    if (!claim.isOver(nowMs)) return;
    this.#taken = undefined;
    this.#hasLostItems = true;
    this.queue.drop(claim.known);
    this.queue.closeLinks(nowMs);
    // Discard the held outcomes of the dropped items, and the messages for the closed channels.
    const isOurs = (effect: LastingEffect): boolean =>
      effect.type !== "send" && (effect.type !== "outcome" || !claim.known.has(effect.item.ticket));
    this.#held.keepOnly(isOurs);
    if (claim.known.size > 0) this.#out.push({ type: "takenOver", by, items: claim.known.size });
  }

  #handOver(nowMs: number): void {
    if (nowMs < this.#overAtMs || this.#isHandedOver || this.#taken !== undefined) return;
    if (this.#given !== undefined) {
      if (this.#given.call === undefined && nowMs >= this.#given.askAtMs) this.#give(nowMs);
      return;
    }
    const { copy, isBeginning, hasGoodCopy } = this.#place;
    const isLate = nowMs >= this.#overAtMs + keepersMs;
    const isBusy = this.#others.isNeeded && !isLate;
    // A backup that is stopping too is the last resort. It hands the items on if it has time.
    const isReady = copy !== undefined && !isBeginning && (hasGoodCopy || isLate) && !isBusy;
    if (isReady && this.queue.size > 0) {
      this.#providersUntilMs ??= nowMs + providersMs;
      if (this.queue.hasAbsentProvider && nowMs < this.#providersUntilMs) return;
      this.#isStill = true;
      if (!copy.isEven || !this.#held.isEmpty) return;
      this.#given = { to: copy, sinceMs: nowMs, call: undefined, askAtMs: nowMs };
      this.#give(nowMs);
    } else if (!this.#isDrained && this.#isOver(nowMs)) {
      this.#isDrained = true;
      this.#out.push({ type: "drained" });
    }
  }

  /** Whether the pod can stop without a hand-over. */
  #isOver(nowMs: number): boolean {
    if (!this.#held.isEmpty) return false;
    if (this.queue.size === 0) {
      return !this.#others.isNeeded || nowMs >= this.#overAtMs + keepersMs;
    }
    const isAlone = this.#place.isAlone || nowMs >= this.#overAtMs + outcomesMs;
    const goesOnHere = this.#disk.isWanted && this.#isStateKept;
    return isAlone && (goesOnHere || this.queue.openItems === 0);
  }

  #give(nowMs: number): void {
    if (this.#given === undefined) return;
    const { to } = this.#given;
    const value = {
      $typeName: "spillway.queues.v1.Give",
      copy: to.number,
      leases: this.queue.running(nowMs),
    } as const;
    this.#given.call = this.#ask(to.nodeId, { case: "give", value });
  }

  #givenAnswered(
    { to, sinceMs }: { readonly to: QueueCopy; readonly sinceMs: number },
    answer: CopyAnswer | undefined,
    nowMs: number,
  ): void {
    if (answer?.case === "taken") {
      this.#isHandedOver = true;
      const nothing = this.#disk.clear();
      if (nothing !== undefined) this.#out.push(nothing);
      const { incarnation, leases } = answer.value;
      this.#out.push(...this.queue.moved({ nodeId: to.nodeId, incarnation }, leases));
      this.#out.push({ type: "handedOver", to: to.nodeId });
    } else if (answer === undefined && nowMs < sinceMs + silentMs) {
      // The backup may have taken over. Only it can tell, so ask again.
      this.#given = { to, sinceMs, call: undefined, askAtMs: nowMs + giveAgainMs };
    } else {
      // The backup refused, for example after a restart, or it timed out. Resume, because running
      // an item twice is better than never. But a silent backup may have passed the items on: claim
      // them.
      this.#given = undefined;
      const others = this.#others.nodeIds.filter((it) => it !== to.nodeId);
      if (answer === undefined) this.#askWhoHas(to.nodeId, others, nowMs);
      this.#place.lose(to, answer === undefined ? "noResponse" : "refused", nowMs);
      this.#goOn(nowMs);
    }
  }

  #podAsked(asked: Extract<LastingInput, { readonly type: "podAsked" }>, nowMs: number): void {
    // A pod that claims its own items may have received them from this queue.
    const isOwn = asked.request.case === "claim" && asked.request.value.nodeId === "";
    const isDropping = this.#taken !== undefined || (this.isGiven && isOwn);
    const state = { isEnding: this.#isStopping, canTake: !this.#isStill, isDropping };
    const answer = this.#others.answer(asked, state, nowMs);
    if (answer !== undefined) this.#out.push({ type: "answerPod", call: asked.call, answer });
  }

  /**
   * Refuses calls during the pause, except for repeats with a receipt. Other inputs are ignored.
   */
  #answerWhileStill(input: DemandInput): void {
    if (!("call" in input) || input.type === "addCancelled") return;
    const add = input.type === "add" ? input : undefined;
    const reply = add?.options.origin && this.queue.findAdd(add.options.origin);
    if (reply !== undefined) {
      // The reply to the first add may still wait for its commit.
      (this.#held.isEmpty ? this.#out : this.#said).push({
        type: "reply",
        call: input.call,
        reply,
      });
      return;
    }
    const detail = "The pod is shutting down, and another one continues its queue. Ask that one.";
    const refusal = add?.refusal ?? ({ code: "DRAINING", detail } as const);
    this.#out.push({ type: "reply", call: input.call, reply: { kind: "refused", refusal } });
  }
}
