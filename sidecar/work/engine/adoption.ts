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
import type { Item, ItemLease } from "./item.ts";
import { itemOfRecord, outcomeOfRecord, readySinceOf } from "./item-record.ts";
import type { EndState } from "./item-store.ts";
import { maxDurationMs } from "./option-bound.ts";
import { leaseOf, maxNamed, toProvider } from "./messages.ts";
import { addedTicketOf, isReceipt, type Receipts } from "./receipts.ts";

/** An item to adopt: its latest record, and its lease if a provider is working on it. */
export interface GivenItem {
  readonly record: ItemRecord;
  /** The time that the record's durations are relative to. */
  readonly toldAtMs: number;
  readonly lease: RunningLease | undefined;
}

const endStates: readonly EndState[] = ["done", "dead", "cancelled", "expired"];

/** Sorts the items of one queue for adoption: each is put behind those adopted before it. */
export function inQueueOrder(items: readonly GivenItem[]): GivenItem[] {
  return items.toSorted((one, other) => one.record.position - other.record.position);
}

/**
 * @returns the new item, or undefined if it was already adopted or the record is only a receipt.
 */
export function adoptItem(
  state: DemandState,
  { record, toldAtMs, lease }: GivenItem,
  nowMs: number,
): Item | undefined {
  const { store, tickets } = state;
  if (store.adoptedAs(record.ticket) !== undefined) return undefined;
  const sequence = tickets.next();
  adoptReceipt(store.receipts, record, sequence, nowMs);
  if (isReceipt(record)) return undefined;
  const item = itemOfRecord(record, sequence, toldAtMs);
  const readyInMs = Math.min(record.readyInMs, maxDurationMs);
  // Only the disk records grants, so a replica may show an item as delayed that is leased by now.
  store.add(item, lease === undefined ? toldAtMs + readyInMs : nowMs, nowMs);
  // Priority aging continues from the previous queue.
  if (item.state === "ready") item.readySinceMs = readySinceOf(record, toldAtMs);
  const end = endStates.find((it) => it === record.state);
  const outcome = outcomeOfRecord(record.outcome);
  if (end !== undefined && outcome !== undefined) store.end(item, end, outcome, nowMs);
  else if (lease !== undefined && item.state === "ready") {
    // The delivery is counted again below.
    if (record.state === "leased") item.acquired = Math.max(0, item.acquired - 1);
    resume(state, item, lease, nowMs);
  }
  const wasInFlight = record.state === "leased" || lease !== undefined;
  if (wasInFlight && item.state === "ready") item.interrupted += 1;
  return item;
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
export function runningLeases({ links }: DemandState, nowMs: number): RunningLease[] {
  return [...links.providers()].flatMap(({ nodeId, incarnation, capability, leased }) =>
    [...leased.values()].flatMap(({ sequence, lease }) => {
      if (lease === undefined) return [];
      const { startedAtMs } = lease;
      const running = create(RunningLeaseSchema, {
        ...{ sequence: BigInt(sequence), delivery: lease.wire.delivery },
        ...{ nodeId, incarnation: BigInt(incarnation), capability },
        ...(startedAtMs !== undefined && { runningMs: nowMs - startedAtMs }),
      });
      return [running];
    }),
  );
}

/** Sends each provider the new location and identifiers of its leases. */
export function tellMoved(
  state: DemandState,
  to: { readonly nodeId: string; readonly incarnation: bigint },
  moved: readonly MovedLease[],
): void {
  const names = new Map(moved.map((it) => [Number(it.fromSequence), it]));
  for (const link of state.links.all()) {
    const leases = [...(link.provider?.leased.values() ?? [])].flatMap(({ sequence, lease }) => {
      const name = names.get(sequence);
      if (name === undefined || lease?.wire.delivery !== name.fromDelivery) return [];
      return [{ from: lease.wire, to: leaseOf(Number(name.toSequence), name.toDelivery) }];
    });
    for (let first = 0; first < leases.length; first += maxNamed) {
      const some = leases.slice(first, first + maxNamed);
      const value = create(MovedSchema, { ...to, leases: some });
      state.send(link.link, toProvider({ case: "moved", value }));
    }
  }
}

/**
 * Recreates a moved lease. The provider has one lease duration to renew it, as after a disconnect.
 */
function resume(state: DemandState, item: Item, running: RunningLease, nowMs: number): void {
  const { nodeId, capability, runningMs } = running;
  const incarnation = Number(running.incarnation);
  const provider = state.links.provider({ nodeId, incarnation }, capability);
  if (provider.incarnation !== incarnation) return;
  const { durationMs, maxRuntimeMs, progressTimeoutMs = Infinity } = state.options.lease;
  const lease: ItemLease = {
    ...{ wire: leaseOf(item.sequence, item.delivery), provider },
    ...{ isMoved: true, startedAtMs: undefined },
    link: undefined,
    untilMs: nowMs + durationMs,
    ...{ runtimeUntilMs: Infinity, progressUntilMs: Infinity },
    ...{ progress: undefined, end: undefined, previous: undefined },
  };
  state.store.lease(item, lease);
  if (runningMs === undefined) return;
  state.store.start(item, lease, nowMs - runningMs);
  lease.runtimeUntilMs = nowMs - runningMs + maxRuntimeMs;
  lease.progressUntilMs = nowMs + progressTimeoutMs;
  state.store.reschedule(item);
}
