/** Grants ready items to channels with credit, and notifies providers of the backlog. */
import type { Delivery } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { creditOf, type DemandChannel, isThrottled } from "./demand-channels.ts";
import type { DemandState } from "./demand-state.ts";
import { attemptsLeft } from "./settlement.ts";
import { allFailures } from "../items/checkpoints.ts";
import { checkpointBytes, type Item, laneOf } from "../core/item.ts";
import { deliver, leaseOf, toProvider } from "../core/messages.ts";
import { wrapNumber } from "../core/item-counters.ts";

/** The limits of one Deliver message. A single larger request gets a message of its own. */
const maxMessageItems = 256;
const maxMessageBytes = 1_048_576;

/** An item whose delay was cut short may have a year left, which fits no uint32 and no timer. */
const maxDeliveredDeadlineMs = 2 ** 31 - 1;

/**
 * Grants items round-robin while there are ready items and credit. Then notifies the channels
 * without credit that items are waiting. Each item costs O(log n), and a channel without credit is
 * visited once for each backlog.
 */
export function grantReady(state: DemandState, nowMs: number): void {
  const { store, channels } = state;
  state.credited.push(...channels.resumeThrottled());
  state.failing.review(nowMs);
  if (state.isGranting && store.ready.grantable > 0) {
    const touched: DemandChannel[] = [];
    while (store.limiter.allowsGrant) {
      const next = nextGrant(state, nowMs);
      if (next === undefined) break;
      const { channel } = next;
      if (channel.outbox.length === 0) touched.push(channel);
      channels.countDelivery(channel, grant(state, next));
      if (!channel.isRestricted) state.failing.countGrant(channel, nowMs);
    }
    for (const channel of touched) flush(state, channel);
  }
  notifyEmptyBacklog(state);
  const isRunnable = state.isGranting && store.ready.grantable > 0 && store.limiter.allowsGrant;
  state.runnableSinceMs = isRunnable ? (state.runnableSinceMs ?? nowMs) : undefined;
  if (isRunnable) {
    // A provider would move its credit back and forth for retries that it does not get.
    const hasBacklog = ({ isRestricted }: DemandChannel): boolean =>
      !isRestricted || store.ready.nextFirstAttempt() !== undefined;
    for (const channel of channels.takeUnnotified(hasBacklog))
      sendBacklog(state, channel, store.ready.grantable);
  }
}

interface Grant {
  readonly item: Item;
  readonly channel: DemandChannel;
  readonly nowMs: number;
}

/** Chooses an item and its channel, which the caller must grant. See failing-providers.ts. */
function nextGrant({ store, channels, failing }: DemandState, nowMs: number): Grant | undefined {
  const channel = channels.nextWithCredit() ?? channels.nextRestricted();
  if (channel === undefined) return undefined;
  const item = channel.isRestricted ? store.ready.nextFirstAttempt() : store.ready.choose();
  if (item === undefined) return undefined;
  const better =
    item.failed > 0 ? channels.skipTo((it) => failing.outlier(it) === undefined) : undefined;
  return { item, channel: better ?? channel, nowMs };
}

function grant(state: DemandState, { item, channel, nowMs }: Grant): Delivery {
  const provider = channel.provider;
  if (provider === undefined) throw new Error("a channel with credit must have a provider");
  state.store.recordWait(item, nowMs);
  const { calendar } = state.components;
  item.createdEpochMs ??= calendar && Math.round(calendar.nowEpochMs() - nowMs + item.createdAtMs);
  item.delivery = wrapNumber(item.delivery + 1);
  const wire = leaseOf(item.sequence, item.delivery);
  state.store.lease(item, {
    wire,
    provider,
    channelId: channel.id,
    startedAtMs: undefined,
    untilMs: nowMs + state.options.lease.durationMs,
    runtimeUntilMs: Infinity,
    progressUntilMs: Infinity,
    progress: undefined,
    end: undefined,
    previous: undefined,
  });
  // The delivery then waits for the backup or the log, so the next primary knows what runs.
  state.store.markChanged(item);
  state.counters.granted += 1;
  state.store.limiter.granted(laneOf(item).key, state.counters.granted);
  const delivery: Delivery = {
    $typeName: "spillway.work.v1.Delivery",
    lease: wire,
    ticket: item.ticket,
    request: item.request,
    attempt: allFailures(item) + item.interrupted + 1,
    traceparent: item.options?.traceparent ?? "",
    contractTag: item.contractTag,
    createdEpochMs: item.createdEpochMs,
  };
  if (item.deadlineAtMs !== Infinity) {
    const remainingMs = Math.max(1, Math.ceil(item.deadlineAtMs - nowMs));
    delivery.deadlineMs = Math.min(remainingMs, maxDeliveredDeadlineMs);
  }
  if (attemptsLeft(item, state.options.retry) <= 1) delivery.isLastAttempt = true;
  if (item.run > 1) delivery.run = item.run;
  if (item.holds > 0) delivery.holds = item.holds;
  const runAtEpochMs = item.options?.runAtEpochMs;
  if (runAtEpochMs !== undefined) delivery.scheduledEpochMs = runAtEpochMs;
  if (item.kind !== undefined) delivery.kind = item.kind;
  if (item.batch !== undefined) delivery.batch = item.batch;
  if (checkpointBytes(item) > 0) delivery.checkpoint = item.checkpoint?.data;
  if (item.checkpoint?.generation) delivery.generation = item.checkpoint.generation;
  return delivery;
}

function flush(state: DemandState, channel: DemandChannel): void {
  const outbox = channel.outbox;
  channel.outbox = [];
  let pending: Delivery[] = [];
  let bytes = 0;
  for (const delivery of outbox) {
    const sizeBytes = delivery.request.length + (delivery.checkpoint?.length ?? 0);
    const full = pending.length >= maxMessageItems || bytes + sizeBytes > maxMessageBytes;
    if (full && pending.length > 0) {
      state.send(channel.id, deliver(pending));
      pending = [];
      bytes = 0;
    }
    pending.push(delivery);
    bytes += sizeBytes;
  }
  if (pending.length > 0) state.send(channel.id, deliver(pending));
}

/**
 * Reports an empty backlog to providers that gave credit for items that are no longer waiting, so
 * that they can use the credit elsewhere.
 */
function notifyEmptyBacklog(state: DemandState): void {
  if (state.credited.length === 0) return;
  for (const channel of state.credited) {
    if (!channel.backlogNotified || channel.phase !== "admitted" || creditOf(channel) === 0)
      continue;
    if (isThrottled(channel)) continue;
    state.channels.clearBacklog(channel);
    sendBacklog(state, channel, 0);
  }
  state.credited = [];
}

function sendBacklog(state: DemandState, channel: DemandChannel, ready: number): void {
  state.send(
    channel.id,
    toProvider({ case: "backlog", value: { $typeName: "spillway.work.v1.Backlog", ready } }),
  );
}
