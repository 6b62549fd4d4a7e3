/**
 * One Demand of this node: its queue, driven by real time, its links, and the calls that wait for
 * its answers.
 */
import type { Result } from "../http/refusal.ts";
import type {
  AddOptions,
  DeadItemsResult,
  DemandView,
  ExplanationView,
  ItemsPage,
  ItemsQuery,
  ItemState,
  ItemView,
  Unsubscribe,
} from "./work-service.ts";
import { assertNever, type NodeId } from "../../runtime/pure/ports.ts";
import {
  contractTagOf,
  type CopyAnswer,
  type CopyRequest,
  type DeadSelection,
  DemandQueue,
  type DemandReply,
  type DemandSnapshot,
  type ItemSnapshot,
  type KnownPods,
  type LastingEffect,
  type LastingInput,
  LastingQueue,
  type OtherPod,
  type SystemCode,
  type TicketParts,
  type Tickets,
  type WorkPeer,
} from "./engine/index.ts";
import { judgeContracts } from "../contract/contract-difference.ts";
import { PayloadRoom } from "../../runtime/pure/payload-room.ts";
import { decodeToDemand, encodeToProvider } from "./messages/work-messages.ts";
import type { TurnPump } from "../../runtime/turn-pump.ts";
import { faultOf, type NodeContract } from "./contracts.ts";
import { addedOf, gone } from "./demand-answers.ts";
import { explanationViewOf } from "./explanation-view.ts";
import { type HostComponents, hostPump } from "./host-components.ts";
import { demandViewOf, itemViewOf, type TwoClocks } from "./item-view.ts";
import type { LinkId, LinkOwner } from "../peers/links.ts";
import { tellLoss, tellTakeOver, warnOfLoss, warnOfLostBackup } from "./lost-items.ts";
import { OutcomeStreams } from "./outcome-streams.ts";
import { PendingCalls, refusalOf } from "./pending-calls.ts";
import { QueueOnDisk } from "./queue-on-disk.ts";
import type { CopyStatus, QueueExposure } from "./work-status.ts";
import { WorkerBackpressure } from "./worker-backpressure.ts";
import { type PreparedDemand, samePrepared } from "./work-options.ts";

/** What a DemandHost tells the node. */
export interface DemandHostEvents {
  /** Wanted, admitted or connected providers changed. */
  providersChanged(): void;
  /** A ticket has an outcome. */
  ended(ticket: string, viewOf: () => ItemView): void;
  /** Another pod has the items now, so no outcome will come from this queue. */
  handedOver(): void;
  /** Asks another pod about the copy of the queue. @returns undefined: nothing in time. */
  askPod(to: NodeId, request: CopyRequest): Promise<CopyAnswer | undefined>;
  /** Pods that have copies here are to be told that this one is ending. */
  tellEnding(): void;
  /** The pods that may have the item of a repeated add. */
  knownPods(): KnownPods;
}

/** A queue with its surroundings. */
export class DemandHost implements LinkOwner {
  readonly name: string;
  readonly tickets: Tickets;
  readonly outcomes: OutcomeStreams;
  readonly backpressure: WorkerBackpressure;
  readonly #components: HostComponents;
  readonly #events: DemandHostEvents;
  readonly #queue: DemandQueue;
  readonly #lasting: LastingQueue;
  readonly #pump: TurnPump<LastingInput, LastingEffect>;
  readonly #room = new PayloadRoom();
  readonly #calls = new PendingCalls<DemandReply>();
  readonly #podCalls = new PendingCalls<CopyAnswer>();
  readonly #drained = Promise.withResolvers<void>();
  #prepared: PreparedDemand;
  #onDisk: QueueOnDisk | undefined;
  /** The process is ending, but a disk or a backup has the items, so they do not end with it. */
  #isOutlived = false;

