/** The commands with which clients open a connection and keep it alive. */
import { parseInteger } from "../../protocol/operations.ts";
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
import { ok, type Reply } from "./resp.ts";

/** Clients choose their commands by it. */
const redisVersion = "7.0.0";
const databaseCount = 16;
/** StackExchange.Redis does not connect without it. Nothing is ever published there. */
const dotNetChannel = "__Booksleeve_MasterChanged";

const infoSections = [
  ["Server", `redis_version:${redisVersion}`, "redis_mode:standalone", "server_name:spillway"],
  ["Persistence", "loading:0"],
  ["Replication", "role:master", "connected_slaves:0"],
  ["Cluster", "cluster_enabled:0"],
] as const;

/** The subcommands of CLIENT, and how many arguments each has. */
const clientArities = new Map([
  ["ID", 0],
  ["SETNAME", 1],
  ["SETINFO", 2],
]);

export const connectionCommands: Commands = {
  HELLO: { arity: [0, Infinity], run: hello },
  // Whoever can connect is trusted already. An application may keep the password that it has.
  AUTH: {
    arity: [1, Infinity],
    run: (args) => (args.length > 2 ? { error: errorTexts.syntax } : ok),
  },
  PING: {
    arity: [0, 1],
    run: ([message], { isSubscribed, protocol }) =>
      isSubscribed && protocol === 2 ? ["pong", message ?? ""] : (message ?? { status: "PONG" }),
  },
  ECHO: { arity: [1, 1], run: ([message = noBytes]) => message },
  TIME: { arity: [0, 0], run: () => timeReply(Date.now()) },
  SELECT: {
    arity: [1, 1],
    run: ([index], client) => {
      const database = Number(integerOf(index));
      if (database < 0 || database >= databaseCount)
        return { error: "ERR DB index is out of range" };
      client.database = database;
      return ok;
    },
  },
  CLIENT: {
    arity: [1, Infinity],
    run: ([subcommand, ...args], { id }) => {
      const name = wordOf(subcommand);
      if (!clientArities.has(name)) {
        const supported = [...clientArities.keys()].join(", ");
        return {
          error: `ERR unknown subcommand '${printable(subcommand)}'. Supported: ${supported}`,
        };
      }
      if (args.length !== clientArities.get(name)) throw wrongArity(`client|${name}`);
      return name === "ID" ? id : ok;
    },
  },
  INFO: { arity: [0, Infinity], run: info },
  SUBSCRIBE: {
    arity: [1, Infinity],
    run: ([channel = noBytes, ...others], client) => {
      if (others.length > 0 || channel.toString("latin1") !== dotNetChannel) {
        return {
          error: "ERR SUBSCRIBE is not supported. Use the events of the HTTP API or the SDK",
        };
      }
      client.isSubscribed = true;
      return { pushed: ["subscribe", dotNetChannel, 1] };
    },
  },
};

/** Seconds since 1970, and microseconds. */
export function timeReply(epochMs: number): Reply {
  return [String(Math.floor(epochMs / 1_000)), String((epochMs % 1_000) * 1_000)];
}

function hello([version, ...options]: readonly Buffer[], client: Client): Reply {
  const protocol = version === undefined ? BigInt(client.protocol) : parseInteger(version);
  if (protocol === undefined) {
    return { error: "ERR Protocol version is not an integer or out of range" };
  }
  if (protocol !== 2n && protocol !== 3n) return { error: "NOPROTO unsupported protocol version" };
  for (let at = 0; at < options.length;) {
    const option = options[at];
    const word = wordOf(option);
    at += word === "AUTH" ? 3 : word === "SETNAME" ? 2 : Infinity;
    if (at > options.length)
      return { error: `ERR Syntax error in HELLO option '${printable(option)}'` };
  }
  client.protocol = protocol === 2n ? 2 : 3;
  const server = { server: "redis", version: redisVersion, proto: client.protocol, id: client.id };
  return {
    map: Object.entries<Reply>({ ...server, mode: "standalone", role: "master", modules: [] }),
  };
}

function info(args: readonly Buffer[]): Reply {
  const wanted = new Set(args.map((arg) => wordOf(arg)));
  const wantsAll =
    wanted.size === 0 || ["ALL", "DEFAULT", "EVERYTHING"].some((it) => wanted.has(it));
  const sections = infoSections.filter(([name]) => wantsAll || wanted.has(name.toUpperCase()));
  return { verbatim: sections.map((lines) => `# ${lines.join("\r\n")}\r\n`).join("\r\n") };
}
