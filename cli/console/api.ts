/**
 * The JSON that the console's server and its page exchange. Both import these types, so this file
 * imports only types that need no Node.
 *
 * A name that ends in `AtMs` is a time in milliseconds since 1970. `null` means unknown, and the
 * page never shows it as 0.
 */
import type { DemandReport, JobCounts } from "../../sidecar/reports/demand-report.ts";
import type { JobQuery, JobState, ListedJob } from "../../sidecar/reports/inspection.ts";

export type { JobState, ListedAttempt, ListedJob } from "../../sidecar/reports/inspection.ts";

/** The routes that read: `GET /api/NAME`, with the fields of `query` in the query string. */
export interface Reads {
  readonly target: { query: Record<string, never>; response: TargetView };
  readonly overview: { query: Record<string, never>; response: Overview };
  readonly demand: { query: { readonly name: string }; response: DemandDetail };
  /** On PostgreSQL it counts rows, so the page reads it rarely. */
  readonly tenants: { query: TenantQuery; response: TenantList };
  /** Without a name, it reads the jobs without a tenant. On PostgreSQL it counts rows. */
  readonly tenant: {
    query: { readonly demand: string; readonly name?: string };
    response: TenantDetail;
  };
  /** The page reads it when a dialog opens, and again before it changes the pause. */
  readonly pause: { query: Reads["tenant"]["query"]; response: Pick<TenantRow, "pause"> };
  readonly jobs: { query: JobFilter & { readonly cursor?: string }; response: JobList };
  /** It looks at every job of the Demand, so the page reads it only before a change. */
  readonly counts: { query: BulkFilter & { readonly action?: JobAction }; response: MatchCounts };
  /** It responds when the change has ended, or after a second. */
  readonly progress: { query: { readonly id: string }; response: ChangeResult };
  /** Says whether the text of the search box is a job id. It asks no pod. */
  readonly search: { query: { readonly text: string }; response: { readonly isJobId: boolean } };
  readonly job: { query: { readonly id: string }; response: JobDetail };
  readonly payloads: { query: { readonly id: string }; response: ShownPayloads };
  readonly workers: { query: Record<string, never>; response: WorkerList };
  readonly tiers: { query: Record<string, never>; response: TierList };
  readonly sessions: { query: SessionFilter; response: SessionList };
}

/** The routes that change something: `POST /api/NAME`, with a JSON body. */
export interface Changes {
  readonly "change-jobs": {
    /** `run` ends the wait for a retry. For a single job, it ends any delay. */
    readonly action: JobAction | "run";
    /** At most 100. */
    readonly ids: readonly string[];
  };
  /** Cancels a job, and then its batches that have not ended. It counts all their jobs too. */
  readonly "cancel-parent": { readonly id: string };
  /** A redrive with the state `delayed` runs the jobs that wait for a retry. */
  readonly "change-matching": BulkFilter & {
    readonly action: JobAction;
    /**
     * The count that the person has agreed to. No more jobs are touched. A cancel without it, and
     * with only a batch in its filter, also seals that batch.
     */
    readonly limit?: number;
  };
  /** Its count is 0 if the Demand was already in this state, and otherwise 1. */
  readonly "set-paused": { readonly demand: string; readonly isPaused: boolean };
  /** It replaces any pause that the tenant has. Its count is that of `set-paused`. */
  readonly "pause-tenant": TenantName & { readonly reason?: string };
  readonly "resume-tenant": TenantName;
  /** Without `handle`, it ends all sessions that match. */
  readonly "end-sessions": SessionFilter & { readonly handle?: string };
}

/** `restart` is a redrive that clears the checkpoint. */
export type JobAction = "cancel" | "redrive" | "restart" | "discard";

/** The response to every change. */
export interface ChangeResult {
  readonly changed: number;
  /** A sentence that says what has happened, where the count would mislead. */
  readonly summary?: string | undefined;
  /** Sentences that say why others were not changed. */
  readonly problems: readonly string[];
  /** The change goes on, and `changed` is its count so far. The route `progress` takes this id. */
  readonly runningId?: string;
}

export interface MatchCounts {
  readonly counts: JobCounts;
}

/** The body of every response whose status is not 200. */
export interface Failure {
  readonly kind:
    | "unauthorized" // The console's own token is missing or wrong.
    | "forbidden" // The person lacks a right in the cluster, or the console is read-only.
    | "unreachable" // The cluster or the folder does not respond. It may recover.
    | "not-found"
    | "invalid";
  /** The problem and its remedy, in full sentences. */
  readonly message: string;
}

