/**
 * The commands between MULTI and EXEC. They must all use the same key, and are applied as one
 * atomic change.
 */
import { changeLimits, type Outcome } from "../../protocol/operations.ts";
import { type KeyPlan, operationAt, replyOf } from "./command.ts";
import { CommandError } from "./command-error.ts";
import type { ErrorReply, Reply } from "./resp.ts";

/** The operations that EXEC runs, and its reply. */
export interface TransactionPlan {
  /** Undefined if there is no operation. */
  readonly key: Buffer | undefined;
  readonly operations: readonly KeyPlan["operation"][];
  readonly reply: (outcomes: readonly Outcome[]) => Reply;
}

/** One transaction of a connection. */
export class Transaction {
  /** The memory of the queued commands. */
  heldBytes = 0;
  readonly #queued: (() => KeyPlan)[] = [];
  #isAborted = false;

  /** @param plan is called at EXEC, so a date counts from then. */
  add(plan: () => KeyPlan, sizeBytes: number): Reply {
    if (this.#queued.length >= changeLimits.operations) throw tooLong();
    this.#queued.push(plan);
    this.heldBytes += sizeBytes;
    return { status: "QUEUED" };
  }

  /** A command was refused, so none may run. */
  abort(): void {
    this.#isAborted = true;
  }

  /** @throws {CommandError} if it is refused as a whole. */
  plan(): TransactionPlan {
    if (this.#isAborted) {
      throw new CommandError("EXECABORT Transaction discarded because of previous errors.");
    }
    const plans = this.#queued.map(planOrError);
    const valid = plans.filter((plan) => "keys" in plan);
    const [key, ...others] = valid.flatMap(({ keys }) => keys);
    if (others.some((other) => key?.equals(other) !== true)) {
      throw new CommandError(
        "EXECABORT Transaction discarded because it has several keys. Spillway changes one key " +
          "atomically: use a transaction for each key, or a pipeline without MULTI",
      );
    }
    if (others.length >= changeLimits.operations) throw tooLong();
    const reply = (outcomes: readonly Outcome[]): Reply => {
      const rest = [...outcomes];
      return plans.map((it) => ("keys" in it ? replyOf(it, rest.splice(0, it.keys.length)) : it));
    };
    const operations = valid.flatMap((plan) => plan.keys.map((_, at) => operationAt(plan, at)));
    return { key, operations, reply };
  }
}

/** As in Redis, a command with wrong arguments fails alone. */
function planOrError(plan: () => KeyPlan): KeyPlan | ErrorReply {
  try {
    return plan();
  } catch (error) {
    if (error instanceof CommandError) return { error: error.message };
    throw error;
  }
}

function tooLong(): CommandError {
  return new CommandError(
    `ERR a transaction may have ${changeLimits.operations} commands. Split it`,
  );
}
