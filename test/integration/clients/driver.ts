/**
 * What the contract suite needs from a client. A driver is a producer and a worker at once, and
 * only translates: it does not retry, check or reorder anything.
 */

/** The request of an item. It tells the worker what to do. */
export interface Task {
  /** The attempts up to this number fail. @default 0 */
  readonly failures?: number;
  /** The attempt fails, and holds the fairness key for this long. */
  readonly holdKeyMs?: number;
  /** The worker rejects the item with this error. */
  readonly reject?: { readonly code: string; readonly message: string; readonly details: unknown };
  /** The worker waits until it hears that the item was cancelled. */
  readonly hang?: true;
  /** Before all else, the worker does these in order. The result is the list of their results. */
  readonly steps?: readonly TaskStep[];
  /** Otherwise this is the result. @default null */
  readonly result?: unknown;
}

/**
 * One call of the context. The function of a step returns `{ key, attempt }`, and a sleep has the
 * result null. A batch adds its tasks to the driver's own Demand, through the producer's
 * socket. Its result is its counts, under the names of the TypeScript SDK.
 */
export type TaskStep =
  | { readonly step: string }
  | { readonly sleep: string; readonly durationMs: number }
  | { readonly batch: string; readonly tasks: readonly Task[]; readonly options: ItemOptions };

/** A call that reads or changes the driver's own Demand, under the names of the TypeScript SDK. */
export type AdminCall =
  | readonly ["counts" | "list" | "cancelMany" | "discardMany", filter: object]
  | readonly ["redriveMany", filter: object, options: { readonly restart: boolean }]
  | readonly ["lookupBatch", id: string]
  | readonly ["pause" | "resume"];

/** The options of an add, under the names of the TypeScript SDK. */
export interface ItemOptions {
  readonly kind?: string;
  readonly maxAttempts?: number;
  readonly ifExists?: "keep" | "replace";
  readonly idempotencyKey?: string;
  readonly orderingKey?: string;
  readonly fairnessKey?: string;
  readonly uniqueKey?: string;
  readonly priority?: number;
  readonly delayMs?: number;
  /** A string, which each driver turns into the type of its client. */
  readonly runAt?: string;
  readonly deadlineMs?: number;
  readonly traceparent?: string;
}

/** The id of the item, or the code with which it was refused. */
export type Added = { readonly ticket: string } | { readonly refused: string };

/** A result, the worker's error, or the code of a system error. */
export type Ending =
  | { readonly result: unknown }
  | { readonly error: unknown }
  | { readonly system: string };

/** What the worker or the producer has seen. */
export interface DriverEvent {
  readonly type: "started" | "cancelled" | "outcome";
  readonly ticket: string;
  readonly attempt?: number;
  readonly holds?: number;
  readonly kind?: string | null | undefined;
  readonly batchId?: string | null | undefined;
  readonly scheduledAt?: string | null | undefined;
  readonly traceparent?: string | undefined;
}

/** Where a driver runs. Each Demand has a JSON contract with its own name. */
export interface DriverSetup {
  readonly producerSocket: string;
  readonly workerSocket: string;
  /** Of the Capability that the driver serves, and of the Demand whose outcomes it reports. */
  readonly name: string;
  readonly concurrency: number;
  readonly report: (event: DriverEvent) => void;
}

/** One client. */
export interface Driver {
  add(demand: string, task: Task, options: ItemOptions): Promise<Added>;
  outcome(ticket: string): Promise<Ending>;
  cancel(ticket: string): Promise<void>;
  /**
   * Returns the response as JSON, under the names of the TypeScript SDK. The items of a list need
   * only `id`, `state`, `kind`, `fairnessKey`, `request` and `failure`. A client without `hasJobs`
   * lacks this.
   */
  admin?(...call: AdminCall): Promise<unknown>;
  close(): Promise<void>;
}
