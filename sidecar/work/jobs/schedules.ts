/**
 * Schedules add jobs at the times of a cron expression. Each occurrence adds at most one job.
 *
 * A schedule's last handled occurrence is stored as a record. It changes in the tick that adds the
 * job, and the changes of a tick are committed together. So the next primary has both or neither,
 * and neither skips nor repeats an occurrence, even if its wall clock is behind.
 *
 * An occurrence adds no job, and is counted as skipped, if the schedule's previous job is still
 * open, or if a later occurrence is also due. A schedule that is new, or whose expression or time
 * zone has changed, has no missed occurrences. A queue that is shutting down leaves due occurrences
 * to its successor. A previous job that only waits for a retry is superseded: it ends, and the new
 * one is added.
 *
 * **Wrong clocks.** If the clock is slightly behind the last occurrence, the schedule waits. If it
 * is far behind, it was wrong then or is wrong now, and nobody can tell which. So the schedule
 * rewinds to the clock, and records its old position. If the clock later jumps to that position, or
 * the next primary's clock is there, the schedule returns to it and repeats nothing. If the clock
 * reaches it normally, the old position was wrong, and the occurrence is due. The two thresholds, 5
 * minutes and 3 hours, are those of Vixie cron.
 */
import type { Schedule } from "./demand-options.ts";
import type { Calendar } from "../core/ports.ts";
import {
  blankRecord,
  type QueueRecord,
  type Recorded,
  type RecordOf,
  type RestoredRecord,
  type StateRecords,
} from "./state-records.ts";

/** The wall clock may jump, so it is read at least this often. */
const maxSleepMs = 60_000;

/** No schedule rewinds by less than this, and for a single time only beyond `largeStepMs`. */
const smallStepMs = 5 * 60_000;
const largeStepMs = 3 * 3_600_000;

/** Finding a time takes about 0.3 ms, so no more missed times than these are counted at once. */
const maxCountedTimes = 100;

/** A schedule as status shows it. */
export interface ScheduleStatus extends Omit<Schedule, "request" | "kind"> {
  /** The last time that was handled. Before the first one, when the schedule began. */
  readonly lastEpochMs: number;
  /** Infinity if no time follows. */
  readonly nextEpochMs: number;
  /** The times that added a job. */
  readonly added: number;
  /** The times that added no job. After a long outage this is a lower bound. */
  readonly skipped: number;
  /** The id of its latest job. */
  readonly jobId: string | undefined;
}

/** The operations that schedules need from their queue. */
export interface ScheduledQueue {
  /** Ends the job if it waits for a retry. @returns false if it is still open. */
  makeWay(jobId: string): boolean;
  /** @returns the id of the new job. */
  add(schedule: Schedule, timeEpochMs: number): string;
}

class Progress implements Recorded {
  readonly name: string;
  /** The expression and time zone that `lastEpochMs` belongs to. */
  rule = "";
  lastEpochMs = -Infinity;
  /** NaN until it is computed. */
  nextEpochMs = NaN;
  /** What `lastEpochMs` was before the schedule last rewound. */
  rewoundFromEpochMs: number | undefined;
  /** The previous reading of this process's wall clock. */
  readEpochMs = -Infinity;
  added = 0;
  skipped = 0;
  jobId: string | undefined;
  sequence: number | undefined;

  constructor(name: string) {
    this.name = name;
  }

  record(): QueueRecord {
    const value = {
      ...blankRecord("", ""),
      schedule: this.name,
      digest: this.rule,
      scheduleEpochMs: this.lastEpochMs,
      rewoundFromEpochMs: this.rewoundFromEpochMs,
      addedTimes: this.added,
      skippedTimes: this.skipped,
      receiptFor: this.jobId ?? "",
    };
    return { case: "schedule", value };
  }
}

export class Schedules {
  readonly #records: StateRecords;
  readonly #calendar: Calendar | undefined;
  readonly #byName = new Map<string, Progress>();
  #schedules: readonly Schedule[] = [];
  #dueMs = Infinity;

  /** @param calendar without it, no schedule runs. */
  constructor(records: StateRecords, calendar: Calendar | undefined) {
    this.#records = records;
    this.#calendar = calendar;
  }

  /** When `run` has something to do. */
  get nextDeadlineMs(): number {
    return this.#dueMs;
  }

