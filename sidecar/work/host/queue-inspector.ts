import type {
  FailureGroup,
  ListedJob,
  ListedJobs,
  QueueActivity,
} from "../../reports/inspection.ts";
import { type Refusal, refusal, type Result } from "../../refusals/refusal.ts";
import { excerptText } from "../../contract/payload-excerpt.ts";
import { maxExcerptBytes } from "../core/limits.ts";
import type { DemandHost } from "./demand-host.ts";
import type { Demands } from "./demands.ts";
import type { Age } from "../jobs/age-index.ts";
import { type JobSearch, matcherOf, searchJobs } from "../queue/views/job-search.ts";
import type { FailureGroup as CountedGroup } from "../jobs/failure-counts.ts";
import { mergeSources, parseCursor, type SourceEntry, startPosition } from "./row-cursors.ts";
import type { HostComponents } from "./host-components.ts";
import type {
  ActivityQuery,
  InspectionService,
  JobPageQuery,
} from "../service/inspection-service.ts";
import { PostgresStore } from "./postgres-store.ts";
import { ScheduleSchema } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { plainOf } from "../../reports/plain-message.ts";

type PostgresHost = DemandHost & { readonly store: PostgresStore };
type Components = Pick<HostComponents, "self" | "clock" | "wallClock">;

/** A row has this many characters of an error message. */
const maxMessageLength = 300;

/** A row of a list has this many characters of the request. */
const maxPreviewLength = 120;

/** A search for a worker or a text looks at this many rows for one page. */
const maxTestedRows = 1_000;

/** A smaller change in the difference between the two clocks is taken for noise. */
const maxClockDriftMs = 100;

/** Reads the queues of which this node is the primary. */
export class QueueInspector implements InspectionService {
  readonly #demands: Demands;
  readonly #components: Components;
  #clockOffsetMs = Infinity;

  constructor(demands: Demands, components: Components) {
    this.#demands = demands;
    this.#components = components;
  }

  activity({ demand, withSteps, withMessages }: ActivityQuery): QueueActivity[] {
    const nowEpochMs = this.#components.wallClock.nowEpochMs();
    const offsetMs = this.#offsetMs();
    const dated = (group: CountedGroup): FailureGroup => ({
      code: group.code,
      count: group.count,
      lastAtMs: Math.round(group.lastAtMs + offsetMs),
      byMessage: group.byMessage?.map(dated) ?? [],
      message: withMessages ? group.message : undefined,
    });
    const counted = this.#primaries(demand).filter(({ store }) => store.isCounted !== false);
    return counted.map(({ name, history, store, queue }) => ({
      demand: name,
      steps: withSteps ? history.steps(nowEpochMs) : [],
      failures: store.failureGroups("dead").map(dated),
      retries: store.failureGroups("delayed").map(dated),
      workers: queue.workerCounts(),
    }));
  }

