/** Makes a summary of each resource, and a list of problems, from the sidecars' reports. No I/O. */
import type { CapabilityReport } from "../../sidecar/reports/capability-report.ts";
import {
  type DemandReport,
  isCounted,
  unfinishedJobsOf,
} from "../../sidecar/reports/demand-report.ts";
import { validateKind } from "../../runtime/pure/job-key.ts";
import { type Problem, problem, shellSafe } from "./problem.ts";
import { scheduleProblems } from "./schedule-status.ts";
import {
  auditProblems,
  databaseProblems,
  queueOf,
  replicationOf,
  replicationProblems,
  type ReplicationStatus,
} from "./replication-status.ts";
import type { GoodReport, ReportedProgress, SidecarReport } from "./sidecar-report.ts";
import { sumTier, type TierStatus } from "./tier-status.ts";

/** A worker of a Demand. */
export interface WorkerStatus {
  readonly id: string;
  /** The round-trip time of its connection. Null if unknown. */
  readonly rttMs: number | null;
  readonly running: number;
  readonly credit: number;
}

export interface DemandCounts {
  readonly ready: number;
  readonly running: number;
  readonly delayed: number;
  readonly done: number;
  readonly dead: number;
}

/** A Demand, with the numbers of its primary. */
export interface DemandSummary {
  readonly name: string;
  readonly counts: DemandCounts;
  /** Nothing is known of the queue, so the zeros of its jobs and workers mean nothing. */
  readonly countsUnknown?: true;
  /** 0 if no job is ready. */
  readonly oldestReadySeconds: number;
  /** As in the manifest. */
  readonly desiredProviders: number;
  /** As in the manifest. */
  readonly maxProviders: number;
  readonly connectedWorkers: number;
  readonly workers: readonly WorkerStatus[];
  /** The progress of the longest-running job that has reported any. */
  readonly progress?: ReportedProgress;
  /** The ready jobs that limits or the pauses of tenants stop now, if there are any. */
  readonly limited?: DemandReport["limited"];
  /** The tenants with most ready and most running jobs. Their names need a token. */
  readonly busiestTenants?: DemandReport["busiestTenants"];
  /** Only while attempts keep failing. */
  readonly failing?: DemandReport["failing"];
  readonly schedules?: DemandReport["schedules"];
  /** The other nodes with an own queue of the Demand, whose jobs are not counted. */
  readonly otherQueues?: DemandReport["otherQueues"];
  /** Absent for a node's own queue. */
  readonly replication?: ReplicationStatus;
}

/** A capability, summed over its sidecars. */
export interface CapabilityStatus {
  readonly name: string;
  readonly running: number;
  readonly slots: number;
  /** The names of the connected demands, sorted. */
  readonly demands: readonly string[];
}

export interface ObservedSidecar {
  /** The name of the program or pod, such as `web-0`. */
  readonly name: string;
  readonly nodeId: string;
  readonly report: SidecarReport;
}

/** Demands, capabilities and tiers over all sidecars, and their problems. */
export interface WorkStatus {
  readonly demands: readonly DemandSummary[];
  readonly capabilities: readonly CapabilityStatus[];
  readonly tiers: readonly TierStatus[];
  readonly problems: readonly Problem[];
}

/**
 * Sidecars that did not respond are left out.
 * @param target The folder or namespace as a command argument: `demo`, `-n shop`.
 * @param isReportedElsewhere Leaves out the problems of a Demand's primary and backup, or that it
 *   has no worker.
 * @param known All sidecars, also those that were not queried or no longer exist.
 */