export interface TargetView {
  readonly kind: "folder" | "node" | "cluster";
  /** The folder, the node's file or the namespace. */
  readonly name: string;
  /** The context of the kubeconfig. */
  readonly context?: string;
  readonly isReadOnly: boolean;
}

/** When the numbers of a response were read, and whose are missing. */
export interface Coverage {
  readonly readAtMs: number;
  readonly silent: readonly { readonly pod: string; readonly reason: string }[];
}

export interface ProblemView {
  readonly code: string;
  readonly text: string;
}

export interface Overview extends Coverage {
  readonly problems: readonly ProblemView[];
  /** Which queues interim pods hold, and what those cost. Absent if there are none. */
  readonly interimPods?: string | undefined;
  readonly demands: readonly DemandRow[];
}

export interface DemandRow {
  readonly name: string;
  readonly isPaused: boolean;
  /** The ready jobs that pauses and limits hold back. Only set if some are of a paused tenant. */
  readonly heldBack?: number | undefined;
  /** A worker's pause holds back its jobs whose cost is above 0. */
  readonly isPausedByWorker?: true | undefined;
  readonly waiting: number | null;
  readonly delayed: number | null;
  readonly running: number | null;
  readonly dead: number | null;
  readonly oldestWaitSeconds: number | null;
  /** Over about the last minute. */
  readonly donePerSecond: number | null;
  readonly failedPerSecond: number | null;
  readonly workers: number | null;
  readonly desiredWorkers: number;
  /** The jobs that wait for a retry. Only set while the Demand has ATTEMPTS_FAILING. */
  readonly retrying?: number;
  /** Finished attempts in each of the last steps, the oldest first. At most 30. */
  readonly trend: readonly number[];
}

export interface DemandDetail extends Coverage {
  readonly demand: DemandRow;
  /** The full names of its messages. Empty if unknown. */
  readonly request: string;
  readonly response: string;
  /** The problems of the overview that concern this Demand. */
  readonly problems: readonly ProblemView[];
  /** The steps of the last hour, the oldest first, since the primary has had the queue. */
  readonly history: readonly HistoryPoint[] | null;
  /** Dead jobs by code or by message, the most frequent first. */
  readonly failures: readonly FailureRow[] | null;
  /** The same for the jobs that wait for a retry. */
  readonly retries: readonly FailureRow[];
  /** The waiting jobs that limits or the pauses of tenants stop now, and the names of those. */
  readonly limited?: DemandReport["limited"];
  /** A tenant with a name is among those with most ready or running jobs. */
  readonly hasBusyTenants: boolean;
  readonly schedules: readonly ScheduleRow[];
  /** Absent for a node's own queue, and if no pod has reported. */
  readonly replication?: ReplicationRow;
  readonly workers: readonly WorkerRow[];
  /** By name. It is empty if no job has had a kind. */
  readonly kinds: readonly KindRow[];
  readonly stalledBatches: readonly StalledBatchRow[];
  readonly pauses: readonly PauseRow[];
  /** The command that lifts the manifest's pause. For a folder, a sentence about the manifest. */
  readonly resumeHint: { readonly text: string; readonly command?: string };
}

/** In a filter and a row, it stands for the jobs without a kind. No kind has parentheses. */
export type NoKind = "(none)";

export interface KindRow {
  /** A kind, or `NoKind`. */
  readonly name: string;
  /** It sums up the kinds beyond the first 100, so no filter selects it. */
  readonly isRest: boolean;
  /** Workers give its jobs back, because they have no code for it. */
  readonly isUnknown: boolean;
  /** Null if it is counted in the rest. */
  readonly counts: JobCounts | null;
}

export interface TenantName {
  readonly demand: string;
  /** Empty for the jobs without a tenant. */
  readonly tenant: string;
}

export interface TenantQuery {
  readonly demand: string;
  /**
   * `top` is the ten busiest, and `busiest` up to 100. `managed` is a page of those that have
   * settings or a pause. `dead` is up to 100 of those that have the newest dead jobs.
   */
  readonly view: "top" | "busiest" | "managed" | "dead";
  readonly cursor?: string | undefined;
}

export interface TenantList extends Coverage {
  readonly tenants: readonly TenantRow[];
  /** The cursor of the next page. */
  readonly next?: string | undefined;
}

