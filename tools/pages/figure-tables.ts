/**
 * Tables of figures in pages that are otherwise written by hand. `npm run generate:docs` fills the
 * space between `<!-- figures: NAME -->` and `<!-- end of figures -->` from the reports in
 * docs/figures.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type BenchRow, figure } from "../../test/bench/report.ts";
import { type FloodName, floods, longestWaitMs } from "../../test/bench/workloads/floods.ts";
import { top } from "../../test/tidy/tree.ts";
import { table } from "./page-table.ts";
import { savedReport } from "./performance-page.ts";

const sdk = "spillway, SDK";
const replicated = "spillway, SDK, replicated, at a forwarder";
const express = "+0.5 ms: Express, highest rate";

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

function besideRedis(): string {
  const calls = Object.entries({
    "writes, 64 in flight": "writes, 64 in flight",
    "their CPU time, in all processes": "writes, 64 in flight, CPU",
  }).map(([title, name]) => [title, ...[sdk, "redis-server"].map((system) => cell(name, system))]);
  const apps = Object.entries({
    "Express in eight pods, 1 request in 20 writes": express,
    "its CPU time, in all processes": `${express}, CPU`,
    "the same, but users stay at one pod": `${express} if users stay at one replica`,
  }).map(([title, name]) => [
    title,
    ...["spillway", "connect-redis"].map((system) => cell(name, system, "workloads")),
  ]);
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

function workBesideRivals(): string {
  const rivals = ["bullmq", "nats jetstream, 3 replicas, at a follower"];
  const rows = ["64 in flight", "1 in flight"].map((load) => {
    const rateOf = (system: string): number => rowOf(`replicated, ${load}`, system, "queue").median;
    return [load, ...rivals.map((it) => figure(rateOf(replicated) / rateOf(it)))];
  });
  return table(
    ["rate of jobs of 128 bytes with their results", "÷ BullMQ", "÷ NATS JetStream"],
    rows,
  );
}

/**
 * @param systems by their titles, in the benchmark `workloads`.
 * @param cases by their titles.
 */
function workloads(title: string, systems: Record<string, string>, cases: Record<string, string>) {
  const cellsOf = (name: string) => Object.values(systems).map((it) => cell(name, it, "workloads"));
  return table(
    [title, ...Object.keys(systems)],
    Object.entries(cases).map(([label, name]) => [label, ...cellsOf(name)]),
  );
}

function pickupCases(prefix: string, perSecond: number): Record<string, string> {
  const name = `${prefix}, ${perSecond} a second: pickup latency`;
  return {
    [`pickup latency at ${perSecond} jobs/s, median`]: `${name}, p50`,
    "pickup latency, p99": `${name}, p99`,
    "CPU per job at that rate": `${name}, CPU`,
  };
}

function jobWorkloads(): string {
  const inMemory = workloads(
    "jobs of 128 bytes",
    { "`Memory`": "spillway", BullMQ: "bullmq" },
    {
      "throughput of bulk adds": "bulk add of 128 bytes",
      "throughput, 16 jobs at once": "drain of 128 bytes",
      "the same with jobs of 50 KB": "drain of 50 KB",
      ...pickupCases("+1 ms", 150),
    },
  );
  const inPostgres = workloads(
    "jobs of 128 bytes",
    {
      "`Postgres`": "spillway",
      "pg-boss": "pg-boss",
      "pg-boss, tuned": "pg-boss, batches",
      "graphile-worker": "graphile-worker",
      "graphile-worker, tuned": "graphile-worker, batches",
    },
    {
      "throughput of bulk adds": "PostgreSQL: bulk add",
      "throughput, 64 jobs at once": "PostgreSQL: drain",
      ...pickupCases("PostgreSQL, +1 ms", 25),
    },
  );
  return `${inMemory}\n\n${inPostgres}`;
}

function smallTenant(names: readonly FloodName[]): string {
  const systems = {
    "`Memory`": "spillway, Memory",
    BullMQ: "bullmq",
    "`Postgres`": "spillway, Postgres",
    "pg-boss": "pg-boss, groups",
  };
  const waitOf = (name: FloodName, system: string): string => {
    const { median } = rowOf(`tenants: pickup latency ${name}, p50`, system, "tenants");
    return median < longestWaitMs ? `${figure(median)} ms` : `over ${longestWaitMs / 1_000} s`;
  };
  return table(
    ["median pickup latency of a small tenant", ...Object.keys(systems)],
    names.map((name) => [name, ...Object.values(systems).map((it) => waitOf(name, it))]),
  );
}

function expressWorkloads(): string {
  const systems = { Spillway: "spillway", "connect-redis": "connect-redis" };
  return workloads("Express in eight pods, 200 requests/s", systems, {
    "latency if 1 request in 20 writes, median": "+0.5 ms: Express, 1 request in 20 writes, p50",
    "latency, p99": "+0.5 ms: Express, 1 request in 20 writes, p99",
    "CPU per request": "+0.5 ms: Express, 1 request in 20 writes, CPU",
    "latency if every request writes, median": "+0.5 ms: Express, every request writes, p50",
  });
}

const tables: Readonly<Record<string, () => string>> = {
  "workloads of jobs": jobWorkloads,
  "a small tenant": () => smallTenant(["alone", "beside quick jobs"]),
  "a small tenant beside each flood": () => smallTenant(Object.keys(floods) as FloodName[]),
  "workloads of Express": expressWorkloads,
  "sessions beside Redis": besideRedis,
  "CPU of shared sessions": cpuOfSessions,
  "idle processes": idleProcesses,
  "CPU of a job": cpuOfJob,
  "cost beside Redis": costBesideRedis,
  "work beside rivals": workBesideRivals,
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
