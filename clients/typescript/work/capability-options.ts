import type { MessageInput } from "../../../sidecar/contract/message-codec.ts";
import type { ContractOptions } from "./contract-options.ts";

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
  /** If this attempt fails, the item is dead, because `retry.maxAttempts` is reached. */
  readonly isLastAttempt: boolean;
  /** How often the item was failed with `holdKeyMs`. `attempt` does not count those. */
  readonly holds: number;
  /** The time of the item's schedule, or its `runAt`. It is the same in every attempt. */
  readonly scheduledAt: Date | undefined;
  /** Id of the item, as the producer knows it. */
  readonly ticket: string;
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
}

/**
 * Does the work of one item. If it throws, the item is tried again, unless the error is a
 * RejectError.
 */
export type CapabilityFunction<Req, Res> = (
  item: Req,
  context: WorkContext,
) => MessageInput<Res> | Promise<MessageInput<Res>>;
