/**
 * A ticket's origin is the sidecar incarnation that issued it. It stays the same when items move.
 */
import { RecentMap } from "../../../runtime/pure/recent-map.ts";
import type { TicketParts } from "./ticket.ts";

/** The number of origins that one queue remembers. */
const maxOrigins = 1_000;

/**
 * The order of item listings: by origin, earliest incarnation first, and then by sequence. It does
 * not depend on where an item is, so a cursor stays valid when a queue moves.
 */
export function compareTickets(one: TicketParts, other: TicketParts): number {
  if (one.incarnation !== other.incarnation) return one.incarnation - other.incarnation;
  if (one.nodeId !== other.nodeId) return one.nodeId < other.nodeId ? -1 : 1;
  return one.sequence - other.sequence;
}

/**
 * The origins whose items a queue has adopted, each with the highest adopted sequence. A queue
 * moves as a whole, so a missing item up to that sequence has ended and was evicted. Nothing is
 * known about later items, because a power cut can truncate a write-ahead log.
 */
export class AdoptedOrigins {
  readonly #highest = new RecentMap<string, number>(maxOrigins);

  add(ticket: Omit<TicketParts, "demand">): void {
    const key = keyOf(ticket);
    if (ticket.sequence > (this.#highest.get(key) ?? 0)) this.#highest.set(key, ticket.sequence);
  }

  /** Whether this queue would have adopted the item, unless it had been evicted before. */
  covers(ticket: TicketParts): boolean {
    return ticket.sequence <= (this.#highest.get(keyOf(ticket)) ?? 0);
  }
}

function keyOf({ nodeId, incarnation }: Pick<TicketParts, "nodeId" | "incarnation">): string {
  return `${nodeId}/${String(incarnation)}`;
}
