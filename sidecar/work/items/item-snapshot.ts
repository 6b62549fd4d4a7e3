import { type KnownItem, Item, type ItemInfo } from "../core/item.ts";
import type { Tickets } from "../core/ticket.ts";

export function ticketOf(item: KnownItem, tickets: Tickets): string {
  if (item instanceof Item) return item.ticket;
  return item.foreignTicket ?? tickets.write(item.sequence);
}

export function itemInfoOf(item: KnownItem, tickets: Tickets): ItemInfo {
  const pending = item instanceof Item;
  const provider = pending ? item.lease?.provider : item.provider;
  return {
    sequence: item.sequence,
    ticket: ticketOf(item, tickets),
    demand: tickets.demand,
    state: item.state,
    kind: item.kind,
    batch: item.batch,
    acquired: item.acquired,
    failed: item.failed,
    priority: item.priority,
    createdAtMs: item.createdAtMs,
    createdEpochMs: item.createdEpochMs,
    delayedUntilMs: item.state === "delayed" ? item.delayedUntilMs : undefined,
    provider: provider?.nodeId,
    progress: pending && item.state === "leased" ? item.lease?.progress : undefined,
    outcome: item.outcome,
  };
}
