import { brandError } from "../../error-brand.ts";
import { codeOfChain, errorChain, fieldOf, formatStacks, truncate } from "../../error-chain.ts";

const limits = { nameLength: 64, codeLength: 64, messageBytes: 256 } as const;

/**
 * A step or a batch has failed for good: it has thrown a `RejectError`, or used up its attempts.
 * The error is the same in every replay, so it has only the `name`, the `code` and the first 256
 * bytes of the `message` of the original. To read more of that, catch it inside the step. If it
 * ends the function, the job is dead.
 * @example
 * new Capability("welcome", async (mail: Mail, job) => {
 *   try {
 *     await job.step("send", () => send(mail));
 *   } catch (error) {
 *     if (!(error instanceof StepError && error.code === "BAD_ADDRESS")) throw error;
 *     await job.step("record", () => record(error.message));
 *   }
 * });
 */
export class StepError extends Error {
  /** The name of the original error or its class, such as `TypeError`. */
  override readonly name: string;
  /** The `code` of the original error or of its first cause that has one, or else its name. */
  readonly code: string;
  /** The name of the step or the batch. */
  readonly step: string;

  static {
    brandError(this, "StepError");
  }

  constructor(step: string, original: Readonly<Record<"name" | "code" | "message", string>>) {
    super(original.message);
    this.name = original.name;
    this.code = original.code;
    this.step = step;
  }
}

/** @internal */
export function stepErrorOf(step: string, original: unknown): StepError {
  const chain = errorChain(original);
  const [own, ...causes] = chain;
  const { message } = own;
  // A `catch` cannot ask for the class, and many classes set no name.
  const isUnnamed = own.name === "Error" && !(original instanceof StepError);
  const name = isUnnamed
    ? truncate(fieldOf(fieldOf(original, "constructor"), "name") ?? "", Infinity)
    : own.name;
  const number = fieldOf(original, "code");
  const isCoded = typeof number === "number" && !(original instanceof DOMException);
  const code = isCoded ? String(number) : codeOfChain([{ ...own, name }, ...causes]);
  const { read } = new TextEncoder().encodeInto(message, new Uint8Array(limits.messageBytes));
  const error = new StepError(step, {
    name: truncate(name || "Error", limits.nameLength),
    code: truncate(code, limits.codeLength),
    message: message.slice(0, read),
  });
  // A program that logs the error should see where the step has failed.
  error.stack = formatStacks(chain);
  return error;
}
