/** Adopts items, with their leases, from another pod's queue or from the write-ahead log. */
import { create } from "@bufbuild/protobuf";
import {
  type Item as ItemRecord,
  type MovedLease,
  type RunningLease,
  RunningLeaseSchema,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { MovedSchema } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { DemandState } from "./demand-state.ts";
import { type DemandProvider, Item, type ItemLease, type KnownItem, leaseEnds } from "./item.ts";
import {
  adoptionDeliveryGap,
  itemFromRecord,
  outcomeFromRecord,
  readySinceOf,
} from "./item-record.ts";
import type { EndState } from "./item-store.ts";
import { maxDurationMs } from "./limits.ts";
import { leaseOf, maxLeasesPerMessage, toProvider } from "./messages.ts";
import { addedTicketOf, isReceipt, type Receipts } from "./receipts.ts";
import { type AdoptedRecord, isStateRecord } from "./state-records.ts";

/** An item to adopt: its latest record, and its lease if a provider is working on it. */
export interface AdoptableItem {
  readonly record: ItemRecord;
  /** The time that the record's durations are relative to. */
  readonly recordedAtMs: number;
  readonly lease: RunningLease | undefined;
  /** Set if the same queue continues here. The item then retains its numbers and its lease. */
  readonly sequence?: number;
}

const endStates: readonly EndState[] = ["done", "dead", "cancelled", "expired"];

/** Sorts the items of one queue for adoption: each is put behind those adopted before it. */
export function inQueueOrder(items: readonly AdoptableItem[]): AdoptableItem[] {
  return items.toSorted((one, other) => one.record.position - other.record.position);
}

/**
 * @returns the new item, or undefined if it was already adopted or the record is not an item.
 */
export function adoptItem(
  state: DemandState,
  adoptable: AdoptableItem,
  nowMs: number,
): Item | undefined {
  const { record, recordedAtMs, lease } = adoptable;
  const { store, tickets } = state;
  if (store.adoptedSequence(record.ticket) !== undefined) return undefined;
  const sequence = adoptable.sequence ?? tickets.next();
  if (isStateRecord(record)) {
    adoptStateRecord(state, { record, recordedAtMs, sequence });
    return undefined;
  }
  adoptReceipt(store.receipts, record, sequence, nowMs);
  if (isReceipt(record)) return undefined;
  const item = itemFromRecord(record, sequence, recordedAtMs);
  const readyInMs = Math.min(record.readyInMs, maxDurationMs);
  // Only the disk records grants, so a replica may show an item as delayed that is leased by now.
  store.add(item, lease === undefined ? recordedAtMs + readyInMs : nowMs, nowMs);
  // Priority aging continues from the previous queue.
  if (item.state === "ready") item.readySinceMs = readySinceOf(record, recordedAtMs);
  if (adoptable.sequence !== undefined) {
    continueItem(state, item, adoptable, nowMs);
    return item;
  }
  const end = endStates.find((it) => it === record.state);
  const outcome = outcomeFromRecord(record.outcome);
  if (end !== undefined && outcome !== undefined) store.end(item, end, outcome, nowMs);
  else if (lease !== undefined && item.state === "ready") {
    // The delivery is counted again below.
    if (record.state === "leased") item.acquired = Math.max(0, item.acquired - 1);
    resumeLease(state, item, lease, nowMs);
  }
  const wasInFlight = record.state === "leased" || lease !== undefined;
  if (wasInFlight && item.state === "ready") item.interrupted += 1;
  return item;
}

function adoptStateRecord({ store, schedules }: DemandState, adopted: AdoptedRecord): void {
  if (store.records.adoptedSequence(adopted.record.ticket) !== undefined) return;
  if (adopted.record.state === "hold") store.limiter.adoptHold(adopted);
  if (adopted.record.state === "key") store.retainedKeys.adopt(adopted);
  if (adopted.record.state === "schedule") schedules.adopt(adopted);
}

/** Adds what the next primary of a replicated queue needs to continue the item unchanged. */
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
    sequence: 0n,
    delivery: item.delivery,
    nodeId: provider.nodeId,
    incarnation: BigInt(provider.incarnation),
    capability: provider.capability,
    runningMs: end === undefined && startedAtMs !== undefined ? nowMs - startedAtMs : undefined,
    end: end ?? "",
  };
}

