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

/** The size of what a list has of an item's payloads and errors. */
export function listedBytes(item: ItemInfo): number {
  const { request = "", fairnessKey = "", failure } = item;
  const textLength = fairnessKey.length + (failure?.message.length ?? 0);
  return resultOf(item).length + request.length + textLength;
}

/** Truncates a page whose payloads are too large for one response. The first item always stays. */
export function truncatePage(page: ItemsPage): ItemsPage {
  let bytes = 0;
  const end = page.items.findIndex((item, index) => {
    bytes += listedBytes(item);
    return index > 0 && bytes > apiLimits.pageResultBytes;
  });
  return end === -1 ? page : { ...page, items: page.items.slice(0, end), more: true };
}

/** The cursor of the page that follows this item. */
export function cursorAfter({ sequence }: ItemInfo): string {
  return String(sequence);
}
