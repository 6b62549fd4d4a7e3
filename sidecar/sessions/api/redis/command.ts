/** The kinds of commands. commands.ts lists all commands. */
import { type Operation, type Outcome, parseInteger } from "../../protocol/operations.ts";
import type { SharedTier } from "../../front/shared-tier.ts";
import { CommandError } from "./command-error.ts";
import type { Key, Keyspace } from "./keyspace.ts";
import type { Protocol, Reply } from "./resp.ts";

/** The state of one connection. */
export interface Client {
  readonly id: number;
  readonly tier: SharedTier;
  readonly keyspace: Keyspace;
  protocol: Protocol;
  database: number;
  /** The name of the command that was started last, in upper case. */
  command: string;
  isSubscribed: boolean;
}

/** One operation on each of some keys, and the reply that follows from the outcomes. */
export interface KeyPlan {
  readonly keys: readonly Buffer[];
  readonly operation: Operation;
  /** The value of the operation for each key, if they differ. */
  readonly values?: readonly Buffer[];
  /** It is not called if an outcome is a failure. */
  readonly reply: (outcomes: readonly Outcome[]) => Reply;
}

/** A command on one key whose operations are known only when it has read the key. */
export interface KeyTask {
  readonly key: Key;
  /**
   * @param mayCommit is asked before any operations are sent.
   * @returns undefined if that has said no. Nothing was changed then.
   */
  readonly run: (
    mayCommit: (operations: readonly Operation[]) => boolean,
  ) => Promise<Reply | undefined>;
}

/** A command. Its arguments do not include its name. */
export type Command = {
  /** The least and the most arguments. */
  readonly arity: readonly [min: number, max: number];
} & (
  | {
      /** Replies at once. */
      readonly run: (args: readonly Buffer[], client: Client) => Reply;
    }
  | {
      /** Starts when the connection's earlier commands have ended. Later ones wait for it. */
      readonly runAlone: (args: readonly Buffer[], client: Client) => Promise<Reply>;
    }
  | {
      /** Waits for earlier commands with the same key, and for all of them if it deletes. */
      readonly task: (args: readonly Buffer[], client: Client) => KeyTask;
    }
  | {
      /** Waits only for earlier commands with the same keys. No other kind may follow MULTI. */
      readonly plan: (args: readonly Buffer[]) => KeyPlan;
    }
);

/** Commands by their names in upper case. */
export type Commands = Readonly<Record<string, Command>>;

/** The texts of Redis for the failures of operations, and for wrong arguments. */
export const errorTexts = {
  wrongType: "WRONGTYPE Operation against a key holding the wrong kind of value",
  notInteger: "ERR value is not an integer or out of range",
  notIntegerField: "ERR hash value is not an integer",
  overflow: "ERR increment or decrement would overflow",
  syntax: "ERR syntax error",
} as const;

/** Stands for an argument that the arity guarantees. */
export const noBytes: Buffer = Buffer.alloc(0);

export function wrongArity(name: string): CommandError {
  return new CommandError(`ERR wrong number of arguments for '${name.toLowerCase()}' command`);
}

/** A name or an option in upper case. Empty if it is too long to be one. */
export function wordOf(arg = noBytes): string {
  return arg.length > 32 ? "" : arg.toString("latin1").toUpperCase();
}

/** A name or an option for an error text. Anything else may be a key or a value, and is hidden. */
export function printable(arg = noBytes): string {
  return /^[A-Z][A-Z._-]{0,23}$/.test(wordOf(arg)) ? arg.toString("latin1") : "?";
}

/** @throws {CommandError} unless it is a signed 64-bit integer. */
export function integerOf(arg = noBytes): bigint {
  const integer = parseInteger(arg);
  if (integer === undefined) throw new CommandError(errorTexts.notInteger);
  return integer;
}

/** The operation for the key at an index. */
export function operationAt({ operation, values }: KeyPlan, at: number): Operation {
  return values === undefined ? operation : { ...operation, value: values[at] };
}

/** The reply of a plan. */
export function replyOf(plan: KeyPlan, outcomes: readonly Outcome[]): Reply {
  for (const outcome of outcomes) {
    if (typeof outcome === "string") return { error: errorTexts[outcome] };
  }
  return plan.reply(outcomes);
}