export function workStatus(
  observed: readonly ObservedSidecar[],
  target: string,
  isReportedElsewhere: (
    demand: DemandSummary,
    subject: "replication" | "workers",
  ) => boolean = () => false,
  known: readonly Pick<ObservedSidecar, "name" | "nodeId">[] = observed,
): WorkStatus {
  const reports = observed.flatMap(({ report }) => (report.ok ? [report] : []));
  const names = new Map(known.map(({ nodeId, name }) => [nodeId, name]));
  const byName = new Map(groupByName(reports.flatMap((report) => report.demands)));
  const demands = [...byName].map(([name, all]) => ({
    ...summaryOf(name, all),
    replication: replicationOf(all, (nodeId) => names.get(nodeId) ?? nodeId),
  }));
  return {
    demands,
    capabilities: sumCapabilities(reports),
    tiers: groupByName(reports.flatMap((report) => report.tiers)).map(([name, tables]) =>
      sumTier(name, tables),
    ),
    problems: [
      ...demands.flatMap((demand) => {
        const { name, replication } = demand;
        const all = byName.get(name) ?? [];
        const queue = queueOf(all);
        const isShown =
          replication && all.some(isActive) && !isReportedElsewhere(demand, "replication");
        const isExplained =
          hasContractMismatch(name, reports) || isReportedElsewhere(demand, "workers");
        return [
          ...(isShown === true ? replicationProblems(name, replication) : []),
          ...(isShown === true ? databaseProblems(name, databasesOf(name, observed)) : []),
          ...(queue === undefined ? [] : queueProblems(queue, { observed, target, isExplained })),
          // A new Demand of this name need not select the pod that has the old queue.
          ...all.filter((it) => it !== queue).flatMap(removalProblems),
        ];
      }),
      ...auditProblems(reports.flatMap((report) => report.demands)),
      ...observed.flatMap(capabilityProblems),
      ...observed.flatMap(sqsProblems),
      ...observed.flatMap(tierProblems),
      ...observed.flatMap((one) => peerProblems(one, observed)),
    ],
  };
}

function databasesOf(demand: string, observed: readonly ObservedSidecar[]) {
  return observed.flatMap(({ name: pod, report }) => {
    const own = report.ok ? report.demands.find(({ name }) => name === demand) : undefined;
    return own === undefined ? [] : { pod, database: own.database };
  });
}

function summaryOf(name: string, reports: readonly DemandReport[]): DemandSummary {
  const primary = queueOf(reports);
  const queue = primary && isCounted(primary) ? primary : undefined;
  const { desiredProviders = 0, maxProviders = 0 } = queue ?? reports[0] ?? {};
  const { ready = 0, running = 0, delayed = 0, done = 0, dead = 0 } = queue?.counts ?? {};
  const { oldestReadySeconds = 0, workers = [], progress, limited, schedules } = queue ?? {};
  return {
    name,
    counts: { ready, running, delayed, done, dead },
    ...(queue === undefined && { countsUnknown: true }),
    oldestReadySeconds,
    desiredProviders,
    maxProviders,
    connectedWorkers: workers.length,
    workers: workers
      .map((worker) => ({ ...worker, rttMs: worker.rttMs ?? null }))
      .sort((left, right) => (left.id < right.id ? -1 : 1)),
    progress,
    limited,
    busiestTenants: queue?.busiestTenants,
    failing: queue && isActive(queue) ? queue.failing : undefined,
    schedules,
    otherQueues: queue?.otherQueues,
  };
}

function sumCapabilities(reports: readonly GoodReport[]): CapabilityStatus[] {
  return groupByName(reports.flatMap((report) => report.capabilities)).map(([name, parts]) => {
    const joined = parts.flatMap(({ demands }) =>
      demands.filter(({ state }) => state === "joined"),
    );
    return {
      name,
      running: parts.reduce((sum, part) => sum + part.running, 0),
      slots: parts.reduce((sum, part) => sum + part.slots, 0),
      demands: [...new Set(joined.map(({ demand }) => demand))].sort(),
    };
  });
}

function groupByName<T extends { readonly name: string }>(list: readonly T[]): [string, T[]][] {
  return [...Map.groupBy(list, ({ name }) => name)].sort(([left], [right]) =>
    left < right ? -1 : 1,
  );
}

function isActive({ droppedInSeconds }: DemandReport): boolean {
  return droppedInSeconds === undefined;
}

