/**
 * Merges the item lists of several pods into one, the newest first. No I/O.
 *
 * Each pod returns a page from its own cursor. A pod that has stopped early, at its limit or after
 * examining 10,000 items, may have further items up to the time where it stopped. Nothing older
 * than that is listed yet, and the other pods return it again for the next page.
 *
 * Cursors alone are not enough. A pod that has restarted refuses its cursor, and a new primary has
 * none, so they are asked from the top, and their times may differ slightly. So a position also has
 * all tickets that were listed. A pod that has reached its end is still asked, because it may
 * become the primary.
 */
import type { ReportedItem, ReportedItemPage } from "../inspect/index.ts";

export interface ListPosition {
  /** By node id. */
  readonly cursors: ReadonlyMap<string, string>;
  readonly listed: ReadonlySet<string>;
  /** Newer items were added after the first page, and do not belong on a later one. */
  readonly untilMs?: number;
}

export const listStart: ListPosition = { cursors: new Map(), listed: new Set() };

export interface PodPage extends ReportedItemPage {
  readonly nodeId: string;
}

export interface MergedItems {
  readonly items: readonly (Omit<ReportedItem, "cursor"> & { readonly nodeId: string })[];
  readonly next?: ListPosition;
}

/** How much later an item may seem to have been created at the next primary. */
const maxShiftMs = 1_000;

/** @param pages The responses to the cursors of `from`. A silent pod has none. */
export function mergeItems(
  pages: readonly PodPage[],
  from: ListPosition,
  limit: number,
): MergedItems {
  const completeToMs = Math.max(...pages.map(({ next }) => next?.createdAtMs ?? -Infinity));
  const candidates = pages
    .flatMap(({ nodeId, items }) => items.map((item) => ({ ...item, nodeId })))
    .sort((left, right) => right.createdAtMs - left.createdAtMs);
  const cursors = new Map(from.cursors);
  const listed = new Set(from.listed);
  const unfinished = new Set<string>();
  const items: MergedItems["items"][number][] = [];
  for (const { cursor, ...item } of candidates) {
    const isNew = !listed.has(item.ticket) && item.createdAtMs <= (from.untilMs ?? Infinity);
    if (unfinished.has(item.nodeId)) continue;
    if (isNew && (items.length === limit || item.createdAtMs < completeToMs)) {
      unfinished.add(item.nodeId);
      continue;
    }
    cursors.set(item.nodeId, cursor);
    if (!isNew) continue;
    listed.add(item.ticket);
    items.push(item);
  }
  for (const { nodeId, next } of pages) {
    if (next === undefined || unfinished.has(nodeId)) continue;
    cursors.set(nodeId, next.cursor);
    unfinished.add(nodeId);
  }
  if (unfinished.size === 0) return { items };
  const untilMs = from.untilMs ?? (items[0] && items[0].createdAtMs + maxShiftMs);
  return { items, next: { cursors, listed, untilMs } };
}
