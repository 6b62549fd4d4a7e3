import type { ItemCounts } from "../../reports/demand-report.ts";
import { type Age, AgeIndex } from "./age-index.ts";
import { Batches } from "./batches.ts";
import { checkpointOfNextRun, Checkpoints, finalCheckpoint } from "./checkpoints.ts";
import type { DemandOptions } from "./demand-options.ts";
import { type FailureGroup, FailureGroups, WorkerCounts } from "./failure-counts.ts";
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import { SequenceMap } from "../../../runtime/pure/collections/sequence-map.ts";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";
import {
  type Attempt,
  type AttemptError,
  EndedItem,
  type FinalState,
  type KnownItem,
  Item,
  type ItemLease,
  type ItemState,
  laneOf,
  type Outcome,
  type Replacement,
} from "../core/item.ts";
import { attemptBytes, truncateAttempts, withoutStack } from "./item-attempts.ts";
import { ticketOf } from "./item-snapshot.ts";
import { KeysByKind } from "./keys-by-kind.ts";
import { Kinds } from "./kinds.ts";
import { Limiter } from "./limiter.ts";
import { maxExcerptBytes } from "../core/limits.ts";
import { addCharges, type Charge, chargeOf, recordBytes } from "../core/memory-charge.ts";
import { OutcomeLog } from "./outcome-log.ts";
import { ReadyQueue } from "./ready-queue.ts";
import { Receipts } from "./receipts.ts";
import { WorkError } from "../core/refusal.ts";
import { RetainedKeys } from "./retained-keys.ts";
import { Retries } from "./retries.ts";
import type { ItemTimes } from "../core/snapshot.ts";
import { StateRecords } from "./state-records.ts";
import type { Tickets } from "../core/ticket.ts";
import { clampCount } from "../core/item-counters.ts";
import { optionsMessage } from "../core/add-options.ts";

/** The states in which an item has an outcome. */
export type EndState = FinalState | "dead";

/** Once the attempts of all pending items exceed this, an item retains only its last attempt. */
const maxAttemptBytes = 16 * 1_048_576;

/** Stack traces are dropped earlier, so that they never displace attempts. */
const maxBytesWithStacks = maxAttemptBytes / 2;

const noChanges: ReadonlySet<number> = new Set();

/**
 * The items of one queue, with their counts, timers and retained outcomes. This is the only code
 * that changes an item's state. It knows nothing about channels or messages. A transition costs
 * O(log n).
 */