/** Whether a worker would work for the demand, but has an incompatible contract. */
function hasContractMismatch(name: string, reports: readonly GoodReport[]): boolean {
  return reports
    .flatMap(({ capabilities }) => capabilities.flatMap(({ demands }) => demands))
    .some(({ demand, state }) => demand === name && state === "incompatible");
}

interface QueueContext {
  readonly observed: readonly ObservedSidecar[];
  readonly target: string;
  /** Another problem, or the operator's scaling, explains a lack of workers. */
  readonly isExplained: boolean;
}

function queueProblems(queue: DemandReport, context: QueueContext): Problem[] {
  const { name, fullRefusals, notServed } = queue;
  const { observed, target, isExplained } = context;
  // A removed Demand needs no workers, and its jobs cannot be redriven.
  if (!isActive(queue)) return removalProblems(queue);
  return [
    ...(notServed ? [problem("DEMAND_UNSERVED", notServed)] : workerProblems(queue, isExplained)),
    ...(fullRefusals ? [problem("QUEUE_FULL", `The Demand ${name} is full: ${fullRefusals}`)] : []),
    ...roomProblems(queue, target),
    ...stallProblems(queue, observed, target),
    ...pauseProblems(queue, target),
    ...kindProblems(queue, target),
    ...batchProblems(queue, target),
    ...failingProblems(queue, target),
    ...deadProblems(queue, target),
    ...scheduleProblems(queue, target),
  ];
}

function workerProblems(queue: DemandReport, isExplained: boolean): Problem[] {
  const { name, workers, desiredProviders, counts } = queue;
  if (workers.length === 0) {
    const verb = counts.ready === 1 ? "waits" : "wait";
    const waiting = counts.ready === 0 ? "" : `, and ${counts.ready} of its jobs ${verb}`;
    return isExplained ? [] : [problem("NO_WORKER", `The Demand ${name} has no worker${waiting}`)];
  }
  if (workers.length >= desiredProviders) return [];
  const found = `${workers.length} of ${desiredProviders} desired workers`;
  return [problem("WORKERS_MISSING", `The Demand ${name} has ${found}`)];
}

function removalProblems(queue: DemandReport): Problem[] {
  const { name, counts, droppedInSeconds } = queue;
  const jobs = unfinishedJobsOf(queue) + counts.dead;
  if (jobs === 0 || droppedInSeconds === undefined) return [];
  const text =
    `The Demand ${name} was removed, or its selector changed. Its unfinished jobs ` +
    `(${jobs}) will be deleted in ${Math.ceil(droppedInSeconds / 60)} min. Restore its manifest ` +
    "to keep them";
  return [problem("DEMAND_REMOVED", text)];
}

function capabilityProblems(one: ObservedSidecar): Problem[] {
  if (!one.report.ok) return [];
  return one.report.capabilities.flatMap(({ name, demands, ...issues }) => {
    const { notDelivering, lostLeases, refusedResults } = issues;
    const at = `The Capability ${name} of ${one.name}`;
    const incompatible = demands.filter(({ state }) => state === "incompatible");
    const isReportedBelow = incompatible.some(
      ({ reason }) => reason !== undefined && notDelivering?.includes(reason) === true,
    );
    return [
      ...(notDelivering === undefined || isReportedBelow
        ? []
        : [problem("NOT_DELIVERING", `${at} gets no work: ${notDelivering}`)]),
      ...(lostLeases === undefined
        ? []
        : [problem("LEASES_LOST", `${at} is too slow for its leases. ${lostLeases}`)]),
      ...(refusedResults === undefined
        ? []
        : [problem("RESULTS_REFUSED", `${at} sends invalid results: ${refusedResults}`)]),
      ...incompatible.map(({ demand, node, reason }) =>
        problem(
          "INCOMPATIBLE",
          `${at} does not match the Demand ${demand} of ${node}: ${reason ?? "no reason given"}`,
        ),
      ),
    ];
  });
}

