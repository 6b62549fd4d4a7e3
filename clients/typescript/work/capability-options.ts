import type { MessageInput } from "../../../sidecar/contract/message-codec.ts";
import type { BatchResult } from "./admin.ts";
import type { ContractOptions } from "./contract-options.ts";
import type { Demand } from "./demand.ts";
import type { BatchItemOptions, BatchSource } from "./item-options.ts";
import type { KindName, KindOptions, KindRequest, KindResult, Kinds } from "./kinds.ts";

/** Options of a Capability: its contract, its name, and how it works. */
export type CapabilityOptions<Req, Res> = ContractOptions<Req, Res> & WorkerOptions<Req, Res>;

/** How a Capability works. */
export interface WorkerOptions<Req, Res> {
  /**
   * How many items this process works on at once. With a sidecar it can only lower the
   * manifest's `concurrency`, which limits all processes of a pod together.
   * @default that of the manifest, or 1 without a sidecar
   */
  readonly concurrency?: number;
  /** Only without a sidecar: to how many queues it connects at once. @default as in a manifest */
  readonly maxDemands?: number;
  /** Runs around each attempt. @default none */
  readonly middleware?: Middleware<NoInfer<Req>, NoInfer<Res>>;
  /**
   * Ends the process with exit code 1, so that it is restarted, once functions that ignore their
   * aborted `signal` have held all slots for this long, in ms. @default never
   */
  readonly exitWhenStuckMs?: number;
}

/**
 * Runs around each attempt. `next` calls the function of the Capability. What the middleware
 * returns or throws is the attempt's result or error.
 */
export type Middleware<Req, Res> = (
  item: Req,
  context: WorkContext,
  next: () => Promise<MessageInput<Res>>,
) => MessageInput<Res> | Promise<MessageInput<Res>>;

/** The context that the function of a Capability gets besides the request. */
export interface WorkContext {
  /**
   * Aborts when nobody needs the result any more: the item was cancelled, its lease has ended, or
   * the program is closing.
   */
  readonly signal: AbortSignal;
  /** 1 for the first attempt. Above 1, an earlier attempt may have done a part of the work. */
  readonly attempt: number;
  /** If this attempt fails and has saved nothing new, the item is dead: it has no attempt left. */
  readonly isLastAttempt: boolean;
  /** How often the item was failed with `holdKeyMs`. `attempt` does not count those. */
  readonly holds: number;
  /** The time of the item's schedule, or its `runAt`. It is the same in every attempt. */
  readonly scheduledAt: Date | undefined;
  /** Id of the item, as the producer knows it. */
  readonly ticket: string;
  /** The kind that the add has given the item. */
  readonly kind: string | undefined;
  /** The id of the batch that has added the item. */
  readonly batchId: string | undefined;
  /** Time until the deadline when the work began, in ms. Undefined if there is no deadline. */
  readonly deadlineMs: number | undefined;
  /** W3C trace context of the item. Undefined if it has none. */
  readonly traceparent: string | undefined;
  /**
   * Says that the work continues. You need it only if the Demand has a `progressTimeout`.
   * @param progress how far the work is, such as `120 of 500 pages`. `spillway explain` and
   *   `spillway status` show it. One line, at most 256 characters.
   */
  readonly heartbeat: (progress?: string) => Promise<void>;
  /** The value of the last `save` in any attempt, as it is after JSON. Undefined at first. */
  readonly cursor: unknown;
  /**
   * Saves how far a loop has got, and resolves when the queue has it.
   * @param cursor any JSON value. With the results of all steps it may have 64 KiB.
   * @throws {InterruptedError} if the attempt is over. A closing worker ends it after the save.
   * @example
   * new Capability("imports", async (_request, job) => {
   *   for (let page = Number(job.cursor ?? 0); page < 100; page += 1) {
   *     await importPage(page);
   *     await job.save(page + 1);
   *   }
   * });
   */
  readonly save: (cursor: unknown) => Promise<void>;
  /**
   * Returns the saved result of this name, or calls `work` and saves its result. Either way the
   * value is as it is after JSON, so a `Date` is a string. Steps may run concurrently.
   * @param name 1 to 64 printable ASCII characters. An attempt may use each name once.
   * @param work runs at least once. Its `key` is the same each time, for other systems to detect a
   *   repeat. All results of an item may have 64 KiB. It must not await a sleep or a batch,
   *   because those wait for it.
   * @throws {InterruptedError} if the attempt is over. An invalid name or result makes the item
   *   dead. An error of `work` is thrown as it is.
   * @example
   * new Capability("welcome", async (mail: Mail, job) => {
   *   const receipt = await job.step("send", () => send(mail)); // A retry does not send it again.
   *   await job.step("record", () => record(receipt));
   * });
   */
  readonly step: <Result>(
    name: string,
    work: (key: string) => Result | Promise<Result>,
  ) => Promise<Result>;
  /**
   * Gives the item back until this time has passed. That frees the slot, and counts no attempt. The
   * function then runs again from its beginning, and this call returns at once.
   * @param name as for a step.
   * @param durationMs 0 to 366 days, from the first call.
   * @throws {InterruptedError} to end the attempt.
   * @example
   * new Capability("reminders", async (mail: Mail, job) => {
   *   await job.sleep("one day", 24 * 3_600_000);
   *   await send(mail);
   * });
   */
  readonly sleep: (name: string, durationMs: number) => Promise<void>;
  /**
   * Adds an item to a Demand for each request, exactly once, and returns their counts when all have
   * ended. Meanwhile this item sleeps. The Demand needs the durability Replicated or Postgres.
   * @throws {InterruptedError} to end the attempt. A page that can never fit makes the item dead.
   * @throws {RejectError} `BATCH_LOST` if the queue of the Demand has lost the batch.
   * @throws {ItemError} for example `UNKNOWN_DEMAND`, which fails the attempt.
   * @example
   * new Capability("newsletters", async (addresses: string[], job) => {
   *   const counts = await job.batch("send", mails, addresses.map((to) => ({ to })));
   *   console.log(counts.done, counts.dead);
   * });
   */
  readonly batch: BatchFunction;
}

