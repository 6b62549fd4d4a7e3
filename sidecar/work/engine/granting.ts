/** Grants ready items to channels with credit, and notifies providers of the backlog. */
import type { Delivery } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { creditOf, type DemandLink, hasEnough } from "./demand-links.ts";
import type { DemandState } from "./demand-state.ts";
import type { Item } from "./item.ts";
import { deliver, leaseOf, toProvider } from "./messages.ts";

/** The limits of one Deliver message. A single larger request gets a message of its own. */
const maxBatchItems = 256;
const maxBatchBytes = 1_048_576;

/**
 * Grants items round-robin while there are ready items and credit. Then notifies the channels
 * without credit that items are waiting. Each item costs O(log n), and a channel without credit is
 * visited once for each backlog.
 */
export function grantReady(state: DemandState, nowMs: number): void {
  const { store, links } = state;
  state.credited.push(...links.resumeStarted());
  const open = !state.paused && !state.closed && !state.removed;
  if (open && store.ready.grantable > 0) {
    const touched: DemandLink[] = [];
    for (;;) {
      const link = links.nextWithCredit();
      if (link === undefined) break;
      const item = store.ready.next(nowMs);
      if (item === undefined) break;
      if (link.outbox.length === 0) touched.push(link);
      links.countDelivery(link, grant(state, { item, link, nowMs }));
    }
    for (const link of touched) flush(state, link);
  }
  tellBacklogOver(state);
  if (open && store.ready.grantable > 0) {
    for (const link of links.takeUntold()) sendBacklog(state, link, store.ready.grantable);
  }
}

function grant(
  state: DemandState,
  to: { readonly item: Item; readonly link: DemandLink; readonly nowMs: number },
): Delivery {
  const { item, link, nowMs } = to;
  const provider = link.provider;
  if (provider === undefined) throw new Error("a link with credit has a provider");
  state.store.recordWait(item, nowMs);
  item.delivery += 1;
  const wire = leaseOf(item.sequence, item.delivery);
  state.store.lease(item, {
    wire,
    provider,
    link: link.link,
    startedAtMs: undefined,
    untilMs: nowMs + state.options.lease.durationMs,
    runtimeUntilMs: Infinity,
    progressUntilMs: Infinity,
    progress: undefined,
    end: undefined,
    isMoved: false,
    previous: undefined,
  });
  // The delivery then waits for the write-ahead log, so a restart knows that work may have begun.
  if (state.options.queue.durability === "disk") state.store.markChanged(item);
  state.counters.granted += 1;
  const delivery: Delivery = {
    $typeName: "spillway.work.v1.Delivery",
    lease: wire,
    ticket: item.ticket,
    request: item.request,
    attempt: item.failed + item.interrupted + 1,
    traceparent: item.traceparent,
    contractTag: item.contractTag,
  };
  if (item.deadlineAtMs !== Infinity) {
    delivery.deadlineMs = Math.max(1, Math.ceil(item.deadlineAtMs - nowMs));
  }
  return delivery;
}

function flush(state: DemandState, link: DemandLink): void {
  const outbox = link.outbox;
  link.outbox = [];
  let batch: Delivery[] = [];
  let bytes = 0;
  for (const delivery of outbox) {
    const full = batch.length >= maxBatchItems || bytes + delivery.request.length > maxBatchBytes;
    if (full && batch.length > 0) {
      state.send(link.link, deliver(batch));
      batch = [];
      bytes = 0;
    }
    batch.push(delivery);
    bytes += delivery.request.length;
  }
  if (batch.length > 0) state.send(link.link, deliver(batch));
}

/**
 * Reports an empty backlog to providers that gave credit for items that are no longer waiting, so
 * that they can use the credit elsewhere.
 */
function tellBacklogOver(state: DemandState): void {
  if (state.credited.length === 0) return;
  for (const link of state.credited) {
    if (!link.backlogTold || link.phase !== "admitted" || creditOf(link) === 0) continue;
    if (hasEnough(link)) continue;
    state.links.backlogOver(link);
    sendBacklog(state, link, 0);
  }
  state.credited = [];
}

function sendBacklog(state: DemandState, link: DemandLink, ready: number): void {
  state.send(
    link.link,
    toProvider({ case: "backlog", value: { $typeName: "spillway.work.v1.Backlog", ready } }),
  );
}