function sqsProblems({ name, report }: ObservedSidecar): Problem[] {
  const sentences = report.ok ? (report.sqsProblems ?? []) : [];
  return sentences.map((it) => problem("SQS_REFUSED", `SQS requests of ${name} fail. ${it}`));
}

function tierProblems({ name: of, report }: ObservedSidecar): Problem[] {
  if (!report.ok) return [];
  return report.tiers.flatMap((tier) => {
    const { name, sharedTable, notServing, recentEvictions, recentRefusals = [] } = tier;
    const at = `The SessionTier ${name} of ${of}`;
    const evicted = `sessions removed early in the last 5 minutes: ${recentEvictions}`;
    const remedy = "Lower ttl.idle of the SessionTier, or raise table.entryCount";
    return [
      ...(notServing === undefined
        ? []
        : [problem("TIER_NOT_SERVING", `${at} keeps no sessions: ${notServing}`)]),
      // With shared sessions, an eviction only drops a cache entry and signs nobody out.
      ...(recentEvictions === 0 || sharedTable !== undefined
        ? []
        : [problem("SESSIONS_EVICTED", `${at} is full: ${evicted}. ${remedy}`)]),
      ...[...Map.groupBy(recentRefusals, ({ detail }) => detail)].map(([detail, all]) => {
        const which = all.map(({ command, count }) => `${command}: ${count} in all`).join(", ");
        const text = `${at} has refused Redis commands in the last 5 minutes (${which}): ${detail}`;
        return problem("COMMANDS_REFUSED", text);
      }),
    ];
  });
}

/** A missing connection is a problem only if a queue lacks workers and the peer could be one. */
function peerProblems(one: ObservedSidecar, all: readonly ObservedSidecar[]): Problem[] {
  if (!one.report.ok) return [];
  const underProvided = one.report.demands.filter(
    ({ workers, desiredProviders, replication }) =>
      workers.length < desiredProviders && (replication?.role ?? "primary") === "primary",
  );
  return one.report.peers.flatMap(({ id, connected, notConnected }) => {
    const other = all.find(({ nodeId }) => nodeId === id)?.report;
    if (connected || other?.ok !== true) return [];
    const fits = underProvided.some((demand) =>
      other.capabilities.some((it) => isSameRoute(it, demand)),
    );
    // The worker dials the queue, so it knows best why that fails.
    const reason = other.peers.find((it) => it.id === one.nodeId)?.notConnected ?? notConnected;
    if (!fits || reason === undefined) return [];
    const text = `The sidecar of ${one.name} is not connected to ${id}: ${reason}`;
    return [problem("PEER_NOT_CONNECTED", text)];
  });
}

interface Route {
  readonly request: string;
  readonly response: string;
}

function isSameRoute(left: Route, right: Route): boolean {
  return left.request === right.request && left.response === right.response;
}

/** Jobs and a free worker may wait for each other this long, as during a failover. */
const stallSeconds = 60;

/** Compares what each side has measured on its own, so it needs to know no cause. */
function stallProblems(
  queue: DemandReport,
  observed: readonly ObservedSidecar[],
  target: string,
): Problem[] {
  const { name, runnableSeconds = 0 } = queue;
  if (runnableSeconds < stallSeconds) return [];
  const [first, ...others] = starvedWorkers(queue, observed);
  if (first === undefined) return [];
  const more = new Set(others.map((it) => it.worker).filter((it) => it !== first.worker)).size;
  const text =
    `Jobs of the Demand ${name} could run, but ${first.worker} has had free slots for a minute ` +
    `and has got none of them${first.reason === undefined ? "" : `: ${first.reason}`}` +
    (more > 0 ? `. Other such workers: ${more}` : "");
  const commands =
    `. spillway jobs ${target} ${name} --state ready lists the jobs, and spillway explain says ` +
    "why one waits. If that shows no cause, restart the worker with its sidecar";
  return [problem("DELIVERY_STALLED", shellSafe.test(name) ? text + commands : text)];
}

