/**
 * Runs the `QueuePod` of one Demand. It supplies the time, connects the pod to its authority, its
 * disk, other pods and workers, and returns replies to their callers. replication/queue-pod.ts
 * explains the protocol.
 */
import type { Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { BatchEngine, BatchPump } from "../../../runtime/engine/batch-pump.ts";
import type { DemandReport, ReplicationReport } from "../../reports/demand-report.ts";
import { assertNever } from "../../../runtime/pure/ports.ts";
import type { Term, TermRequest } from "../../terms/queue-term.ts";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";
import type { Refusal, Result } from "../../refusals/refusal.ts";
import type { ChannelHandler, ChannelId } from "../../peers/channels.ts";
import { AddedOutcomes } from "./added-outcomes.ts";
import type { NodeContract } from "./contracts.ts";
import { EarlierTotals } from "./earlier-totals.ts";
import { contractTagOf } from "../core/contract-cache.ts";
import type { Bulk, BulkSlice, DemandReply, WorkPeer } from "../queue/demand-events.ts";
import { type DemandOptions, isOneQueue } from "../items/demand-options.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";
import type { ItemInfo, SystemCode } from "../core/item.ts";
import type { FailureGroup } from "../items/failure-counts.ts";
import { noItems } from "../items/kinds.ts";
import { QueueHistory } from "../items/queue-history.ts";
import { removedDemand } from "../core/refusal.ts";
import type { DemandSnapshot, OutcomeEntry, QueueExposure } from "../core/snapshot.ts";
import { droppedOutcome, isTicket, lostItem, type TicketParts } from "../core/ticket.ts";
import { explanationViewOf } from "../service/explanation-view.ts";
import { createHostPump, type HostComponents } from "./host-components.ts";
import { decodeToDemand, encodeToProvider } from "../wire/work-messages.ts";
import type { MemoryLedger } from "./memory-ledger.ts";
import { OutcomeStreams } from "./outcome-streams.ts";
import { type NoReply, PendingCalls, refusalOf } from "./pending-calls.ts";
import { noReply, uncommitted, whyNotInQueue } from "./host-refusals.ts";
import type { LogSlots } from "./log-slots.ts";
import type { QueuePod, QueuePodEffect, QueuePodInput } from "../replication/index.ts";
import { PodChannels } from "./pod-channels.ts";
import { primaryAway } from "./queue-away.ts";
import { QueueFactory, type QueueParts } from "./queue-factory.ts";
import { noRow, TableHost } from "./table-host.ts";
import { isSamePrepared, type PreparedDemand } from "./work-options.ts";
import type {
  AddOptions,
  ExplanationView,
  ItemState,
  Unsubscribe,
} from "../service/work-service.ts";
import type { TableEffect, TableInput, WindowPod } from "../window/index.ts";
import { WorkerBackpressure } from "./worker-backpressure.ts";

/** The callbacks from a `DemandHost` to its node. */
export interface DemandHostEvents {
  /** The desired, maximum or connected number of providers has changed. */
  providersChanged(): void;
  /** A ticket has an outcome. */
  itemEnded(ticket: string, viewOf: () => ItemInfo): void;
  /** Some awaited outcomes will not come, because the queue does not have their items. */
  itemsMissing(): void;
  /** A replicated queue has another primary, or its first. */
  primaryChanged(): void;
  /** The terms of all replicated queues of the node. */
  terms(): readonly Term[];
  /** The charges of all Demands of the node. */
  readonly ledger: MemoryLedger;
}

type HostInput = QueuePodInput | { readonly type: "table"; readonly input: TableInput };
type HostEffect = QueuePodEffect | TableEffect;

/** A drain that takes longer warns of its items, because the process may be killed first. */
const warnAfterMs = 1_000;
const lossRemedies = {
  memory: "To keep them, set spec.queue.durability to Replicated or Disk",
  disk: "To keep them, give the pod a volume claim with spillway.dev/state-volume",
  replicated: "To keep them, leave another pod running, or set spec.queue.dedicated.storage",
  postgres: "",
} as const;

/** These waiters stand for readers that may reconnect, and must then have missed nothing. */
const readers = { named: {}, ofAll: {} } as const;

export class DemandHost implements ChannelHandler {
  readonly name: string;
  /** Whether all pods of the Demand have one queue. Otherwise this pod is a group of one. */
  readonly isReplicated: boolean;
  readonly outcomes: OutcomeStreams;
  readonly backpressure: WorkerBackpressure;
  readonly history: QueueHistory;
  readonly podChannels: PodChannels;
  /** Only if the items of the queue are rows. */
  readonly table: TableHost | undefined;
  readonly #components: HostComponents;
  readonly #events: DemandHostEvents;
  readonly #factory: QueueFactory;
  readonly #pod: QueuePod | WindowPod;
  /** The same pod, unless a table has the queue. */
  readonly #keeper: QueuePod | undefined;
  readonly #pump: BatchPump<HostInput, HostEffect>;
  readonly #disk: LogSlots | undefined;
  readonly #unwatch: (() => void) | undefined;
  readonly #added = new AddedOutcomes();
  readonly #earlierTotals = new EarlierTotals();
  readonly #slabs = new SlabAllocator();
  readonly #calls = new PendingCalls<DemandReply>();
  readonly #drained = Promise.withResolvers<void>();
  #prepared: PreparedDemand;
  /** The term as of the last tick. */
  #lastTerm: Term | undefined;
  #wasPrimary = false;
  /** An empty queue, which a pod shows while it is not the primary. */
  #standIn: DemandQueue | undefined;
  #removedUntilMs = Infinity;
  #isShortOfMemory = false;
  #declineWarnAtMs = -Infinity;
  #hasMissingItems = false;
  /** It stays set between two subscriptions, so that a reader that reconnects misses nothing. */
  #watchesAll = false;
  /** The open subscriptions that have asked for that. */
  readonly #watchersOfAll = new Set<object>();
  #runs = 0;

  /** @param replaced the host of an earlier Demand, whose disk may not be cleared yet. */
  constructor(
    prepared: PreparedDemand,
    components: HostComponents,
    events: DemandHostEvents,
    replaced?: DemandHost,
  ) {
    this.name = prepared.name;
    this.isReplicated = isOneQueue(prepared.options);
    this.#components = components;
    this.#events = events;
    this.#prepared = prepared;
    this.#factory = new QueueFactory(components, () => this.#prepared);
    this.#disk = this.#factory.openDisk();
    if (prepared.options.queue.durability === "postgres") {
      this.table = this.#createTable();
      this.#pod = this.table.pod;
    } else {
      this.#pod = this.#keeper = this.#factory.createPod(
        {
          terms: () => events.terms(),
          memory: () => events.ledger.memoryFor(this.name),
          createQueue: (queueId) => this.#createQueue(queueId),
        },
        this.#disk?.read({ isCleared: replaced?.isReplicated === false }),
      );
    }
    this.outcomes = new OutcomeStreams({
      incarnation: components.self.incarnation,
      source: {
        outcomes: (...args) => (this.isReplicated ? this.#added : this.queue).outcomes(...args),
      },
      isFromOtherPod: () => !this.isPrimary,
    });
    const uncommittedBytes = (): number => (this.isPrimary ? this.#pod.pendingBytes : 0);
    this.backpressure = new WorkerBackpressure(components, uncommittedBytes);
    this.history = new QueueHistory(components.wallClock.nowEpochMs());
    this.#pump = createHostPump(this.#engine(), components, {
      perform: (effect) => this.#perform(effect),
      onFailure: (error, input) => this.#onFailure(error, input),
      onRan: () => this.#onRan(),
    });
    const later = (input: QueuePodInput): void => this.#pump.later(input);
    this.podChannels = new PodChannels(this.name, components, later);
    this.#unwatch = this.#authority?.watch(this.name, (it) => later({ type: "authority", ...it }));
    this.#reportToAuthority();
    this.#applyConfiguration();
  }

  /**
   * Only for reading. It may show changes that are not committed yet, and is empty at every pod but
   * the primary.
   */
  get queue(): DemandQueue {
    return this.#pod.queue ?? (this.#standIn ??= this.#createQueue(0));
  }

  get options(): DemandOptions {
    return this.#prepared.options;
  }

  get contract(): NodeContract {
    return this.#prepared.contract;
  }

  /** Whether the Demand does not select this pod, which only stands by for its queue. */
  get isStandby(): boolean {
    return this.#prepared.isStandby === true;
  }

  /** How often the engine has run. Its state changes only then. */
  get runs(): number {
    return this.#runs;
  }

  /** See `QueuePod.waitsForTerm`. */
  get waitsForTerm(): boolean {
    return this.#keeper?.waitsForTerm(this.#components.clock.nowMs()) ?? false;
  }

  get term(): Term | undefined {
    return this.#pod.term;
  }

  get isPrimary(): boolean {
    return this.#pod.queue !== undefined;
  }

  /** Whether this pod is the primary, and can expect its backup to confirm a call. */
  get isServing(): boolean {
    if (!this.isReplicated) return true;
    return this.isPrimary && !this.#pod.isStalled(this.#components.clock.nowMs());
  }

  /** See `QueuePod.isSettled`. */
  get isSettled(): boolean {
    return this.isReplicated && this.#keeper?.isSettled === true;
  }

  /** When a Demand that was removed from the configuration will be closed. Otherwise Infinity. */
  get removedUntilMs(): number {
    return this.#removedUntilMs;
  }

  /** The loss that would occur if this pod and its backup terminated now. */
  get exposure(): QueueExposure {
    const isSaved = this.#isOnClaim && !this.isReplicated;
    const unsavedItems = isSaved ? 0 : (this.#keeper?.queue?.openItems ?? 0);
    return { unsavedItems, isOnDisk: this.#disk !== undefined };
  }

  /** The primary's outcomes share their results with its queue. */
  get bytes(): DemandQueue["bytes"] {
    const { queue, pendingBytes } = this.#pod;
    return queue?.bytes ?? { open: pendingBytes, ended: this.#added.bytes, expendable: 0 };
  }

  get lacksMemory(): boolean {
    return this.#pod.queue?.lacksMemory(this.#components.clock.nowMs()) ?? false;
  }

  /** Adds an item. With overflow `wait`, it waits until there is capacity or `signal` aborts. */
  add(
    request: Uint8Array,
    given: AddOptions,
    signal?: AbortSignal,
  ): Promise<Result<{ readonly ticket: string; readonly state: ItemState }>> {
    const reader = this.#readerOf(given);
    const refusal = this.#removedUntilMs === Infinity ? undefined : removedDemand(this.name);
    if (this.table !== undefined) {
      if (refusal === undefined || given.origin?.isRepeat)
        return this.table.add(request, given, reader);
      return Promise.resolve({ ok: false, refusal });
    }
    // The size of this queue limits its watches, so that of a reader lasts until the outcome.
    const options = reader ? { ...given, withoutOutcome: false, waiter: undefined } : given;
    const contractTag = contractTagOf(this.contract.work);
    const mayExist = options.origin !== undefined || this.options.queue.durability !== "memory";
    return new Promise((resolve) => {
      const call = this.#calls.open((reply) => {
        if (reply.kind !== "added") resolve(refusalOf(reply, mayExist ? uncommitted : noReply));
        else resolve({ ok: true, value: { ticket: reply.ticket, state: reply.state } });
      }, signal && { signal, onAbort: this.#abandon });
      this.#pump.later({ type: "add", call, request, options, contractTag, refusal });
    });
  }

  cancel(sequence: number): Promise<Result<ItemInfo>> {
    return this.#change(sequence, (call) => ({ type: "cancel", call, sequence }));
  }

  /** Starts the next run of a dead item, or ends the delay of a delayed one. */
  redrive(sequence: number, restart?: boolean): Promise<Result<ItemInfo>> {
    return this.#change(sequence, (call) => ({ type: "redrive", call, sequence, restart }));
  }

  /** See `ProducerService.bulk`. A pod that is not the primary has no items, holds or pause. */
  async bulk(bulk: Bulk): Promise<Result<BulkSlice>> {
    const empty = { counts: noItems(), skipped: 0, isFull: false };
    if (!this.isPrimary) return { ok: true, value: empty };
    return this.#call(
      (call) => ({ type: "bulk", call, bulk }),
      (reply) => (reply.kind === "slice" ? reply.slice : undefined),
    );
  }

  /** See `ProducerService.liftHolds`. */
  async liftHolds(fairnessKey: string | undefined): Promise<Result<number>> {
    if (!this.isPrimary) return { ok: true, value: 0 };
    return this.#call(
      (call) => ({ type: "liftHolds", call, fairnessKey }),
      (reply) => (reply.kind === "holdsLifted" ? reply.count : undefined),
    );
  }

  /** @returns whether anything has changed. */
  async setPaused(isPaused: boolean): Promise<Result<boolean>> {
    if (!this.isPrimary) return { ok: true, value: false };
    return this.#call(
      (call) => ({ type: "setPaused", call, isPaused }),
      (reply) => (reply.kind === "pauseSet" ? reply.hasChanged : undefined),
    );
  }

  /** See `Demands.batch`. */
  batch(batch: BatchCall, contractTag = contractTagOf(this.contract.work)): Promise<Result<Batch>> {
    const refusal = this.#removedUntilMs === Infinity ? undefined : removedDemand(this.name);
    if (this.table !== undefined) return this.table.batch(batch, contractTag, refusal);
    return this.#call(
      (call) => ({ type: "batch", call, batch, contractTag }),
      (reply) => (reply.kind === "batch" ? reply.batch : undefined),
    );
  }

  /** Resolves when every change so far is committed, or to false if it may never be. */
  commit(): Promise<boolean> {
    return new Promise((resolve) => {
      const call = this.#calls.open(({ kind }) => resolve(kind === "committed"));
      this.#pump.later({ type: "commit", call });
    });
  }

  /** See `ProducerService.acknowledge`. */
  acknowledge(ticket: string): void {
    this.#added.acknowledge(ticket);
    if (isTicket(ticket)) this.#pump.later({ type: "acknowledgeTicket", ticket });
  }

  /** Subscribes to outcomes. Earlier acknowledgements count, even those of the same tick. */
  subscribe(...args: Parameters<OutcomeStreams["subscribe"]>): Unsubscribe {
    this.#watchesAll ||= args[0].watchesAll === true;
    if (args[0].submitter !== undefined) this.#pump.later({ type: "watchUnacknowledged" });
    this.#pump.flush();
    if (args[0].watchesAll === true) this.#watchersOfAll.add(args);
    const unsubscribe = this.outcomes.subscribe(...args);
    return () => {
      this.#watchersOfAll.delete(args);
      unsubscribe();
    };
  }

  /** Adds a waiter to a watch of a replicated queue. @returns false if the ticket has none. */
  joinWatch(ticket: string, waiter: object): boolean {
    if (!this.#pod.awaits(ticket)) return false;
    this.#pod.watch(ticket, waiter);
    return true;
  }

  /** See `ProducerService.watch`. */
  watch(ticket: string, waiter: object): boolean {
    if (this.table !== undefined) return this.table.watch(ticket, waiter);
    if (this.isReplicated) this.#pump.later({ type: "watchTicket", ticket, waiter });
    return this.isReplicated || this.queue.sequenceOf(ticket) !== undefined;
  }

  unwatch(ticket: string, waiter: object): void {
    if (this.isReplicated) this.#pump.later({ type: "unwatchTicket", ticket, waiter });
  }

  /** Whether this pod is a group of one, and the ticket is of its queue. */
  isIssuerOf(ticket: string, { nodeId }: TicketParts): boolean {
    if (this.isReplicated) return false;
    return this.#keeper?.isOrSucceeds(nodeId) || this.queue.sequenceOf(ticket) !== undefined;
  }

  /** The item, as long as it is pending in this queue or its outcome is retained. */
  item(sequence: number): ItemInfo | undefined {
    const item = this.queue.item(sequence);
    return item === undefined ? undefined : this.#withDetails(item);
  }

  /** Why this pod does not have an item. `QUEUE_LOST` also stands for "it is at another pod". */
  whyMissing(ticket: string, parts: TicketParts): Refusal {
    const { queue, term } = this.#pod;
    if (queue === undefined || this.#keeper?.hasLost(parts) === true) return lostItem;
    if (this.table !== undefined) return noRow;
    if (this.isReplicated) return whyNotInQueue(queue, term?.queueId ?? 0, parts);
    if (!this.isIssuerOf(ticket, parts)) return lostItem;
    // Only the process that issued a ticket can verify it.
    const own = this.#factory.tickets.resolve(ticket, parts);
    return own.ok || own.refusal === lostItem ? droppedOutcome() : own.refusal;
  }

  /** Explains why the item is not moving. Undefined if this queue does not have it. */
  explain(sequence: number): ExplanationView | undefined {
    const { self, clock, wallClock } = this.#components;
    const explanation = this.queue.explain(sequence, clock.nowMs());
    const { nodeId } = self;
    return explanation && { ...explanationViewOf(explanation, wallClock.nowEpochMs()), nodeId };
  }

  /** The queue as the API shows it. */
  report(): DemandReport {
    const { clock, wallClock } = this.#components;
    const recent = this.history.recent(wallClock.nowEpochMs());
    const report = this.queue.report(clock.nowMs());
    return { ...report, ...this.table?.report(report), ...this.#podReport(), recent };
  }

  /** The codes with the most dead items, and with the most that wait for a retry. */
  failureGroups(): Record<"failures" | "retries", FailureGroup[]> {
    const { queue, table } = this;
    return {
      failures: table?.upkeep?.groupsOf("dead") ?? queue.deadGroups(),
      retries: table?.upkeep?.groupsOf("delayed") ?? queue.retryGroups(),
    };
  }

  /** Undefined for a group of one. */
  replication(): ReplicationReport | undefined {
    if (!this.isReplicated) return undefined;
    const { term, phase } = this.#pod;
    const pair = term && {
      term: term.number,
      primary: term.primary.nodeId,
      ...(term.backup && { backup: term.backup.nodeId }),
    };
    // It has no counts yet, and those of a primary would say that the queue is empty.
    if (phase === "restoring") return { role: "backup", ...pair };
    if (phase === "backup" || phase === "forwarder") {
      const ms = this.podChannels.disconnectedMs;
      return { role: phase, ...pair, ...(ms !== undefined && { disconnectedSeconds: ms / 1_000 }) };
    }
    const { self, clock } = this.#components;
    const isRedundant = this.#keeper?.isRedundant(clock.nowMs()) ?? true;
    const countsFrom = self.nodeId;
    return { role: "primary", ...pair, isRedundant, isStalled: !this.isServing, countsFrom };
  }

  /** Counters and sizes, for metrics and reports. Only the primary counts items and providers. */
  snapshot(): DemandSnapshot {
    const own = this.queue.snapshot(this.#components.clock.nowMs());
    const snapshot = this.table?.snapshot(own) ?? own;
    const totals = this.#earlierTotals.addTo(snapshot.totals);
    return { ...snapshot, ...this.#podReport(), totals };
  }

  /** Accepts a channel. Its first message, a Hello, follows. */
  channelOpened(channel: ChannelId, peer: WorkPeer, rttMs: number | undefined): void {
    const rtt = rttMs === undefined ? {} : { rttMs };
    this.backpressure.channelOpened(channel);
    this.#pump.later({ type: "channelOpened", channelId: channel, peer, ...rtt });
  }

  onMessage(channel: ChannelId, message: Uint8Array): void {
    const decoded = decodeToDemand(message, this.#slabs);
    if (!decoded.ok) {
      this.#components.channels.refuse(channel, decoded.reason);
      return;
    }
    if (decoded.value.kind.case === "hello" || this.backpressure.admits(message.length)) {
      this.#pump.later({ type: "message", channelId: channel, message: decoded.value });
      return;
    }
    // The worker resends its unconfirmed messages on its next channel.
    this.#components.channels.close(channel);
    this.onLost(channel, false);
  }

  onLost(channel: ChannelId, clean: boolean): void {
    this.backpressure.channelClosed(channel);
    this.#pump.later({ type: "channelLost", channelId: channel, clean });
  }

  rtt(nodeId: string, rttMs: number): void {
    this.#pump.later({ type: "rtt", nodeId, rttMs });
  }

  /** Marks the Demand as removed. The queue retains its items, but starts no new work. */
  remove(untilMs: number): void {
    this.#removedUntilMs = untilMs;
    this.#standIn = undefined;
    this.#pump.handle({ type: "remove", untilMs });
  }

  /** Applies a configuration. Does nothing if it is unchanged. */
  configure(prepared: PreparedDemand): void {
    const isSame = this.#removedUntilMs === Infinity && isSamePrepared(prepared, this.#prepared);
    this.#prepared = prepared;
    if (!isSame) this.#applyConfiguration();
  }

  /** Passes a memory sample to the queue. See the input `memory` of `DemandInput`. */
  memorySampled(isShort: boolean, dropBytes: number): void {
    // A queue needs a tick to notice that another Demand has made room, or needs some.
    const needsTick = this.lacksMemory || this.#events.ledger.mayNeedEviction;
    if (isShort === this.#isShortOfMemory && dropBytes === 0 && !needsTick) return;
    this.#isShortOfMemory = isShort;
    const maxBytes = this.#added.bytes - dropBytes;
    this.#added.trim({ ...this.options.retention, maxBytes }, this.#components.clock.nowMs());
    this.#pump.handle({ type: "memory", isShort, dropBytes });
  }

  /** The pod is shutting down, so others should take its part. The program can still add items. */
  stopping(): void {
    this.#pump.handle({ type: "stopping" });
  }

  /** Stops accepting items. Resolves when the pod can end without a loss. */
  drain(): Promise<void> {
    const { timers, logger } = this.#components;
    this.stopping();
    this.#pump.handle({ type: "drain" });
    if (this.#isOnClaim && !this.isReplicated) this.#drained.resolve();
    const cancelWarning = timers.after(warnAfterMs, () => {
      const items = this.#endangeredItems;
      const remedy = lossRemedies[this.options.queue.durability];
      const message = `unfinished items are lost unless they are done in time. ${remedy}`;
      if (items > 0 && this.#keeper?.hasSuccessor !== true)
        logger.warn({ demand: this.name, items }, message);
    });
    return this.#drained.promise.finally(cancelWarning).then(() => this.table?.drained());
  }

  /** Closes the host. Pending items end with `code`, unless a disk or another pod may have them. */
  close(code: SystemCode, reason: string): void {
    const { channels, logger } = this.#components;
    const items = code === "SHUTDOWN" ? this.#endangeredItems : 0;
    if (items > 0) logger.warn({ demand: this.name, items }, "unfinished items are lost");
    const mayContinue = this.isReplicated || (this.#disk !== undefined && code === "SHUTDOWN");
    if (!mayContinue) {
      this.#pump.handle({ type: "close", code, reason });
      void this.#disk?.clear();
    } else if (!this.isReplicated) this.#pump.flush();
    this.#pump.close();
    this.#events.ledger.delete(this.name);
    this.#unwatch?.();
    this.table?.close();
    this.podChannels.close();
    if (mayContinue) for (const it of this.backpressure.channels) channels.close(it);
    this.backpressure.close();
    this.#calls.closeAll();
    this.#drained.resolve();
  }

  get #authority(): HostComponents["authority"] {
    return this.isReplicated ? this.#components.authority : undefined;
  }

  /** Whether the queue is on a disk that outlives the pod. */
  get #isOnClaim(): boolean {
    return this.#disk !== undefined && this.#components.isPersistent === true;
  }

  /** The unfinished items that neither such a disk nor a pod which stays has. */
  get #endangeredItems(): number {
    if (!this.isReplicated) return this.exposure.unsavedItems;
    return this.#keeper?.unsavedItems(this.#components.clock.nowMs()) ?? 0;
  }

  #engine(): BatchEngine<HostInput, HostEffect> {
    const pod = this.#pod;
    return {
      begin: (nowMs) => {
        // This comes before the tick, so that each outcome can be read until the next one.
        this.#added.trim(this.options.retention, nowMs);
        pod.begin(nowMs);
      },
      take: (input, nowMs) => {
        if (input.type === "table") this.table?.pod.take(input.input, nowMs);
        else pod.take(input, nowMs);
      },
      finish: (nowMs) => {
        const effects = pod.finish(nowMs);
        this.#events.ledger.set(this.name, pod.charge);
        return effects;
      },
      nextDeadlineMs: () => pod.nextDeadlineMs(),
    };
  }

  #createTable(): TableHost {
    const { nodeId } = this.#components.self;
    return new TableHost(this.#components, {
      prepared: () => this.#prepared,
      createQueue: (queueId, parts) => this.#createQueue(queueId, parts),
      ownTerms: () => this.#events.terms().filter((it) => it.primary.nodeId === nodeId).length,
      later: (input) => this.#pump.later({ type: "table", input }),
    });
  }

  #createQueue(queueId: number, parts?: QueueParts): DemandQueue {
    const queue = this.#factory.createQueue(queueId, parts);
    const [nowMs, untilMs] = [this.#components.clock.nowMs(), this.#removedUntilMs];
    queue.take({ type: "memory", isShort: this.#isShortOfMemory, dropBytes: 0 }, nowMs);
    if (untilMs !== Infinity) queue.take({ type: "remove", untilMs }, nowMs);
    return queue;
  }

  #applyConfiguration(): void {
    this.#removedUntilMs = Infinity;
    this.#standIn = undefined;
    this.#pump.handle({ type: "configure", contract: this.contract.work, options: this.options });
  }

  #readerOf({ submitter }: AddOptions): object | undefined {
    // The backlog of a table has no bound, so a reader that has left must not fill the watches.
    if (this.#watchesAll && this.table?.isWatchingMost && this.#watchersOfAll.size === 0) {
      this.#watchesAll = false;
      this.table.pod.unwatchAll(readers.ofAll);
    }
    if (submitter !== undefined) return readers.named;
    return this.#watchesAll ? readers.ofAll : undefined;
  }

  #onReply(call: number, reply: DemandReply): void {
    if (this.#calls.resolve(call, reply) || reply.kind !== "added") return;
    // The caller has left in this very tick, without the ticket that it would need for this.
    if (reply.waiter !== undefined) this.unwatch(reply.ticket, reply.waiter);
  }

  readonly #abandon = (call: number): void => {
    this.#pump.handle({ type: "addCancelled", call });
  };

  /** @param read runs in the tick of the reply. It returns undefined for a refusal. */
  #call<T>(
    inputOf: (call: number) => QueuePodInput,
    read: (reply: DemandReply | NoReply) => T | undefined,
  ): Promise<Result<T>> {
    const { nodeId } = this.#components.self;
    if (!this.isServing) return Promise.resolve({ ok: false, refusal: primaryAway(nodeId) });
    return new Promise((resolve) => {
      const call = this.#calls.open((reply) => {
        const value = read(reply);
        resolve(value === undefined ? refusalOf(reply, noReply) : { ok: true, value });
      });
      this.#pump.handle(inputOf(call));
    });
  }

  /** It reads the item at once, because a later tick may drop it. */
  #change(sequence: number, inputOf: (call: number) => QueuePodInput): Promise<Result<ItemInfo>> {
    return this.#call(inputOf, ({ kind }) =>
      ["cancelled", "redriven", "woken"].includes(kind) ? this.item(sequence) : undefined,
    );
  }

  /** Adds the attempts, batches and a dead item's request, which lists and streams leave out. */
  #withDetails(item: ItemInfo): ItemInfo {
    const details = this.queue.details(item.sequence, this.#components.clock.nowMs());
    const request = item.state === "dead" ? details?.request : undefined;
    const batches = this.queue.batchesOf(item.sequence);
    return { ...item, request, batches, lastAttempts: details?.attempts };
  }

  /** The part of the report that the queue does not know. */
  #podReport(): Partial<DemandReport> {
    return {
      replication: this.replication(),
      ...(!this.isPrimary && { deficit: 0 }),
      ...(this.#pod.isStopping && { isStopping: true }),
    };
  }

  #reportToAuthority(request?: TermRequest): void {
    this.#authority?.send(this.name, { report: this.#pod.report(), ...(request && { request }) });
  }

  #onRan(): void {
    const { wallClock, onItemTimes } = this.#components;
    this.#runs += 1;
    this.#components.onQueueRan?.();
    this.backpressure.update();
    const times = this.queue.takeTimes();
    const tally = this.#earlierTotals.addTo(this.queue.tally());
    this.history.record({ ...tally, ...this.table?.waiting }, times, wallClock.nowEpochMs());
    onItemTimes?.(this.name, times);
    if (!this.isReplicated) return;
    if (this.#pod.isDrained) this.#drained.resolve();
    if (!this.#hasMissingItems) return;
    this.#hasMissingItems = false;
    // Their waiters look them up, and so learn why.
    this.#events.itemsMissing();
    this.outcomes.notifyMissing();
  }

  #perform(effect: HostEffect): void {
    const { channels, logger, clock } = this.#components;
    switch (effect.type) {
      case "send":
        return void channels.send(effect.channelId, () => encodeToProvider(effect.message));
      case "closeChannel":
        logger.debug({ demand: this.name, reason: effect.reason }, "channel closed");
        this.backpressure.channelClosed(effect.channelId);
        return channels.close(effect.channelId);
      case "reply":
        return this.#onReply(effect.call, effect.reply);
      case "outcome":
        // An outcome of a replicated queue goes to the streams of the pod that added the item.
        if (!this.isReplicated) this.outcomes.append(effect);
        return this.#events.itemEnded(effect.item.ticket, () => this.#withDetails(effect.item));
      case "addedItemEnded":
        if (effect.item === undefined) this.#hasMissingItems = true;
        else this.#addedItemEnded(this.#added.add(effect.item, clock.nowMs()));
        return;
      case "providersChanged":
        return this.#events.providersChanged();
      case "incompatible": {
        const { nodeId: peer, capability, reason } = effect;
        const demand = this.name;
        return this.#components.onIncompatible({ own: "demand", demand, capability, peer, reason });
      }
      case "drained":
        return this.#drained.resolve();
      case "sendToPod":
        return this.podChannels.send(effect.to, effect.message);
      case "writeReplica":
        return void this.#disk?.write(effect).then((written) => this.#pump.later(written));
      case "statement":
      case "visited":
        return this.table?.perform(effect);
      case "fillDeclined":
        return this.#warnOfDecline(effect);
      case "requestTerm":
        return this.#reportToAuthority(effect.request);
      case "reportChanged":
        if (this.isReplicated) this.#noteTerm();
        return this.#reportToAuthority();
      default:
        assertNever(effect);
    }
  }

  #warnOfDecline({ charge, memory }: Extract<QueuePodEffect, { type: "fillDeclined" }>): void {
    const { logger, clock } = this.#components;
    if (clock.nowMs() < this.#declineWarnAtMs) return;
    this.#declineWarnAtMs = clock.nowMs() + 60_000;
    const needed = { heapBytes: charge.heapBytes, totalBytes: charge.totalBytes };
    logger.warn(
      { demand: this.name, needed, others: memory.others, limit: memory.limit },
      "this pod has no memory for a replica of the queue, and so cannot be its backup. " +
        "Raise the annotation spillway.dev/memory-limit",
    );
  }

  #addedItemEnded(entry: OutcomeEntry): void {
    this.outcomes.append(entry);
    this.#events.itemEnded(entry.item.ticket, () => entry.item);
  }

  #noteTerm(): void {
    const { logger, clock } = this.#components;
    const { term, queue } = this.#pod;
    const before = this.#lastTerm;
    if (term === undefined) return;
    this.#lastTerm = term;
    this.#earlierTotals.follow(queue, clock.nowMs());
    this.table?.followTerm();
    const hasOtherRole = (queue !== undefined) !== this.#wasPrimary;
    this.#wasPrimary = queue !== undefined;
    if (term === before) {
      if (hasOtherRole) this.#events.primaryChanged();
      return;
    }
    this.podChannels.setPair(term.primary.nodeId, term.backup?.nodeId);
    const { role, primary, backup } = this.replication() ?? {};
    // The primary of a table has its queue only after its first statement.
    const ownRole = primary === this.#components.self.nodeId ? "primary" : role;
    const fields = { demand: this.name, term: term.number, role: ownRole, primary, backup };
    const isSameQueue = before?.queueId === term.queueId;
    if (before === undefined || isSameQueue) logger.info(fields, "the queue has a new term");
    else logger.info(fields, "the queue has ended, and another begins");
    if (!isSameQueue || before.primarySince !== term.primarySince) {
      this.#events.primaryChanged();
    }
  }

  /** A bug in the engine fails the channel or call that sent the input, not the process. */
  #onFailure(error: unknown, input: HostInput | undefined): void {
    const { channels, logger } = this.#components;
    if (input?.type === "message") {
      channels.fail(input.channelId, error);
      return;
    }
    logger.error({ err: error, demand: this.name, input: input?.type }, "a queue failed");
    if (input !== undefined && "call" in input) this.#calls.resolve(input.call, { kind: "failed" });
  }
}