  configure(schedules: readonly Schedule[] = []): void {
    this.#schedules = schedules;
    if (schedules.length > 0 || this.#byName.size > 0) this.#dueMs = 0;
  }

  statuses(): ScheduleStatus[] {
    return this.#schedules.flatMap(({ name, cron, timeZone }) => {
      const progress = this.#byName.get(name);
      if (progress === undefined) return [];
      const { lastEpochMs, nextEpochMs, added, skipped, jobId } = progress;
      return { name, cron, timeZone, lastEpochMs, nextEpochMs, added, skipped, jobId };
    });
  }

  /** If this queue has run the schedule too, the later time wins. */
  restore(restored: RestoredRecord<RecordOf<"schedule">>): void {
    const { schedule: name, scheduleEpochMs, skippedTimes = 0, ...record } = restored.record;
    if (name === undefined || scheduleEpochMs === undefined) return;
    const own = this.#byName.get(name);
    if (own?.jobId !== undefined && own.lastEpochMs >= scheduleEpochMs) return;
    this.#records.remove(own?.sequence);
    const progress = new Progress(name);
    progress.rule = record.digest;
    progress.lastEpochMs = scheduleEpochMs;
    progress.rewoundFromEpochMs = record.rewoundFromEpochMs;
    progress.added = record.addedTimes ?? 0;
    progress.skipped = skippedTimes;
    progress.jobId = record.receiptFor || undefined;
    progress.sequence = this.#records.put(progress, restored.sequence);
    this.#byName.set(name, progress);
    this.#dueMs = 0;
  }

  /** Adds the jobs that are due, and forgets the schedules that were removed. */
  run(queue: ScheduledQueue, nowMs: number): void {
    this.#dueMs = Infinity;
    const calendar = this.#calendar;
    if (calendar === undefined) return;
    for (const { name, sequence } of this.#byName.values()) {
      if (this.#schedules.some((it) => it.name === name)) continue;
      this.#byName.delete(name);
      this.#records.remove(sequence);
    }
    const nowEpochMs = calendar.nowEpochMs();
    for (const schedule of this.#schedules) {
      const next = (afterEpochMs: number): number => calendar.nextEpochMs(schedule, afterEpochMs);
      const progress = this.#progressOf(schedule, nowEpochMs);
      if (followClock(progress, next, nowEpochMs)) {
        progress.nextEpochMs = NaN;
        this.#records.put(progress, progress.sequence);
      }
      if (Number.isNaN(progress.nextEpochMs)) progress.nextEpochMs = next(progress.lastEpochMs);
      if (progress.nextEpochMs <= nowEpochMs) {
        passDueTimes(progress, next, nowEpochMs);
        const isOpen = progress.jobId !== undefined && !queue.makeWay(progress.jobId);
        if (!isOpen) progress.jobId = queue.add(schedule, progress.lastEpochMs);
        progress[isOpen ? "skipped" : "added"] += 1;
        this.#records.put(progress, progress.sequence);
      }
      const sleepMs = Math.min(Math.ceil(progress.nextEpochMs - nowEpochMs), maxSleepMs);
      this.#dueMs = Math.min(this.#dueMs, nowMs + Math.max(1, sleepMs));
    }
  }

  #progressOf({ name, cron, timeZone }: Schedule, nowEpochMs: number): Progress {
    const progress = this.#byName.get(name) ?? new Progress(name);
    const rule = `${cron} ${timeZone}`;
    if (progress.rule === rule) return progress;
    progress.rule = rule;
    progress.lastEpochMs = Math.max(progress.lastEpochMs, nowEpochMs);
    progress.nextEpochMs = NaN;
    progress.sequence = this.#records.put(progress, progress.sequence);
    this.#byName.set(name, progress);
    return progress;
  }
}

/** Rewinds the schedule, or undoes that. @returns whether its last time has changed. */
function followClock(
  progress: Progress,
  next: (afterEpochMs: number) => number,
  nowEpochMs: number,
): boolean {
  const { lastEpochMs, rewoundFromEpochMs = -Infinity } = progress;
  const hasJumped = nowEpochMs - progress.readEpochMs > smallStepMs;
  progress.readEpochMs = nowEpochMs;
  const isFarBehind = (epochMs: number): boolean =>
    epochMs - nowEpochMs > smallStepMs &&
    (epochMs - nowEpochMs > largeStepMs || next(next(nowEpochMs)) <= epochMs);
  if (isFarBehind(lastEpochMs)) {
    progress.rewoundFromEpochMs = lastEpochMs;
    progress.lastEpochMs = nowEpochMs;
  } else if (hasJumped && rewoundFromEpochMs > lastEpochMs) {
    if (rewoundFromEpochMs - nowEpochMs <= smallStepMs) progress.lastEpochMs = rewoundFromEpochMs;
  }
  return progress.lastEpochMs !== lastEpochMs;
}

/** Moves on to the last time that is due, and counts those before it as skipped. */
function passDueTimes(
  progress: Progress,
  next: (afterEpochMs: number) => number,
  nowEpochMs: number,
): void {
  let last = progress.nextEpochMs;
  let following = next(last);
  // The last due time is always between `last` and `upper`. A long gap is bisected.
  let upper = nowEpochMs;
  for (let steps = 0; following <= upper && following > last; steps++) {
    const from = steps < maxCountedTimes ? last : (last + upper) / 2;
    const time = from === last ? following : next(from);
    if (time > upper || time <= last) {
      upper = from;
      continue;
    }
    progress.skipped += 1;
    last = time;
    following = next(last);
  }
  progress.lastEpochMs = last;
  progress.nextEpochMs = following > last ? following : Infinity;
}
