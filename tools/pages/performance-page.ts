/**
 * docs/background/performance.md, made from saved reports: `npm run bench -- NAME --json
 * docs/figures/NAME.json`, then `npm run generate:docs`. Nobody writes a figure by hand. The page
 * has only the figures by which a user decides, and the goals that their benchmarks miss. The
 * reports have all others.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type BenchReport, type BenchRow, figure } from "../../test/bench/report.ts";
import { top } from "../../test/tidy/tree.ts";
import { table } from "./page-table.ts";

/** What each benchmark asks, in the order of the page. */
const questions: Readonly<Record<string, string>> = {
  workloads:
    "Jobs and sessions over a network, with 100 Demands, and with large jobs. Express runs in eight pods, and each request goes to a random one. **+1 ms** is a round trip that is added to all TCP, and the rows **an echo** show what it really took. All processes share the machine, with their default settings. Spillway has the SDK, real sidecars, TLS and replicas. Redis has neither TLS nor a replica. **before** is the last release.",
  tenants:
    "How long the jobs of 1,000 small tenants wait for one of 8 slots, alone and beside a flood. Jobs take 3 to 17 ms, and a row has 320 small ones. **before** is the last release. A wait counts as at most 2 s. Beside jobs that hang, Spillway has `maxRunning.perTenant: 6`. BullMQ and pg-boss get each job's place within its tenant as its priority, and pg-boss always limits a tenant to 6 slots. A new sidecar is slower for its first few hundred jobs, so all systems get the same warm-up.",
  managed:
    "Adds and drains of plain jobs beside 10,000 tenants that have settings, or a pause and a job. The goal is 0.9 of each rate.",
  crowds:
    "How long one tenant's jobs wait beside 10,000 other tenants that are paused, at their rate, or whose schedules are all due in the same minute.",
  features:
    "Keys, schedules, tenants, batches and calls on many jobs, beside plain adds and drains. Each case ends with its number of items.",
  provider:
    "Thirty importers and interactive documents share a mock LLM provider with a sliding window, on 64 slots. **costs** follows [the guide](../jobs/providers.md). With **snoozes**, workers share a bucket and snooze while it is empty, and each document has a tenant of weight 100. The provider and its users run 15 times as fast as in life, for 20 minutes of life.",
  listener:
    "Express with connect-redis in eight pods, on the Redis listener and on Redis. connect-redis renews the TTL in every request, and Spillway stores each renewal in its replicas before it replies. Redis has no replica.",
  queue:
    "A replicated queue in memory beside BullMQ and NATS JetStream, with jobs of 128 bytes. A job that is **in flight** is added, run, and returns its result. To **drain** is to work off a backlog.",
  work: "How long an add waits during a failover of a queue in memory.",
  saving:
    "How long `spillway up` takes to stop and to start, with two sidecars and a queue in memory that it saves and restores.",
  before:
    "Adds and drains beside those of the last release. The goal is 0.9 of each rate, and 1.2 for the drains of plain jobs and of tenants on PostgreSQL.",
  postgres:
    "What ten million rows and a failover change for a queue in PostgreSQL. [Workloads](#workloads) compares it with others.",
  sessions: "Shared sessions beside Redis, and how long calls wait after a fault.",
  redis: "What a program gets through the Redis protocol, beside `redis-server`.",
  celery:
    "The same Celery with two worker processes, on the SQS listener and on Redis. The queue is replicated in two sidecars, while Redis has no replica.",
  django:
    "Django's tasks on a queue in PostgreSQL, beside the database backend django-tasks-db. Each has two worker processes. A process of django-tasks-db runs one task at a time. By default, Django reconnects for each task that uses the database.",
};

