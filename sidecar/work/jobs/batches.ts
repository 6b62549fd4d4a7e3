/**
 * A batch is a group of jobs that another job, its *parent*, adds and then waits for.
 *
 * **Problem.** The usual design decrements a counter at each child's end, and wakes the parent at
 * zero. An event that is lost leaves the parent asleep, and one that is repeated wakes it early.
 * Here no queue calls another, and no event wakes anybody. The parent is an ordinary job that polls
 * the batch and sleeps in between (clients/typescript/work/steps/batch.ts).
 *
 * **The record** of a batch is in its children's queue. It has the number of pages, the cursor of
 * the next one, whether the batch is sealed, and how its jobs have ended. It changes in the tick
 * that changes a job, so every replica has both changes or neither. Open jobs are counted from
 * the jobs themselves.
 *
 * **Pages** are added whole or not at all, and only the next one is. So no job is repeated or
 * skipped if a parent crashes, a frozen earlier attempt resumes, or a page's content has changed.
 * The last page seals the batch. ../queue/batch-calls.ts says when a page fits.
 *
 * **Retention.** The record holds the outcomes of its children (outcomes.ts), so that the parent
 * can read all of them. It ends `retention.maxAge` after the parent has saved its result, and until
 * then it has no limit on its age: the parent's tenant may be paused for weeks. A parent of the
 * same queue that ends for good without the result counts as having saved it.
 *
 * **Eviction.** A saved record without open jobs or outcomes is *expendable*
 * (../core/memory-charge.ts). A parent of another queue that was cancelled never saves, but it
 * looks like one that waits behind a backlog. So unsaved records are expendable only beyond half of
 * a pod's memory, the oldest first. A parent uses more memory than its record, so the backlog of a
 * whole pod fits. A record is *abandoned* after an idle hour, and abandoned records may use only an
 * eighth of the memory.
 *
 * The Demands of a pod divide both shares by the square roots of their unsaved bytes. With equal
 * parts, nearly empty Demands would waste theirs. With proportional parts, a flood in one Demand
 * would evict the few records of another.
 *
 * A forgotten batch looks like a new one. Two rules keep its first page from being added again:
 * - **The pin** is for later attempts. A record is not expendable before its parent has saved that
 *   it has a page, or it has been idle for a week. From then on, every attempt notices the loss.
 * - **The fence** is for former attempts, however long they were frozen. A parent polls, saves a
 *   checkpoint, and sends its first page with the fence from that poll. The save proves that no
 *   later attempt had begun, so the batch had not been forgotten then. The fence is the lowest
 *   sequence that its record can have, and the page is ignored if the queue has since forgotten a
 *   record that new. A live parent then saves and sends it again, which a former one cannot. A
 *   restored queue assumes that it has forgotten any earlier sequence, so this needs no record.
 *
 * **Invariants.**
 * - Never early: a poll reads one committed state, so a batch that is sealed and has no open job
 *   there has ended.
 * - Never stuck: a parent depends on no message. A record never ends while it has open jobs.
 *   If the queue has lost it, the parent finds fewer pages than it saved.
 */
import type { Batch as BatchMessage } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import { TenantUsage } from "../../../runtime/pure/tenant-room.ts";
import type { DemandReport } from "../../reports/demand-report.ts";
import { batchesIn } from "../core/job-batches.ts";
import type { Checkpoint, EndedJob, FinalState, Job } from "../core/job.ts";
import { type Charge, chargeOf, type PodMemory, recordBytes } from "../core/memory-charge.ts";
import type {
  QueueRecord,
  Recorded,
  RecordOf,
  RestoredRecord,
  StateRecords,
} from "./state-records.ts";
import { batchLimits } from "../core/batch-id.ts";

/** The parent of a record that is still pinned after this time has most likely ended. */
const pinMs = 7 * 86_400_000;

/** The shares of a pod's limit for all unsaved records, and for those that are abandoned. */
const unsavedLimits = { share: 1 / 2, abandonedShare: 1 / 8, abandonedAfterMs: 3_600_000 } as const;

/** A batch is reported after `idleMs`. A parent whose page is refused tries within `retryMs`. */
export const stalledLimits = { idleMs: 600_000, retryMs: 120_000, reported: 10 } as const;

const counters = ["pages", "added", "done", "dead", "cancelled", "expired"] as const;
const maxRestoredAgeMs = 1e12;

