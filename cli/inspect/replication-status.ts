/** The status of a Demand's replicated queue, derived from the reports of its pods. No I/O. */
import { resourceNamePattern } from "../../resources/index.ts";
import { formatSeconds } from "../../runtime/pure/duration-format.ts";
import type { DatabaseAudit, DemandReport } from "../../sidecar/reports/demand-report.ts";
import { type Problem, problem } from "./problem.ts";

/** The newest term that a pod knows. */
export interface ReplicationStatus {
  /** Absent, like `primary`, if no pod knows one. */
  readonly term?: number;
  /** The name of its pod, or its node id if that pod was not asked. */
  readonly primary?: string;
  readonly backup?: string;
  /**
   * - `redundant`: the backup has every acknowledged change.
   * - `alone`: the queue works, and would be lost with its primary.
   * - `stalled`: nothing moves, because the backup does not confirm.
   * - `noPrimary`: no primary has reported, so the Demand's numbers are unknown.
   */
  readonly state: "redundant" | "alone" | "stalled" | "noPrimary";
  /** Only with `store: Postgres`. The database then stands for the backup. */
  readonly database?: DemandReport["database"];
}

type Reported = Pick<DemandReport, "replication" | "database">;

function newestOf(reports: readonly Reported[]): DemandReport["replication"] {
  const views = reports.flatMap(({ replication }) => replication ?? []);
  return views.sort((left, right) => (right.term ?? 0) - (left.term ?? 0))[0];
}

/**
 * Picks the report with the queue's numbers among those of one Demand. A backup and a forwarder
 * have none, and those of a primary that has not heard of its successor are stale. A node of
 * `spillway run` with its own queue has no role.
 */
export function queueOf<T extends Reported>(reports: readonly T[]): T | undefined {
  const primary = newestOf(reports)?.primary;
  return reports.find(
    ({ replication: it }) => it === undefined || (it.role === "primary" && it.primary === primary),
  );
}

/**
 * @param reports Those of one Demand.
 * @returns Undefined for a node's own queue.
 */
export function replicationOf(
  reports: readonly Reported[],
  nameOf: (nodeId: string) => string,
): ReplicationStatus | undefined {
  const newest = newestOf(reports);
  if (newest === undefined) return undefined;
  const queue = queueOf(reports);
  const own = queue?.replication;
  const { term, primary, backup } = own ?? newest;
  const working = own?.isRedundant === true ? "redundant" : "alone";
  const database = (queue ?? reports[0])?.database;
  return {
    ...(database && { database }),
    term,
    primary: primary && nameOf(primary),
    backup: backup && nameOf(backup),
    state: own === undefined ? "noPrimary" : own.isStalled === true ? "stalled" : working,
  };
}

export function replicationProblems(name: string, status: ReplicationStatus): Problem[] {
  const { state, primary, backup = "" } = status;
  const queue = `The queue of the Demand ${name}`;
  if (status.database !== undefined) return primaryProblems(queue, status);
  const authority = "check that the operator or spillway up runs";
  if (state === "noPrimary") {
    const why =
      primary === undefined
        ? "none has been chosen yet. If this lasts,"
        : `${primary} does not report as one. A backup takes over in seconds. If none does,`;
    return [problem("NO_PRIMARY", `${queue} has no primary, so adds wait: ${why} ${authority}`)];
  }
  if (state === "stalled") {
    const text =
      `${queue} stands still, because its backup ${backup} does not confirm. The primary needs a ` +
      `new term to go on alone, so ${authority}`;
    return [problem("QUEUE_STALLED", text)];
  }
  if (state === "redundant") return [];
  const text =
    `${queue} has no backup, and would be lost with its primary ${primary}. Start a second ` +
    "producer or a worker of this Demand. If one runs, check that the two reach each other and " +
    "have free memory";
  return [problem("NO_BACKUP", text)];
}