/** The cases that the page shows of a benchmark. It shows all of one that is not named here. */
const shownCases: Readonly<Record<string, readonly RegExp[]>> = {
  tenants: [/(?<!longest)$/],
  queue: [
    /^replicated, (64 in flight(, CPU)?|1 in flight, p\d+|50 a second, CPU)$/,
    /^replicated, (bulk add|one add, p50|drain, \d+ slots?(, jobs of 10 ms)?)$/,
  ],
  features: [/(?<!list|redrive|erase), (5|10),000$/, /, 100,000$/],
  work: [/^longest add/],
  postgres: [/^(a short backlog|the first of .* rows|.* under a snapshot|work resumes .*)$/],
  sessions: [
    /^((reads|writes), 64 in flight(, CPU)?|(read|write), 1 in flight, p50|miss, p50)$/,
    /^longest wait .* (is killed|as planned)$/,
  ],
  redis: [/^(.*, 50 clients|a Django page .*)$/],
  django: [/(?<!CPU)$/],
  before: [/^(Memory|Postgres): (?!.*, CPU)/],
};

/** The reports that are parts of another benchmark. */
const commands: Readonly<Record<string, string>> = {
  workloads: "workloads postgres transactions demands slots sizes express",
  tenants: "workloads tenants",
  managed: "workloads managed",
  crowds: "workloads crowds",
  features: "workloads features",
  provider: "workloads provider",
  listener: "workloads listener",
  saving: "workloads saving",
  before: "workloads before",
  queue: "work replicated backlog rest",
  work: "work general python faults many",
};

/** The headings that are not the benchmark's name. */
const titles: Readonly<Record<string, string>> = {
  managed: "Managed tenants",
  listener: "Renewals",
  work: "Failover",
  before: "Beside the last release",
  redis: "Redis protocol",
};

/** Finds the report of a benchmark; undefined when none is saved. */
export type FindReport = (name: string) => BenchReport | undefined;

/** Reads a report from docs/figures. */
export function savedReport(name: string): BenchReport | undefined {
  const path = join(top, "docs/figures", `${name}.json`);
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as BenchReport) : undefined;
}

/** @returns the rows of a report that the page shows. */
export function shownRows({ rows }: BenchReport, name: string): BenchRow[] {
  return rows.filter((row) => shownCases[name]?.some((it) => it.test(row.case)) ?? true);
}

/** @returns the heading of a benchmark's section. */
export function titleOf(name: string): string {
  return titles[name] ?? `${name[0]?.toUpperCase() ?? ""}${name.slice(1)}`;
}

function missedGoals({ ratios }: BenchReport): string {
  const rows = ratios
    .filter(({ met }) => !met)
    .map(({ name, value, goal }) => [name, figure(value), `\`${goal}\``]);
  return rows.length === 0 ? "" : `\n${table(["missed goal", "measured", "goal"], rows)}\n`;
}

function section(name: string, question: string, report: BenchReport): string {
  const { machine } = report;
  const rows = shownRows(report, name).map((it) => [
    it.case,
    it.system,
    figure(it.median),
    it.unit,
  ]);
  return `## ${titleOf(name)}

${question} \`npm run bench -- ${commands[name] ?? name}\`, size ${report.size}; ${machine.cpu}, ${machine.cores} cores, Node
${machine.node}, Linux ${machine.kernel}.

${table(["case", "system", "median", "unit"], rows)}
${missedGoals(report)}`;
}

/**
 * @param made its first line.
 * @returns docs/background/performance.md: a section for each benchmark with a report.
 */
export function performancePage(made: string, reportOf: FindReport = savedReport): string {
  const sections = Object.entries(questions).flatMap(([name, question]) => {
    const report = reportOf(name);
    return report === undefined ? [] : [section(name, question, report)];
  });
  return `${made}

# Performance: throughput, latency and CPU

This page compares Spillway's throughput and latency with those of other job queues, and of Redis for sessions. Each section is one run on the
machine that it names, so ratios within a section say more than absolute numbers. You can repeat each run on your own machine.
[The saved reports](../figures) have more cases and goals. [Where the time goes](../decisions/performance.md) says why some are missed.

The rows **SDK** and **HTTP** are what a program in a pod gets: it calls a real sidecar through its socket. **CPU** is the time of all
processes of a system together: programs, and sidecars or servers.

${sections.join("\n")}`;
}