/** The response for a batch without a record. */
export const unknownBatch: BatchMessage = {
  $typeName: "spillway.app.v1.Batch",
  isKnown: false,
  pages: 0,
  isSealed: false,
  wasCancelled: false,
  isSaved: false,
  added: 0,
  open: 0,
  done: 0,
  dead: 0,
  cancelled: 0,
  expired: 0,
};

class Batch implements Recorded {
  readonly id: string;
  readonly state = { ...unknownBatch };
  /** Undefined while it has only open jobs: dead ones can be redriven after their record. */
  sequence: number | undefined;
  movedAtMs = -Infinity;
  refusedAtMs = -Infinity;
  /** Its jobs in a final state, while the queue retains them. */
  children: Set<EndedJob> | undefined;
  /** The number of its open jobs, by their tenant, while it has any. */
  openByTenant: Map<string, number> | undefined;
  /** A limit has forced one of its jobs out. Undefined until `endRestore`, if no record says. */
  hasDropped: boolean | undefined = false;
  /** Its `idleSinceMs` when it joined its list. */
  listedSinceMs = Infinity;
  timerIndex = -1;
  /** Undefined while it has open jobs. */
  list: IdleList | undefined;
  /** Its size when it joined that list. */
  listedBytes = 0;

  constructor(id: string) {
    this.id = id;
  }

  get idleSinceMs(): number {
    return Math.max(this.movedAtMs, this.refusedAtMs);
  }

  record(nowMs: number): QueueRecord {
    const $typeName = "spillway.queues.v1.BatchRecord";
    const state = { ...this.state, open: 0 };
    const movedMsAgo = nowMs - this.movedAtMs;
    const { hasDropped } = this;
    return { case: "batch", value: { $typeName, id: this.id, state, movedMsAgo, hasDropped } };
  }
}

/** Records without open jobs, the oldest first. */
class IdleList {
  sizeBytes = 0;
  readonly #timers = new IndexedHeap<Batch>({
    before: (left, right) => left.listedSinceMs < right.listedSinceMs,
    indexOf: (batch) => batch.timerIndex,
    setIndex: (batch, index) => {
      batch.timerIndex = index;
    },
  });

  get oldest(): Batch | undefined {
    return this.#timers.peek();
  }

  /** When the oldest will have been idle for this long. */
  dueMs(idleMs: number): number {
    return (this.oldest?.listedSinceMs ?? Infinity) + idleMs;
  }

  /** A record that has been idle for this long. */
  due(idleMs: number, nowMs: number): Batch | undefined {
    return this.dueMs(idleMs) <= nowMs ? this.oldest : undefined;
  }

  /** Moves the batch here from the list that it is in. */
  add(batch: Batch): void {
    batch.list?.remove(batch);
    batch.list = this;
    batch.listedSinceMs = batch.idleSinceMs;
    batch.listedBytes = bytesOf(1, batch.id.length + (batch.state.cursor?.length ?? 0));
    this.sizeBytes += batch.listedBytes;
    this.#timers.put(batch);
  }

  remove(batch: Batch): void {
    batch.list = undefined;
    this.sizeBytes -= batch.listedBytes;
    this.#timers.remove(batch);
  }
}

/** A record that has gone. */
export interface ForgottenBatch {
  readonly children: Iterable<EndedJob>;
  readonly hasDeadJobs: boolean;
}

export class Batches {
  readonly #onForget: (batch: ForgottenBatch) => void;
  readonly #records: StateRecords;
  readonly #byId = new ChurnMap<string, Batch>();
  /** By the first character of an id, which is its level. */
  readonly #levels = new Map<string, TenantUsage>();
  readonly #pinned = new IdleList();
  readonly #awaited = new IdleList();
  readonly #abandoned = new IdleList();
  /** The saved records that have outcomes, and those that have none. */
  readonly #holding = new IdleList();
  readonly #saved = new IdleList();
  #withDropped = 0;
  #memories: readonly PodMemory[] = [];
  /** The highest sequence that any record has had, and the highest of a forgotten one. */
  #lastSequence = 0;
  #lastForgotten = 0;
  #textLength = 0;

  constructor(records: StateRecords, onForget: (batch: ForgottenBatch) => void) {
    this.#records = records;
    this.#onForget = onForget;
  }

  /** Whether any record has lost a job to a limit. */
  get hasDroppedChildren(): boolean {
    return this.#withDropped > 0;
  }

  get size(): number {
    return this.#byId.size;
  }

