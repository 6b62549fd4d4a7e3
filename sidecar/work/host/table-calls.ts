/** The lists and bulk changes of a queue in a table. The table selects, the engine acts. */
import type { Result } from "../../refusals/refusal.ts";
import { apiLimits } from "../../http/limits.ts";
import type { ItemInfo } from "../core/item.ts";
import { resultOf } from "../service/item-pages.ts";
import type {
  DeadItemsQuery,
  DeadItemsResult,
  ItemsPage,
  ItemsQuery,
} from "../service/work-service.ts";
import { rowIdOf } from "../window/index.ts";
import type { DemandHost } from "./demand-host.ts";
import type { TableHost } from "./table-host.ts";

/** One page of items, in the order of their tickets. */
export async function listRows(
  host: DemandHost,
  table: TableHost,
  { state, limit, after = "" }: ItemsQuery,
): Promise<Result<ItemsPage>> {
  const search = { state, after: rowIdOf(after) ?? 0, isDescending: false, limit: limit + 1 };
  const found = await table.find((upkeep) => upkeep.list(search));
  if (!found.ok) return found;
  const ids = found.value.slice(0, limit);
  const items: ItemInfo[] = [];
  let [visited, bytes] = [0, 0];
  // The results of a whole page could exceed the memory.
  while (visited < ids.length && bytes <= apiLimits.pageResultBytes) {
    const result = await table.visitFirst(ids.slice(visited), (sequences) => {
      const own = sequences.flatMap((sequence = 0) => host.queue.item(sequence) ?? []);
      items.push(...own.filter((it) => it.state === (state ?? it.state)));
      bytes += own.reduce((sum, it) => sum + resultOf(it).length, 0);
      visited += sequences.length;
      return { ok: true, value: undefined };
    });
    if (!result.ok) return result;
  }
  return { ok: true, value: { items, more: visited < found.value.length } };
}

/** Redrives or discards rows. */
export async function changeDeadRows(
  host: DemandHost,
  table: TableHost,
  action: "redrive" | "discard",
  { tickets, ...selection }: DeadItemsQuery,
): Promise<Result<DeadItemsResult>> {
  const state = action === "redrive" ? (selection.state ?? "dead") : "dead";
  const named = tickets && {
    ids: [...new Set(tickets.flatMap((it) => rowIdOf(it) ?? []))],
    total: 0,
  };
  const found = named
    ? ({ ok: true, value: named } as const)
    : await table.find((upkeep) => upkeep.failed({ ...selection, state }));
  if (!found.ok) return found;
  let [done, left] = [0, 0];
  return table.visit(found.value.ids, async (visited) => {
    // An id alone proves nothing: the ticket has the secret.
    const allowed = tickets && new Set(tickets.map((it) => host.queue.sequenceOf(it)));
    const sequences = new Set(
      visited.flatMap((it) => (allowed?.has(it) === false ? [] : (it ?? []))),
    );
    const result = await host.deadItems(action, {
      ...selection,
      sequences,
      limit: selection.limit - done,
    });
    if (!result.ok) return result;
    done += result.value.done;
    left += result.value.left;
    return { ok: true, value: { done, left: named ? left : found.value.total - done } };
  });
}
