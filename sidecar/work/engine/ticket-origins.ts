/** The origin of a ticket is the start of a sidecar that issued it. It survives every move. */
import { RecentMap } from "../../../runtime/pure/recent-map.ts";
import type { TicketParts } from "./ticket.ts";

/** Origins that one queue remembers. */
const maxOrigins = 1_000;

/**
 * The order of lists: by origin, the earliest start first, and then in the order of adding. It does
 * not depend on where an item is, so a cursor stays valid when a queue moves.
 */
export function compareTickets(one: TicketParts, other: TicketParts): number {
  if (one.incarnation !== other.incarnation) return one.incarnation - other.incarnation;
  if (one.nodeId !== other.nodeId) return one.nodeId < other.nodeId ? -1 : 1;
  return one.sequence - other.sequence;
}

/**
 * The origins whose items a queue has adopted, each with the highest sequence that came. A queue
 * moves as a whole, so an item up to that sequence that is not here has ended and was dropped.
 * Nothing is known of later items: a power cut takes the end of a write-ahead log.
 */
export class AdoptedOrigins {
  readonly #highest = new RecentMap<string, number>(maxOrigins);

  add(ticket: Omit<TicketParts, "demand">): void {
    const key = keyOf(ticket);
    if (ticket.sequence > (this.#highest.get(key) ?? 0)) this.#highest.set(key, ticket.sequence);
  }

  /** Whether the item would have come to this queue, unless it was dropped before. */
  covers(ticket: TicketParts): boolean {
    return ticket.sequence <= (this.#highest.get(keyOf(ticket)) ?? 0);
  }
}

function keyOf({ nodeId, incarnation }: Pick<TicketParts, "nodeId" | "incarnation">): string {
  return `${nodeId}/${String(incarnation)}`;
}