  get charge(): Charge {
    const { expendableBytes } = this;
    const heapBytes = bytesOf(this.size, this.#textLength);
    const charge = chargeOf(heapBytes, 0, expendableBytes, expendableBytes);
    return { ...charge, batchWeight: this.#weight };
  }

  get expendableBytes(): number {
    const weight = this.#weight;
    if (weight === 0) return this.#saved.sizeBytes;
    let excessBytes = 0;
    for (const { limit, others } of this.#memories) {
      const part = weight / (weight + others.batchWeight);
      const partBytes = part * Math.min(limit.heapBytes, limit.totalBytes);
      excessBytes = Math.max(
        excessBytes,
        this.#unsavedBytes - unsavedLimits.share * partBytes,
        this.#abandoned.sizeBytes - unsavedLimits.abandonedShare * partBytes,
      );
    }
    return this.#saved.sizeBytes + Math.ceil(excessBytes);
  }

  get #unsavedBytes(): number {
    return this.#awaited.sizeBytes + this.#abandoned.sizeBytes;
  }

  get #weight(): number {
    return Math.ceil(Math.sqrt(this.#unsavedBytes));
  }

  /** @param savedMs how long a saved record stays. */
  nextDeadlineMs(savedMs: number): number {
    return Math.min(
      this.#pinned.dueMs(pinMs),
      this.#awaited.dueMs(unsavedLimits.abandonedAfterMs),
      this.#holding.dueMs(savedMs),
      this.#saved.dueMs(savedMs),
    );
  }

  /** Names the pods that the queue must fit in. */
  setMemories(memories: readonly PodMemory[]): void {
    this.#memories = memories;
  }

  look(id: string): BatchMessage {
    const { state = unknownBatch, sequence = this.#lastSequence + 1 } = this.#byId.get(id) ?? {};
    return { ...state, fence: state.pages === 0 ? sequence : undefined };
  }

  /** @returns a tenant of its open jobs, if all those tenants are paused. */
  pausedTenantOf(id: string, isPaused: (tenant: string) => boolean): string | undefined {
    const tenants = this.#byId.get(id)?.openByTenant;
    return tenants?.keys().every(isPaused) ? tenants.keys().next().value : undefined;
  }

  hasRecord(id: string | undefined): boolean {
    return this.#recorded(id) !== undefined;
  }

  /** Whether the queue has the outcome of each job of the batch that was not discarded. */
  hasAllOutcomes(id: string): boolean {
    const batch = this.#recorded(id);
    // A record without pages may have been made by the cancellation of a forgotten batch.
    return batch?.hasDropped === false && batch.state.pages > 0;
  }

  /** Lets the record of a job's batch hold its outcome. @returns false if there is none. */
  holdChild(job: EndedJob): boolean {
    const batch = this.#recorded(job.batch);
    if (batch === undefined) return false;
    batch.children ??= new Set();
    if (batch.children.add(job).size === 1) this.#reviewSaved(batch);
    return true;
  }

  /** @returns whether a record has held the job's outcome. */
  releaseChild(job: EndedJob): boolean {
    const batch = this.#recorded(job.batch);
    if (batch?.children?.delete(job) !== true) return false;
    if (batch.children.size === 0) this.#reviewSaved(batch);
    return true;
  }

  /** Notes that a limit has forced a job of the batch out. */
  markDropped(id: string | undefined): void {
    const batch = this.#recorded(id);
    if (batch === undefined || batch.hasDropped) return;
    this.#setDropped(batch, true);
    this.#records.put(batch, batch.sequence);
  }

  /** Whether the batch may have been forgotten since a look has returned this fence. */
  isFenced(id: string, fence = Infinity): boolean {
    return fence <= this.#lastForgotten && this.#byId.get(id)?.sequence === undefined;
  }

  /** Notes that a record with this sequence may have been forgotten. */
  raiseFence(sequence: number): void {
    this.#lastForgotten = Math.max(this.#lastForgotten, sequence);
    this.#lastSequence = Math.max(this.#lastSequence, sequence);
  }

  /** The open jobs of all batches of the batch's level. */
  usageOf(id: string): TenantUsage {
    const usage = this.#levels.get(id.charAt(0)) ?? new TenantUsage();
    this.#levels.set(id.charAt(0), usage);
    return usage;
  }

  /** Counts a job that has become open (1), or is no longer open (-1). */
  countOpen({ batch: id, request, tenant }: Job, change: 1 | -1): void {
    if (id === undefined) return;
    const batch = this.#batch(id);
    batch.state.open += change;
    this.usageOf(id).count(tenant, request.length, change);
    const tenants = batch.openByTenant ?? new Map<string, number>();
    const own = (tenants.get(tenant ?? "") ?? 0) + change;
    if (own === 0) tenants.delete(tenant ?? "");
    else tenants.set(tenant ?? "", own);
    batch.openByTenant = tenants.size === 0 ? undefined : tenants;
    if (batch.state.open <= 1) this.#review(batch);
  }

  /** Counts a job that has ended (1), or a dead one that is redriven (-1). A restore does not. */
  countEnded(id: string | undefined, end: FinalState | "dead", change: 1 | -1, nowMs: number) {
    const batch = this.#recorded(id);
    if (batch === undefined) return;
    batch.state[end] = Math.max(0, batch.state[end] + change);
    this.#moved(batch, nowMs);
  }

  /**
   * @param page.cancelled those of its `jobs` that are not added, because their tenant was erased.
   * @returns the id, which the page's jobs should share.
   */
  addPage(
    id: string,
    page: { jobs: number; cancelled: number; next: string | undefined },
    nowMs: number,
  ): string {
    const batch = this.#batch(id);
    const { state } = batch;
    this.#textLength += (page.next?.length ?? 0) - (state.cursor?.length ?? 0);
    state.cursor = page.next;
    if (state.pages === 0) state.isPinned = true;
    state.pages += 1;
    state.added += page.jobs;
    state.cancelled += page.cancelled;
    state.isSealed = page.next === undefined;
    this.#moved(batch, nowMs);
    return batch.id;
  }

  /** Notes that its next page has found no room, so that it is reported if that goes on. */
  refusePage(id: string, nowMs: number): void {
    const batch = this.#batch(id);
    batch.refusedAtMs = nowMs;
    if (batch.sequence === undefined) this.#moved(batch, nowMs);
    else this.#review(batch);
  }

  /** Seals a batch, even one that has no page yet. One that has ended stays as it is. */
  cancel(id: string, nowMs: number): void {
    const batch = this.#batch(id);
    if (batch.state.isSealed && batch.state.open === 0) return;
    batch.state.isSealed = batch.state.wasCancelled = true;
    if (batch.state.pages === 0) batch.state.isPinned = true;
    this.#moved(batch, nowMs);
  }

  /** The parent has saved that the batch has a page. */
  unpin(id: string): void {
    const batch = this.#byId.get(id);
    if (batch?.state.isPinned !== true || batch.state.pages === 0) return;
    batch.state.isPinned = false;
    this.#moved(batch, batch.movedAtMs);
  }

  /** The parent has the result, so the record may end in its time. */
  markSaved(id: string, nowMs: number): void {
    const batch = this.#byId.get(id);
    if (batch?.sequence === undefined || !batch.state.isSealed) return;
    batch.state.isSaved = true;
    this.#moved(batch, nowMs);
  }

  /** The job with this checkpoint will never ask for the results of its batches. */
  orphan(checkpoint: Checkpoint | undefined, nowMs: number): void {
    if (checkpoint === undefined || this.size === 0) return;
    for (const { id } of batchesIn(checkpoint.data)) {
      const batch = this.#recorded(id);
      if (batch === undefined || batch.state.isSaved) continue;
      batch.state.isSaved = true;
      this.#moved(batch, nowMs);
    }
  }

  restore({ record, recordedAtMs, sequence }: RestoredRecord<RecordOf<"batch">>): void {
    if (record.state === undefined) return;
    const batch = this.#batch(record.id);
    const { state } = batch;
    const { cursor } = record.state;
    this.#textLength += (cursor?.length ?? 0) - (state.cursor?.length ?? 0);
    Object.assign(state, record.state, { cursor, open: state.open });
    // A count or an age that grew out of its range would make every backup refuse the record.
    for (const name of counters) state[name] = Math.min(state[name], batchLimits.size);
    const ageMs = Math.min(Math.max(0, record.movedMsAgo), maxRestoredAgeMs);
    this.#records.remove(batch.sequence);
    batch.sequence = sequence;
    this.#setDropped(batch, record.hasDropped);
    this.#moved(batch, recordedAtMs - ageMs);
  }

  /** Counts the outcomes of the batches whose primary has not recorded whether it dropped any. */
  endRestore(): void {
    for (const batch of this.#byId.values()) {
      if (batch.hasDropped !== undefined) continue;
      const { done, cancelled, expired } = batch.state;
      this.#setDropped(batch, done + cancelled + expired > (batch.children?.size ?? 0));
    }
  }

  /** Ends the saved records that are past their retention, and notes which are abandoned. */
  expire(savedMs: number, nowMs: number): void {
    if (nowMs < this.nextDeadlineMs(savedMs)) return;
    const abandon = (it: Batch): void => this.#abandoned.add(it);
    const forget = (it: Batch): void => this.#forget(it);
    for (const [list, idleMs, act] of [
      [this.#pinned, pinMs, abandon],
      [this.#awaited, unsavedLimits.abandonedAfterMs, abandon],
      [this.#holding, savedMs, forget],
      [this.#saved, savedMs, forget],
    ] as const) {
      for (let it = list.due(idleMs, nowMs); it; it = list.due(idleMs, nowMs)) act(it);
    }
  }

  /**
   * Evicts a share of the expendable records, from 0 to 1.
   * @returns whether one of them had outcomes, or had lost some.
   */
  evict(share: number): boolean {
    const maxBytes = (1 - share) * this.expendableBytes;
    let hadOutcomes = false;
    for (const list of [this.#saved, this.#abandoned, this.#awaited]) {
      for (let it = list.oldest; it && this.expendableBytes > maxBytes; it = list.oldest) {
        hadOutcomes ||= it.hasDropped === true || (it.children?.size ?? 0) > 0;
        this.#forget(it);
      }
    }
    return hadOutcomes;
  }

  /** Scans all batches. */
  stalled(nowMs: number): NonNullable<DemandReport["stalledBatches"]> {
    const stalled = [];
    for (const { id, state, movedAtMs, refusedAtMs } of this.#byId.values()) {
      const waits = state.open > 0 || nowMs - refusedAtMs < stalledLimits.retryMs;
      if (!state.isKnown || !waits || nowMs - movedAtMs < stalledLimits.idleMs) continue;
      stalled.push({ id, open: state.open, idleSeconds: (nowMs - movedAtMs) / 1_000 });
      if (stalled.length === stalledLimits.reported) break;
    }
    return stalled;
  }

  #recorded(id: string | undefined): Batch | undefined {
    const batch = id === undefined ? undefined : this.#byId.get(id);
    return batch?.sequence === undefined ? undefined : batch;
  }

  #setDropped(batch: Batch, hasDropped: boolean | undefined): void {
    this.#withDropped += Number(hasDropped === true) - Number(batch.hasDropped === true);
    batch.hasDropped = hasDropped;
  }

  #batch(id: string): Batch {
    const known = this.#byId.get(id);
    if (known !== undefined) return known;
    const batch = new Batch(id);
    this.#byId.set(id, batch);
    this.#textLength += id.length;
    return batch;
  }

  #moved(batch: Batch, nowMs: number): void {
    batch.movedAtMs = nowMs;
    batch.state.isKnown = true;
    batch.sequence = this.#records.put(batch, batch.sequence);
    this.#lastSequence = Math.max(this.#lastSequence, batch.sequence);
    this.#review(batch);
  }

  #forget(batch: Batch): void {
    this.raiseFence(batch.sequence ?? 0);
    this.#records.remove(batch.sequence);
    batch.sequence = undefined;
    this.#setDropped(batch, false);
    this.#review(batch);
    this.#onForget({ children: batch.children ?? [], hasDeadJobs: batch.state.dead > 0 });
  }

  #reviewSaved(batch: Batch): void {
    if (batch.state.isSaved) this.#review(batch);
  }

  /** Sets the timer of a batch, or forgets one that has neither a record nor open jobs. */
  #review(batch: Batch): void {
    const { id, state, sequence } = batch;
    if (state.open === 0 && sequence !== undefined) {
      if (state.isSaved) (batch.children?.size ? this.#holding : this.#saved).add(batch);
      else if (state.isPinned === true) this.#pinned.add(batch);
      else this.#awaited.add(batch);
      return;
    }
    batch.list?.remove(batch);
    if (state.open > 0) return;
    this.#byId.delete(id);
    this.#textLength -= id.length + (state.cursor?.length ?? 0);
  }
}

/** The memory of records whose ids and cursors have this length together. */
function bytesOf(records: number, textLength: number): number {
  return records * recordBytes.other + 2 * textLength;
}
