/**
 * Tables of figures in pages that are otherwise written by hand. `npm run docs` fills the space
 * between `<!-- figures: NAME -->` and `<!-- end of figures -->` from docs/figures/sessions.json.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { figure } from "../../test/bench/report.ts";
import { top } from "../../test/tidy/tree.ts";
import { table } from "./page-table.ts";
import { savedReport } from "./performance-page.ts";

const sdk = "spillway, SDK";
const express = "Express, 2 replicas, 1 in 20 writes";

/** @throws {Error} when the saved report has no such row. */
function cell(benchCase: string, system: string): string {
  const rows = savedReport("sessions")?.rows ?? [];
  const row = rows.find((it) => it.case === benchCase && it.system === system);
  if (row !== undefined) return `${figure(row.median)} ${row.unit}`;
  throw new Error(
    `docs/figures/sessions.json has no row "${benchCase}" for "${system}". Run the whole benchmark`,
  );
}

function besideRedis(): string {
  const calls = Object.entries({
    "writes, 64 in flight": "writes, 64 in flight",
    "their CPU time, in all processes": "writes, 64 in flight, CPU",
  }).map(([title, name]) => [title, ...[sdk, "redis-server"].map((system) => cell(name, system))]);
  const apps = Object.entries({
    "Express with 2 replicas, 1 request in 20 writes": express,
    "its CPU time, in all processes": `${express}, CPU`,
  }).map(([title, name]) => [title, cell(name, "spillway"), cell(name, "connect-redis")]);
  return table(["", "Spillway, SDK", "Redis"], [...calls, ...apps]);
}

function cpuOfSessions(): string {
  const rows = Object.entries({
    "the program": "program",
    "its sidecar": "fronts",
    "the three relief pods together": "relief pods",
  }).map(([title, role]) => [title, cell(`writes, 64 in flight, CPU of the ${role}`, sdk)]);
  return table(["writes, 64 in flight", "CPU time"], rows);
}

const tables: Readonly<Record<string, () => string>> = {
  "sessions beside Redis": besideRedis,
  "CPU of shared sessions": cpuOfSessions,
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
