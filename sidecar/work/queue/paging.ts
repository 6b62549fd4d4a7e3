/** Moves items into and out of a queue whose items are rows. ../window/window.ts explains it. */
import { Item, type KnownItem } from "../core/item.ts";
import type { RestoredRecord } from "../items/state-records.ts";
import { startAfter } from "../items/unique-keys.ts";
import type { DemandState } from "./demand-state.ts";
import { failingOf } from "./demand-views.ts";
import { itemFromRecord } from "./item-record.ts";
import { restoreRecord } from "./restore.ts";

export interface LoadOptions {
  /** The item is not granted until `unpark`. */
  readonly isParked: boolean;
  /** Why its request does not fit the contract. An item that waits is then dead. */
  readonly problem?: string | undefined;
  /** It is an add that `merge` has found no item for. */
  readonly isAdd: boolean;
}

/** The row of an add with a unique key. ../window/merges.ts explains it. */
export interface UnmergedAdd
  extends Omit<RestoredRecord, "sequence">,
    Pick<LoadOptions, "problem"> {
  readonly keepsExisting: boolean;
  /** An item that has had a lease since the add was made. */
  readonly runningSequence: number | undefined;
}

/** Neither loading nor forgetting an item counts as a change of its record. */
export class Paging {
  readonly #state: DemandState;

  constructor(state: DemandState) {
    this.#state = state;
  }

  /** The number of items that are ready or delayed. */
  get waitingItems(): number {
    const { ready, delayed } = this.#state.store.counts();
    return ready + delayed;
  }

  get hasLeases(): boolean {
    return this.#state.store.counts().leased > 0;
  }

  /** Whether any ready row could be granted now, unless its key is among `blockedKeys`. */
  get allowsGrant(): boolean {
    const { limiter } = this.#state.store;
    return this.#state.isGranting && limiter.allowsGrant && limiter.allowsNewKey;
  }

  /** A sequence that no item has. Those of earlier terms may be anywhere. */
  nextSequence(): number {
    const { tickets, store } = this.#state;
    let sequence = tickets.next();
    while (store.get(sequence) !== undefined) sequence = tickets.next();
    return sequence;
  }

  get(sequence: number): KnownItem | undefined {
    return this.#state.store.get(sequence);
  }