/** The problems of a primary whose queue is in a database. */
function primaryProblems(
  queue: string,
  { state, primary, database }: ReplicationStatus,
): Problem[] {
  if (state === "noPrimary" && database?.problem === undefined) {
    const text = `${queue} has no primary, so its jobs wait. A pod takes over within seconds`;
    return [problem("NO_PRIMARY", text)];
  }
  if (state === "stalled") {
    const text = `${queue} stands still, because its database does not respond to ${primary}`;
    return [problem("DATABASE_AWAY", text)];
  }
  const slowness = database?.slowness?.replace(/\.$/, "");
  return slowness === undefined ? [] : [problem("DATABASE_SLOW", `${queue} is slow. ${slowness}`)];
}

/** The pods of a Demand that cannot use its database, or that use different ones. */
export function databaseProblems(
  name: string,
  pods: readonly { readonly pod: string; readonly database: DemandReport["database"] }[],
): Problem[] {
  const byCause = Map.groupBy(pods, ({ database }) => database?.problem);
  const problems = [...byCause].flatMap(([cause, own]) => {
    const at = own.map(({ pod }) => pod).join(", ");
    return cause === undefined ? [] : `The Demand ${name} at ${at}: ${cause.replace(/\.$/, "")}`;
  });
  const queues = Map.groupBy(pods, ({ database }) => database?.queueId);
  queues.delete(undefined);
  if (queues.size > 1) {
    const which = [...queues.values()].map(([first]) => first?.pod).join(" and ");
    problems.push(`${which} have the Demand ${name} in different databases. Give them one address`);
  }
  return problems.map((text) => problem("DATABASE_AWAY", text));
}

/** What the primaries have found in their databases. Those that share one find the same. */
export function auditProblems(
  reports: readonly Pick<DemandReport, "name" | "database">[],
): Problem[] {
  const open = reports
    .filter(({ database }) => database?.audit?.publicRoutines)
    .map(({ name }) => name);
  const openText =
    `Every role of the database of ${open.toSorted()[0]} may call the routines of the schema spillway, ` +
    "and so read and change jobs. Run `spillway postgres schema | psql` on it, as the schema's owner";
  const unserved = reports
    .flatMap(({ database }) => database?.audit?.unservedDemands ?? [])
    // The name goes into a command, and any role of a sidecar can register one.
    .filter(({ name }) => resourceNamePattern.test(name));
  return [
    ...(open.length === 0 ? [] : [problem("DATABASE_OPEN", openText)]),
    ...writerProblems(reports),
    ...new Map(unserved.map((it) => [it.name, unservedProblem(it)])).values(),
  ];
}

function writerProblems(reports: readonly Pick<DemandReport, "name" | "database">[]): Problem[] {
  const byRoles = Map.groupBy(reports, ({ database }) => database?.audit?.writerRoles.join(", "));
  return [...byRoles].flatMap(([roles, demands]) => {
    if (!roles) return [];
    const text =
      `In the database of ${demands.map(({ name }) => name).toSorted()[0]}, these roles may write to ` +
      `the tables of the schema spillway, and so change or delete jobs: ${roles}. They need no such ` +
      `right. Run \`revoke all on all tables in schema spillway from ${roles} cascade\` as the schema's owner`;
    return problem("DATABASE_OPEN", text);
  });
}

function unservedProblem({
  name,
  jobs,
  idleSeconds,
}: DatabaseAudit["unservedDemands"][number]): Problem {
  const text =
    `The Demand ${name} has had no primary for ${formatSeconds(idleSeconds * 1_000)}, and has ` +
    `unfinished jobs in the database (${jobs < 1_000 ? jobs : "1000 or more"}). If it was renamed ` +
    "or deleted, something may still add to it. Run a pod of that Demand, or delete its jobs with " +
    `\`spillway postgres drop ${name} | psql\``;
  return problem("DEMAND_UNSERVED", text);
}
