/**
 * The script commands and RENAME. Either may release a client's lock, so it must not overtake the
 * write that the lock guards.
 */
import { hash } from "node:crypto";
import { RecentMap } from "../../../../runtime/pure/collections/recent-map.ts";
import { type Commands, noBytes, printable, wordOf, wrongArity } from "./command.ts";
import { CommandError } from "./command-error.ts";
import { ok, type Reply } from "./resp.ts";
import { checkSyntax, scriptTask, type Script } from "./scripts.ts";

const scriptLimits = { count: 256, sourceBytes: 65_536 } as const;
/** By their digests. A client sends a script again when it is told that it is missing. */
const scripts = new RecentMap<string, Script>(scriptLimits.count);

export const lockCommands: Commands = {
  EVAL: {
    arity: [2, Infinity],
    task: ([source = noBytes, ...args], client) => scriptTask(load(source), args, client),
  },
  EVALSHA: {
    arity: [2, Infinity],
    task: ([digest, ...args], client) => {
      const script = scriptOf(digest);
      if (script === undefined) {
        throw new CommandError("NOSCRIPT No matching script. Please use EVAL.");
      }
      return scriptTask(script, args, client);
    },
  },
  SCRIPT: { arity: [1, Infinity], run: manageScripts },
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

function manageScripts([subcommand, ...args]: readonly Buffer[]): Reply {
  const name = wordOf(subcommand);
  if (name === "LOAD" && args.length === 1) return load(args[0] ?? noBytes).digest;
  if (name === "EXISTS" && args.length > 0) return args.map((it) => (scriptOf(it) ? 1 : 0));
  if (name === "LOAD" || name === "EXISTS") throw wrongArity(`script|${name}`);
  if (name !== "FLUSH") {
    throw new CommandError(
      `ERR unknown subcommand '${printable(subcommand)}'. Supported: LOAD, EXISTS, FLUSH`,
    );
  }
  scripts.clear();
  return ok;
}

function scriptOf(digest = noBytes): Script | undefined {
  const script = scripts.get(digest.toString("latin1").toLowerCase());
  if (script !== undefined) scripts.set(script.digest, script);
  return script;
}

function load(source: Buffer): Script {
  if (source.length > scriptLimits.sourceBytes) {
    throw new CommandError(
      `ERR the script has ${source.length} bytes, and may have ${scriptLimits.sourceBytes}. Pass data in ARGV`,
    );
  }
  const script = { digest: hash("sha1", source), source: source.toString("latin1") };
  if (!scripts.has(script.digest)) checkSyntax(script);
  scripts.set(script.digest, script);
  return script;
}
