/**
 * Replays what session libraries have sent to `redis-server` 8.8.0 during a session's life cycle.
 * Their connections alternate between two fronts.
 *
 * A line of a transcript is a step, or a command with its connection and its raw reply, with one
 * character for each byte. `<value 1: 1198 bytes>` stands for a long value, and `<script SHA1>` for
 * a Lua script. All data is invented.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type RedisTier, startRedisTier } from "../redis-tier.ts";
import { RespClient } from "../../support/resp-client.ts";
import { scriptSources } from "./random-commands.ts";

interface Line {
  readonly step?: string;
  readonly c?: number;
  readonly cmd?: readonly string[];
  readonly reply?: string;
}

/** A command, what Redis has replied, and what the listener replies. */
interface Exchange {
  readonly name: string;
  readonly recorded: string;
  readonly reply: string;
}

const folder = join(import.meta.dirname, "transcripts");
const indexed = "spring-session-indexed.jsonl";
const working = readdirSync(folder).filter((file) => file !== indexed);

let tier: RedisTier;
beforeAll(async () => {
  tier = await startRedisTier({ tags: ["$.user"] });
});
afterAll(() => tier.close());

function linesOf(file: string): Line[] {
  const text = readFileSync(join(folder, file), "utf8").replaceAll(
    /(\$\d+\\r\\n)?(<value \d+: (\d+) bytes>)/g,
    (_, head, name: string, bytes) =>
      (head === undefined ? "" : `$${bytes}\\r\\n`) + name.padEnd(Number(bytes), "."),
  );
  return text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Line);
}

/** The command as it can be sent today, with a script that does the same. */
function requestOf([name = "", ...args]: readonly string[]): string[] {
  const [first = "", ...others] = args;
  if (name.toUpperCase() === "PEXPIREAT") return [name, first, String(Date.now() + 1_800_000)];
  const source = scriptSources[first.replace(/^<script (\w+)>$/, "$1")];
  const request = source === undefined ? [name, ...args] : ["EVAL", source, ...others];
  // The lock of oauth2-proxy must outlast a slow machine.
  return request.map((it) => (it === "2000" ? "60000" : it));
}

async function replay(file: string): Promise<Exchange[]> {
  const clients = new Map<number, RespClient>();
  onTestFinished(() => clients.forEach((client) => client.close()));
  const clientOf = async (index: number): Promise<RespClient> => {
    const client = clients.get(index) ?? (await RespClient.open(tier.front(index % 2).port));
    clients.set(index, client);
    return client;
  };
  const written: (readonly [connection: number, key: string])[] = [];
  const exchanges: Exchange[] = [];
  for (const { step, c = 0, cmd, reply: recorded = "" } of linesOf(file)) {
    if (step?.includes("after the server was emptied") === true) {
      for (const [index, key] of written) await (await clientOf(index)).send("DEL", key);
    }
    // Each script is sent with its text, so none has to be sent twice.
    if (cmd === undefined || recorded.startsWith("-NOSCRIPT")) continue;
    const name = cmd[0]?.toUpperCase() ?? "";
    if (/^(SET|SETEX|HMSET|RENAME)$/.test(name))
      written.push([c, cmd[name === "RENAME" ? 2 : 1] ?? ""]);
    exchanges.push({ name, recorded, reply: await (await clientOf(c)).send(...requestOf(cmd)) });
  }
  return exchanges;
}

const isRefusal = ({ name, reply }: Exchange): boolean =>
  new RegExp(
    `^-ERR (unknown command '${name}': Spillway does not support it|${name} is not supported)\\. \\w`,
    "i",
  ).test(reply);

function isAsExpected(exchange: Exchange): boolean {
  const { name, recorded, reply } = exchange;
  if (name === "SCAN" || name === "KEYS") return isRefusal(exchange);
  // These two describe the server.
  if (name === "HELLO") return reply.startsWith("%7\r\n") && reply.includes("proto\r\n:3\r\n");
  if (name === "INFO") return reply.startsWith("=") && reply.includes("\r\nloading:0\r\n");
  // Both refuse maintenance notifications, with different advice.
  if (name === "CLIENT") return reply.split(". ")[0] === recorded.split(". ")[0];
  if (name === "HGETALL") return isDeepStrictEqual(fieldsOf(reply), fieldsOf(recorded));
  return reply === recorded;
}

/** The fields of a hash have no order. None of these has a line break. */
function fieldsOf(reply: string): Set<string> {
  return new Set(reply.match(/^%\d+\r\n|(?:[^]*?\r\n){1,4}/g));
}

test("each of the 16 supported setups has a transcript", () => {
  expect(working).toHaveLength(16);
});

test.for(working)("%s gets the replies of Redis, except that it cannot list keys", async (file) => {
  const exchanges = await replay(file);
  expect(exchanges.length).toBeGreaterThan(10);
  expect(exchanges.filter((it) => !isAsExpected(it))).toEqual([]);
});

test("each unsupported command of Spring's indexed repository is refused by name", async () => {
  const missing = /^(CONFIG|P?SUBSCRIBE|PUBLISH|APPEND|SADD|SREM|SMEMBERS)$/;
  const exchanges = await replay(indexed);
  const refused = exchanges.filter(isRefusal).map(({ name }) => name);
  expect(refused).toContain("CONFIG");
  expect(refused).toEqual(exchanges.map(({ name }) => name).filter((it) => missing.test(it)));
});
