/** Floods of rows in PostgreSQL. They are inserted directly, because `spillway.add` is slower. */

/** The strings are SQL expressions, which may use the row's number `n`, from 1. */
export interface FloodRows {
  readonly count: number;
  readonly state: "ready" | "delayed" | "unmerged";
  readonly tenant: string;
  /** @default 4 */
  readonly priority?: number;
  /** @default now() */
  readonly dueAt?: string;
  /** @default none */
  readonly deadlineAt?: string;
  /** In JSON. @default {} */
  readonly request?: string;
}

/** Returns the statement that inserts the rows. An unmerged add has a unique key of its own. */
export function floodSql(demand: string, rows: FloodRows): string {
  const { count, state, tenant, priority = 4, dueAt = "now()" } = rows;
  const { deadlineAt = "null", request = "{}" } = rows;
  const key = state === "unmerged" ? "row_id" : "null";
  return `insert into spillway.jobs (row_id, demand, state, tenant, priority, ready_at, state_at,
      deadline_at, recorded_at, added_at, unique_key, position, secret, request)
    select row_id, (select id from spillway.demands where name = '${demand}'), '${state}', ${tenant},
      ${priority}, ${dueAt}, ${dueAt}, ${deadlineAt}, now(), now(), ${key}, ${key}, '12345678',
      '${request}'
    from (select n, nextval('spillway.row_ids') as row_id from generate_series(1, ${count}) n) ids`;
}
