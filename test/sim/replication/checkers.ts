/** The checkers. They see only what programs and workers see. */
import type { PulledJob } from "../../../sidecar/work/worker/capability-events.ts";
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import type { JobInfo } from "../../../sidecar/work/core/job.ts";
import { Violation } from "../work/observed.ts";
import type { World } from "../world.ts";
import { ScheduleLoad } from "../schedule-load.ts";
import { CostChecker } from "./cost-checker.ts";

/** One piece of work. It may be added several times, with one idempotency key or (id, number). */
export interface Job {
  readonly number: number;
  readonly tenant: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly orderingKey: string | undefined;
  readonly producerId: string | undefined;
  /** When its first add began, and when one was first acknowledged. */
  readonly beganAtMs: number;
  acknowledgedAtMs: number;
  id: string | undefined;
  /** The attempt number that the next run must have at least. */
  minAttempt: number;
  /** How often a worker has failed it. */
  failures: number;
  isDone: boolean;
}

/** A program, as far as the checkers care. */
export interface Caller {
  readonly id: string;
  readonly isAlive: boolean;
  /** Adds that begin before this may wait longer than the design's table says. */
  readonly hurtUntilMs: number;
}

export interface Call {
  readonly job: Job;
  readonly caller: Caller;
  readonly atMs: number;
}

type JobIdIssuer = ReadonlySet<string | undefined>;

/** The wall clock of a pod is wrong by at most this. */
export const maxSkewMs = 2_000;

export class Promises {
  readonly schedules: ScheduleLoad;
  readonly costs = new CostChecker();
  readonly jobs: Job[] = [];
  readonly counts = { adds: 0, runs: 0, interrupted: 0, longestAddMs: 0 };
  /** How often the queue was lost. */
  losses = 0;
  /** The longest wait that an add may have. */
  maxWaitMs = Infinity;
  /** Whether a worker may lose a lease. */
  mayInterrupt = true;
  /** Whether a lease may run out while the queue works, which counts as an attempt. */
  mayCountLapses = true;
  /** A standby loses the Demand when the status is deleted, and refuses adds for a while. */
  mayLoseStandbys = false;
  /** Whether the settings may fill the queue, and end jobs that no worker has done. */
  isExtreme = false;
  readonly #world: World;
  readonly #options: DemandOptions;
  readonly #runs = new Map<string, Job>();
  readonly #grantCounts = new Map<string | undefined, number>();
  readonly #calls = new Set<Call>();
  readonly #awaited = new Map<Caller, Set<string>>();
  readonly #running = new Map<string, { readonly job: Job; readonly untilMs: number }>();
  /** The queue that has sent each job id's result. */
  readonly #resultQueueIds = new Map<string, number | undefined>();
  /** The job ids that this queue has granted after it had sent their results. */
  readonly #lateGrants = new Set<string>();
  /** Nothing is promised about the jobs below this number, because their queue was lost. */
  #firstJob = 0;

  constructor(world: World, options: DemandOptions) {
    this.#world = world;
    this.#options = options;
    this.schedules = new ScheduleLoad(world, 10_000, maxSkewMs);
  }

