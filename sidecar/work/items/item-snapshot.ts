import { type KnownItem, Item, type ItemInfo } from "../core/item.ts";
import { parseTicket, type TicketParts, type Tickets } from "../core/ticket.ts";

export function ticketOf(item: KnownItem, tickets: Tickets): string {
  if (item instanceof Item) return item.ticket;
  return item.foreignTicket ?? tickets.write(item.sequence);
}

/** The parts of an item's ticket. Only a foreign one has to be parsed. */
export function ticketPartsOf(item: KnownItem, tickets: Tickets): TicketParts {
  const hasForeignTicket =
    item instanceof Item ? item.hasForeignTicket : item.foreignTicket !== undefined;
  const parts = hasForeignTicket ? parseTicket(ticketOf(item, tickets)) : undefined;
  return parts ?? tickets.partsOf(item.sequence);
}

export function itemInfoOf(item: KnownItem, tickets: Tickets): ItemInfo {
  const pending = item instanceof Item;
  const provider = pending ? item.lease?.provider : item.provider;
  return {
    sequence: item.sequence,
    ticket: ticketOf(item, tickets),
    demand: tickets.demand,
    state: item.state,
    acquired: item.acquired,
    failed: item.failed,
    priority: item.priority,
    createdAtMs: item.createdAtMs,
    delayedUntilMs: item.state === "delayed" ? item.delayedUntilMs : undefined,
    provider: provider?.nodeId,
    progress: pending && item.state === "leased" ? item.lease?.progress : undefined,
    submitter: item.submitter,
    outcome: item.outcome,
  };
}