/** The order in which the same queue is restored: open items by position, then the outcomes. */
export function inRestoreOrder(items: readonly AdoptableItem[]): AdoptableItem[] {
  return items.toSorted(
    ({ record: one }, { record: other }) =>
      (one.outcomeNumber ?? 0) - (other.outcomeNumber ?? 0) || one.position - other.position,
  );
}

/**
 * Gives an item of the same queue its lease and its outcome back. A live lease lasts a whole
 * duration from now, because renewals are not records. An ended one lets the queue recognize a
 * settlement that is sent again.
 */
function continueItem(state: DemandState, item: Item, from: AdoptableItem, nowMs: number): void {
  const { store, channels } = state;
  const { record, recordedAtMs } = from;
  item.delivery -= adoptionDeliveryGap;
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
    if (record.worker !== "") item.attempts = item.attempts.filter(({ end }) => end !== "done");
    if (record.worker !== "") item.lease.startedAtMs = recordedAtMs - record.startedMsAgo;
  }
  const end = endStates.find((it) => it === record.state);
  const outcome = outcomeFromRecord(record.outcome);
  if (end === undefined || outcome === undefined) return;
  store.skipOutcomes((record.outcomeNumber ?? 1) - 1);
  store.end(item, end, outcome, recordedAtMs - (record.endedMsAgo ?? 0));
}

/** An item may return to a queue that has only its receipt. One ticket must identify one record. */
function adoptReceipt(receipts: Receipts, record: ItemRecord, sequence: number, nowMs: number) {
  const earlier = receipts.detached.get(record.ticket);
  if (earlier !== undefined) receipts.remove(earlier);
  if (earlier === undefined && record.producerId === "") return;
  const id = earlier ?? { producerId: record.producerId, number: record.addNumber };
  const key = isReceipt(record) ? record.ticket : undefined;
  receipts.add(id, addedTicketOf(record).ticket, { sequence, key }, nowMs);
}

/** All live leases, started or not. */
export function runningLeases({ channels }: DemandState, nowMs: number): RunningLease[] {
  return [...channels.providers()].flatMap(({ nodeId, incarnation, capability, leased }) =>
    [...leased.values()].flatMap(({ sequence, lease }) => {
      if (lease === undefined) return [];
      const { startedAtMs } = lease;
      const running = create(RunningLeaseSchema, {
        sequence: BigInt(sequence),
        delivery: lease.wire.delivery,
        nodeId,
        incarnation: BigInt(incarnation),
        capability,
        ...(startedAtMs !== undefined && { runningMs: nowMs - startedAtMs }),
      });
      return [running];
    }),
  );
}

/** Sends each provider the new location and identifiers of its leases. */
export function sendMoved(
  state: DemandState,
  to: { readonly nodeId: string; readonly incarnation: bigint },
  moved: readonly MovedLease[],
): void {
  const movedBySequence = new Map(moved.map((it) => [Number(it.fromSequence), it]));
  for (const channel of state.channels.all()) {
    const leases = [...(channel.provider?.leased.values() ?? [])].flatMap(({ sequence, lease }) => {
      const movedLease = movedBySequence.get(sequence);
      if (movedLease === undefined || lease?.wire.delivery !== movedLease.fromDelivery) return [];
      return [
        { from: lease.wire, to: leaseOf(Number(movedLease.toSequence), movedLease.toDelivery) },
      ];
    });
    for (let first = 0; first < leases.length; first += maxLeasesPerMessage) {
      const batch = leases.slice(first, first + maxLeasesPerMessage);
      const value = create(MovedSchema, { ...to, leases: batch });
      state.send(channel.id, toProvider({ case: "moved", value }));
    }
  }
}

/**
 * Recreates a moved lease. The provider has one lease duration to renew it, as after a disconnect.
 */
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
  lease.runtimeUntilMs = nowMs - runningMs + maxRuntimeMs;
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
    // In a replicated queue the lease has the same identifier as before, so Hello lists it.
    isMoved: !state.isReplicated,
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