  newJob(keys: Pick<Job, "tenant" | "idempotencyKey" | "orderingKey" | "producerId">): Job {
    const state = {
      acknowledgedAtMs: Infinity,
      id: undefined,
      minAttempt: 1,
      failures: 0,
      isDone: false,
    };
    const job = { number: this.jobs.length, ...keys, beganAtMs: this.#world.nowMs, ...state };
    this.jobs.push(job);
    return job;
  }

  /** The job of a schedule's run. */
  jobOfRun(run: PulledJob): Job {
    this.schedules.ran(run);
    const noKeys = { idempotencyKey: undefined, orderingKey: undefined, producerId: undefined };
    const job = this.#runs.get(run.id) ?? this.newJob({ ...noKeys, tenant: undefined });
    this.#runs.set(run.id, job);
    return job;
  }

  queueLost(): void {
    this.losses += 1;
    this.schedules.queueLost();
    this.costs.queueLost();
    this.#firstJob = this.jobs.length;
    this.#lateGrants.clear();
  }

  addBegan(job: Job, caller: Caller): Call {
    const call = { job, caller, atMs: this.#world.nowMs };
    this.#calls.add(call);
    return call;
  }

  addEnded(call: Call, reply: DemandReply): void {
    const { job, caller, atMs } = call;
    const { nowMs } = this.#world;
    this.#calls.delete(call);
    if (caller.hurtUntilMs <= atMs) {
      this.counts.longestAddMs = Math.max(this.counts.longestAddMs, nowMs - atMs);
      const waited = `${(nowMs - atMs).toFixed(0)} ms`;
      this.#expect(nowMs - atMs <= this.maxWaitMs, "wait", job, `waited ${waited} at ${caller.id}`);
    }
    if (reply.kind !== "added") {
      const code = reply.kind === "refused" ? reply.refusal.code : undefined;
      const isAllowed =
        code === "QUEUE_AWAY" ||
        (code === "QUEUE_FULL" && this.#mayBeFull) ||
        (code === "UNKNOWN_DEMAND" && this.mayLoseStandbys);
      this.#expect(isAllowed, "refusal", job, `got ${JSON.stringify(reply)}`);
      return;
    }
    this.counts.adds += 1;
    job.acknowledgedAtMs = Math.min(job.acknowledgedAtMs, nowMs);
    this.#expectJobId(job, reply.id);
    this.awaitOutcome(caller, reply.id);
  }

  addCancelled(call: Call): void {
    this.#calls.delete(call);
  }

  awaitOutcome(caller: Caller, id: string): void {
    this.#awaited.set(caller, (this.#awaited.get(caller) ?? new Set<string>()).add(id));
  }

  outcomeArrived(caller: Caller, id: string, info: JobInfo | undefined): void {
    this.#awaited.get(caller)?.delete(id);
    const job = this.jobs.findLast((it) => it.id === id);
    if (job === undefined) return;
    if (info?.state !== "done" && this.#mayHaveFailed(job)) return;
    // Retention may have dropped the outcome of a job that is done.
    this.#expect(job.isDone, "job-lost", job, "has ended, but no worker did it");
    const { state = "done", failed = 0 } = info ?? {};
    this.#expect(state === "done", "outcome", job, `ended as ${state}`);
    const isExplained = this.mayCountLapses || failed <= job.failures;
    this.#expect(isExplained, "pause-is-no-attempt", job, `has ${String(failed)} failed attempts`);
  }

  runBegan(job: Job, { id, lease, attempt }: PulledJob): void {
    this.counts.runs += 1;
    // This also holds for the jobs of a lost queue, once the next one has done them.
    if (this.#lateGrants.has(id)) {
      throw new Violation("grant-after-result", `job ${String(job.number)} runs after its result`);
    }
    this.costs.runBegan(id);
    this.#expectJobId(job, id);
    this.#expect(attempt >= job.minAttempt, "attempts", job, `runs as attempt ${String(attempt)}`);
    const { nowMs } = this.#world;
    const others = [...this.#running.values()].filter((it) => nowMs < it.untilMs);
    for (const { job: other } of others) {
      const overlaps = lineOf(other) === lineOf(job) && other.number >= this.#firstJob;
      this.#expect(!overlaps, "overlap", job, `runs beside job ${String(other.number)}`);
    }
    this.#running.set(lease, { job, untilMs: this.#timeLimitMs(job) });
    const running = 1 + others.filter((it) => it.job.number >= this.#firstJob).length;
    const isWithin = running <= (this.#options.maxRunning?.demand ?? Infinity);
    this.#expect(isWithin, "max-running", job, `is one of ${String(running)} that run`);
    if (job.orderingKey === undefined) return;
    const isSkipped = (it: Job): boolean =>
      this.#isOpen(it) && lineOf(it) === lineOf(job) && it.acknowledgedAtMs < job.beganAtMs;
    const skipped = this.jobs.find((it) => isSkipped(it) && it.number >= this.#firstJob);
    this.#expect(!skipped, "order", job, `runs before job ${String(skipped?.number)}`);
  }

  runEnded(lease: string, how: "complete" | "fail" | "pause" | "interrupted"): void {
    const job = this.#running.get(lease)?.job;
    if (job === undefined) return;
    this.#running.delete(lease);
    job.isDone ||= how === "complete";
    if (how === "fail") job.failures += 1;
    if (how !== "interrupted") return;
    this.counts.interrupted += 1;
    this.#expect(this.mayInterrupt, "work-goes-on", job, "lost its lease");
  }

  /** The queue has confirmed a worker's settlement, or refused it. */
  settled(job: Job, { attempt }: PulledJob, how: "complete" | "fail" | "pause" | "refused"): void {
    this.#expect(how !== "refused" || this.mayInterrupt, "work-goes-on", job, "lost its result");
    if (how === "complete" || how === "fail")
      job.minAttempt = how === "fail" ? attempt + 1 : Infinity;
  }

  /** The queue has confirmed that this job has paused the Demand. */
  paused(job: Job, untilMs: number): void {
    if (job.number >= this.#firstJob) this.costs.paused(this.#world.nowMs, untilMs - 2 * maxSkewMs);
  }

  /** The worker's pod has ended while it ran this job, so its lease runs out. */
  runAbandoned(lease: string): void {
    this.#running.delete(lease);
    this.mayCountLapses = true;
  }

  resultSent(id: string, queueId: number | undefined): void {
    this.#resultQueueIds.set(id, queueId);
  }

  /** A deposed primary that was frozen may still send such a grant, but no worker may take it. */
  grantSent(id: string, queueId: number | undefined): void {
    this.#grantCounts.set(id, (this.#grantCounts.get(id) ?? 0) + 1);
    if (this.#resultQueueIds.get(id) === (queueId ?? 0)) this.#lateGrants.add(id);
  }

  grantsOf({ id }: Job): number {
    return this.#grantCounts.get(id) ?? 0;
  }

  checkRate(): void {
    this.costs.checkRate(this.#options.rateLimit?.demand);
  }

  /** Whether this program waits for the response to an add, or for an outcome. */
  isWaiting(caller: Caller): boolean {
    const isAdding = [...this.#calls].some((it) => it.caller === caller);
    return isAdding || (this.#awaited.get(caller)?.size ?? 0) > 0;
  }

  /** A job that the present queue has acknowledged, and that is not done. */
  openJob(excused?: JobIdIssuer): Job | undefined {
    return this.jobs.slice(this.#firstJob).find((it) => this.#isOpen(it) && !excused?.has(it.id));
  }

  /** @returns what has not happened yet, although it must in the end. */
  missing(excused?: JobIdIssuer): Violation | undefined {
    const call = [...this.#calls].find(({ caller }) => caller.isAlive);
    if (call !== undefined) return new Violation("stuck", `an add at ${call.caller.id} hangs`);
    const job = this.openJob(excused);
    if (job !== undefined)
      return new Violation("job-lost", `job ${String(job.number)} is not done`);
    const lacks = (idIssuer: JobIdIssuer) => [...idIssuer].some((it) => !excused?.has(it));
    const [caller] = [...this.#awaited].find(([it, ids]) => it.isAlive && lacks(ids)) ?? [];
    return caller && new Violation("outcome", `${caller.id} lacks the outcome of an add`);
  }

  get #mayBeFull(): boolean {
    const { maxJobs, maxBytes } = this.#options.queue;
    return this.isExtreme && (maxJobs === 1 || maxBytes <= 1_024);
  }

  /** The queue takes a run back at this time, and does not wait for its worker to hear of that. */
  #timeLimitMs(job: Job): number {
    if (!this.isExtreme) return Infinity;
    const { lease, queue } = this.#options;
    const runtimeMs = Math.min(lease.maxRuntimeMs, lease.progressTimeoutMs ?? Infinity);
    return Math.min(this.#world.nowMs + runtimeMs, job.beganAtMs + (queue.deadlineMs ?? Infinity));
  }

  #isOpen(job: Job): boolean {
    return !job.isDone && job.acknowledgedAtMs < Infinity && !this.#mayHaveFailed(job);
  }

  /** Whether it is past its deadline, or has had all its attempts. */
  #mayHaveFailed(job: Job): boolean {
    const { queue, retry } = this.#options;
    const isLate = this.#world.nowMs >= job.beganAtMs + (queue.deadlineMs ?? Infinity);
    return this.isExtreme && (isLate || this.grantsOf(job) >= retry.maxAttempts);
  }

  #expectJobId(job: Job, id: string): void {
    job.id ??= id;
    this.#expect(job.id === id, "one-id", job, "has two job ids");
  }

  #expect(isKept: boolean, checker: string, job: Job, what: string): void {
    if (isKept || job.number < this.#firstJob) return;
    throw new Violation(checker, `job ${String(job.number)} ${what}`);
  }
}

/** Jobs of one line run one at a time. Those are a tenant's ordering key, or else a single job. */
export function lineOf(job: Job): string | Job {
  return job.orderingKey === undefined ? job : `${job.orderingKey} of ${job.tenant ?? ""}`;
}