/** The free workers that may serve a queue, but have long got no job from it. */
function starvedWorkers(queue: DemandReport, observed: readonly ObservedSidecar[]) {
  const owner = observed.find(({ report }) => report.ok && report.demands.includes(queue));
  const isFree = (it: CapabilityReport): boolean =>
    isSameRoute(it, queue) && (it.freeSeconds ?? 0) >= stallSeconds;
  const isFull = queue.workers.length >= queue.maxProviders;
  return observed.flatMap(({ name: worker, nodeId, report }) => {
    if (!report.ok || (isFull && !queue.workers.some(({ id }) => id === nodeId))) return [];
    return report.capabilities.filter(isFree).flatMap(({ demands }) => {
      const channel = demands.find((it) => it.demand === queue.name && it.node === owner?.nodeId);
      const { state, reason, lastJobSeconds = Infinity } = channel ?? {};
      const isRefused = state === "incompatible" || state === "full";
      return isRefused || lastJobSeconds < stallSeconds ? [] : { worker, reason };
    });
  });
}

function pauseProblems({ name, paused, pauses = [] }: DemandReport, target: string): Problem[] {
  if (!paused) return [];
  const resume = shellSafe.test(name) ? `spillway resume ${target} ${name}` : "spillway resume";
  const causes = [
    { by: "manifest", subject: "its manifest", remedy: "set spec.paused to false" },
    { by: "call", subject: "a call", remedy: `run ${resume}` },
  ].flatMap(({ by, subject, remedy }) => {
    const since = pauses.find((it) => it.by === by)?.since.replace(/\.\d+Z$/, "Z");
    return since === undefined ? [] : { clause: ` by ${subject} since ${since}`, remedy };
  });
  const text = `The Demand ${name} is paused${causes.map((it) => it.clause).join(", and")}`;
  const remedies = causes.map((it) => it.remedy).join(", then ");
  return [problem("DEMAND_PAUSED", remedies ? `${text}. To continue, ${remedies}` : text)];
}

function kindProblems({ name, unknownKinds = [] }: DemandReport, target: string): Problem[] {
  const kinds = unknownKinds.toSorted();
  const [first] = kinds;
  if (first === undefined) return [];
  const names = kinds.slice(0, 10).map((kind) => kind || "jobs without a kind");
  const more = kinds.length > names.length ? ` and ${kinds.length - names.length} more kinds` : "";
  const text =
    `Workers of the Demand ${name} give jobs back, because they have no code for ` +
    `${names.join(", ")}${more}. Start a worker that has it`;
  const isSafe = shellSafe.test(name) && validateKind(first || undefined) === undefined;
  const command = `, or cancel them: spillway cancel ${target} ${name} --kind=${first}`;
  return [problem("KIND_UNKNOWN", isSafe ? text + command : text)];
}

/** A batch is left out if its jobs only wait for their times, as those that sleep do. */
function batchProblems(queue: DemandReport, target: string): Problem[] {
  const { name, counts, stalledBatches = [] } = queue;
  const stalled = stalledBatches.filter((it) => it.open === 0 || counts.ready + counts.running > 0);
  const [worst] = stalled.toSorted((one, other) => other.idleSeconds - one.idleSeconds);
  if (worst === undefined) return [];
  const { id, open, idleSeconds } = worst;
  const why =
    open === 0
      ? "its next page finds no room in the queue"
      : `${open} of its jobs ${open === 1 ? "is" : "are"} open`;
  const others =
    stalled.length > 1 ? `. Other batches that do not move: ${stalled.length - 1}` : "";
  const text =
    `A batch of the Demand ${name} has not moved for ${Math.floor(idleSeconds / 60)} min: ` +
    `${why}${others}`;
  // A pod names no batch without a token.
  const [, parent] = id.split(".");
  const command =
    parent === undefined
      ? `jobs ${target} ${name} shows the jobs with their batches`
      : `explain ${target} ${parent} shows its parent`;
  const isSafe = [name, parent ?? name].every((word) => shellSafe.test(word));
  return [problem("BATCH_STALLED", isSafe ? `${text}. spillway ${command}` : text)];
}

