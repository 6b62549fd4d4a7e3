/** The text output of `spillway status`, for both a folder and a cluster. */
import type { ListedJob } from "../../sidecar/reports/inspection.ts";
import type { ReplicationStatus } from "./replication-status.ts";
import type { ReportedProgress } from "./sidecar-report.ts";
import type { TierStatus } from "./tier-status.ts";
import type { CapabilityStatus, DemandSummary } from "./work-status.ts";

export interface StatusSections {
  /** The programs of a folder, or the pods of a namespace. */
  readonly hosts: {
    readonly title: string;
    readonly rows: readonly (readonly string[])[];
  };
  readonly demands: readonly DemandSummary[];
  readonly capabilities: readonly (CapabilityStatus & {
    /**
     * Used if only the number of connected demands is known.
     * @default the length of `demands`
     */
    readonly connections?: number;
  })[];
  readonly tiers: readonly TierStatus[];
  /** @default none */
  readonly notChecked?: readonly string[];
  /** @default there are none */
  readonly interimPods?: string | undefined;
  readonly problems: readonly string[];
}

/** The result ends in a newline. */
export function formatStatus({ hosts, ...work }: StatusSections): string {
  const demands = work.demands.map((demand) => {
    const { name, counts, progress, limited, replication, otherQueues } = demand;
    const isKnown = demand.countsUnknown !== true;
    return [
      name,
      ...Object.entries(counts).map(([state, count]) => `${isKnown ? count : "?"} ${state}`),
      isKnown ? formatWorkers(demand) : "? workers",
      ...(replication === undefined ? [] : [formatReplication(replication)]),
      ...(otherQueues === undefined ? [] : [`without the jobs at ${otherQueues.join(", ")}`]),
      ...(limited === undefined ? [] : [`${limited.jobs} held back by ${limited.by.join(", ")}`]),
      ...(progress === undefined ? [] : [formatProgress(progress)]),
    ];
  });
  const schedules = work.demands.flatMap(({ name, schedules: own = [] }) =>
    own.map((it) => [
      `${name}/${it.name}`,
      `${it.cron} ${it.timeZone}`,
      `next ${formatTime(it.next)}`,
    ]),
  );
  const capabilities = work.capabilities.map(({ name, running, slots, ...joined }) => [
    name,
    `${running} of ${slots} slots in use`,
    formatConnections(joined),
  ]);
  const tiers = work.tiers.map(({ name, shared, entries, capacity, relays, ...reads }) => [
    name,
    `${entries} of ${capacity} ${shared === true ? "copies" : "sessions"}`,
    `${reads.hits.front} hit`,
    `${reads.misses} missed`,
    `${reads.evictions} evicted`,
    ...(reads.oversizedReads === undefined ? [] : [`${reads.oversizedReads} too large to cache`]),
    ...(relays === undefined ? [] : [`${relays.ready} of ${relays.desired} relays ready`]),
  ]);
  return [
    ...formatSection(hosts.title, hosts.rows),
    ...formatSection("interim pods", work.interimPods === undefined ? [] : [[work.interimPods]]),
    ...formatSection("demands", demands),
    ...formatBusiestTenants(work.demands),
    ...formatSection("schedules", schedules),
    ...formatSection("capabilities", capabilities),
    ...formatSection("tiers", tiers),
    ...formatSection(
      "not checked",
      (work.notChecked ?? []).map((text) => [text]),
    ),
    ...(work.problems.length === 0
      ? ["no problems"]
      : formatSection(
          "problems",
          work.problems.map((problem) => [problem]),
        )),
    "",
  ].join("\n");
}

/** For each Demand, the tenant with most ready jobs, and the one with most running jobs. */
function formatBusiestTenants(demands: readonly DemandSummary[]): string[] {
  const states = ["ready", "running"] as const;
  const rows = demands.flatMap(({ name: demand, counts, busiestTenants = [] }) => {
    const busiest = states.flatMap((state) =>
      busiestTenants
        .filter((it) => it[state] > 0)
        .toSorted((one, other) => other[state] - one[state])
        .slice(0, 1),
    );
    return [...new Set(busiest)].map((tenant) => [
      demand,
      ...states.map((state) => formatShare(tenant[state], counts[state], state)),
      tenant.name === undefined
        ? "(spillway tenants names it, with the right to see jobs)"
        : formatTenant(tenant.name),
    ]);
  });
  return formatSection("busiest tenants", rows);
}

function formatShare(count: number, total: number, state: string): string {
  if (count === 0) return `0 ${state}`;
  // On PostgreSQL the two are counted at different times.
  return `${count} ${state} (${Math.floor((100 * count) / Math.max(count, total))} %)`;
}

/** Quotes a name that could be taken for something else, such as the empty one or two columns. */
export function formatTenant(name: string): string {
  return /^[-\p{L}\p{N}_.:@/]+$/u.test(name) ? name : JSON.stringify(name);
}

function formatWorkers({ connectedWorkers, desiredProviders }: DemandSummary): string {
  return connectedWorkers > desiredProviders
    ? `${connectedWorkers} workers, ${desiredProviders} desired`
    : `${connectedWorkers} of ${desiredProviders} workers`;
}

function formatReplication({ state, primary, backup, database }: ReplicationStatus): string {
  if (state === "noPrimary") return "no report of a primary";
  if (database !== undefined) {
    const ageSeconds = Math.round(database.countsAgeSeconds ?? 0);
    return `primary ${primary}, in PostgreSQL${ageSeconds > 15 ? `, counted ${ageSeconds} s ago` : ""}`;
  }
  return `primary ${primary}, ${state === "alone" ? "no backup" : `backup ${backup}`}`;
}

/** Such as `0 9 * * 1 UTC, next 2027-01-04T09:00:00Z`. A dead schedule has no next time. */
export function formatSchedule(schedule: NonNullable<ListedJob["schedule"]>): string {
  const { cron, timeZone, nextEpochMs } = schedule;
  if (nextEpochMs === undefined) return `${cron} ${timeZone}`;
  return `${cron} ${timeZone}, next ${formatTime(new Date(nextEpochMs).toJSON())}`;
}

function formatTime(time: string | undefined): string {
  return time?.replace(/\.\d+Z$/, "Z") ?? "-";
}

function formatProgress({ text, ageSeconds }: ReportedProgress): string {
  const minutes = Math.floor(ageSeconds / 60);
  const age = minutes === 0 ? `${Math.floor(ageSeconds)} s` : `${minutes} min`;
  return `progress ${age} ago: ${text}`;
}

function formatConnections({
  demands,
  connections = demands.length,
}: {
  readonly demands: readonly string[];
  readonly connections?: number;
}): string {
  if (demands.length > 0) return `works for ${demands.join(", ")}`;
  return connections === 0 ? "not connected" : `connected to ${connections} queues`;
}

/** A title and a table. Without rows, it is left out. */
export function formatSection(title: string, rows: readonly (readonly string[])[]): string[] {
  if (rows.length === 0) return [];
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0)),
  );
  const lines = rows.map((row) =>
    `  ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join("  ")}`.trimEnd(),
  );
  return [title, ...lines];
}

/** Escapes line breaks and tabs, with which a stranger's text could fake a line of the output. */
export function oneLine(text: string): string {
  return text.replaceAll("\n", "\\n").replaceAll("\t", "\\t");
}
