/** Limits the size of a page of items, and merges the pages of two queues. */
import { apiLimits } from "../http/limits.ts";
import { compareTickets, parseTicket } from "./engine/index.ts";
import type { ItemsPage, ItemView } from "./work-service.ts";

/** The part of an item that may be large. */
export function resultOf({ outcome }: ItemView): Uint8Array | string {
  switch (outcome?.kind) {
    case "result":
      return outcome.result;
    case "error":
      return outcome.error.message + outcome.error.details;
    default:
      return "";
  }
}

/** Truncates a page whose results are too large for one response. The first item always stays. */
export function truncatePage(page: ItemsPage): ItemsPage {
  let bytes = 0;
  const end = page.items.findIndex((item, index) => {
    bytes += resultOf(item).length;
    return index > 0 && bytes > apiLimits.pageResultBytes;
  });
  return end === -1 ? page : { items: page.items.slice(0, end), more: true };
}

/**
 * Merges two pages that begin at the same cursor. The result ends where the first incomplete page
 * ends: beyond that, items of its queue would be skipped.
 */
export function mergePages(one: ItemsPage, other: ItemsPage, limit: number): ItemsPage {
  // An item that is moving between pods can be in both pages.
  const unique = new Map([...one.items, ...other.items].map((item) => [item.ticket, item]));
  const sorted = [...unique.values()]
    .flatMap((item) => {
      const parts = parseTicket(item.ticket);
      return parts === undefined ? [] : [{ item, parts }];
    })
    .sort((left, right) => compareTickets(left.parts, right.parts))
    .map(({ item }) => item);
  const ends = [one, other].filter(({ more }) => more).map(({ items }) => items.at(-1)?.ticket);
  const end = sorted.findIndex(({ ticket }) => ends.includes(ticket));
  const items = sorted.slice(0, end === -1 ? limit : Math.min(limit, end + 1));
  return truncatePage({ items, more: ends.length > 0 || items.length < sorted.length });
}
