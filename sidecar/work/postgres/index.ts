/** Queues in PostgreSQL: the statements of ../window/statements.ts, adds, batches and upkeep. */
export type { AddressFiles } from "./address.ts";
export { type Added, Adds } from "./adds.ts";
export { BatchCalls } from "./batch-calls.ts";
export type { LabelCounts, RowCounts } from "./counts.ts";
export { Database, oldestServer } from "./database.ts";
export { DemandRows } from "./demand-rows.ts";
export { DatabaseError } from "./problems.ts";
export { dropSql, schemaSql, schemaVersion } from "./schema.ts";
export type { RowFilter, Search } from "./search.ts";
export { type SearchCaller, SearchRefused } from "./search-line.ts";
export { Upkeep } from "./upkeep.ts";
