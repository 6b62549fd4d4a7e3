/** The lists and bulk changes of a queue in a table. The table selects, the engine acts. */
import type { Result } from "../../refusals/refusal.ts";
import type { Bulk, BulkResult, ItemFilter, ItemsPage } from "../service/work-service.ts";
import type { DemandHost } from "./demand-host.ts";
import type { TableHost } from "./table-host.ts";

export function listRows(
  _host: DemandHost,
  _table: TableHost,
  _filter: ItemFilter,
  _page: { limit: number; after: number },
): Promise<Result<ItemsPage>> {
  throw new Error("TO BE BUILT");
}

export function bulkOfRows(
  _host: DemandHost,
  _table: TableHost,
  _bulk: Bulk,
): Promise<Result<BulkResult>> {
  throw new Error("TO BE BUILT");
}
