/**
 * The README's table of figures. The saved reports decide which rival is the best in each row, and
 * which row is our worst, so a new measurement cannot leave a flattering choice behind.
 */
import { type BenchRow, figure } from "../../test/bench/report.ts";
import { table } from "./page-table.ts";
import { type FindReport, savedReport, shownRows, titleOf } from "./performance-page.ts";

/** One of our figures, beside the best of the rivals in the same case. */
export interface Comparison {
  readonly bench: string;
  readonly ours: BenchRow;
  readonly rival: BenchRow;
  /** How many times worse our figure is. Below 1 it is better. */
  readonly loss: number;
}

/** The benchmarks that have rivals. */
const benches = [
  "workloads",
  "tenants",
  "features",
  "listener",
  "queue",
  "sessions",
  "redis",
  "celery",
  "django",
];

const flood = "tenants: pickup latency beside quick jobs, p50";

/** The title, the case, and our system if it is not `spillway`. */
const headlines: readonly (readonly [string, string, string?])[] = [
  ["`Memory`: throughput, 16 jobs at once", "drain of 128 bytes"],
  ["`Memory`: pickup latency at 150 jobs/s", "+1 ms, 150 a second: pickup latency, p50"],
  ["`Memory`: CPU at that rate", "+1 ms, 150 a second: pickup latency, CPU"],
  ["`Memory`: a small tenant beside a flood", flood, "spillway, Memory"],
  ["`Postgres`: throughput, 64 jobs at once", "PostgreSQL: drain"],
  [
    "`Postgres`: pickup latency at 25 jobs/s",
    "PostgreSQL, +1 ms, 25 a second: pickup latency, p50",
  ],
  ["`Postgres`: a small tenant beside a flood", flood, "spillway, Postgres"],
  ["Express: latency if 1 request in 20 writes", "+0.5 ms: Express, 1 request in 20 writes, p50"],
  ["Express: latency if every request writes", "+0.5 ms: Express, every request writes, p50"],
];

/** Where a case has both stores, each is compared with the rivals of its own kind. */
const rivalsOfStores: Readonly<Record<string, RegExp>> = {
  "spillway, Memory": /^bullmq/,
  "spillway, Postgres": /^(pg-boss|graphile-worker)/,
};

/** The benchmark `features` names our rows by their interface. */
function isOurs({ system }: BenchRow): boolean {
  return /^(spillway|TypeScript$|Python$|HTTP$|SQL$)/.test(system);
}

function isRival(ours: BenchRow, other: BenchRow): boolean {
  if (other.case !== ours.case || isOurs(other)) return false;
  return (rivalsOfStores[ours.system] ?? /^(?!before)/).test(other.system);
}

/** @returns each figure of the performance page that has a rival, our worst first. */
export function comparisons(reportOf: FindReport = savedReport): Comparison[] {
  const byLoss = (one: Comparison, other: Comparison): number => other.loss - one.loss;
  const all = benches.flatMap((bench) => {
    const report = reportOf(bench);
    const rows = report === undefined ? [] : shownRows(report, bench);
    const besideBestRival = (ours: BenchRow): Comparison[] =>
      rows
        .filter((it) => isRival(ours, it))
        .map((rival) => {
          const ratio = ours.median / rival.median;
          return { bench, ours, rival, loss: ours.unit.endsWith("/s") ? 1 / ratio : ratio };
        })
        .toSorted(byLoss)
        .slice(0, 1);
    return rows.filter(isOurs).flatMap(besideBestRival);
  });
  return all.toSorted(byLoss);
}

function cellsOf(title: string, { ours, rival }: Comparison): string[] {
  const [our, their] = [ours, rival].map(({ median, unit }) => `${figure(median)} ${unit}`);
  return [title, `${our}`, `${their} (${rival.system.replace("bullmq", "BullMQ")})`];
}

/** @throws {Error} when the saved reports lack a row. */
export function headlineTable(): string {
  const all = comparisons();
  const rows = headlines.map(([title, name, system = "spillway"]) => {
    const found = all.find(({ ours }) => ours.case === name && ours.system === system);
    if (found !== undefined) return cellsOf(title, found);
    throw new Error(`docs/figures has no row "${name}" for "${system}" and a rival`);
  });
  const worst = all.slice(0, 1).map((it) => {
    const anchor = titleOf(it.bench).toLowerCase().replaceAll(" ", "-");
    const variant = it.ours.system.replace(/^spillway(, )?/, "").replace(/.+/, " ($&)");
    const link = `[Our worst](docs/background/performance.md#${anchor})`;
    return cellsOf(`${link}: ${it.ours.case.replace(`${it.bench}: `, "")}${variant}`, it);
  });
  return table(["median", "Spillway", "best rival"], [...rows, ...worst]);
}