export class ItemStore {
  readonly ready = new ReadyQueue();
  readonly records: StateRecords;
  readonly limiter: Limiter;
  readonly retainedKeys: RetainedKeys;
  readonly batches: Batches;
  readonly checkpoints = new Checkpoints();
  readonly kinds = new Kinds();
  readonly receipts = new Receipts((sequence) => this.#changed?.add(sequence));
  readonly workers = new WorkerCounts();
  readonly retries = new Retries();
  /** Whether the whole process is short of memory. */
  isShortOfMemory = false;
  /** See ../queue/paging.ts. */
  parksRedriven = false;
  readonly #tickets: Tickets;
  readonly #items = new SequenceMap<KnownItem>();
  readonly #keys = new KeysByKind<KnownItem>();
  readonly #timers = new IndexedHeap<Item>({
    before: (left, right) => left.dueMs < right.dueMs,
    indexOf: (item) => item.timerIndex,
    setIndex: (item, index) => {
      item.timerIndex = index;
    },
  });
  readonly #outcomes = new OutcomeLog();
  readonly #dead = new OutcomeLog();
  readonly #deadCounts = new FailureGroups();
  /** An excerpt is a copy, because a view would pin the request, or the buffer it came in. */
  readonly #excerpts = new SlabAllocator();
  readonly #byState: Readonly<Record<ItemState, AgeIndex<KnownItem>>> = {
    ready: new AgeIndex(),
    leased: new AgeIndex(),
    delayed: new AgeIndex(),
    done: new AgeIndex(),
    dead: new AgeIndex(),
    cancelled: new AgeIndex(),
    expired: new AgeIndex(),
  };
  /** The sequences of the items whose tickets this process has not issued. */
  readonly #foreign = new Map<string, number>();
  /** The sequences that changed since the last `takeChanges`. Undefined while tracking is off. */
  #changed: Set<number> | undefined;
  /** Undefined until the first `takeTimes`, so that unread samples cannot pile up. */
  #times: ItemTimes | undefined;
  #pendingBytes = 0;
  #attemptBytes = 0;
  /** The memory of the keys of open items, and of the idempotency keys of ended ones. */
  readonly #keyBytes = { open: 0, ended: 0 };
  #lastOrder = 0;
  #lastPosition = 0;
  #lastOutcome = 0;

  constructor(tickets: Tickets) {
    this.records = new StateRecords(tickets, (sequence) => this.#changed?.add(sequence));
    this.limiter = new Limiter(this.ready, this.records);
    this.retainedKeys = new RetainedKeys(this.records);
    this.batches = new Batches(this.records);
    this.#tickets = tickets;
  }

  get pendingItems(): number {
    const { ready, leased, delayed } = this.#byState;
    return ready.size + leased.size + delayed.size;
  }

  /** The number of retained items, including ended ones. */
  get size(): number {
    return this.#items.size;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** The memory of the failed attempts of pending items, with their stack traces. */
  get attemptBytes(): number {
    return this.#attemptBytes;
  }

  get endedBytes(): number {
    const { sizeBytes, excerptBytes } = this.#outcomes;
    return sizeBytes + excerptBytes + this.#dead.sizeBytes + this.retainedKeys.sizeBytes;
  }

  /** See core/memory-charge.ts. */
  get charge(): Charge {
    const [outcomes, dead] = [this.#outcomes, this.#dead];
    const payloadBytes = outcomes.payloadBytes + dead.payloadBytes;
    const records = Math.max(0, this.records.size - this.batches.size);
    const heapBytes =
      (outcomes.size + dead.size) * recordBytes.item +
      (records + this.receipts.detached.size) * recordBytes.other +
      (outcomes.sizeBytes + dead.sizeBytes - payloadBytes) +
      (this.#keyBytes.ended + this.#keys.overheadBytes + this.retainedKeys.keyBytes);
    const ended = chargeOf(heapBytes, payloadBytes + outcomes.excerptBytes);
    const items = addCharges(this.#openCharge(), { ...ended, endedBytes: ended.totalBytes });
    return addCharges(items, this.batches.charge);
  }

  #openCharge(): Charge {
    const keyBytes = this.#keyBytes.open + this.limiter.sizeBytes + this.ready.uniqueKeys.sizeBytes;
    const stringBytes = this.#attemptBytes + keyBytes;
    const heapBytes = this.pendingItems * recordBytes.item + stringBytes;
    return chargeOf(heapBytes, this.#pendingBytes + this.checkpoints.sizeBytes);
  }

  /** The number of the last outcome, or 0. */
  get lastOutcome(): number {
    return this.#lastOutcome;
  }

  /** Lets a restored queue continue the numbers of its outcomes. They never go back. */
  skipOutcomes(through: number): void {
    this.#lastOutcome = Math.max(this.#lastOutcome, through);
  }

  get deadLettersDropped(): number {
    return this.#dead.dropped;
  }

  /** When a dead item was last dropped because of a size limit. */
  get deadOverflowAtMs(): number {
    return this.#dead.overflowAtMs;
  }

  get outcomesDropped(): number {
    return this.#outcomes.dropped;
  }

  counts(): ItemCounts {
    const { ready, leased, delayed, done, dead, cancelled, expired } = this.#byState;
    return {
      ready: ready.size,
      leased: leased.size,
      delayed: delayed.size,
      done: done.size,
      dead: dead.size,
      cancelled: cancelled.size,
      expired: expired.size,
    };
  }

  /** The items in a state that are older than `age`, the newest first. */
  olderThan(state: ItemState, age: Age): Iterator<KnownItem, undefined> {
    return this.#byState[state].olderThan(age);
  }

  /** The codes with the most dead items. */
  deadGroups(): FailureGroup[] {
    return this.#deadCounts.largest();
  }

  get(sequence: number): KnownItem | undefined {
    return this.#items.get(sequence);
  }

  /** The item of a kind that was added with this idempotency key, while it is retained. */
  byKey(kind: string | undefined, idempotencyKey: string): KnownItem | undefined {
    return this.#keys.get(kind, idempotencyKey);
  }

  byKeyInAllKinds(idempotencyKey: string): KnownItem[] {
    return this.#keys.inAllKinds(idempotencyKey);
  }

  /** The item with this ticket, while it is retained. */
  byTicket(ticket: string): KnownItem | undefined {
    const foreign = this.sequenceOfForeign(ticket);
    if (foreign !== undefined) return this.get(foreign);
    const own = this.#tickets.resolve(ticket);
    const found = own.ok ? this.get(own.value) : undefined;
    // In a replicated queue, an item of another pod may have the sequence of this pod's ticket.
    return found && ticketOf(found, this.#tickets) === ticket ? found : undefined;
  }

  /** The sequence of the item with this foreign ticket, while it is retained. */
  sequenceOfForeign(ticket: string): number | undefined {
    return this.#foreign.get(ticket);
  }

  /** Lets a further ticket name an item, or without a sequence no longer. */
  setAlias(ticket: string, sequence: number | undefined): void {
    if (sequence === undefined) this.#foreign.delete(ticket);
    else this.#foreign.set(ticket, sequence);
  }

  /** Turns change tracking on or off. */
  trackChanges(enabled: boolean): void {
    this.#changed = enabled ? (this.#changed ?? new Set()) : undefined;
  }

  /** Has the item's record written again, after a change that is not recorded otherwise. */
  markChanged(item: Item): void {
    this.#changed?.add(item.sequence);
  }

  unmarkChanged(sequence: number): void {
    this.#changed?.delete(sequence);
  }

  /** Drops an item that is stored elsewhere, with its key. It must not be leased. */
  forget(known: KnownItem): void {
    if (known instanceof Item) expectState(known, known.state !== "leased");
    if (known instanceof EndedItem) this.#outcomes.remove(known);
    else if (known.state === "dead") this.#dead.remove(known);
    else {
      this.#close(known);
      this.retries.forget(known);
      this.#keyBytes.ended += textBytes(known.idempotencyKey);
    }
    if (this.#ownsKey(known)) this.#keys.delete(known.kind, known.idempotencyKey);
    this.#remove(known);
    this.unmarkChanged(known.sequence);
  }

  /** The sequences that changed since the last call. Some of their items may have been dropped. */
  takeChanges(): ReadonlySet<number> {
    const changed = this.#changed ?? noChanges;
    if (changed.size > 0) this.#changed = new Set();
    return changed;
  }

  /** All items, in no particular order. */
  all(): IterableIterator<KnownItem> {
    return this.#items.values();
  }

  /** The items whose sequences are above this one, in their order. They may change meanwhile. */
  after(sequence: number): Iterable<KnownItem> {
    return this.#items.after(sequence);
  }

  /** Adds a new item. It is ready at once, or delayed until `readyAtMs`. */
  add(item: Item, readyAtMs: number, nowMs: number): void {
    this.#items.set(item.sequence, item);
    this.#changed?.add(item.sequence);
    if (item.hasForeignTicket) this.#foreign.set(item.ticket, item.sequence);
    this.#keys.set(item.kind, item.idempotencyKey, item);
    this.#countPending(item, 1);
    this.#enterState(item);
    this.#append(item);
    if (readyAtMs > nowMs) this.#delay(item, readyAtMs);
    else this.#makeReady(item, nowMs);
  }

  /** Gives a waiting item a new request. It is ready at once, or delayed until `readyAtMs`. */
  replace(item: Item, replacement: Replacement, readyAtMs: number, nowMs: number): void {
    expectState(item, item.state === "ready" || item.state === "delayed");
    this.#changed?.add(item.sequence);
    this.#countPending(item, -1);
    const { priority, fairnessKey, idempotencyKey } = item.options ?? {};
    const options = { ...replacement.options, priority, fairnessKey, idempotencyKey };
    Object.assign(item, replacement, { options: optionsMessage(options) });
    item.isSleepDelay = false;
    // Another system may know the step keys of the old request.
    if (item.delivery > 0) item.checkpoint = checkpointOfNextRun(item, true);
    if (item.acquired > 0) {
      resetAttempts(item);
      item.attempts = [];
      if (item.state === "delayed") item.order = 0;
      if (item.lease?.end === "lapsed") item.lease.end = "withdrawn";
    }
    this.#countPending(item, 1);
    if (readyAtMs > nowMs) {
      if (item.state === "ready") this.ready.remove(item, false);
      // The producer's delay is not waiting time.
      item.order = 0;
      this.#delay(item, readyAtMs);
    } else if (item.state === "delayed") this.#makeReady(item, nowMs);
    else this.reschedule(item);
  }

  /** ready → leased. */
  lease(item: Item, lease: ItemLease): void {
    expectState(item, item.state === "ready");
    this.ready.remove(item, false);
    this.limiter.countRunning(laneOf(item).key, 1);
    this.#setState(item, "leased");
    lease.previous = item.lease;
    if (lease.previous !== undefined) lease.previous.previous = undefined;
    item.lease = lease;
    item.acquired = clampCount(item.acquired + 1);
    lease.provider.leased.set(item.sequence, item);
    lease.provider.unstartedBytes += item.request.length;
    this.reschedule(item);
    const superseded = this.ready.uniqueKeys.supersedeDead(item);
    if (superseded !== undefined) this.markChanged(superseded);
  }

  /** The ready item is about to be granted. Only the first grant of a run ends its waiting time. */
  recordWait(item: Item, nowMs: number): void {
    if (item.acquired === 0) this.#times?.waitedMs.push(nowMs - item.readySinceMs);
  }

  /** @returns the samples since the last call. The first call starts the recording. */
  takeTimes(): ItemTimes {
    const times = this.#times ?? { waitedMs: [], ranMs: [] };
    this.#times = { waitedMs: [], ranMs: [] };
    return times;
  }

  /** Records that the provider's application has received the leased item. */
  start(item: Item, lease: ItemLease, nowMs: number): void {
    lease.startedAtMs = nowMs;
    lease.provider.unstartedBytes -= item.request.length;
  }

  /** Records that the attempt at a leased item has failed. */
  recordFailure(item: Item, { code, message, stack, step }: AttemptError, nowMs: number): void {
    const { provider, startedAtMs = nowMs } = item.lease ?? {};
    const attempt = { worker: provider?.nodeId ?? "", startedAtMs, end: "failed" } as const;
    const durationMs = nowMs - startedAtMs;
    const error = { code, message, stack, step };
    this.#setAttempts(item, [...item.attempts, { ...attempt, durationMs, ...error }]);
  }

  /** Takes back the last attempt of a pending item, because its result has come after all. */
  retractFailure(item: Item): void {
    this.#setAttempts(item, item.attempts.slice(0, -1));
  }

  /** leased → ready, or delayed until `readyAtMs`. */
  requeue(item: Item, readyAtMs: number, nowMs: number): void {
    expectState(item, item.state === "leased");
    this.#changed?.add(item.sequence);
    this.#endAttempt(item, nowMs);
    if (readyAtMs > nowMs) this.#delay(item, readyAtMs);
    else this.#makeReady(item, nowMs);
  }

  /** Puts a ready item behind the others of its fairness key and priority. */
  moveToBack(item: Item): void {
    expectState(item, item.state === "ready");
    this.ready.remove(item, false);
    this.#lastOrder += 1;
    item.order = this.#lastOrder;
    this.ready.add(item);
  }

  /** delayed → ready. */
  wake(item: Item, nowMs: number): void {
    expectState(item, item.state === "delayed");
    this.#makeReady(item, nowMs);
  }

  /** Any pending state → an end state. Records the outcome. */
  end(item: Item, state: EndState, outcome: Outcome, nowMs: number): void {
    expectState(item, item.outcome === undefined);
    this.#changed?.add(item.sequence);
    if (item.state === "leased") this.#endAttempt(item, nowMs);
    this.#close(item);
    this.#keyBytes.ended += textBytes(item.idempotencyKey);
    this.#leaveState(item);
    item.state = state;
    item.outcome = outcome;
    this.#lastOutcome += 1;
    item.outcomeNumber = this.#lastOutcome;
    if (state === "dead") {
      this.#dead.add(item, nowMs);
      this.#deadCounts.add(item);
      this.ready.uniqueKeys.addDead(item);
      this.#enterState(item);
    } else {
      // A stack trace would displace outcomes, and nobody mends an item that is done.
      if (state === "done" && item.attempts.length > 0) item.attempts = withoutStack(item.attempts);
      if (state === "done") this.retries.done += 1;
      item.checkpoint = finalCheckpoint(item);
      const ended = new EndedItem(item, this.#excerptOf(item.request), nowMs);
      this.#items.set(item.sequence, ended);
      if (this.#ownsKey(item)) this.#keys.set(ended.kind, ended.idempotencyKey, ended);
      this.#outcomes.add(ended, nowMs);
      this.#enterState(ended);
    }
  }

  /** The most recent item that is still dead, and when it died. */
  lastDead(): { readonly item: Item; readonly atMs: number } | undefined {
    return this.#dead.lastDead();
  }

  /** Removes a dead item and its idempotency key, so that the work can be added again. */
  discard(item: Item): void {
    expectState(item, item.state === "dead");
    this.#dead.remove(item);
    if (this.#ownsKey(item)) this.#keys.delete(item.kind, item.idempotencyKey);
    this.#remove(item);
  }

  /**
   * dead → ready. Starts run n + 1 at the back of the queue, with a new deadline.
   * @param restarts the run begins without the checkpoint.
   */
  redrive(item: Item, nowMs: number, restarts = false): void {
    expectState(item, item.state === "dead");
    this.#changed?.add(item.sequence);
    this.#dead.remove(item);
    this.#deadCounts.remove(item);
    this.#keyBytes.ended -= textBytes(item.idempotencyKey);
    this.ready.uniqueKeys.removeDead(item);
    item.outcome = undefined;
    item.attempts = this.#truncate(item.attempts);
    item.run = clampCount(item.run + 1);
    item.checkpoint = checkpointOfNextRun(item, restarts);
    this.batches.countEnded(item.batch, "dead", -1, nowMs);
    resetAttempts(item);
    item.order = 0;
    item.deadlineAtMs = nowMs + item.lifetimeMs;
    if (this.parksRedriven) this.ready.parked.add(item.sequence);
    this.#countPending(item, 1);
    this.#append(item);
    this.#makeReady(item, nowMs);
  }

  /** Evicts whatever exceeds the retention limits. */
  trim(options: DemandOptions, nowMs: number): void {
    for (const item of this.#outcomes.trim(options.retention, nowMs)) this.#remove(item);
    const freeBytes = options.retention.maxBytes - this.#outcomes.sizeBytes;
    this.#trimExcerpts(this.isShortOfMemory ? 0 : freeBytes);
    for (const item of this.#dead.trim(options.deadLetter, nowMs)) this.#remove(item);
    this.receipts.expire(nowMs);
    this.batches.expire(nowMs);
    this.retainedKeys.trim(options, nowMs);
  }

  /**
   * Evicts excerpts, and then the oldest outcomes, dead items or retained keys: whichever use the
   * most memory.
   */
  evictEnded(wantedBytes: number, nowMs: number): void {
    const dropBytes = wantedBytes - this.#outcomes.excerptBytes;
    this.#trimExcerpts(this.isShortOfMemory ? 0 : -dropBytes);
    if (dropBytes <= 0) return;
    const log = this.#dead.sizeBytes > this.#outcomes.sizeBytes ? this.#dead : this.#outcomes;
    if (this.retainedKeys.sizeBytes > log.sizeBytes) {
      this.retainedKeys.evict(dropBytes);
      return;
    }
    const maxBytes = log.sizeBytes - dropBytes;
    for (const item of log.trim({ maxBytes, maxItems: Infinity, maxAgeMs: Infinity }, nowMs)) {
      this.#remove(item);
    }
  }

  /**
   * Updates the item's timer after a change. An earlier time is applied at once, and a later one
   * lazily by `due`.
   */
  reschedule(item: Item): void {
    const dueMs = dueTimeOf(item);
    if (item.timerIndex >= 0 && dueMs >= item.dueMs) return;
    if (dueMs === Infinity) return;
    item.dueMs = dueMs;
    this.#timers.put(item);
  }

  /**
   * @returns an item whose timer is due, or undefined. The same item is returned until its state or
   *   its due time changes.
   */
  due(nowMs: number): Item | undefined {
    for (;;) {
      const item = this.#timers.peek();
      if (item === undefined || item.dueMs > nowMs) return undefined;
      const dueMs = dueTimeOf(item);
      if (dueMs <= nowMs) return item;
      if (dueMs === Infinity) {
        this.#timers.remove(item);
      } else {
        item.dueMs = dueMs;
        this.#timers.put(item);
      }
    }
  }

  nextDeadlineMs(options: DemandOptions): number {
    return Math.min(
      this.#timers.peek()?.dueMs ?? Infinity,
      this.#outcomes.nextDeadlineMs(options.retention),
      this.#dead.nextDeadlineMs(options.deadLetter),
      this.receipts.nextDeadlineMs,
      this.batches.nextDeadlineMs,
      this.limiter.nextDeadlineMs(),
      this.retainedKeys.nextDeadlineMs(options),
    );
  }

  #excerptOf(request: Uint8Array): Uint8Array | undefined {
    if (request.length === 0 || this.isShortOfMemory) return undefined;
    return this.#excerpts.copy(request, 0, Math.min(request.length, maxExcerptBytes));
  }

  /**
   * A record with a large result is not sent again, because its excerpt adds little to it. Nor is
   * any while memory is short, because sending takes memory.
   */
  #trimExcerpts(maxBytes: number): void {
    for (const { sequence, outcome } of this.#outcomes.trimExcerpts(maxBytes)) {
      const isLarge = outcome?.kind === "result" && outcome.result.length > 4 * maxExcerptBytes;
      if (!isLarge && !this.isShortOfMemory) this.#changed?.add(sequence);
    }
  }

  #countPending(item: Item, change: 1 | -1): void {
    const ownBytes = textBytes(item.idempotencyKey) + textBytes(item.uniqueKey);
    const sharedBytes = textBytes(item.orderingKey) + textBytes(item.fairnessKey);
    const labelBytes = textBytes(item.kind) + textBytes(item.batch);
    const optionsBytes = item.options === undefined ? 0 : recordBytes.options;
    this.#keyBytes.open += change * (ownBytes + sharedBytes + labelBytes + optionsBytes);
    this.#pendingBytes += change * item.request.length;
    if (item.attempts.length > 0) this.#attemptBytes += change * attemptBytes(item);
  }

  #setAttempts(item: Item, attempts: readonly Attempt[]): void {
    const truncated = this.#truncate(attempts);
    this.#countPending(item, -1);
    item.attempts = truncated;
    this.#countPending(item, 1);
  }

  #truncate(attempts: readonly Attempt[]): Attempt[] {
    const usedBytes = this.isShortOfMemory ? Infinity : this.#attemptBytes;
    const retained = usedBytes > maxBytesWithStacks ? withoutStack(attempts) : attempts;
    return truncateAttempts(retained, usedBytes > maxAttemptBytes);
  }

  /**
   * Puts the item behind all others. A restored item retains its position, so its record stays
   * valid.
   */
  #append(item: Item): void {
    this.#lastPosition = Math.max(this.#lastPosition + 1, item.position);
    item.position = this.#lastPosition;
    this.ready.join(item, this.limiter.join(item.fairnessKey));
    this.batches.countOpen(item, 1);
    if (item.checkpoint !== undefined) this.checkpoints.join(item);
  }

  /** Takes an item out of everything that lists or counts open items. */
  #close(item: Item): void {
    this.ready.remove(item, true);
    this.#timers.remove(item);
    this.#countPending(item, -1);
    this.limiter.leave(laneOf(item).key);
    item.lane = undefined;
    this.batches.countOpen(item, -1);
    if (item.checkpoint !== undefined) this.checkpoints.leave(item);
  }

  #endAttempt(item: Item, nowMs: number): void {
    const startedAtMs = item.lease?.startedAtMs;
    if (startedAtMs !== undefined) this.#times?.ranMs.push(nowMs - startedAtMs);
    if (item.lease !== undefined) this.workers.count(item.lease, nowMs);
    if (item.lease?.step !== undefined) item.lease.step = undefined;
    takeFromProvider(item);
    this.limiter.countRunning(laneOf(item).key, -1);
  }

  #makeReady(item: Item, nowMs: number): void {
    if (item.order === 0) {
      this.#lastOrder += 1;
      item.order = this.#lastOrder;
      item.readySinceMs = nowMs;
    }
    this.#setState(item, "ready");
    item.isRetryDelay = false;
    item.isSleepDelay = false;
    this.ready.add(item);
    this.ready.uniqueKeys.review(item);
    this.reschedule(item);
  }

  #delay(item: Item, untilMs: number): void {
    item.delayedUntilMs = untilMs;
    this.#setState(item, "delayed");
    this.ready.uniqueKeys.review(item);
    this.retries.review(item);
    this.reschedule(item);
  }

  #remove(known: KnownItem): void {
    if (this.#ownsKey(known)) this.#releaseKey(known);
    this.#items.delete(known.sequence);
    this.#keyBytes.ended -= textBytes(known.idempotencyKey);
    this.receipts.itemDropped(known.sequence);
    this.#changed?.add(known.sequence);
    const ticket = known instanceof Item ? known.ticket : known.foreignTicket;
    if (ticket !== undefined) this.#foreign.delete(ticket);
    this.#byState[known.state].remove(known);
    this.kinds.countState(known, -1);
    if (known.state === "dead") this.#deadCounts.remove(known);
    if (known.state === "dead") this.ready.uniqueKeys.removeDead(known);
  }

  #releaseKey(known: KnownItem): void {
    const { kind, idempotencyKey: key = "", digest, createdAtMs: addedAtMs } = known;
    this.#keys.delete(kind, key);
    this.retainedKeys.add({ kind, key, digest, addedAtMs, ticket: ticketOf(known, this.#tickets) });
  }

  #ownsKey({ kind, idempotencyKey, sequence }: KnownItem): boolean {
    return this.#keys.get(kind, idempotencyKey)?.sequence === sequence;
  }

  #setState(item: Item, state: ItemState): void {
    if (state === item.state) return;
    this.#leaveState(item);
    item.state = state;
    this.#enterState(item);
  }

  #enterState(known: KnownItem): void {
    this.#byState[known.state].add(known);
    this.kinds.countState(known, 1);
  }

  #leaveState(item: Item): void {
    this.#byState[item.state].remove(item);
    this.kinds.countState(item, -1);
    if (item.state === "delayed") this.retries.remove(item);
  }
}

