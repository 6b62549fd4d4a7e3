import { JobError, type Refusal } from "./job-error.ts";
import type { JobOptions } from "./job-options.ts";

/** Options for waiting for a job's result. */
export interface ResultOptions {
  /** Ends the wait, which then rejects with the signal's reason. The job continues. */
  readonly signal?: AbortSignal;
}

/** A job that the queue has accepted. You need not wait for it, and may drop the handle. */
export interface JobHandle<Res> {
  /** Names the job at every pod of its Demand, in the HTTP API and in `spillway explain`. */
  readonly id: string;
  /** Waits for the result, as `Demand.result` does. For a schedule it rejects at once. */
  result(options?: ResultOptions): Promise<Res>;
  /** Cancels the job, as `Demand.cancel` does. */
  cancel(): Promise<boolean>;
}

/** The calls of a Demand that take an id. */
interface JobCalls<Res> {
  result(id: string, options?: ResultOptions): Promise<Res>;
  cancel(id: string): Promise<boolean>;
}

/** Refuses a wait that would last until somebody cancels the schedule. */
export const resultOfSchedule: Refusal = {
  code: "INVALID_ARGUMENT",
  message: "A schedule never runs, so it has no result. Do not wait for one: its runs have them.",
};

/** The handle of an add with these options. */
export function handleOf<Res>(
  id: string,
  { cron }: JobOptions,
  demand: JobCalls<Res>,
): JobHandle<Res> {
  return cron === undefined ? new Handle(id, demand) : new ScheduleHandle(id, demand);
}

/** A handle has no state, so that a million of them are cheap. Its JSON is `{ id }`. */
class Handle<Res> implements JobHandle<Res> {
  readonly id: string;
  readonly #demand: JobCalls<Res>;

  constructor(id: string, demand: JobCalls<Res>) {
    this.id = id;
    this.#demand = demand;
  }

  result(options?: ResultOptions): Promise<Res> {
    return this.#demand.result(this.id, options);
  }

  cancel(): Promise<boolean> {
    return this.#demand.cancel(this.id);
  }
}

class ScheduleHandle<Res> extends Handle<Res> {
  override result(): Promise<Res> {
    return Promise.reject(new JobError(resultOfSchedule));
  }
}
