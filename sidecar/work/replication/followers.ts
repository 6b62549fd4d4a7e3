/** The watched tickets of merged adds, by the ticket of their item. See ../window/merges.ts. */
export class Followers {
  readonly #byItem = new Map<string, Set<string>>();
  readonly #items = new Map<string, string>();

  of(itemTicket: string): Iterable<string> {
    return this.#byItem.get(itemTicket) ?? [];
  }

  /** Does nothing if the ticket is the item's own. */
  add(ticket: string, itemTicket: string): void {
    if (ticket === itemTicket) return;
    this.#items.set(ticket, itemTicket);
    this.#byItem.set(itemTicket, (this.#byItem.get(itemTicket) ?? new Set<string>()).add(ticket));
  }

  delete(ticket: string): void {
    const itemTicket = this.#items.get(ticket);
    if (itemTicket === undefined) return;
    this.#items.delete(ticket);
    const others = this.#byItem.get(itemTicket);
    others?.delete(ticket);
    if (others?.size === 0) this.#byItem.delete(itemTicket);
  }
}