function failingProblems({ name, failing }: DemandReport, target: string): Problem[] {
  if (failing === undefined) return [];
  const { code, retrying, failed, done } = failing;
  const facts = [
    ...(failed > 1 ? [`${failed} of the last ${failed + done} failed`] : []),
    ...(retrying > 0
      ? [`${retrying} ${retrying === 1 ? "job waits" : "jobs wait"} for a retry`]
      : []),
  ];
  const text = `Attempts of the Demand ${name} fail, most often with ${code}: ${facts.join(", and ")}`;
  const commands =
    `. spillway jobs ${target} ${name} --state delayed shows why. After you have corrected it, ` +
    `spillway redrive ${target} ${name} --state delayed --all runs them now`;
  return [problem("ATTEMPTS_FAILING", shellSafe.test(name) ? text + commands : text)];
}

/** The alert SpillwayQueueNearlyFull has the same threshold. */
const nearlyFullShare = 0.8;

/** Neither keys nor dead jobs are evicted, so their rooms refuse adds when they are full. */
export function roomProblems({ name, keyRoom, deadRoom }: DemandReport, target: string): Problem[] {
  const useOf = ({ count, usedShare }: NonNullable<DemandReport["keyRoom"]>): string =>
    `of the Demand ${name} (${count}) take ${Math.floor(100 * Math.min(1, usedShare))} % of`;
  const problems: Problem[] = [];
  if (keyRoom !== undefined && keyRoom.usedShare >= nearlyFullShare) {
    const text =
      `The idempotency keys ${useOf(keyRoom)} their room, or of a tenant's. At 100 % new keys ` +
      "are refused. Shorten retention.keys.maxAge, or raise the annotation " +
      "spillway.dev/memory-limit";
    problems.push(problem("KEYS_NEARLY_FULL", text));
  }
  if (deadRoom !== undefined && deadRoom.usedShare >= nearlyFullShare) {
    const text =
      `The dead jobs ${useOf(deadRoom)} the queue's room, or of a tenant's. At 100 % adds are ` +
      "refused. Redrive or discard them";
    const commands =
      `: spillway redrive ${target} ${name} --all tries them again, and ` +
      `spillway discard ${target} ${name} --all deletes them`;
    problems.push(problem("DEAD_JOBS_FILL_QUEUE", shellSafe.test(name) ? text + commands : text));
  }
  return problems;
}

/**
 * Reports jobs that died recently. One bad input kills one job, and a bad release kills all.
 * @param target The folder or namespace as a command argument: `demo`, `-n shop`.
 */
export function deadProblems(queue: DemandReport, target: string): Problem[] {
  const { name, counts, lastDead: last, deadDropped: dropped, deadSchedules } = queue;
  const problems: Problem[] = [];
  // A dead schedule has a problem of its own, and a redrive does not correct its expression.
  if (last !== undefined && counts.dead !== deadSchedules) {
    const { dead } = counts;
    const [jobs, areDead] =
      dead === 1 ? ["1 job", "is dead,"] : [`${dead} jobs`, "are dead, the last"];
    // A pod names no job id without a token.
    const why = last.jobId
      ? `explain ${target} ${last.jobId}`
      : `jobs ${target} ${name} --state dead`;
    const commands =
      `. spillway ${why} shows why. After you have corrected it, ` +
      `spillway redrive ${target} ${name} --all tries them again`;
    const areShellSafe = [last.jobId || name, name].every((word) => shellSafe.test(word));
    const text = `${jobs} of the Demand ${name} ${areDead} with ${last.code || "no code"}`;
    problems.push(problem("JOBS_DEAD", areShellSafe ? `${text}${commands}` : text));
  }
  if (dropped !== undefined) {
    const text = `Dead jobs of the Demand ${name} were deleted because too many are kept: ${dropped}`;
    problems.push(problem("DEAD_JOBS_DROPPED", text));
  }
  return problems;
}
