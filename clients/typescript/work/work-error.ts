/**
 * The errors that a capability function throws to say how a job ended. Any other error is a
 * failed attempt that may be retried: a bug or a lost database should not lose the job.
 */
import { jsonExcess } from "../../../runtime/pure/value-count.ts";
import {
  type ApplicationErrorInfo,
  validateDemandPause,
  validateWait,
} from "../../../sidecar/work/shared-with-clients.ts";
import { brandError } from "../error-brand.ts";
import { codeOfChain, errorChain, formatCauses, formatStacks, truncate } from "../error-chain.ts";
import { SdkError } from "../sdk-error.ts";

/** Options of an error that a worker throws. */
export interface WorkErrorOptions extends ErrorOptions {
  /**
   * More about the error, for the producer: any JSON value of at most 16 KiB and 100 levels. Other
   * values are left out, and the message says so.
   */
  readonly details?: unknown;
}

/**
 * Throw this if the work can never succeed. The job is given up at once, and the producer gets the
 * error.
 * @example
 * new Capability("mails", async (mail: Mail) => {
 *   if (!mail.to.includes("@")) throw new RejectError("BAD_ADDRESS", "The address has no @.");
 *   return send(mail);
 * });
 */
export class RejectError extends Error {
  override readonly name = "RejectError";
  readonly code: string;
  readonly details: unknown;

  static {
    brandError(this, "RejectError");
  }

  /**
   * @param code your own code, at most 64 characters, for example `NOT_AN_IMAGE`.
   * @param message a sentence for the producer, at most 4,096 characters.
   */
  constructor(code: string, message: string, options?: WorkErrorOptions) {
    super(message, options);
    this.code = code;
    this.details = options?.details;
  }
}

/**
 * Throw this if the work failed but may succeed later. You can set a code, details and a delay.
 * @example
 * new Capability("webhooks", async (url: string) => {
 *   const { status } = await fetch(url, { method: "POST" });
 *   if (status === 503) throw new RetryableError("BUSY", "It is busy.", { delayMs: 5_000 });
 * });
 */
export class RetryableError extends Error {
  override readonly name = "RetryableError";
  readonly code: string;
  readonly details: unknown;
  /** Delay before the next attempt, in ms. @default `retry.backoff` of the Demand */
  readonly delayMs: number | undefined;
  /**
   * Pauses this job's tenant for this long, in ms, with this error as the reason. The attempt is
   * not counted. Use it for a 429 of another API. It never shortens a pause. Jobs without a tenant
   * share one. At most 366 days. @default none
   */
  readonly pauseTenantMs: number | undefined;
  /**
   * Pauses all jobs of the Demand whose cost is above 0 for this long, in ms. The attempt is not
   * counted, and the job keeps its place. Use it for a 429 of an API that all tenants share. It
   * never shortens a pause, and `Demand.resume` ends it. At most 7 days. @default none
   */
  readonly pauseDemandMs: number | undefined;

  static {
    brandError(this, "RetryableError");
  }

  /**
   * @param code your own code, at most 64 characters, for example `DATABASE_UNAVAILABLE`.
   * @param message a sentence for the producer, at most 4,096 characters.
   * @throws {SdkError} `INVALID_OPTION` if a pause is too long.
   */
  constructor(
    code: string,
    message: string,
    options?: WorkErrorOptions & {
      readonly delayMs?: number;
      readonly pauseTenantMs?: number;
      readonly pauseDemandMs?: number;
    },
  ) {
    super(message, options);
    this.code = code;
    this.details = options?.details;
    this.delayMs = options?.delayMs;
    this.pauseTenantMs = options?.pauseTenantMs;
    this.pauseDemandMs = options?.pauseDemandMs;
    const tooLong =
      validateWait("pauseTenantMs", this.pauseTenantMs) ??
      validateDemandPause("pauseDemandMs", this.pauseDemandMs);
    if (tooLong !== undefined) throw new SdkError("INVALID_OPTION", tooLong.detail);
  }
}

/**
 * The attempt is over, for example because its job sleeps. A middleware gets this from `next()`.
 * The function gets it once, and only after a cancellation or a mistake that makes the job dead.
 * It is no failure, and catching it changes nothing: let it pass, and do not log it.
 */
export class InterruptedError extends Error {
  override readonly name = "InterruptedError";

  static {
    brandError(this, "InterruptedError");
  }
}

/** The limits on an error's code, message and JSON details. Source: work.proto. */
const errorLimits = { code: 64, message: 4_096, detailsBytes: 16_384, detailsDepth: 100 } as const;

/**
 * Converts a thrown value to the error that is sent to the queue, truncated to the limits. Only the
 * stack has the causes of a RejectError, because programs show its message to their users.
 * @param note follows the message.
 */
export function toApplicationError(thrown: unknown, note = ""): ApplicationErrorInfo {
  const isRejection = thrown instanceof RejectError;
  const known = isRejection || thrown instanceof RetryableError;
  const details = known ? encodeDetails(thrown.details) : { text: "", note: "" };
  const chain = errorChain(thrown);
  const end = note + details.note + (isRejection ? "" : formatCauses(chain));
  return {
    code: truncate(known ? thrown.code : codeOfChain(chain), errorLimits.code),
    message: truncate(chain[0].message, errorLimits.message - end.length) + end,
    retryable: !isRejection,
    details: details.text,
    stack: formatStacks(chain),
  };
}

/** `instanceof` throws for a revoked proxy. */
export function isInspectable(thrown: unknown): boolean {
  try {
    void (thrown instanceof Error);
    return true;
  } catch {
    return false;
  }
}

/** Serializes details as JSON. If they cannot be sent, `note` says why, for the message. */
function encodeDetails(details: unknown): { readonly text: string; readonly note: string } {
  const omitted = (reason: string) => ({
    text: "",
    note: ` (The details were left out: ${reason}.)`,
  });
  if (details === undefined) {
    return { text: "", note: "" };
  }
  try {
    const text: unknown = JSON.stringify(details);
    if (typeof text !== "string") {
      return omitted("they are not valid JSON");
    }
    const sizeBytes = Buffer.byteLength(text);
    if (sizeBytes > errorLimits.detailsBytes) {
      return omitted(
        `they have ${sizeBytes} bytes, but at most ${errorLimits.detailsBytes} are allowed`,
      );
    }
    const limits = { maxDepth: errorLimits.detailsDepth, maxValues: Infinity };
    return jsonExcess(Buffer.from(text), limits) !== undefined
      ? omitted(`they have more than ${errorLimits.detailsDepth} levels`)
      : { text, note: "" };
  } catch {
    // Details that cannot be serialized (a cycle, a bigint) must not hide their error.
    return omitted("they are not valid JSON");
  }
}
