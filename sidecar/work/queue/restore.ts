/** Rebuilds a queue from the records of a replica. */
import type {
  Item as ItemRecord,
  RunningLease,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import type { DemandState } from "./demand-state.ts";
import {
  type DemandProvider,
  Item,
  type ItemLease,
  type KnownItem,
  leaseEnds,
} from "../core/item.ts";
import { itemFromRecord, outcomeFromRecord, readySinceOf } from "./item-record.ts";
import type { EndState } from "../items/item-store.ts";
import { maxDelayMs } from "../core/limits.ts";
import { leaseOf } from "../core/messages.ts";
import { isReceipt } from "../items/receipts.ts";
import type { RestoredRecord } from "../items/state-records.ts";

const endStates: readonly EndState[] = ["done", "dead", "cancelled", "expired"];

interface Waiting {
  readonly restored: RestoredRecord;
  heapIndex: number;
}

/** Open items come by position, and then the outcomes by number. */
function isBefore({ restored: one }: Waiting, { restored: other }: Waiting): boolean {
  const byOutcome = (one.record.outcomeNumber ?? 0) - (other.record.outcomeNumber ?? 0);
  const byPosition = one.record.position - other.record.position;
  return (byOutcome || byPosition || one.sequence - other.sequence) < 0;
}

/** See `DemandQueue.restore`. It sorts with a heap, because that can pause after each record. */
export function* restoreRecords(
  state: DemandState,
  records: Iterable<RestoredRecord>,
  nowMs: number,
): Generator<number | undefined, void> {
  const { store, tickets } = state;
  const waiting = new IndexedHeap<Waiting>({
    before: isBefore,
    indexOf: (it) => it.heapIndex,
    setIndex: (it, index) => {
      it.heapIndex = index;
    },
  });
  for (const restored of records) {
    tickets.skip(restored.sequence);
    waiting.put({ restored, heapIndex: -1 });
    yield undefined;
  }
  const held: Item[] = [];
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { restored } = next;
    const { sequence } = restored;
    restoreRecord(state, restored, nowMs);
    const item = store.get(sequence);
    if (item instanceof Item && item.holds > 0 && item.state === "ready") held.push(item);
    yield sequence;
  }
  // A hold changes no position, because ordering keys follow those.
  for (const item of held.sort((one, other) => one.readySinceMs - other.readySinceMs)) {
    store.moveToBack(item);
    yield undefined;
  }
}

/** Takes over one record of any kind. */
export function restoreRecord(state: DemandState, restored: RestoredRecord, nowMs: number): void {
  const { store, schedules, pauses } = state;
  const kind = restored.record.state;
  if (kind === "hold") store.limiter.restoreHold(restored);
  else if (kind === "key") store.retainedKeys.restore(restored);
  else if (kind === "schedule") schedules.restore(restored);
  else if (kind === "pause") pauses.restore(restored);
  else if (kind === "batch") store.batches.restore(restored);
  else restoreItem(state, restored, nowMs);
}

/** Lets each restored lease last a whole duration from now, however long the restore has taken. */
export function renewLeases({ store, options }: DemandState, nowMs: number): void {
  const { durationMs, progressTimeoutMs = Infinity } = options.lease;
  const leased = store.olderThan("leased", { createdAtMs: Infinity, sequence: 0 });
  for (let item = leased.next().value; item !== undefined; item = leased.next().value) {
    if (!(item instanceof Item) || item.lease === undefined) continue;
    item.lease.untilMs = nowMs + durationMs;
    if (item.lease.startedAtMs !== undefined)
      item.lease.progressUntilMs = nowMs + progressTimeoutMs;
  }
}

function restoreItem(state: DemandState, restored: RestoredRecord, nowMs: number): void {
  const { record, recordedAtMs, sequence } = restored;
  const { store } = state;
  const isDetached = isReceipt(record);
  if (record.producerId !== "") {
    const id = { producerId: record.producerId, number: record.addNumber };
    store.receipts.add(id, record.ticket, { sequence, isDetached }, nowMs);
  }
  if (isDetached || store.sequenceOfForeign(record.ticket) !== undefined) return;
  const item = itemFromRecord(record, sequence, recordedAtMs);
  store.add(item, recordedAtMs + Math.min(record.readyInMs, maxDelayMs), nowMs);
  // The waiting time continues from the previous primary.
  if (item.state === "ready")
    item.readySinceMs = Math.min(nowMs, readySinceOf(record, recordedAtMs));
  continueItem(state, item, restored, nowMs);
}

