/** Limits the size of a page of items. */
import { apiLimits } from "../../http/limits.ts";
import type { ItemsPage, ItemInfo } from "./work-service.ts";

/** The part of an item that may be large. */
export function resultOf({ outcome }: ItemInfo): Uint8Array | string {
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