  async list({ demand, cursor, ...search }: JobPageQuery): Promise<Result<ListedJobs>> {
    const scope = this.#cursorScope();
    const from = cursor === undefined ? startPosition : parseCursor(scope, cursor);
    if (from === undefined) return { ok: false, refusal: invalidCursor };
    const hosts = this.#primaries(demand);
    const inMemory = hosts.filter((host) => !isInPostgres(host));
    const sources = [this.#searchQueues(inMemory, { ...search, after: from })];
    const inPostgres = hosts.filter(isInPostgres);
    if (inPostgres.length > 0) {
      const rows = await this.#searchPostgres(inPostgres, search, from.rowId);
      if (!rows.ok) return rows;
      sources.push(rows.value);
    }
    const page = mergeSources(sources, { scope, from, limit: search.limit });
    return { ok: true, value: { ...page, demands: hosts.map(({ name }) => name) } };
  }

  async job(id: string): Promise<Result<ListedJob>> {
    return this.#demands.withJob(id, () => this.#job(id));
  }

  async withPayloads(id: string): ReturnType<InspectionService["withPayloads"]> {
    return this.#demands.withJob(id, () => this.#withPayloads(id));
  }

  #searchQueues(hosts: readonly DemandHost[], search: JobSearch): SourceEntry[] {
    const queues = new Map(hosts.map((it) => [it, it.queue]));
    const { jobs, next } = searchJobs(queues, search, this.#components.clock.nowMs());
    const offsetMs = this.#offsetMs();
    const entryOf = ({ createdAtMs, sequence }: Age): SourceEntry => ({
      createdAtMs: createdAtMs + offsetMs,
      position: { createdAtMs, sequence },
    });
    const entries = jobs.map(({ owner, age }) => ({
      ...entryOf(age),
      row: this.#rowOf(owner, age.sequence, offsetMs, maxPreviewLength),
    }));
    return next === undefined ? entries : [...entries, entryOf(next)];
  }

  /** The database knows the filter and the keys. Workers and texts are tested on its rows. */
  async #searchPostgres(
    hosts: readonly PostgresHost[],
    search: JobSearch,
    after: number,
  ): Promise<Result<SourceEntry[]>> {
    const limit = (search.worker ?? search.search) === undefined ? search.limit : maxTestedRows;
    const filter = { ...search, isDescending: true } as const;
    const range = { after: 0, through: after - 1 };
    const found: { readonly host: PostgresHost; readonly rowId: number }[] = [];
    for (const host of hosts) {
      const rowIds = await host.store.find((it) => it.list(filter, range, limit + 1), search);
      if (!rowIds.ok) return rowIds;
      found.push(...rowIds.value.map((rowId) => ({ host, rowId })));
    }
    const page = found.sort((one, other) => other.rowId - one.rowId).slice(0, limit);
    const entries = new Array<SourceEntry>();
    const isMatch = matcherOf(search, this.#components.clock.nowMs());
    const offsetMs = this.#offsetMs();
    for (const [host, own] of Map.groupBy(page, (it) => it.host)) {
      const rowIds = own.map(({ rowId }) => rowId);
      const pinned = await host.store.withPinned([...rowIds], (sequences) => {
        for (const sequence of sequences) {
          const rowId = rowIds.shift() ?? 0;
          const job = host.queue.paging.get(sequence ?? 0);
          if (job === undefined) continue;
          const isFound = isMatch(job, host.queue);
          const row = isFound
            ? this.#rowOf(host, job.sequence, offsetMs, maxPreviewLength)
            : undefined;
          entries.push({ row, createdAtMs: job.createdAtMs + offsetMs, position: { rowId } });
        }
        return { ok: true, value: undefined };
      });
      if (!pinned.ok) return pinned;
    }
    entries.sort((one, other) => (other.position.rowId ?? 0) - (one.position.rowId ?? 0));
    const last = found.length > limit ? entries.slice(-1) : [];
    const rows = entries.filter(({ row }) => row !== undefined);
    return { ok: true, value: [...rows, ...last.map((it) => ({ ...it, row: undefined }))] };
  }

  #job(id: string): Result<ListedJob> {
    const found = this.#find(id);
    if (!found.ok) return found;
    const { host, sequence, job } = found.value;
    const offsetMs = this.#offsetMs();
    const row = this.#rowOf(host, sequence, offsetMs, Infinity);
    if (row === undefined) return notHere;
    const attempts = (job.lastAttempts ?? []).map(({ startedAtMs, message, ...attempt }) => ({
      ...attempt,
      startAtMs: Math.round(startedAtMs + offsetMs),
      durationMs: Math.round(attempt.durationMs),
      ...(attempt.end === "failed" && { message }),
    }));
    return { ok: true, value: { ...row, attempts } };
  }

  #withPayloads(id: string): Awaited<ReturnType<InspectionService["withPayloads"]>> {
    const found = this.#find(id);
    if (!found.ok) return found;
    const { host, sequence, job } = found.value;
    const details = host.queue.details(sequence, this.#components.clock.nowMs());
    const { request, checkpoint } = details ?? {};
    return { ok: true, value: { ...job, request, checkpoint } };
  }