/** Adds what the next primary needs to continue the item unchanged. */
export function addContinuation(record: ItemRecord, item: KnownItem, nowMs: number): void {
  if (item.outcome !== undefined) record.outcomeNumber = item.outcomeNumber;
  const isOpen = item instanceof Item;
  if (!isOpen) record.endedMsAgo = nowMs - item.atMs;
  const lease = isOpen ? item.lease : item;
  if (lease?.provider === undefined) return;
  const { provider, end, startedAtMs } = lease;
  record.delivery = item.delivery;
  record.lease = {
    $typeName: "spillway.queues.v1.RunningLease",
    nodeId: provider.nodeId,
    incarnation: BigInt(provider.incarnation),
    capability: provider.capability,
    runningMs: end === undefined && startedAtMs !== undefined ? nowMs - startedAtMs : undefined,
    end: end ?? "",
  };
}

/**
 * Gives an item its lease and its outcome back. A live lease lasts a whole
 * duration from now, because renewals are not records. An ended one lets the queue recognize a
 * settlement that is sent again.
 */
function continueItem(state: DemandState, item: Item, from: RestoredRecord, nowMs: number): void {
  const { store, channels } = state;
  const { record, recordedAtMs } = from;
  const last = record.lease;
  if (last !== undefined && record.state === "leased" && item.state === "ready") {
    item.acquired = Math.max(0, item.acquired - 1);
    const runningMs = last.runningMs && last.runningMs + nowMs - recordedAtMs;
    resumeLease(state, item, { ...last, runningMs }, nowMs);
  } else if (last !== undefined) {
    const peer = { nodeId: last.nodeId, incarnation: Number(last.incarnation) };
    const provider = channels.provider(peer, last.capability);
    item.lease = newLease(state, item, { ...provider, ...peer }, nowMs);
    item.lease.end = leaseEnds.find((it) => it === last.end) ?? "withdrawn";
    channels.release(provider);
    // The lease shows that attempt, and the store has counted its memory.
    if (item.attempts.at(-1)?.end === "done") store.retractFailure(item);
    if (record.worker !== "") item.lease.startedAtMs = recordedAtMs - record.startedMsAgo;
  } else if (record.state === "leased") {
    item.interrupted += 1;
  }
  if (item.state !== "leased") store.checkpoints.countProgress(item);
  const end = endStates.find((it) => it === record.state);
  const outcome = outcomeFromRecord(record.outcome);
  if (end === undefined || outcome === undefined) return;
  store.skipOutcomes((record.outcomeNumber ?? 1) - 1);
  store.end(item, end, outcome, recordedAtMs - (record.endedMsAgo ?? 0));
}

/** The provider has one lease duration to renew the lease, as after a disconnect. */
function resumeLease(state: DemandState, item: Item, running: RunningLease, nowMs: number): void {
  const { nodeId, capability, runningMs } = running;
  const incarnation = Number(running.incarnation);
  const provider = state.channels.provider({ nodeId, incarnation }, capability);
  if (provider.incarnation !== incarnation) return;
  const { maxRuntimeMs, progressTimeoutMs = Infinity } = state.options.lease;
  const lease = newLease(state, item, provider, nowMs);
  state.store.lease(item, lease);
  if (runningMs === undefined) return;
  state.store.start(item, lease, nowMs - runningMs);
  const { hashBefore, savedAtMs = 0 } = item.checkpoint ?? {};
  lease.runtimeUntilMs = (hashBefore === undefined ? nowMs - runningMs : savedAtMs) + maxRuntimeMs;
  lease.progressUntilMs = nowMs + progressTimeoutMs;
  state.store.reschedule(item);
}

function newLease(
  state: DemandState,
  item: Item,
  provider: DemandProvider,
  nowMs: number,
): ItemLease {
  return {
    wire: leaseOf(item.sequence, item.delivery),
    provider,
    startedAtMs: undefined,
    channelId: undefined,
    untilMs: nowMs + state.options.lease.durationMs,
    runtimeUntilMs: Infinity,
    progressUntilMs: Infinity,
    progress: undefined,
    end: undefined,
    previous: undefined,
  };
}
