/** Sends the RediSearch commands of real clients to a tier of real processes. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "redis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { handleOf } from "../../../sidecar/sessions/keys/session-handles.ts";
import { SessionKeys } from "../../../sidecar/sessions/keys/session-keys.ts";
import { parseHex64 } from "../../../sidecar/sessions/table/index.ts";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { type RedisTier, startRedisTier } from "../redis-tier.ts";
import { RespClient } from "../../support/resp-client.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const keys = new SessionKeys(parseHex64("0123456789abcdef"));
const handleFor = (key: string, database = 0) =>
  `handle:${handleOf(keys.forId(keys.idOf(database, key)))}`;

let tier: RedisTier;
beforeAll(async () => {
  tier = await startRedisTier({ tags: ["$.account"] });
});
afterAll(() => tier.close());

async function clientOf(front: number, RESP: 2 | 3 = 3, database = 0) {
  const client = await createClient({ url: tier.front(front).url, RESP, database }).connect();
  onTestFinished(() => client.destroy());
  return client;
}

/** Removes what the recorded programs leave. */
async function clear(): Promise<void> {
  const client = await createClient({ url: tier.front(0).url }).connect();
  for (const name of await client.ft._list()) await client.ft.dropIndex(name);
  await Promise.all(["s:0", "s:1", "s:2", "j:1", "j:2"].map((key) => client.del(key)));
  client.destroy();
}

/** Parses RESP3. A scalar keeps the character of its type, and a map becomes an object. */
function parseReply(text = ""): Fields {
  const lines = text.split("\r\n");
  const next = (): unknown => {
    const line = lines.shift() ?? "";
    const length = Number(line.slice(1));
    if (line.startsWith("$")) return `$${lines.shift()}`;
    if (line.startsWith("*")) return Array.from({ length }, next);
    if (line.startsWith("~")) return new Set(Array.from({ length }, next));
    if (!line.startsWith("%")) return line;
    return Object.fromEntries(Array.from({ length }, () => [next(), next()]));
  };
  return next() as Fields;
}

type Fields = Record<string, unknown>;

test.each(["search-redis-py", "search-node-redis"])("the transcript %s replays", async (name) => {
  onTestFinished(clear);
  const text = readFileSync(join(import.meta.dirname, `${name}.jsonl`), "utf8");
  const lines = text.trim().split("\n").slice(1);
  const steps = lines
    .map((line) => JSON.parse(line) as { cmd: string[]; reply: string })
    // The recording has one SET, to show that RediSearch ignores it. Here SET is JSON.SET.
    .filter(({ cmd }) => cmd[0] !== "SET");
  const client = await RespClient.open(tier.front(0).socketPath);
  onTestFinished(() => client.close());
  // All are sent at once, so each search must wait for the writes before it.
  const replies = await client.pipeline(
    steps.map(({ cmd }) => (cmd[0] === "JSON.SET" ? ["SET", cmd[1] ?? "", cmd[3] ?? ""] : cmd)),
  );
  for (const [at, { cmd, reply }] of steps.entries()) {
    if (cmd[0] === "HELLO" || cmd[0] === "CLIENT") continue;
    const withHandles = reply.replaceAll(/(?<=\n)[sj]:\d(?=\r)/g, (key) => handleFor(key));
    const expected = parseReply(withHandles);
    const found = parseReply(replies[at]);
    if (cmd[0] === "FT.INFO" && typeof expected === "object") {
      // The rest describes the inverted index, and there is none.
      expect(expected).toMatchObject(found);
      expect(Object.keys(found)).toEqual(expect.arrayContaining(["+attributes", "+num_docs"]));
    } else if (cmd[0] === "FT.SEARCH" && !cmd.includes("SORTBY")) {
      const unordered = (it?: Fields) => ({ ...it, "+results": new Set(it?.["+results"] as []) });
      expect(unordered(found), cmd.join(" ")).toEqual(unordered(expected));
    } else expect(found, cmd.join(" ")).toEqual(expected);
  }
});

