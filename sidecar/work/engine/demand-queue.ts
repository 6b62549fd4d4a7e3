/**
 * One Demand of the node: its queue, its providers, its outcomes. Providers say how many items they
 * can take, and get leases in turn. A result is recorded before it is confirmed.
 */
import { create } from "@bufbuild/protobuf";
import {
  type Item as ItemRecord,
  type MovedLease,
  MovedLeaseSchema,
  type RunningLease,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { assertNever, type NodeId } from "../../../runtime/pure/ports.ts";
import {
  loseLink,
  openLink,
  refuseContract,
  reviewLinks,
  tellLeaseDuration,
} from "./provider-admission.ts";
import { adoptItem, type GivenItem, runningLeases, tellMoved } from "./adoption.ts";
import { DemandCalls } from "./demand-calls.ts";
import type { DemandEffect, DemandInput, DemandReply } from "./demand-events.ts";
import type { WorkContract } from "../../contract/work-contract.ts";
import type { DemandOptions } from "./demand-options.ts";
import { takeMessage } from "./demand-protocol.ts";
import { DemandState } from "./demand-state.ts";
import { demandSnapshot } from "./demand-views.ts";
import { explainItem, type Explanation } from "./explanation.ts";
import { grantReady } from "./granting.ts";
import {
  type KnownItem,
  type DeadLetter,
  Item,
  type ItemSnapshot,
  type ItemState,
} from "./item.ts";
import { sameContract } from "./known-contracts.ts";
import { recordOf } from "./item-record.ts";
import { itemSnapshot, ticketOf, ticketPartsOf } from "./item-snapshot.ts";
import type { ItemTimes } from "./item-times.ts";
import { providersOf, toProvider } from "./messages.ts";
import type { DemandComponents } from "./ports.ts";
import type { AddedTicket, AddId } from "./receipts.ts";
import type { DemandSnapshot, ItemPage, OutcomeEntry } from "./snapshot.ts";
import { parseTicket, type TicketParts } from "./ticket.ts";
import { AdoptedOrigins, compareTickets } from "./ticket-origins.ts";

/** Providers are told of changed numbers at most this often, ms. */
const announcePeriodMs = 200;

/**
 * A queue. Feed it inputs in the order of time; carry out the effects in the order given.
 * Cost of an input: O(log n) in pending items, beside what it delivers.
 */
export class DemandQueue {
  readonly name: string;
  readonly origins = new AdoptedOrigins();
  readonly #state: DemandState;
  readonly #calls: DemandCalls;
  #announcedAtMs = -Infinity;
  #drainedSaid = false;

  constructor(
    spec: {
      readonly name: string;
      readonly contract: WorkContract;
      readonly options: DemandOptions;
    },
    components: DemandComponents,
  ) {
    this.name = spec.name;
    this.#state = new DemandState(spec, components);
    this.#calls = new DemandCalls(this.#state);
  }

  /** A turn of one input. @param nowMs monotonic, never less than before. */
  handle(input: DemandInput, nowMs: number): DemandEffect[] {
    this.begin(nowMs);
    this.take(input, nowMs);
    return this.finish(nowMs);
  }

  /**
   * Begins a turn: carries out every timer that is due (retention, wakes, deadlines, lapses).
   * @param nowMs monotonic, never less than before; the same until `finish`.
   */
  begin(nowMs: number): void {
    const { store, options } = this.#state;
    // At the beginning: what a turn ended can be read until the next one, however tight the bounds.
    store.trim(options, nowMs);
    for (let item = store.due(nowMs); item !== undefined; item = store.due(nowMs)) {
      this.#doDueItem(item, nowMs);
    }
  }

  /** Takes one input of the turn. */
  take(input: DemandInput, nowMs: number): void {
    const state = this.#state;
    switch (input.type) {
      case "add":
        this.#calls.add(input, nowMs);
        return;
      case "addCancelled":
        this.#calls.abandon(input.call);
        return;
      case "acknowledge":
        state.store.acknowledge(input.sequence);
        return;
      case "cancel":
        this.#calls.cancel(input, nowMs);
        return;
      case "redrive":
        this.#calls.redrive(input, nowMs);
        return;
      case "deadItems":
        this.#calls.deadItems(input, nowMs);
        return;
      case "linkOpened":
        openLink(state, input, nowMs);
        return;
      case "message": {
        const link = state.links.get(input.link);
        if (link !== undefined) takeMessage(state, link, input.message, nowMs);
        return;
      }
      case "linkLost": {
        const link = state.links.get(input.link);
        if (link !== undefined) loseLink(state, link, input.clean, nowMs);
        return;
      }
      case "rtt":
        for (const provider of state.links.providersOfNode(input.nodeId)) {
          provider.rttMs = input.rttMs;
        }
        return;
      case "memory":
        state.store.isShortOfMemory = input.isShort;
        state.store.dropEnded(input.dropBytes, nowMs);
        return;
      case "pause":
      case "resume":
        state.paused = input.type === "pause";
        return;
      case "remove":
        state.removedUntilMs = input.untilMs;
        this.#calls.refuseWaiting();
        return;
      case "configure":
        this.#configure(input.contract, input.options);
        return;
      case "drain":
        state.draining = true;
        this.#calls.refuseWaiting();
        return;
      case "close":
        this.#close(input, nowMs);
        return;
      default:
        assertNever(input);
    }
  }

  /** Ends a turn: what follows from its inputs (room for adds, grants, announcements), once. */
  finish(nowMs: number): DemandEffect[] {
    const state = this.#state;
    if (this.#calls.waiters > 0) this.#calls.admitWaiting(nowMs);
    state.flushSettled();
    if (state.removed) reviewLinks(state);
    grantReady(state, nowMs);
    if (state.providersChanged && nowMs >= this.#announcedAtMs + announcePeriodMs) {
      this.#announce(nowMs);
    }
    if (state.draining && !this.#drainedSaid && this.openItems === 0) {
      this.#drainedSaid = true;
      state.emit({ type: "drained" });
    }
    return state.takeEffects();
  }

  /** @returns when `advance` is due; Infinity when idle. */
  nextDeadlineMs(): number {
    const announceMs = this.#state.providersChanged
      ? this.#announcedAtMs + announcePeriodMs
      : Infinity;
    return Math.min(this.#state.store.nextDeadlineMs(this.#state.options), announceMs);
  }

  /** Does what is due. Extra calls are harmless. */
  advance(nowMs: number): DemandEffect[] {
    this.begin(nowMs);
    return this.finish(nowMs);
  }

  /** The item of this queue, while it or its outcome is kept. */
  item(sequence: number): ItemSnapshot | undefined {
    const item = this.#state.store.get(sequence);
    return item === undefined ? undefined : itemSnapshot(item, this.#state.tickets);
  }

  /** Whether the Demand wants its items on a disk too. */
  get isOnDisk(): boolean {
    return this.#state.options.queue.durability === "disk";
  }

  /** Whether the Demand wants another pod to have a copy of its items, always. */
  get isCopied(): boolean {
    return this.#state.options.queue.durability === "copy";
  }

  /** As the input `memory` said last. */
  get isShortOfMemory(): boolean {
    return this.#state.store.isShortOfMemory;
  }

  /** Whether a caller waits for memory, or was refused for it in the last 10 s. */
  lacksMemory(nowMs: number): boolean {
    const { store, wasRefusedForMemory, refusedFullAtMs } = this.#state;
    const isRefused = wasRefusedForMemory && nowMs < refusedFullAtMs + 10_000;
    return isRefused || (store.isShortOfMemory && this.#calls.waiters > 0);
  }

  /** Memory of the requests of open items, and of outcomes and dead items. */
  get bytes(): { readonly open: number; readonly ended: number } {
    const { pendingBytes, endedBytes } = this.#state.store;
    return { open: pendingBytes, ended: endedBytes };
  }

  /** The item that was adopted with this ticket, while it is kept. */
  adoptedAs(ticket: string): number | undefined {
    return this.#state.store.adoptedAs(ticket);
  }

  /** Changed items are remembered from now on, or not any more. */
  noteChanges(wanted: boolean): void {
    this.#state.store.noteChanges(wanted);
  }

  /** Sequences of items that changed since the last call. */
  takeChanges(): ReadonlySet<number> {
    return this.#state.store.takeChanges();
  }

  /** Sequences of all records: items and detached receipts. */
  sequences(): number[] {
    const { store } = this.#state;
    return [...store.all(), ...store.receipts.detached.values()].map(({ sequence }) => sequence);
  }

  /** The sequence of the record that was adopted with this ticket: an item or a receipt. */
  recordAdoptedAs(ticket: string): number | undefined {
    return this.adoptedAs(ticket) ?? this.#state.store.receipts.detached.get(ticket)?.sequence;
  }

  /** The reply to an add that has a receipt. */
  findAdd(id: AddId): DemandReply | undefined {
    return this.#calls.findAdd(id);
  }

  /** All receipts of a producer. */
  receiptsOf(producerId: string): readonly AddedTicket[] {
    return this.#state.store.receipts.of(producerId);
  }

  /** Stores receipts of adds whose items are elsewhere. */
  storeReceipts(producerId: string, receipts: readonly AddedTicket[], nowMs: number): void {
    for (const { number, ticket } of receipts) {
      this.#calls.storeReceipt({ producerId, number }, ticket, nowMs);
    }
  }

  /** Tickets of all items. */
  tickets(): string[] {
    const { store, tickets } = this.#state;
    return [...store.all()].map((it) => ticketOf(it, tickets));
  }

  /** Forgets items that go on at another pod. */
  drop(tickets: ReadonlySet<string>): void {
    const { store, tickets: writer } = this.#state;
    for (const it of [...store.all()]) if (tickets.has(ticketOf(it, writer))) store.drop(it);
  }

  /** The record of an item or a detached receipt; undefined when there is neither any more. */
  record(sequence: number, nowMs: number): ItemRecord | undefined {
    const { store } = this.#state;
    const item = store.get(sequence);
    return item === undefined
      ? store.receipts.record(sequence)
      : recordOf(item, this.#state, nowMs);
  }

  /** What providers hold, as another pod is told it. */
  running(nowMs: number): RunningLease[] {
    return runningLeases(this.#state, nowMs);
  }

  /** Whether a provider holds items and has no link. */
  get hasAbsentProvider(): boolean {
    const providers = [...this.#state.links.providers()];
    return providers.some(({ link, leased }) => link === undefined && leased.size > 0);
  }

  /** Takes in items of another pod's queue. @returns what their deliveries are called. */
  adopt(items: readonly GivenItem[], nowMs: number): MovedLease[] {
    return items.flatMap((given) => {
      const ticket = parseTicket(given.record.ticket);
      if (ticket !== undefined) this.origins.add(ticket);
      const wire = adoptItem(this.#state, given, nowMs)?.lease?.wire;
      if (given.lease === undefined || wire === undefined) return [];
      const { sequence: fromSequence, delivery: fromDelivery } = given.lease;
      const to = { toSequence: wire.sequence, toDelivery: wire.delivery };
      return [create(MovedLeaseSchema, { fromSequence, fromDelivery, ...to })];
    });
  }

  /** Items of a lost pod go on here. */
  countRescued(items: number): void {
    this.#state.counters.rescued += items;
  }

  /** Another pod goes on with the queue. @returns what providers are told. */
  moved(
    to: { readonly nodeId: NodeId; readonly incarnation: bigint },
    leases: readonly MovedLease[],
  ): DemandEffect[] {
    tellMoved(this.#state, to, leases);
    return this.#state.takeEffects();
  }

  /** Providers are to open new links, and say again what they said last. */
  closeLinks(nowMs: number): void {
    for (const link of [...this.#state.links.all()]) {
      this.#state.closeLink(link.link, "the pod goes on with the queue");
      loseLink(this.#state, link, false, nowMs);
    }
  }

  /** Items that it knows, ended ones too. */
  get itemCount(): number {
    return this.#state.store.size;
  }

  /** Its records: items, ended ones too, and detached receipts. */
  get size(): number {
    const { size, receipts } = this.#state.store;
    return size + receipts.detached.size;
  }

  /** Items that it may hold, ended ones too, without those of other pods. */
  get mostItems(): number {
    const { queue, retention, deadLetter } = this.#state.options;
    return queue.maxItems + retention.maxItems + deadLetter.maxItems;
  }

  /** Items that will get an outcome. What waits in a removed demand is not granted any more. */
  get openItems(): number {
    const { removed, store } = this.#state;
    return removed ? store.counts().leased : store.pendingItems;
  }

  /** Request and errors of a dead item; undefined for any other. */
  deadLetter(sequence: number): DeadLetter | undefined {
    const item = this.#state.store.get(sequence);
    return item instanceof Item && item.state === "dead"
      ? { request: item.request, errors: item.errors }
      : undefined;
  }

  /**
   * Items in the order of `compareTickets`. Cost: a walk and a sort of all items of the queue.
   * @param page.limit 1 … 1,000.
   * @param page.after ticket of the last item of the page before.
   */
  list(page: {
    readonly limit: number;
    readonly state?: ItemState;
    readonly after?: TicketParts;
  }): ItemPage {
    const { store, tickets } = this.#state;
    const found = [];
    for (const item of store.all()) {
      if (page.state !== undefined && item.state !== page.state) continue;
      const ticket = ticketPartsOf(item, tickets);
      if (page.after !== undefined && compareTickets(ticket, page.after) <= 0) continue;
      found.push({ item, ticket });
    }
    found.sort((one, other) => compareTickets(one.ticket, other.ticket));
    const first = found.slice(0, Math.min(page.limit, 1_000));
    const items = first.map(({ item }) => itemSnapshot(item, tickets));
    return { items, more: found.length > items.length };
  }

  /** Outcomes after a number, as far as they are kept, oldest first, at most `limit`. */
  outcomes(after: number, limit: number): readonly OutcomeEntry[] {
    const entry = (item: KnownItem): OutcomeEntry => ({
      number: item.outcomeNumber,
      item: itemSnapshot(item, this.#state.tickets),
    });
    return this.#state.store.outcomesAfter(after, limit).map(entry);
  }

  /** Number of the last outcome; 0 before the first. */
  lastOutcome(): number {
    return this.#state.store.lastOutcome;
  }

  snapshot(nowMs: number): DemandSnapshot {
    return demandSnapshot(this.#state, this.#calls.waiters, nowMs);
  }

  /** @returns waiting and running times since the last call. The first call starts recording. */
  takeTimes(): ItemTimes {
    return this.#state.store.takeTimes();
  }

  /** The configuration no longer has the demand: when it is closed. Infinity: it has it. */
  get removedUntilMs(): number {
    return this.#state.removedUntilMs;
  }

  /** Wanted, admitted at most and connected providers, for announcements. */
  providers(): { readonly desired: number; readonly max: number; readonly connected: number } {
    return this.#state.providers();
  }

  /** Why the item does not move; undefined when the queue does not know it. */
  explain(sequence: number, nowMs: number): Explanation | undefined {
    const item = this.#state.store.get(sequence);
    return item === undefined ? undefined : explainItem(this.#state, item, nowMs);
  }

  /** Nodes that hold a lease or a link. */
  peers(): readonly NodeId[] {
    const nodes = new Set<NodeId>();
    for (const provider of this.#state.links.providers()) nodes.add(provider.nodeId);
    return [...nodes];
  }

  #configure(contract: WorkContract, options: DemandOptions): void {
    const state = this.#state;
    const before = state.options;
    state.removedUntilMs = Infinity;
    const differs = !sameContract(state.contract, contract);
    state.options = options;
    state.paused = options.paused;
    state.contract = contract;
    if (differs) state.mismatches.clear();
    if (differs) state.knownContracts.clear();
    if (differs) refuseContract(state, `the contract of the Demand ${state.name} was changed`);
    reviewLinks(state);
    if (before.lease.durationMs !== options.lease.durationMs) tellLeaseDuration(state);
    if (
      before.desiredProviders !== options.desiredProviders ||
      before.maxProviders !== options.maxProviders
    ) {
      state.providersChanged = true;
    }
  }

  #close(input: Extract<DemandInput, { readonly type: "close" }>, nowMs: number): void {
    const state = this.#state;
    state.draining = true;
    state.closed = true;
    this.#calls.refuseWaiting();
    for (const item of [...state.store.all()]) {
      if (!(item instanceof Item) || item.outcome !== undefined) continue;
      const wasLeased = item.state === "leased";
      const system = { code: input.code, message: input.reason };
      state.settlement.withdraw(item, "cancelled", system, nowMs);
      if (wasLeased) state.tellCancelled(item, input.reason);
    }
    reviewLinks(state);
  }

  #doDueItem(item: Item, nowMs: number): void {
    const { store, settlement, links, options } = this.#state;
    const lease = item.state === "leased" ? item.lease : undefined;
    if (item.deadlineAtMs <= nowMs) {
      const message = "the item's deadline passed before it was done";
      settlement.withdraw(item, "expired", { code: "DEADLINE_EXCEEDED", message }, nowMs);
      if (lease !== undefined) this.#state.tellCancelled(item, message);
    } else if (lease === undefined) {
      store.wake(item, nowMs);
    } else {
      const reason =
        lease.runtimeUntilMs <= nowMs
          ? "it ran longer than lease.maxRuntime"
          : lease.progressUntilMs <= nowMs
            ? "it reported no progress for lease.progressTimeout"
            : "its lease ran out";
      settlement.lapse(item, reason, { options, nowMs });
      this.#state.tellLapsed(item);
    }
    if (lease !== undefined) links.release(lease.provider);
  }

  #announce(nowMs: number): void {
    const state = this.#state;
    state.providersChanged = false;
    this.#announcedAtMs = nowMs;
    state.emit({ type: "providersChanged" });
    const value = providersOf(state.providers());
    for (const link of state.links.all()) {
      if (link.phase === "admitted")
        state.send(link.link, toProvider({ case: "providers", value }));
    }
  }
}