/** The earliest of the item's timers, or Infinity. */
function dueTimeOf(item: Item): number {
  const deadlineMs = item.deadlineAtMs;
  switch (item.state) {
    case "ready":
      return deadlineMs;
    case "delayed":
      return Math.min(deadlineMs, item.delayedUntilMs);
    case "leased": {
      const lease = item.lease;
      if (lease === undefined) return deadlineMs;
      return Math.min(deadlineMs, lease.untilMs, lease.runtimeUntilMs, lease.progressUntilMs);
    }
    default:
      return Infinity;
  }
}

function textBytes(text: string | undefined): number {
  return 2 * (text?.length ?? 0);
}

function resetAttempts(item: Item): void {
  item.acquired = 0;
  item.failed = 0;
  item.interrupted = 0;
  item.holds = 0;
  item.isRetryDelay = false;
}

function takeFromProvider({ lease, sequence, request }: Item): void {
  if (lease === undefined) return;
  lease.provider.leased.delete(sequence);
  if (lease.startedAtMs === undefined) lease.provider.unstartedBytes -= request.length;
}

function expectState(item: Item, condition: boolean): void {
  if (condition) return;
  throw new WorkError(
    "BROKEN_INVARIANT",
    `item ${String(item.sequence)} is ${item.state}, which this transition does not leave`,
  );
}