  #find(id: string): ReturnType<Demands["find"]> {
    const found = this.#demands.find(id);
    const isElsewhere = !found.ok && ["QUEUE_LOST", "UNKNOWN_DEMAND"].includes(found.refusal.code);
    return isElsewhere ? notHere : found;
  }

  #primaries(demand: string | undefined): DemandHost[] {
    const hosts = [...this.#demands.hosts.values()];
    return hosts.filter(({ name, isPrimary }) => isPrimary && name === (demand ?? name));
  }

  #rowOf(
    { name, queue, contract }: DemandHost,
    sequence: number,
    offsetMs: number,
    previewLength: number,
  ): ListedJob | undefined {
    const job = queue.job(sequence);
    const details = queue.details(sequence, this.#components.clock.nowMs());
    if (job === undefined || details === undefined) return undefined;
    return {
      id: job.id,
      demand: name,
      state: job.state,
      kind: job.kind,
      batch: job.batch,
      createdAtMs: job.createdAtMs + offsetMs,
      priority: job.priority,
      cost: job.cost,
      attemptCount: job.acquired,
      idempotencyKey: details.idempotencyKey,
      orderingKey: details.orderingKey,
      tenant: job.tenant,
      uniqueKey: details.uniqueKey,
      schedule: job.schedule && plainOf(ScheduleSchema, job.schedule),
      worker: details.attempts.at(-1)?.worker || undefined,
      code: details.failure?.code,
      message: details.failure?.message.slice(0, maxMessageLength),
      waitsForRetry: details.waitsForRetry,
      isSleeping: details.isSleeping,
      checkpointBytes: details.checkpoint?.length || undefined,
      preview: details.request && previewOf(details.request, contract, previewLength),
      attempts: [],
    };
  }

  /** Unix time minus monotonic time. It is held steady, so that a job keeps its date. */
  #offsetMs(): number {
    const { clock, wallClock } = this.#components;
    const offsetMs = Math.round(wallClock.nowEpochMs() - clock.nowMs());
    if (Math.abs(offsetMs - this.#clockOffsetMs) > maxClockDriftMs) this.#clockOffsetMs = offsetMs;
    return this.#clockOffsetMs;
  }

  /**
   * Monotonic time and sequences only mean something within one incarnation. A restored job may be
   * placed before a cursor, which would then skip it.
   */
  #cursorScope(): string {
    const terms = [...this.#demands.hosts.values()].reduce(
      (sum, { term }) => sum + (term?.primarySince ?? 0),
      0,
    );
    return `${this.#components.self.incarnation}.${terms}`;
  }
}

/** A search spans Demands and has one budget for all of them, so it is no method of a store. */
function isInPostgres(host: DemandHost): host is PostgresHost {
  return host.store instanceof PostgresStore;
}

/** It decodes no more than a finished job retains, so that a list never holds up the queue. */
function previewOf(
  request: Uint8Array,
  { resolved }: DemandHost["contract"],
  maxLength: number,
): string | undefined {
  const text = excerptText(request.subarray(0, maxExcerptBytes), resolved.request);
  const line = text?.replaceAll(/\s*\n\s*/g, " ");
  if (line === undefined) return undefined;
  const isWhole = request.length < maxExcerptBytes && line.length <= maxLength;
  return isWhole ? line : `${line.slice(0, maxLength).toWellFormed()}…`;
}

const notHere = refusal(
  "QUEUE_LOST",
  "This pod does not have the job. Its explanation names the primary, if there is one.",
);

const invalidCursor: Refusal = {
  code: "INVALID_ARGUMENT",
  detail:
    "The cursor is not from this sidecar, or the sidecar has restarted or has a new primary. List from the start.",
  fieldPath: "query.cursor",
};
