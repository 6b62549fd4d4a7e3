/** Counts what each statement within the functions of the schema reads, with `auto_explain`. */
import type pg from "pg";
import type { Json } from "../../support/manifests.ts";

export interface Reads {
  /** The function, and the line of its body at which the statement begins. */
  readonly name: string;
  readonly line: number;
  readonly text: string;
  /** The indexes or tables that it has scanned. */
  readonly scans: string;
  rows: number;
  buffers: number;
}

const explainAll = `load 'auto_explain';
  set auto_explain.log_min_duration = 0; set auto_explain.log_nested_statements = on;
  set auto_explain.log_analyze = on; set auto_explain.log_buffers = on;
  set auto_explain.log_timing = off; set auto_explain.log_format = json;
  set auto_explain.log_level = notice`;

const nodesOf = (plan: Json): Json[] => [plan, ...(plan.Plans ?? []).flatMap(nodesOf)];

/** Runs the calls in their order. The result has an entry for each statement of each call. */
export async function readsOf(client: pg.Client, calls: readonly string[]) {
  const all = new Map<string, Reads>();
  let running = "";
  client.on("notice", ({ message = "", where = "" }) => {
    const [, name, line] =
      /SQL function (?:spillway\.)?"?(\w+).*? (?:line|statement) (\d+)/.exec(where) ?? [];
    if (name === undefined) return;
    const { Plan: plan, "Query Text": text = "" } = JSON.parse(message.slice(message.indexOf("{")));
    const nodes = nodesOf(plan).filter((it) => it["Actual Loops"] > 0);
    const ofTables = nodes.filter((it) => "Relation Name" in it);
    const scans = ofTables.map((it) => it["Index Name"] ?? it["Relation Name"]).join();
    const key = `${name}:${line} in ${running}`;
    const reads = all.get(key) ?? { name, line: Number(line), text, scans, rows: 0, buffers: 0 };
    all.set(key, reads);
    for (const it of nodes)
      reads.rows += (it["Rows Removed by Join Filter"] ?? 0) * it["Actual Loops"];
    for (const it of ofTables.filter((node) => node["Node Type"] !== "ModifyTable")) {
      reads.rows += (it["Actual Rows"] + (it["Rows Removed by Filter"] ?? 0)) * it["Actual Loops"];
      reads.buffers += it["Shared Hit Blocks"] + it["Shared Read Blocks"];
    }
  });
  await client.query(explainAll);
  for (running of calls) await client.query(`select count(*) from spillway.${running}`);
  return all;
}

/** The lines of the schema's functions that use a table, and are in no measured statement. */
export async function unmeasuredLines(client: pg.Pool, measured: readonly Reads[]) {
  const tables = await client.query(
    `select relname from pg_class
    where relnamespace = 'spillway'::regnamespace and relkind in ('r', 'v')`,
  );
  const names = tables.rows.map(({ relname }) => relname).join("|");
  const use = new RegExp(`(from|join|update|into|using|,)[ (]+spillway\\.(${names})\\b`, "i");
  const functions = await client.query<{ name: string; body: string; isSql: boolean }>(
    `select proname as name, prosqlbody is not null as "isSql",
      coalesce(pg_get_function_sqlbody(oid), prosrc) as body
    from pg_proc where pronamespace = 'spillway'::regnamespace`,
  );
  return functions.rows.flatMap(({ name, body, isSql }) => {
    const own = measured.filter((it) => it.name === name);
    const isMeasured = (source: string, number: number): boolean => {
      // A function in the language `sql` has no branches, and dynamic SQL runs at another line.
      if (isSql) return own.length > 0;
      const dynamic = / text := '(.*)/.exec(source)?.[1];
      if (dynamic !== undefined) return own.some(({ text }) => text.includes(dynamic));
      return own.some(
        ({ line, text }) => number >= line && number < line + text.split("\n").length,
      );
    };
    const lines = body.split("\n").filter((it, at) => use.test(it) && !isMeasured(it, at + 1));
    return lines.map((it) => `${name}: ${it.trim()}`);
  });
}
