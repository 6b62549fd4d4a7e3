/**
 * Tables of figures in pages that are otherwise written by hand. `npm run generate:docs` fills the
 * space between `<!-- figures: NAME -->` and `<!-- end of figures -->` from the reports in
 * docs/figures.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type BenchRow, figure } from "../../test/bench/report.ts";
import { top } from "../../test/tidy/tree.ts";
import { headlineTable } from "./headline-table.ts";
import { table } from "./page-table.ts";
import { savedReport } from "./performance-page.ts";

const sdk = "spillway, SDK";
const replicated = "spillway, SDK, replicated, at a forwarder";

/** @throws {Error} when the saved report has no such row. */
function rowOf(benchCase: string, system: string, bench: string): BenchRow {
  const row = savedReport(bench)?.rows.find((it) => it.case === benchCase && it.system === system);
  if (row !== undefined) return row;
  throw new Error(
    `docs/figures/${bench}.json has no row "${benchCase}" for "${system}". Run the whole benchmark`,
  );
}

function cell(benchCase: string, system: string, bench = "sessions"): string {
  const { median, unit } = rowOf(benchCase, system, bench);
  return `${figure(median)} ${unit}`;
}

function cpuOfSessions(): string {
  const rows = Object.entries({
    "the program": "program",
    "its sidecar": "fronts",
    "the three relief pods together": "relief pods",
  }).map(([title, role]) => [title, cell(`writes, 64 in flight, CPU of the ${role}`, sdk)]);
  return table(["writes, 64 in flight", "CPU time"], rows);
}

function idleProcesses(): string {
  const rows = ["sidecar", "front", "relief pod"].map((role) => [
    role,
    ...["CPU", "anonymous"].map((what) => cell(`idle ${role}, ${what}`, "spillway", "idle")),
  ]);
  return table(["idle", "CPU", "anonymous memory"], rows);
}

function cpuOfJob(): string {
  const rows = ["50 a second", "64 in flight"].map((load) => [
    load,
    cell(`replicated, ${load}, CPU`, replicated, "queue"),
  ]);
  return table(["jobs of 128 bytes, in memory", "CPU time of all programs and sidecars"], rows);
}

function costBesideRedis(): string {
  const total = (name: string): string => cell(name, "smallest set-up", "pods");
  const redis = (what: string): string => cell(`idle server, ${what}`, "redis-server", "idle");
  const reliefCpu = cell("idle relief pod, CPU", "spillway", "idle");
  return table(
    ["", "Spillway", "one Redis"],
    [
      ["processes", "9: two operators, three relief pods, four sidecars", "1"],
      ["anonymous memory, idle", total("anonymous, idle in the example"), redis("anonymous")],
      ["CPU, idle", `${reliefCpu} for each relief pod`, redis("CPU")],
      ["requests", `${total("memory request")}, ${total("CPU request")}`, "what you choose"],
    ],
  );
}

const tables: Readonly<Record<string, () => string>> = {
  headlines: headlineTable,
  "CPU of shared sessions": cpuOfSessions,
  "idle processes": idleProcesses,
  "CPU of a job": cpuOfJob,
  "cost beside Redis": costBesideRedis,
};

/** @returns the page with current tables. @throws {Error} for a table that does not exist. */
export function pageWithFigures(path: string): string {
  const marked = /(<!-- figures: (.+?) -->\n)[^]*?(<!-- end of figures -->)/g;
  const page = readFileSync(join(top, path), "utf8");
  return page.replaceAll(marked, (_all, start: string, name: string, end: string) => {
    const make = tables[name];
    if (make === undefined) throw new Error(`${path}: there is no table of figures "${name}"`);
    return `${start}\n${make()}\n\n${end}`;
  });
}
