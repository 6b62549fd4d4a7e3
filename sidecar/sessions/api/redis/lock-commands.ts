/**
 * RENAME, and the scripts with which frameworks take and release locks. They run alone, so that no
 * lock opens before the write that it guards. No Lua runs: a script is known by its SHA-1.
 */
import { hash } from "node:crypto";
import type { Operation } from "../../protocol/operations.ts";
import {
  type Client,
  type Commands,
  errorTexts,
  integerOf,
  noBytes,
  printable,
  wordOf,
  wrongArity,
} from "./command.ts";
import { CommandError } from "./command-error.ts";
import { ok, type Reply } from "./resp.ts";

interface Script {
  readonly argumentCount: number;
  readonly operationOf: (args: readonly Buffer[]) => Operation;
  /** The replies if the operation has done nothing, and if it has. */
  readonly replies: readonly [Reply, Reply];
}

/** Deletes a lock if it still has its owner's token. */
const release: Script = {
  argumentCount: 1,
  operationOf: ([operand]) => ({ type: "delete", conditions: ["equal"], operand }),
  replies: [0, 1],
};

/** Sets a lock if it is free, or if it begins with the same token. */
const obtain: Script = {
  argumentCount: 3,
  operationOf: ([value = noBytes, tokenBytes, time]) => {
    const ttlMs = Number(integerOf(time));
    if (ttlMs <= 0) throw new CommandError("ERR invalid expire time in 'set' command");
    const length = Number(integerOf(tokenBytes));
    if (length < 1 || length > value.length) {
      throw new CommandError("ERR the length of the token must be from 1 to that of the value");
    }
    const operand = value.subarray(0, length);
    return { type: "set", value, ttlMs, conditions: ["startsWith"], operand };
  },
  replies: [null, ok],
};

const scripts: ReadonlyMap<string, Script> = new Map([
  // The scripts of phpredis.
  ["b70c2384248f88e6b75b9f89241a180f856ad852", release],
  // The scripts of Laravel.
  ["647c65a442733a1aa440f99908d249d13b4d6c4a", release],
  // Both of oauth2-proxy.
  ["cf0e94b2e9ffc7e04395cf88f7583fc309985910", release],
  ["80a1b5f2cfccec3b7119ba7721d2127682b691a7", obtain],
]);

export const lockCommands: Commands = {
  EVAL: {
    arity: [2, Infinity],
    runAlone: async ([source = noBytes, ...args], client) =>
      runScript(scriptOf(hash("sha1", source), "ERR"), args, client),
  },
  EVALSHA: {
    arity: [2, Infinity],
    runAlone: async ([digest = noBytes, ...args], client) =>
      runScript(scriptOf(digest.toString("latin1").toLowerCase(), "NOSCRIPT"), args, client),
  },
  SCRIPT: {
    arity: [1, Infinity],
    run: ([subcommand, source, ...rest]) => {
      if (wordOf(subcommand) !== "LOAD") {
        return {
          error: `ERR unknown subcommand '${printable(subcommand)}'. Only LOAD is supported`,
        };
      }
      if (source === undefined || rest.length > 0) throw wrongArity("script|load");
      const digest = hash("sha1", source);
      scriptOf(digest, "ERR");
      return digest;
    },
  },
  RENAME: {
    arity: [2, 2],
    runAlone: async ([from = noBytes, to = noBytes], { keyspace, database }) => {
      const exists = await keyspace.rename(
        keyspace.keyOf(database, from),
        keyspace.keyOf(database, to, "RENAME"),
      );
      return exists ? ok : { error: "ERR no such key" };
    },
  },
};

function scriptOf(digest: string, code: string): Script {
  const script = scripts.get(digest);
  if (script !== undefined) return script;
  throw new CommandError(
    `${code} the script ${/^[0-9a-f]{40}$/.test(digest) ? digest : "?"} is not supported: ` +
      "Spillway runs no Lua, and knows only the lock scripts of phpredis, Laravel and " +
      "oauth2-proxy. Use plain commands, or MULTI on one key",
  );
}

async function runScript(
  { argumentCount, operationOf, replies }: Script,
  [keyCount, key = noBytes, ...args]: readonly Buffer[],
  { keyspace, database }: Client,
): Promise<Reply> {
  if (integerOf(keyCount) !== 1n || args.length < argumentCount) {
    return { error: `ERR this script needs 1 key, and then arguments: ${argumentCount}` };
  }
  const [outcome] = await keyspace.apply(keyspace.keyOf(database, key), [operationOf(args)]);
  return typeof outcome === "string"
    ? { error: errorTexts[outcome] }
    : replies[outcome === 1 ? 1 : 0];
}