  constructor(prepared: PreparedDemand, components: HostComponents, events: DemandHostEvents) {
    this.name = prepared.name;
    this.tickets = components.tickets.of(prepared.name);
    this.#components = components;
    this.#events = events;
    this.#prepared = prepared;
    this.#queue = new DemandQueue(
      { name: prepared.name, contract: prepared.contract.work, options: prepared.options },
      {
        self: components.self,
        tickets: this.tickets,
        random: components.random,
        // Asked each time, for a running demand may get another contract.
        results: { check: (result) => faultOf(this.contract.resolved.response, result) },
        judgeContracts,
        digestOf: (request) => this.#prepared.contract.resolved.request.digest(request),
      },
    );
    this.outcomes = new OutcomeStreams({
      incarnation: components.self.incarnation,
      source: this.#queue,
      viewOf: (item) => this.viewOf(item),
    });
    this.#lasting = new LastingQueue(this.#queue, {
      ...components,
      pods: () => events.knownPods(),
    });
    this.backpressure = new WorkerBackpressure(components, () => this.#lasting.uncommittedBytes);
    const reportTimes = (): void => components.onItemTimes?.(this.name, this.#queue.takeTimes());
    this.#pump = hostPump(this.#lasting, components, {
      perform: (effect) => {
        this.#perform(effect);
      },
      onFailure: (error, input) => {
        this.#failed(error, input);
      },
      onRan: () => {
        this.backpressure.update();
        reportTimes();
      },
    });
    reportTimes();
    this.#restore();
  }

  /** Items and bytes that may wait. */
  get queueBounds(): PreparedDemand["options"]["queue"] {
    return this.#prepared.options.queue;
  }

  /** What is sent and wanted. */
  get contract(): NodeContract {
    return this.#prepared.contract;
  }

  /** Adds an item; with overflow `wait` until there is room or `signal` aborts. */
  add(
    request: Uint8Array,
    options: AddOptions,
    signal?: AbortSignal,
  ): Promise<Result<{ readonly ticket: string; readonly state: ItemState }>> {
    const disk = this.#queue.isOnDisk ? this.#disk : undefined;
    const refusal = disk?.refuseAdd(request.length);
    // Replies may wait for the disk that is the reason. Only a repeat has to ask the queue.
    if (refusal !== undefined && options.origin?.isRepeat !== true) {
      return Promise.resolve({ ok: false, refusal });
    }
    const contractTag = contractTagOf(this.contract.work);
    return new Promise((resolve) => {
      const call = this.#calls.open((reply) => {
        if (refusal === undefined) disk?.addEnded(request.length);
        resolve(addedOf(reply, options));
      }, signal && { signal, onGone: this.#abandon });
      this.#pump.later({ type: "add", call, request, options, contractTag, refusal });
    });
  }

  /** Cancels an item; the item when it is cancelled now, else why not. */
  cancel(sequence: number): Promise<Result<ItemView>> {
    return this.#change("cancel", sequence);
  }

  /** Starts the next run of a dead item; the item as it is then, else why not. */
  redrive(sequence: number): Promise<Result<ItemView>> {
    return this.#change("redrive", sequence);
  }

  /** Redrives dead items as far as there is room, or forgets them. */
  deadItems(action: "redrive" | "discard", which: DeadSelection): Promise<Result<DeadItemsResult>> {
    return new Promise((resolve) => {
      const call = this.#calls.open((reply) => {
        if (reply.kind !== "deadItems") resolve(refusalOf(reply, gone));
        else resolve({ ok: true, value: { done: reply.sequences.length, left: reply.left } });
      });
      this.#pump.handle({ type: "deadItems", call, action, which });
    });
  }

  /** See `ProducerService.acknowledge`. */
  acknowledge(ticket: string): void {
    const sequence = this.sequenceOf(ticket);
    if (sequence !== undefined) this.#pump.later({ type: "acknowledge", sequence });
  }

  /** Subscribes to outcomes. Earlier acknowledgements count, even those of the same tick. */
  subscribe(...args: Parameters<OutcomeStreams["subscribe"]>): Unsubscribe {
    this.#pump.flush();
    return this.outcomes.subscribe(...args);
  }

  /** The sequence that a ticket has in this queue, which may have dropped the item since. */
  sequenceOf(ticket: string): number | undefined {
    const resolved = this.tickets.resolve(ticket);
    return resolved.ok ? resolved.value : this.adoptedAs(ticket);
  }

  /** The item, while this queue knows it or keeps its outcome. */
  item(sequence: number): ItemView | undefined {
    const item = this.#queue.item(sequence);
    return item === undefined ? undefined : this.#wholeOf(item);
  }

  /** Items in the order of their tickets. @param page.after last ticket of the page before. */
  list(page: Omit<ItemsQuery, "after"> & { readonly after?: TicketParts }): ItemsPage {
    const { items, more } = this.#queue.list(page);
    return { items: items.map((item) => this.viewOf(item)), more };
  }

  /** Why the item does not move, while this queue knows it. */
  explain(sequence: number): ExplanationView | undefined {
    const { nowMs, nowEpochMs } = this.#clocks();
    const explanation = this.#queue.explain(sequence, nowMs);
    return explanation === undefined ? undefined : explanationViewOf(explanation, nowEpochMs);
  }

  /** The queue as the API shows it. */
  view(): DemandView {
    const snapshot = this.#queue.snapshot(this.#components.clock.nowMs());
    const { copy, isRedundant, isStopping } = this.#lasting;
    return {
      ...demandViewOf(snapshot, this.contract.work),
      // The replica of a lost pod that waits here would be lost with this pod too.
      ...(copy !== undefined && { copy: { ...copy, isWhole: isRedundant } }),
      ...(isStopping && { isEnding: true }),
    };
  }

  /** Counters and sizes, for metrics. */
  snapshot(): DemandSnapshot {
    return this.#queue.snapshot(this.#components.clock.nowMs());
  }

  /** Wanted, admitted at most and connected providers, for announcements. */
  providers(): { readonly desired: number; readonly max: number; readonly connected: number } {
    return this.#queue.providers();
  }

  viewOf(item: ItemSnapshot): ItemView {
    return itemViewOf(item, this.name, this.#clocks());
  }

  /** Takes a link whose first message, a Hello, follows. */
  linkOpened(link: LinkId, peer: WorkPeer, rttMs: number | undefined): void {
    const rtt = rttMs === undefined ? {} : { rttMs };
    this.backpressure.linkOpened(link);
    this.#pump.later({ type: "linkOpened", link, peer, ...rtt });
  }

  onMessage(link: LinkId, message: Uint8Array): void {
    const decoded = decodeToDemand(message, this.#room);
    if (!decoded.ok) {
      this.#components.links.refuse(link, decoded.reason);
      return;
    }
    if (decoded.value.kind.case === "hello" || this.backpressure.admits(message.length)) {
      this.#pump.later({ type: "message", link, message: decoded.value });
      return;
    }
    // The worker sends what was not confirmed again over its next link.
    this.#components.links.close(link);
    this.onLost(link, false);
  }

  onLost(link: LinkId, clean: boolean): void {
    this.backpressure.linkClosed(link);
    this.#pump.later({ type: "linkLost", link, clean });
  }

  rtt(nodeId: string, rttMs: number): void {
    this.#pump.later({ type: "rtt", nodeId, rttMs });
  }

  /** When the demand is to be closed, since the configuration no longer has it; else Infinity. */
  get removedUntilMs(): number {
    return this.#queue.removedUntilMs;
  }

  /** The configuration no longer has the demand: keeps its items, but nothing new is begun. */
  remove(untilMs: number): void {
    this.#pump.handle({ type: "remove", untilMs });
  }

  /** Takes over a changed configuration; an unchanged one touches nothing. */
  configure(prepared: PreparedDemand): void {
    if (this.removedUntilMs === Infinity && samePrepared(prepared, this.#prepared)) return;
    this.#prepared = prepared;
    const { contract, options } = prepared;
    this.#pump.handle({ type: "configure", contract: contract.work, options });
  }

  /** Whether another pod has the items now. */
  get isGiven(): boolean {
    return this.#lasting.isGiven;
  }

  /** Whether items that this queue does not know may be at another pod. */
  get hasLostItems(): boolean {
    return this.#lasting.hasLostItems;
  }

  /** See `LastingQueue.expectsItems`. */
  get expectsItems(): boolean {
    return this.#lasting.expectsItems;
  }

  /** Whether the Demand has `durability: Disk`. */
  get isOnDisk(): boolean {
    return this.#queue.isOnDisk;
  }

  /** For an item that is not here: whether this queue continues the one that it ended in. */
  hasDropped(ticket: TicketParts): boolean {
    return !this.expectsItems && this.#queue.origins.covers(ticket);
  }

  /** See `LastingQueue.lostPods`. */
  lostPods(): readonly NodeId[] {
    return this.#lasting.lostPods();
  }

  /** Whether another pod could go on with all that is here; undefined: nobody asked for it. */
  get isRedundant(): boolean | undefined {
    return this.#queue.isCopied ? this.#lasting.isRedundant : undefined;
  }

  /** A copy of the queue at another pod; undefined: there is none. */
  get copy(): CopyStatus | undefined {
    return this.#lasting.copy;
  }

  /** What would be lost if this process or its pod ended now. */
  get exposure(): QueueExposure {
    const { unsavedItems, predecessors } = this.#lasting;
    const takenOver = predecessors.map(({ nodeId, incarnation }) => `${nodeId}/${incarnation}`);
    return { unsavedItems, isOnDisk: this.#queue.isOnDisk, takenOver };
  }

  /** Pods that have a copy of the queue. */
  get copyPods(): readonly NodeId[] {
    return this.#lasting.copyPods;
  }

  /** The sequence of an item that came from another pod, or another start, with this ticket. */
  adoptedAs(ticket: string): number | undefined {
    return this.#queue.adoptedAs(ticket);
  }

  /** Takes over which other pods have a queue of the Demand. */
  podsChanged(pods: readonly OtherPod[]): void {
    this.#pump.handle({ type: "pods", pods });
  }

  /** These pods have certainly ended. */
  podsEnded(nodeIds: readonly NodeId[]): void {
    this.#pump.handle({ type: "podsEnded", nodeIds });
  }

  /** Another pod is ending. */
  podEnding(nodeId: NodeId): void {
    this.#pump.handle({ type: "podEnding", nodeId });
  }

  /** Another pod cannot be asked any more. */
  podLost(nodeId: NodeId): void {
    this.#pump.handle({ type: "podLost", nodeId });
  }

  /** Another pod cannot ask any more. */
  ownerLost(nodeId: NodeId): void {
    // After what it asked last.
    this.#pump.later({ type: "ownerLost", nodeId });
  }

  /** See `LastingInput`. @returns whether there were any. */
  dropCopies(): boolean {
    const { hasCopies } = this.#lasting;
    if (hasCopies) this.#pump.handle({ type: "dropCopies" });
    return hasCopies;
  }

  get bytes(): DemandQueue["bytes"] {
    return this.#queue.bytes;
  }

  get lacksMemory(): boolean {
    return this.#queue.lacksMemory(this.#components.clock.nowMs());
  }

  /** See the input `memory` of `DemandInput`. */
  memoryLooked(isShort: boolean, dropBytes: number): void {
    if (isShort === this.#queue.isShortOfMemory && dropBytes === 0) return;
    this.#pump.handle({ type: "memory", isShort, dropBytes });
  }

  /** Another pod asks about the copy of its queue. @returns undefined: this queue is gone. */
  podAsked(peer: WorkPeer, request: CopyRequest): Promise<CopyAnswer | undefined> {
    return new Promise((resolve) => {
      const call = this.#podCalls.open((answer) => {
        resolve("case" in answer ? answer : undefined);
      });
      const memory = this.#components.memory?.level ?? "ok";
      this.#pump.later({ type: "podAsked", peer, call, request, memory });
    });
  }

  /** The pod is ending: another one gets a copy of the queue, while the program goes on. */
  stopping(): void {
    this.#pump.handle({ type: "stopping" });
  }

  /** Stops accepting; resolves when another pod goes on with the queue, or nothing is pending. */
  drain(): Promise<void> {
    this.stopping();
    this.#pump.handle({ type: "drain" });
    this.#pump.handle({ type: "handOver" });
    return this.#drained.promise.finally(warnOfLoss(this.name, this.#lasting, this.#components));
  }

  /** Ends every pending item with `code` and the host with it. */
  close(code: SystemCode, reason: string): void {
    if (code === "SHUTDOWN") tellLoss(this.name, this.#lasting, this.#components);
    this.#isOutlived = code === "SHUTDOWN" && (this.#queue.isOnDisk || this.copy?.isWhole === true);
    this.#pump.handle({ type: "close", code, reason });
    if (this.#queue.isOnDisk && code !== "SHUTDOWN") void this.#disk?.forget();
    this.#pump.close();
    this.backpressure.close();
    this.#calls.closeAll();
    this.#podCalls.closeAll();
    this.#drained.resolve();
  }

  #change(type: "cancel" | "redrive", sequence: number): Promise<Result<ItemView>> {
    return new Promise((resolve) => {
      const call = this.#calls.open((reply) => {
        const changed = reply.kind === "cancelled" || reply.kind === "redriven";
        // Looked at now: a later turn may forget it.
        const item = changed ? this.item(sequence) : undefined;
        resolve(item === undefined ? refusalOf(reply, gone) : { ok: true, value: item });
      });
      this.#pump.handle({ type, call, sequence });
    });
  }

  /** With what only a dead item has, which lists and streams leave out. */
  #wholeOf(item: ItemSnapshot): ItemView {
    const deadLetter = this.#queue.deadLetter(item.sequence);
    return { ...this.viewOf(item), deadLetter };
  }

  readonly #abandon = (call: number): void => {
    this.#pump.handle({ type: "addCancelled", call });
  };

  #clocks(): TwoClocks {
    const { clock, wallClock } = this.#components;
    return { nowMs: clock.nowMs(), nowEpochMs: wallClock.nowEpochMs() };
  }

  /** What an earlier start left on the disk goes on. */
  #restore(): void {
    const items = this.#queue.isOnDisk ? (this.#disk?.restored() ?? []) : [];
    if (items.length === 0) return;
    const { logger } = this.#components;
    logger.info({ demand: this.name, items: items.length }, "continuing a queue from the disk");
    this.#pump.handle({ type: "restored", items });
    for (const { record } of items) {
      const sequence = this.#queue.recordAdoptedAs(record.ticket);
      if (sequence !== undefined) this.#disk?.name(sequence, record.ticket);
    }
  }

  /** Made when it is needed. */
  get #disk(): QueueOnDisk | undefined {
    const { queueFile } = this.#components;
    this.#onDisk ??=
      queueFile && new QueueOnDisk(this.name, { ...this.#components, store: queueFile() });
    return this.#onDisk;
  }

  #perform(effect: LastingEffect): void {
    switch (effect.type) {
      case "keep":
        void this.#disk?.keep(effect).then((isGood) => {
          this.#pump.later({ type: "written", write: effect.write, isGood });
        });
        break;
      case "send":
        this.#components.links.send(effect.link, encodeToProvider(effect.message));
        break;
      case "closeLink":
        this.#components.logger.debug({ demand: this.name, reason: effect.reason }, "link closed");
        this.backpressure.linkClosed(effect.link);
        this.#components.links.close(effect.link);
        break;
      case "reply":
        this.#calls.answer(effect.call, effect.reply);
        break;
      case "outcome":
        if (this.#isOutlived) break;
        this.outcomes.append(effect);
        this.#events.ended(effect.item.ticket, () => this.#wholeOf(effect.item));
        break;
      case "providersChanged":
        this.#events.providersChanged();
        break;
      case "incompatible": {
        const { nodeId: peer, capability, reason } = effect;
        const demand = this.name;
        this.#components.onIncompatible({ own: "demand", demand, capability, peer, reason });
        break;
      }
      case "askPod":
        void this.#events.askPod(effect.to, effect.request).then((answer) => {
          this.#pump.later({ type: "podAnswered", call: effect.call, answer });
        });
        break;
      case "answerPod":
        this.#podCalls.answer(effect.call, effect.answer);
        break;
      case "tellEnding":
        this.#events.tellEnding();
        break;
      case "handedOver":
        this.#components.logger.info(
          { demand: this.name, to: effect.to, items: this.#queue.openItems },
          "another pod continues the queue",
        );
        this.#events.handedOver();
        this.outcomes.moved();
        this.#drained.resolve();
        break;
      case "tookOver":
      case "takenOver":
        tellTakeOver(this.name, effect, this.#components);
        if (effect.type === "takenOver") this.outcomes.moved();
        break;
      case "backupLost":
        warnOfLostBackup(this.name, effect, this.#components);
        break;
      case "drained":
        this.#drained.resolve();
        break;
      default:
        assertNever(effect);
    }
  }

  /** A bug: whoever the input came from pays for it, not the process. */
  #failed(error: unknown, input: LastingInput | undefined): void {
    const { links, logger } = this.#components;
    if (input?.type === "message") {
      links.fail(input.link, error);
      return;
    }
    logger.error({ err: error, demand: this.name, input: input?.type }, "a queue failed");
    if (input?.type === "podAsked") this.#podCalls.answer(input.call, { kind: "failed" });
    else if (input !== undefined && input.type !== "podAnswered" && "call" in input) {
      this.#calls.answer(input.call, { kind: "failed" });
    }
  }
}