export interface TenantDetail extends Coverage {
  readonly tenant: TenantRow;
  /** Its newest jobs. */
  readonly jobs: readonly ListedJob[];
}

/** `TenantStatus` in proto/spillway/app/v1/work.proto describes the fields. */
export interface TenantRow {
  readonly name: string;
  readonly counts: Pick<JobCounts, "ready" | "running" | "delayed" | "dead">;
  readonly oldestReadySeconds: number;
  readonly settings: {
    readonly weight?: number;
    readonly maxRunning?: number;
    readonly rateLimit?: { readonly perSecond: number; readonly burst?: number };
  };
  /** Its times are in RFC 3339. */
  readonly pause?: { readonly reason: string; readonly since: string; readonly until?: string };
  readonly heldBackBy: readonly string[];
}

export interface StalledBatchRow {
  /** It contains an id, so it is absent if the person may not see jobs. */
  readonly id?: string;
  /** 0 means that its next page finds no room. */
  readonly open: number;
  readonly idleSeconds: number;
}

export interface PauseRow {
  readonly by: "manifest" | "call";
  readonly sinceAtMs: number | null;
}

export interface HistoryPoint {
  readonly startAtMs: number;
  readonly waiting: number;
  readonly running: number;
  readonly delayed: number;
  readonly addedPerSecond: number | null;
  readonly donePerSecond: number | null;
  readonly failedPerSecond: number | null;
  readonly waitP50Ms: number | null;
  readonly waitP99Ms: number | null;
  readonly runP50Ms: number | null;
  readonly runP99Ms: number | null;
}

export interface FailureRow {
  /** It selects the group in a filter or a change. */
  readonly code: string;
  /** It is shown instead of the code, if there is one. */
  readonly title?: string;
  readonly count: number;
  readonly lastAtMs: number;
}

export interface ReplicationRow {
  readonly state: "redundant" | "alone" | "stalled" | "noPrimary";
  readonly term?: number;
  readonly primary?: string;
  readonly backup?: string;
  /** The number of its other pods, which pass their calls on to the primary. */
  readonly forwarders: number;
  /** Only with `store: Postgres`. */
  readonly database?: DemandReport["database"];
}

export type ScheduleRow = NonNullable<DemandReport["schedules"]>[number];

export interface WorkerList extends Coverage {
  /** Sorted by failures, the most first. */
  readonly workers: readonly WorkerRow[];
}

/** One pod as a worker for one Demand. */
export interface WorkerRow {
  /** The name of its pod, or its node id if the pod has gone. `JobFilter.worker` takes it. */
  readonly name: string;
  readonly capability?: string;
  /** Absent for a worker that has never served a Demand. */
  readonly demand?: string;
  readonly isGone: boolean;
  readonly running: number | null;
  readonly slots: number | null;
  readonly attempts: number | null;
  readonly failed: number | null;
  readonly meanRunMs: number | null;
  /** The code of its last failed attempt. */
  readonly lastCode?: string | undefined;
  /** Why it gets no jobs, as a sentence. */
  readonly idleReason?: string;
}

/** It names the jobs without a kind by `NoKind`, and a worker by its pod, as the rows do. */
export type JobFilter = Omit<JobQuery, "cursor" | "limit"> & {
  /** Only the jobs without a tenant. An address cannot hold their empty name. */
  readonly noTenant?: boolean | undefined;
};

/** The fields by which a queue counts and changes jobs. */
export interface BulkFilter
  extends Pick<
    JobFilter,
    "state" | "kind" | "batch" | "tenant" | "noTenant" | "code" | "isSchedule"
  > {
  readonly demand: string;
}

export interface JobList extends Coverage {
  /** No primary has responded for a Demand, so its jobs are missing. */
  readonly isPartial: boolean;
  /** At most 100, the newest first. There may be fewer, or none, although `next` is set. */
  readonly jobs: readonly ListedJob[];
  /** The cursor of the next page. */
  readonly next?: string;
  /** The jobs in each state, of the chosen Demand or of all. Absent with any other filter. */
  readonly counts?: Readonly<Record<JobState, number | null>>;
  /** The counts leave out a Demand whose numbers are unknown. */
  readonly areCountsPartial?: boolean;
  /** The names that the filters offer. */
  readonly choices: Readonly<Record<"demand" | "kind" | "worker", readonly string[]>>;
  /** Only if the filter has a Demand and a batch. */
  readonly batch?: BatchView;
}

