/**
 * The interface between scenarios and a client. A driver is a producer and a worker of one Demand.
 * It only translates, and does not retry, check or reorder anything. All names and values are those
 * of the TypeScript SDK.
 */
import type { BatchJobOptions } from "../../../clients/typescript/work/job-options.ts";
import type { Json } from "../../support/manifests.ts";

/** The request of a job. It tells the worker what to do, in the order of these fields. */
export interface Task {
  /** `Queue.started` lists it. */
  readonly name?: string;
  /** The worker says that the attempt has cost this much. */
  readonly realCost?: number;
  /** The worker waits until the job is cancelled, or until `Queue.finish` lets it go on. */
  readonly hang?: true;
  /** The worker does these in order. The list of their results is the default of `result`. */
  readonly steps?: readonly TaskStep[];
  /** The worker snoozes for this long. */
  readonly snoozeMs?: number;
  /** The attempts up to this number fail with `NOT_YET`. @default 0 */
  readonly failures?: number;
  /** The delay after each such failure, and after a pause. @default the Demand's backoff */
  readonly retryMs?: number;
  /** The attempt fails with `TOO_FAST`, and pauses the tenant for this long. */
  readonly pauseTenantMs?: number;
  /** The first attempt fails with `TOO_FAST`, and pauses the Demand for this long. */
  readonly pauseDemandMs?: number;
  /** The worker throws an error of its language, which has this message and no code. */
  readonly throws?: string;
  /** The worker rejects the job with this error. */
  readonly reject?: { readonly code: string; readonly message: string; readonly details: unknown };
  /** @default null */
  readonly result?: unknown;
}

/**
 * One call of the context. A sleep has the result null. A batch adds its tasks to the same Demand,
 * and its result is its counts.
 */
export type TaskStep =
  | FunctionStep
  | TryStep
  /** The branches run concurrently. When all have ended, the first error among them is thrown. */
  | { readonly all: readonly (readonly TaskStep[])[] }
  | { readonly sleep: string; readonly durationMs: number }
  | {
      readonly batch: string;
      readonly tasks: readonly Task[];
      readonly options?: BatchJobOptions;
    };

/**
 * Its function does what a task does, but `failures` counts its own runs. It returns
 * `{ key, attempt }`.
 */
export interface FunctionStep
  extends Pick<Task, "hang" | "steps" | "failures" | "retryMs" | "reject"> {
  readonly step: string;
  readonly maxAttempts?: number;
  /** So many of its runs pause the tenant for a moment. */
  readonly pauses?: number;
}

/** Its `catch` takes every error, and then has the result `{ caught: CODE }` unless it rethrows. */
export interface TryStep {
  readonly try: readonly TaskStep[];
  readonly catch: readonly TaskStep[];
  readonly rethrows?: true;
}

/** A result, the worker's error, or the code of any other error. */
export type Ending =
  { readonly result: unknown } | { readonly error: unknown } | { readonly system: string };

/** Something that the worker or the producer's handler has seen. */
export interface DriverEvent {
  readonly type: "started" | "step" | "cancelled" | "outcome";
  readonly id: string;
  /** The name of the task, or of the step whose function runs. */
  readonly name?: string | undefined;
  readonly attempt?: number;
  readonly pauses?: number;
  readonly kind?: string | undefined;
  readonly tenant?: string | undefined;
  readonly batchId?: string | undefined;
  readonly scheduledAt?: string | undefined;
  readonly traceparent?: string | undefined;
}

export interface DriverSetup {
  /** The name of the Demand, of the Capability and of their JSON contract. */
  readonly name: string;
  readonly concurrency: number;
  /** The producer reports the outcomes of its adds as events. */
  readonly hasHandler: boolean;
  readonly report: (event: DriverEvent) => void;
}

export interface Driver {
  /**
   * Calls a method of the Demand, or `finish`. `add` returns only the id, and `result` an `Ending`.
   * `tenant` takes a name, a method of that tenant, and its arguments.
   * A refusal rejects with an error that has a `code`.
   */
  call(method: string, ...args: Json[]): Promise<Json>;
  close(): Promise<void>;
}
