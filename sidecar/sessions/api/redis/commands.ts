/** The commands that the listener supports, and the error replies for all others. */
import { type Command, printable, wordOf } from "./command.ts";
import { connectionCommands } from "./connection-commands.ts";
import { keyCommands } from "./key-commands.ts";
import { lockCommands } from "./lock-commands.ts";
import { searchCommands } from "./search-commands.ts";
import { tagCommands } from "./tag-commands.ts";

/** MULTI, EXEC, DISCARD and QUIT are not here: they belong to the connection. */
export const commands: ReadonlyMap<string, Command> = new Map(
  Object.entries<Command>({
    ...connectionCommands,
    ...keyCommands,
    ...lockCommands,
    ...tagCommands,
    ...searchCommands,
  }),
);

/** The alternatives to unsupported commands. The first pattern that matches the name applies. */
const alternatives: readonly (readonly [RegExp, string])[] = [
  [
    /^(?:SCAN|KEYS|RANDOMKEY|DBSIZE)$/,
    "Relief pods store only hashes of keys. Use SPILLWAY.LIST or FT.SEARCH",
  ],
  [/^FLUSH(?:DB|ALL)$/, "Use SPILLWAY.REVOKE for the sessions of a tag, or delete the SessionTier"],
  [/^(?:UN)?WATCH$/, "Use SET with NX, INCR, or MULTI on one key"],
  [/^CONFIG$/, "Settings are in the SessionTier, and there are no keyspace events"],
  [/^(?:[PS]?(?:UN)?SUBSCRIBE|S?PUBLISH)$/, "Use the events of the HTTP API or the SDK"],
  [/^JSON\./, "Store JSON with SET, where FT.SEARCH finds it"],
  [/^H(?:STRLEN|LEN|KEYS|VALS|SCAN)$/, "Use HGET or HGETALL"],
  [/^STRLEN$/, "Use GET"],
  [/^GETSET$/, "Use SET with GET"],
];

/** Clients recognize a missing command by the first words, which are those of Redis. */
export function unknownCommand(name: Buffer | undefined): string {
  const [, alternative = "It stores sessions, as strings and hashes. Use a Redis for other data"] =
    alternatives.find(([pattern]) => pattern.test(wordOf(name))) ?? [];
  return `ERR unknown command '${printable(name)}': Spillway does not support it. ${alternative}`;
}