/**
 * See {@link WorkContext.batch}. The name is as for a step. The options are those of every item,
 * or a function that returns those of one.
 */
export interface BatchFunction {
  <Functions, Kind extends KindName<Functions>, Given, Cursor = number>(
    name: string,
    demand: Demand<Kinds<Functions>>,
    source: BatchSource<Given & KindRequest<Functions[Kind]>, Cursor>,
    options:
      | KindOptions<Kind, BatchItemOptions>
      | ((request: Given) => KindOptions<Kind, BatchItemOptions>),
  ): Promise<BatchResult>;
  <Req, Res, Cursor = number>(
    name: string,
    demand: Demand<Req, Res>,
    source: BatchSource<NoInfer<MessageInput<Req>>, Cursor>,
    options?: BatchItemOptions | ((request: NoInfer<MessageInput<Req>>) => BatchItemOptions),
  ): Promise<BatchResult>;
}

/**
 * Does the work of one item. If it throws, the item is tried again, unless the error is a
 * RejectError.
 */
export type CapabilityFunction<Req, Res> = (
  item: Req,
  context: WorkContext,
) => MessageInput<Res> | Promise<MessageInput<Res>>;

/**
 * The functions of a Capability by kind. They share its slots. Each has its own types, unless the
 * Capability has one type of request. With `Kinds`, the compiler checks each against its kind.
 */
export type KindFunctions<Req = unknown, Res = unknown> = unknown extends Req
  ? Readonly<Record<string, (item: never, context: WorkContext) => unknown>>
  : [Req] extends [Kinds<infer Functions>]
    ? {
        readonly [Kind in keyof Functions]: CapabilityFunction<
          KindRequest<Functions[Kind]>,
          KindResult<Functions[Kind]>
        >;
      }
    : Readonly<Record<string, CapabilityFunction<Req, Res>>>;