test.each([2, 3] as const)("node-redis searches unchanged, with RESP%i", async (protocol) => {
  onTestFinished(clear);
  const one = await clientOf(0, protocol);
  const other = await clientOf(1, protocol);
  const schema = { user: "TAG", seen: { type: "NUMERIC", SORTABLE: true } } as const;
  await one.hSet("s:1", { user: "ann", seen: 100 });
  await one.ft.create("hashes", schema, { ON: "HASH", PREFIX: "s:" });
  await one.ft.create(
    "json",
    { "$.user": { type: "TAG", AS: "user" } },
    { ON: "JSON", PREFIX: "j:" },
  );
  await one.set("j:1", '{"user":"ann"}');
  expect(
    await other.ft.search("hashes", "@user:{ann}", { SORTBY: { BY: "seen", DIRECTION: "DESC" } }),
  ).toMatchObject({
    total: 1,
    documents: [{ id: handleFor("s:1"), value: { user: "ann", seen: "100" } }],
  });
  expect(await other.ft.search("json", "@user:{$u}", { PARAMS: { u: "ann" } })).toMatchObject({
    documents: [{ id: handleFor("j:1"), value: { user: "ann" } }],
  });
  const groups = await other.ft.aggregate("hashes", "*", {
    STEPS: [{ type: "GROUPBY", properties: "@user", REDUCE: [{ type: "COUNT", AS: "n" }] }],
  });
  expect(groups).toMatchObject({ total: 1, results: [{ user: "ann", n: "1" }] });
  expect(await other.ft.info("hashes")).toMatchObject({ index_name: "hashes", num_docs: 1 });
  expect([...(await other.ft._list())]).toEqual(["hashes", "json"]);
});

skipUnless(hasPython(), needsPython)("redis-py", () => {
  test.each(["2", "3"])("searches unchanged, with RESP%s", (protocol) => {
    onTestFinished(clear);
    const args = [join(import.meta.dirname, "search.py"), tier.front(0).url, protocol];
    expect(execFileSync(pythonPath(), args, { encoding: "utf8" })).toBe("passed\n");
  });
});

test("DEL revokes a session by its handle, and no other command accepts a handle", async () => {
  onTestFinished(clear);
  const one = await clientOf(0, 3, 1);
  const other = await clientOf(1, 3, 1);
  const session = '{"account":"ann"}';
  await one.ft.create("all", { "$.account": { type: "TAG", AS: "account" } }, { ON: "JSON" });
  await one.set("cookie", session);
  await (await clientOf(0)).set("j:1", session);
  const handle = handleFor("cookie", 1);
  expect(await other.ft.searchNoContent("all", "@account:{ann}")).toMatchObject({
    total: 1,
    documents: [handle],
  });
  expect([await other.get(handle), await other.exists(handle), await other.ttl(handle)]).toEqual([
    null,
    0,
    -2,
  ]);
  expect([await other.getDel(handle), await other.hGetAll(handle)]).toEqual([null, {}]);
  await expect(other.rename(handle, "stolen")).rejects.toThrow("no such key");
  expect(await one.get("cookie")).toBe(session);
  expect([await other.del(handle), await other.del(handle)]).toEqual([1, 0]);
  // The late save of a request that was still running.
  await one.set("cookie", session);
  expect(await one.get("cookie")).toBeNull();
  expect(await other.ft.search("all", "*")).toMatchObject({ total: 0 });
});

test("the most expensive query over hostile records finishes, and the connection stays open", async () => {
  onTestFinished(clear);
  const client = await clientOf(0, 2, 2);
  const fields = Array.from({ length: 32 }, (_, at) => ["$.t", "AS", `t${at}`, "TEXT"]).flat();
  await client.sendCommand(["FT.CREATE", "all", "ON", "JSON", "SCHEMA", ...fields]);
  const values = [JSON.stringify({ t: "a ".repeat(8_000) }), "[".repeat(8_000) + "]".repeat(8_000)];
  await Promise.all(
    [...values, ...values, ...values].map((it, at) => client.set(`large:${at}`, it)),
  );
  const query = ["b", "c", "d", "e"].map((it) => `-*${"a".repeat(250)}${it}*`).join(" ");
  const [total] = await client.sendCommand<unknown[]>([
    "FT.SEARCH",
    "all",
    query,
    "RETURN",
    "1",
    "$",
  ]);
  expect(total).toBe(6);
  await expect(client.ft.search("all", "(".repeat(10_000))).rejects.toThrow("nested more than 32");
  expect(await client.ping()).toBe("PONG");
});

test("a search finds and returns records of 256 KiB, also beside hostile ones", async () => {
  onTestFinished(clear);
  const client = await clientOf(0, 2, 2);
  await client.sendCommand(["FT.CREATE", "all", "ON", "JSON", "SCHEMA", "$.t", "AS", "t", "TEXT"]);
  const words = JSON.stringify({ t: `${"a ".repeat(131_000)}needle` });
  await client.set("large:words", words);
  await client.set("large:deep", "[".repeat(131_000) + "]".repeat(131_000));
  const found = await client.sendCommand<unknown[]>(["FT.SEARCH", "all", "needle"]);
  expect(found).toEqual([1, expect.any(String), ["$", words]]);
});
