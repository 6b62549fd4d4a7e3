/**
 * A queue that outlives its pod. When the pod is to end, another one of the same Demand gets a copy
 * of the queue, and each change of it. Once the pod's program has ended, the other pod goes on.
 * What a turn says waits until the copy, or the disk, has the turn's changes: nobody hears of what
 * could be lost.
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

/** The pod that was told to go on is asked again after this, ms. */
const giveAgainMs = 500;
/** How long copies of others may keep the pod from giving its own queue on, ms. */
const keepersMs = 2_000;
/** How long providers may take to connect, so that they hear where their work goes on, ms. */
const providersMs = 1_000;
/** A pod that was to go on, and says nothing for so long, is left out, ms. */
const silentMs = 6_000;
/** Who has only outcomes does not wait for long until another pod takes them, ms. */
const outcomesMs = 3_000;

/** See the head of the file. */
export class LastingQueue {
  /** For views; inputs go through here. */
  readonly queue: DemandQueue;
  readonly #isStateKept: boolean;
  readonly #disk: DiskChanges;
  readonly #place: SecondPlace;
  readonly #others: OtherQueues;
  readonly #lookups: RepeatLookups;
  #isStopping = false;
  /** Since when the program is over. */
  #overAtMs = Infinity;
  /** The pod that was told to go on; `call` undefined: it is to be asked again. */
  #given:
    | {
        readonly to: QueueCopy;
        readonly sinceMs: number;
        call: number | undefined;
        askAtMs: number;
      }
    | undefined;
  #isHandedOver = false;
  /** Another pod may have taken items of this one. The claim asks which. */
  #taken: { readonly by: NodeId; readonly claim: Claim } | undefined;
  #hasLostItems = false;
  /** It stands still, so that the copy can come even with it. */
  #isStill = false;
  /** Until when the hand-over waits for providers; undefined: it has not begun to. */
  #providersUntilMs: number | undefined;
  #isDrained = false;
  readonly #held = new HeldTurns();
  /** Of the last turn. */
  #finishedMs = 0;
  #calls = 0;
  #out: LastingEffect[] = [];
  /** Said with the queue's own words of this turn. */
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
      /** Its next start finds what is on the disk, also after a planned stop. @default false */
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
        // A pod that is ending reports it if no other one takes its items.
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

  /** Whether another pod has the items now, or is about to. */
  get isGiven(): boolean {
    return this.#given !== undefined || this.#isHandedOver;
  }

  /** Whether items that this queue does not know may be at another pod. */
  get hasLostItems(): boolean {
    return this.isGiven || this.#hasLostItems;
  }

  /**
   * Whether all that is here would go on if this pod were lost now: its own queue, and those that
   * lost pods had.
   */
  get isRedundant(): boolean {
    return this.copy?.isWhole === true && !this.#others.hasOrphans;
  }

  /** Whether an item that no queue has now may still turn up. Nobody may call it lost then. */
  get expectsItems(): boolean {
    return this.isGiven || this.#others.hasOrphans;
  }

  /** Whether the queue is on a disk that outlives the pod. */
  get #isOnLastingDisk(): boolean {
    return this.#isStateKept && this.queue.isOnDisk;
  }

  /** Where there is a copy, or will be one; undefined: nowhere. */
  get copy(): CopyState | undefined {
    const state = this.#place.state();
    return state && this.#others.isAdopting ? { ...state, isWhole: false } : state;
  }

  /** Unfinished items that no other pod has confirmed, and that the next start will not find. */
  get unsavedItems(): number {
    return this.#isHandedOver || this.#isOnLastingDisk ? 0 : this.queue.openItems;
  }

  /** The sidecars whose queues were taken over, the latest last. */
  get predecessors(): readonly WorkPeer[] {
    return this.#others.predecessors;
  }

  /** Whether a pod that stays has a copy, or is getting one. */
  get hasSuccessor(): boolean {
    return this.#place.hasGoodCopy || this.#place.isBeginning;
  }

  /** Whether something is kept here of queues of other pods. */
  get hasCopies(): boolean {
    return this.#others.hasCopies;
  }

  /** Bytes of the results and replies that wait for the backup or the disk. */
  get uncommittedBytes(): number {
    return this.#held.bytes;
  }

  /** Whether the pod is ending. */
  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** Pods that have a copy, or are about to. */
  get copyPods(): readonly NodeId[] {
    return this.#place.pods;
  }

  /** See `OtherQueues.lostPods`. */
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
      // Who goes on does so with what there was: what this one ends with its process is not over.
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
    // What changes while the disk is being written goes there later.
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
    // First, because the hand-over waits until nothing is held, and no further turn may come.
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

  /** There is no copy that the queue could be given to. */
  #goOn(nowMs: number): void {
    if (!this.#isStill) return;
    this.#isStill = false;
    this.#providersUntilMs = undefined;
    // What providers said meanwhile was not heard: they say it again over new links.
    this.queue.closeLinks(nowMs);
  }

  /** Pods that have ended, and this one where others took it for ended. */
  #settleLosses(nowMs: number): void {
    // Nobody may rely on a queue that goes on here before a copy of this one has it.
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
    // Nothing more is said of these items, nor to who works on them.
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
    // One that is ending too gives it on in turn, as long as it can.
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

  /** Nothing is left to be done, or given on. */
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
      // It may have gone on: only itself can tell.
      this.#given = { to, sinceMs, call: undefined, askAtMs: nowMs + giveAgainMs };
    } else {
      // It has started again since, and knows nothing of the queue. Or nobody hears of it: better
      // that work is done twice than never. But it may have given the queue on before it ended.
      this.#given = undefined;
      const others = this.#others.nodeIds.filter((it) => it !== to.nodeId);
      if (answer === undefined) this.#askWhoHas(to.nodeId, others, nowMs);
      this.#place.lose(to, answer === undefined ? "noResponse" : "refused", nowMs);
      this.#goOn(nowMs);
    }
  }

  #podAsked(asked: Extract<LastingInput, { readonly type: "podAsked" }>, nowMs: number): void {
    // Who asks for its own items may have got them from here.
    const isOwn = asked.request.case === "claim" && asked.request.value.nodeId === "";
    const isDropping = this.#taken !== undefined || (this.isGiven && isOwn);
    const state = { isEnding: this.#isStopping, canTake: !this.#isStill, isDropping };
    const answer = this.#others.answer(asked, state, nowMs);
    if (answer !== undefined) this.#out.push({ type: "answerPod", call: asked.call, answer });
  }

  /** Nobody can add to a queue that goes to another pod. Its items are asked for there. */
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