export interface JobDetail extends Coverage {
  readonly id: string;
  readonly state: JobState;
  /** The reasons of `spillway explain`. */
  readonly reasons: readonly ProblemView[];
  /** Absent if `withheld` is set. */
  readonly job?: ListedJob;
  /** Says which right the person lacks to see more than the reasons. */
  readonly withheld?: string;
  /** Absent if it has no checkpoint. Results and the cursor are in `ShownPayloads`. */
  readonly checkpoint?: CheckpointView;
  /** The step that runs, or whose failure has ended the last attempt without being saved. */
  readonly unsavedStep?: { readonly name: string; readonly isRunning: boolean };
  /** The saved sleeps and batches that it waits for, which a redrive does not end. */
  readonly waits?: string;
  /** Only if a saved failure has made it dead. */
  readonly redriveWarning?: string;
  /** Only for a schedule: what a redrive and a cancel do to it. */
  readonly scheduleNote?: string;
}

export interface CheckpointView {
  readonly sizeBytes: number;
  /** In the order of their first save. Absent if the clients have not written the checkpoint. */
  readonly steps?: readonly StepView[];
  readonly hasCursor: boolean;
  /** Why it could not be read, as a sentence. */
  readonly problem?: string;
}

export type StepView = { readonly name: string; readonly failure?: StepFailure } & (
  | { readonly type: "step"; readonly durationMs?: number }
  | { readonly type: "sleep"; readonly untilAtMs: number }
  /** It is awaited until its parent has saved the final counts. */
  | ({ readonly type: "batch"; readonly isAwaited: boolean } & BatchView)
);

export interface StepFailure {
  readonly code: string;
  readonly message: string;
  /** Another step has begun after it, so no redrive forgets it. */
  readonly isFollowed: boolean;
}

export interface BatchView {
  readonly demand: string;
  /** `LEVEL.JOB_ID.GENERATION.NAME`, with the job id of its parent. */
  readonly id: string;
  /** `adding`: further pages may follow. `unknown`: `problem` says why. */
  readonly state: "adding" | "running" | "ended" | "cancelled" | "unknown";
  readonly counts?: Readonly<
    Record<"added" | "open" | "done" | "dead" | "cancelled" | "expired", number>
  >;
  readonly problem?: string;
}

/** Indented JSON or base64, ready to be shown as text. Absent if the queue does not have it. */
export interface ShownPayloads {
  readonly request?: string;
  readonly result?: string;
  readonly cursor?: string;
  /** The steps that have a result. */
  readonly steps?: readonly { readonly name: string; readonly result: string }[];
}

export interface TierList extends Coverage {
  readonly tiers: readonly TierRow[];
}

export interface TierRow {
  readonly name: string;
  /** If true, the tables are caches, and an eviction signs nobody out. */
  readonly isShared: boolean;
  /** If it is shared, an estimate that includes the tombstones of sign-outs. */
  readonly sessions: number | null;
  readonly reliefs: readonly ReliefRow[];
  /** The number of relief pods that it should have. */
  readonly desiredReliefs: number;
  readonly fronts: number | null;
  readonly entries: number | null;
  readonly capacity: number | null;
  readonly hits: number | null;
  readonly misses: number | null;
  readonly evictions: number | null;
  /** The names of its search indexes. */
  readonly indexes: readonly string[];
}

/** One relief pod of a shared tier. */
export interface ReliefRow {
  readonly pod: string;
  readonly state: "ready" | "notReady" | "silent";
  /** Why it is not ready or does not respond, as a clause. */
  readonly reason?: string;
  /** Each session has a replica on three pods. */
  readonly replicas: number | null;
  readonly capacity: number | null;
}

/** It has either `tag`, or `index` and `query`. */
export interface SessionFilter {
  readonly tier: string;
  readonly tag?: string;
  readonly index?: string;
  readonly query?: string;
}

/** It never has an id, a value or an indexed field. */
export interface SessionList extends Coverage {
  readonly total: number;
  /** At most 100. */
  readonly sessions: readonly {
    readonly handle: string;
    readonly createdAtMs: number | null;
    readonly lastUsedAtMs: number | null;
    readonly expiresAtMs: number | null;
    /** Absent if the sessions are shared. */
    readonly pod?: string;
  }[];
}