  /** Takes over a hold, a pause or a schedule. */
  loadState(restored: RestoredRecord, nowMs: number): void {
    restoreRecord(this.#state, restored, nowMs);
  }

  load(restored: RestoredRecord, { isParked, problem, isAdd }: LoadOptions, nowMs: number): void {
    const { store } = this.#state;
    const { sequence, record } = restored;
    if (isParked) store.ready.parked.add(sequence);
    restoreRecord(this.#state, restored, nowMs);
    const item = store.get(sequence);
    // A lease whose worker has restarted does not continue, and its row must say so.
    if (record.state !== "leased" || item?.state === "leased") store.unmarkChanged(sequence);
    if (item?.state !== "ready" && item?.state !== "delayed") return;
    if (isAdd) item.debounce = startAfter(timesOf(item, restored)).debounce;
    this.#reviewWaiting(item, problem, nowMs);
  }

  /** @returns the sequence of the item that has taken the add, or undefined if none may. */
  merge(given: UnmergedAdd, nowMs: number): number | undefined {
    const { store } = this.#state;
    const { uniqueKeys } = store.ready;
    const add = itemFromRecord(given.record, 0, given.recordedAtMs);
    if (given.keepsExisting) return uniqueKeys.last(add)?.sequence;
    const item = uniqueKeys.replaceable(add);
    if (item === undefined || item.sequence === given.runningSequence) return undefined;
    const { debounce, readyAtMs } = startAfter(timesOf(add, given), item);
    const { request, contractTag, options, deadlineAtMs, lifetimeMs } = add;
    const replacement = { request, contractTag, options, deadlineAtMs, lifetimeMs, debounce };
    store.replace(item, replacement, readyAtMs, nowMs);
    this.#reviewWaiting(item, given.problem, nowMs);
    return item.sequence;
  }

  /** See `ItemStore.setAlias`. */
  setAlias(ticket: string, sequence: number | undefined): void {
    this.#state.store.setAlias(ticket, sequence);
  }

  /** Whether an item is ready, but waits for another of its unique key. */
  isBehind(sequence: number): boolean {
    const item = this.get(sequence);
    return item?.state === "ready" && this.#isSecond(item);
  }

  /** The items that would be granted, if this one had not begun with their ordering key. */
  heldBackBy(sequence: number): Item[] {
    const [{ ready }, item] = [this.#state.store, this.get(sequence)];
    if (!(item instanceof Item) || item.orderingKey === undefined) return [];
    if (item.delivery === 0 || this.isParked(sequence)) return [];
    const all = ready.ofOrderingKey(item.orderingKey, Infinity) ?? [];
    return all.filter((it) => ready.blockedBy(it) === item && !this.isParked(it.sequence));
  }

  /** See `Kinds.isUnserved`. */
  unservedKinds(nowMs: number): string[] {
    return this.#state.store.kinds.unserved(nowMs);
  }

  /** Whether an item is delayed because it was given back, and its kind is unserved. */
  isUnserved(sequence: number, nowMs: number): boolean {
    const item = this.get(sequence);
    if (item?.state !== "delayed" || item.lease?.end !== "release") return false;
    return this.#state.store.kinds.isUnserved(item.kind ?? "", nowMs);
  }

  /** From now on, a dead item that is redriven is not granted until `unpark`. */
  parkRedriven(): void {
    this.#state.store.parksRedriven = true;
  }

  unpark(sequence: number): void {
    const { store } = this.#state;
    const item = store.get(sequence);
    if (store.ready.parked.delete(sequence) && item?.state === "ready") store.ready.add(item);
  }

  isParked(sequence: number): boolean {
    return this.#state.store.ready.parked.has(sequence);
  }

  /** Drops an item that is not leased. */
  forget(sequence: number): void {
    const { store } = this.#state;
    const item = store.get(sequence);
    if (item !== undefined) store.forget(item);
    store.ready.parked.delete(sequence);
  }

  /** The number of lanes of a priority that have an item to grant. */
  lanesOf(priority: number): number {
    return this.#state.store.ready.lanesOf(priority);
  }

  /** @param key is empty for the items without one. */
  isBlocked(key: string): boolean {
    const { limiter } = this.#state.store;
    const known = limiter.find(key);
    return known !== undefined && limiter.isBlocked(known);
  }

  /** The number of items that wait for their turn in a lane. */
  itemsOf(priority: number, key: string): number {
    const lanes = this.#state.store.limiter.find(key)?.lanes;
    const lane = lanes?.find(({ level }) => level.priority === priority);
    return (lane?.firstAttempts.size ?? 0) + (lane?.retries?.size ?? 0);
  }

  /** The fairness keys that are held or at a limit. Scans the keys. */
  blockedKeys(): string[] {
    return this.#state.store.limiter.blockedKeys();
  }

  /** See `Retries.failing`. */
  failing(pendingItems: number, retries: ReadonlyMap<string, number>, nowMs: number) {
    return failingOf(this.#state, { pendingItems, retries }, nowMs);
  }

  /** The ready items, the first of each lane first. Scans all items. */
  readyItems(): Item[] {
    const items = [...this.#state.store.all()].filter((it) => it instanceof Item);
    return items.filter(({ state }) => state === "ready").sort((a, b) => a.order - b.order);
  }

  /**
   * Ends a waiting item whose request is invalid. The second item of a unique key is parked
   * instead, and so is loaded again when it is the first.
   */
  #reviewWaiting(item: Item, problem: string | undefined, nowMs: number): void {
    const { store, settler } = this.#state;
    if (this.#isSecond(item)) store.ready.parked.add(item.sequence);
    else if (problem !== undefined) {
      // A key has only one dead item that may be redriven.
      const superseded = store.ready.uniqueKeys.supersedeDead(item);
      if (superseded !== undefined) store.markChanged(superseded);
      settler.withdraw(item, "dead", { code: "INVALID_PAYLOAD", message: problem }, nowMs);
    }
  }

  #isSecond(item: Item): boolean {
    return (this.#state.store.ready.uniqueKeys.first(item) ?? item) !== item;
  }
}

/** The row of an add has not changed since it was made, so its record has the whole delay. */
function timesOf(add: Item, { record, recordedAtMs }: Omit<RestoredRecord, "sequence">) {
  const hasRunAt = add.options?.runAtEpochMs !== undefined;
  return { addedAtMs: recordedAtMs, delayMs: Math.round(record.readyInMs), hasRunAt };
}
