/** The kinds of commands. commands.ts has the table of all of them. */
import type { SharedTier } from "../sharing/shared-tier.ts";
import type { Protocol, Reply } from "./resp.ts";

/** The state of one connection. */
export interface Client {
  readonly id: number;
  readonly tier: SharedTier;
  protocol: Protocol;
  database: number;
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
);

/** Commands by their names in upper case. */
export type Commands = Readonly<Record<string, Command>>;

/** A command may throw this in place of returning an error reply. The message is the reply's. */
export class CommandError extends Error {}
