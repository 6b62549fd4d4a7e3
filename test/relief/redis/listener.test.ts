/** The Redis listener of two fronts, with three relief pods. The last tests end relief pods. */
import { execFile, execFileSync } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { SessionCacheManager } from "../../../clients/typescript/index.ts";
import { eventually } from "../../support/eventually.ts";
import { type RedisTier, startRedisTier } from "../redis-tier.ts";
import {
  bulk,
  closed,
  encodeRequest,
  type Request,
  RespClient,
} from "../../support/resp-client.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";
import { hasValkey, startValkey } from "../valkey-servers.ts";
import { RandomCommands } from "./random-commands.ts";
import { sampleScripts } from "./sample-scripts.ts";
import { fuzzScale, testSeed } from "../../support/test-seed.ts";

const ok = "+OK\r\n";
const nil = "$-1\r\n";

let tier: RedisTier;
beforeAll(async () => {
  tier = await startRedisTier({ tags: ["$.user"] });
  await tier.processes.balanced();
});
afterAll(() => tier.close());

async function open(address: number | string): Promise<RespClient> {
  const client = await RespClient.open(address);
  onTestFinished(() => client.close());
  return client;
}

const at = (front: number) => open(tier.front(front).socketPath);
const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

/** Whether two replies differ only as documented, or by the time that has passed. */
function isSameReply(ours: string, real: string, requests: readonly Request[]): boolean {
  if (ours === real) return true;
  const names = new Set(requests.map((it) => (it[0] === "EVAL" ? it[4] : it[0])));
  // Redis adds the place in the script.
  if (real.startsWith(`${ours.trim()}, on @user_script`)) return true;
  if (real.includes("args calling Redis command from script")) return ours.includes("wrong number");
  const ourLines = ours.split("\r\n");
  const realLines = real.split("\r\n");
  const isSameTtl = (line: string, realLine: string, perSecond: number): boolean => {
    const wanted = Number(realLine.slice(1));
    const areTtls = /^:\d+$/.test(line) && /^:\d{4,}$/.test(realLine);
    return areTtls && Math.abs(Number(line.slice(1)) - wanted) < 300 * perSecond;
  };
  return (
    ourLines.length === realLines.length &&
    ourLines.every((line, index) => {
      const realLine = realLines[index] ?? "";
      if (line === realLine || (names.has("TTL") && isSameTtl(line, realLine, 1))) return true;
      return names.has("PTTL") && isSameTtl(line, realLine, 1_000);
    })
  );
}

skipUnless(hasValkey(), "needs redis-server and redis-cli")(
  "the Redis listener, next to a real Redis",
  () => {
    test.for([2, 3])("random commands get the same replies in RESP%i", async (protocol) => {
      const { port } = await startValkey();
      const pairs = [
        [await at(0), await open(port)],
        [await open(tier.front(1).port), await open(port)],
      ] as const;
      for (const client of pairs.flat()) await client.send("HELLO", protocol);
      const random = new SeededRandom(testSeed + protocol - 1);
      const commands = new RandomCommands(random, `resp${protocol}:`);
      for (let round = 0; round < 200 * fuzzScale; round += 1) {
        const groups = times(random.integer(1, 12), () => commands.next());
        const requests = groups.flat();
        const [ourClient, realClient] = random.pick(pairs);
        const [ours, real] = await Promise.all([
          ourClient.pipeline(requests),
          realClient.pipeline(requests),
        ]);
        const differences = groups
          .flatMap((group) => group.map(() => group))
          .map((group, index) => ({
            round,
            group,
            ours: ours[index] ?? "",
            real: real[index] ?? "",
          }))
          .filter((it) => !isSameReply(it.ours, it.real, it.group));
        expect(differences).toEqual([]);
      }
    });

    test.for([2, 3])("scripts get the same replies in RESP%i", async (protocol) => {
      const repliesOf = async (client: RespClient) => {
        await client.send("HELLO", protocol);
        const replies = await client.pipeline(
          sampleScripts.map((it) => ["EVAL", it, 1, `script${protocol}`, "\u0000\u00ff", "10"]),
        );
        return replies.map((it, index) => [sampleScripts[index], it.replace(/ script: .*/, "")]);
      };
      const real = await repliesOf(await open((await startValkey()).port));
      expect(await repliesOf(await at(0))).toEqual(real);
    });

    test("each global of Redis's scripts is here too, or refuses the whole script", async () => {
      const list = `local names = {}
        for name, value in pairs(_G) do
          if not name:find("^__") and name ~= "_G" then
            names[#names + 1] = name
            for member in pairs(type(value) == "table" and value or {}) do
              names[#names + 1] = name .. "." .. member
            end
          end
        end
        return table.concat(names, " ")`;
      const listed = await (await open((await startValkey()).port)).send("EVAL", list, 0);
      // Later servers than Redis 7.0 have more.
      const isLater = /^(?:os|server)\b|^redis\.(?:SERVER|VALKEY)_|decode_array/;
      const names = (listed.split("\r\n")[1] ?? "").split(" ").filter((it) => !isLater.test(it));
      expect(names).toContain("bit.bxor");
      const replies = await (await at(0)).pipeline(
        names.map((it) => ["EVAL", `return pcall(function() assert(${it} ~= nil) end)`, 0]),
      );
      const isRight = (reply = "") => reply === ":1\r\n" || reply.includes("nothing was changed");
      expect(names.filter((_, index) => !isRight(replies[index]))).toEqual([]);
    });

    test("redis-cli --pipe works", () => {
      const input = encodeRequest(["SET", "piped", 1]);
      const output = execFileSync("redis-cli", ["-s", tier.front(0).socketPath, "--pipe"], {
        input,
      });
      expect(String(output)).toContain("errors: 0, replies: 1");
    });

    test("redis-cli and redis-benchmark work", async () => {
      const run = async (program: string, ...args: string[]) =>
        (await promisify(execFile)(program, ["-s", tier.front(0).socketPath, ...args])).stdout;
      expect(await run("redis-cli", "-3", "-a", "any", "-n", "2", "SET", "cli", "1")).toBe("OK\n");
      expect(await run("redis-cli", "-n", "2", "GET", "cli")).toBe("1\n");
      expect(await run("redis-benchmark", "-t", "set,get", "-n", "100", "--csv")).toMatch(
        /"GET","\d/,
      );
    });
  },
);

test("no increment is lost between two fronts, and each gets its own number", async () => {
  const clients = await Promise.all(times(8, (index) => at(index % 2)));
  const replies = await Promise.all(
    clients.map((it) => it.pipeline(times(25, () => ["INCR", "counter"]))),
  );
  expect(new Set(replies.flat())).toEqual(new Set(times(200, (index) => `:${index + 1}\r\n`)));
});

test("of two fronts that race for a lock, exactly one gets it", async () => {
  const race = async (front: number) =>
    (await at(front)).pipeline(times(200, (index) => ["SET", `lock:${index}`, front, "NX"]));
  const [first, second] = await Promise.all([race(0), race(1)]);
  expect(first.map((it, index) => [it, second[index]].toSorted())).toEqual(
    times(200, () => [nil, ok]),
  );
});

test.for([
  ["DEL", "guard"],
  ["EVAL", "redis.call('DEL', KEYS[1])", 1, "guard"],
])("%s opens a lock only after the writes that were sent before it", async (release) => {
  const writer = await at(0);
  const reader = await at(1);
  await writer.send("MSET", "guard", "token", "guarded", 0);
  const writes = times(50, () => ["INCR", "guarded"]);
  const written = writer.pipeline([...writes, release]);
  await eventually(async () => (await reader.send("GET", "guard")) === nil, { intervalMs: 0 });
  expect(await reader.send("GET", "guarded")).toBe(bulk("50"));
  await written;
});

test("strings of database 0 are the sessions of the SDK, which refuses hashes", async () => {
  const client = await at(0);
  const sessions = new SessionCacheManager({ sidecar: tier.processes.sidecarOf("web-0") });
  onTestFinished(() => sessions.close());
  await sessions.set("sdk:1", Buffer.from("from the SDK"));
  expect(await client.send("GET", "sdk:1")).toBe(bulk("from the SDK"));
  await client.pipeline([
    ["SET", "sdk:1", "from Redis"],
    ["HSET", "sdk:2", "a", "b"],
    ["SELECT", 1],
    ["SET", "sdk:3", "c"],
  ]);
  expect(String(await sessions.get("sdk:1"))).toBe("from Redis");
  await expect(sessions.get("sdk:2")).rejects.toThrow("Redis hash");
  await expect(sessions.set("sdk:2", Buffer.from("c"))).rejects.toThrow("Redis hash");
  expect(await sessions.get("sdk:3")).toBeUndefined();
});

test("unsupported commands are refused by name, and change nothing", async () => {
  const client = await at(0);
  const names = "SCAN KEYS FLUSHDB WATCH CONFIG SADD LPUSH PSUBSCRIBE SUBSCRIBE JSON.SET";
  for (const name of names.split(" ")) {
    expect(await client.send(name, "a")).toMatch(new RegExp(`^-ERR .*${name}.*not support`));
  }
  expect(await client.send("MSETNX", "one", 1, "two", 2)).toMatch(/^-ERR MSETNX/);
  const replies = await client.pipeline([
    ["MULTI"],
    ["SET", "one", 1],
    ["SET", "two", 2],
    ["EXEC"],
    ["EXISTS", "one", "two"],
  ]);
  expect(replies.slice(3)).toEqual([expect.stringMatching(/^-EXECABORT .*several keys/), ":0\r\n"]);
  for (const key of ["", "k".repeat(256), "\u00ff"]) {
    expect(
      await client.pipeline([
        ["SET", key, 1],
        ["GET", key],
        ["DEL", key],
      ]),
    ).toEqual([expect.stringContaining("1 to 255 bytes of UTF-8"), nil, ":0\r\n"]);
  }
});

test("the sessions of a tag are listed by handle, and revoked at every front", async () => {
  const client = await at(0);
  const other = await at(1);
  const keys = ["tagged:1", "tagged:2", "tagged:3"];
  const saves = keys.map((key) => ["SET", key, '{"user":"ann"}']);
  await client.pipeline([...saves, ["DEL", "tagged:3"]]);
  const listed = await other.send("SPILLWAY.LIST", "ann");
  expect(listed.match(/handle:[\w-]{32}/g)).toHaveLength(2);
  expect(listed).not.toContain("tagged");
  expect(await other.send("SPILLWAY.REVOKE", "ann")).toBe(":2\r\n");
  expect(await client.pipeline(saves)).toEqual([ok, ok, ok]);
  expect(await client.send("EXISTS", ...keys)).toBe(":0\r\n");
});

test("refused commands and dropped writes are logged and counted by command", async () => {
  const client = await at(1);
  const save = ["SETEX", "counted", 600, '{"user":"counted"}'];
  await client.pipeline([
    save,
    ["SPILLWAY.REVOKE", "counted"],
    save,
    save,
    ...[
      ["ZADD", "a", 1, "b"],
      ["PSETEX", "k".repeat(300), 1_000, 1],
      ["CLUSTER", "NODES"],
    ],
    ...[["MULTI"], ["UNLINK", "a"], ["UNLINK", "b"], ["EXEC"]],
  ]);
  const metrics = await tier.processes.metricsOf("web-1");
  for (const [command, reason, count] of [
    ["SETEX", "barred", 2],
    ["ZADD", "unsupported", 1],
    ["PSETEX", "badKey", 1],
    ["EXEC", "unsupported", 1],
    ["CLUSTER", "probe", 1],
  ]) {
    expect(metrics).toContain(`{tier="web",command="${command}",reason="${reason}"} ${count}\n`);
  }
  await eventually(() =>
    /web-1 .*SETEX.*dropped/.test(readFileSync(tier.processes.logFile, "utf8")),
  );
});

test("HMGET cannot amplify a reply by repeating a field", async () => {
  const client = await at(0);
  await client.send("HSET", "repeated", "f", "v".repeat(500));
  expect(await client.send("HMGET", "repeated", ...times(200, () => "f"))).toMatch(/^-ERR/);
});

test("a .NET client may subscribe to its channel", async () => {
  const channel = "__Booksleeve_MasterChanged";
  expect(await (await at(0)).pipeline([["SUBSCRIBE", channel], ["PING"]])).toEqual([
    `*3\r\n${bulk("subscribe")}${bulk(channel)}:1\r\n`,
    `*2\r\n${bulk("pong")}${bulk("")}`,
  ]);
});

test("a malformed, endless or oversized request closes only its own connection", async () => {
  const other = await at(0);
  const smuggled = encodeRequest(["SET", "smuggled", 1]);
  for (const bytes of [
    `POST / HTTP/1.1\r\nHost: localhost\r\n\r\n${smuggled}`,
    `PING a\r\n${smuggled}`,
    `*1\r\n${smuggled}`,
    `*${"1".repeat(100)}`,
    "*1000000\r\n",
    "*2\r\n$3\r\nGET\r\n$999999999\r\n",
  ]) {
    const client = await at(0);
    client.socket.write(`${encodeRequest(["PING"])}${bytes}`);
    expect(await client.ended).toMatch(/^\+PONG\r\n-ERR Protocol error: [^\n]*\n$/);
  }
  expect(await other.send("EXISTS", "smuggled")).toBe(":0\r\n");
});

test("corrupted requests never hang a connection or cause an internal error", async () => {
  const random = new SeededRandom(testSeed);
  const commands = new RandomCommands(random, "fuzz:");
  for (let round = 0; round < 300 * fuzzScale; round += 1) {
    const requests = times(4, () => commands.next()).flat();
    const words = requests.flat();
    const mixed = requests.map((it) =>
      it.map((word) => (random.chance(0.2) ? random.pick(words) : word)),
    );
    const bytes = Buffer.from(mixed.map((it) => encodeRequest(it)).join(""), "latin1");
    for (let left = random.integer(0, 2); left > 0; left -= 1) {
      bytes[random.integer(0, bytes.length - 1)] = random.integer(0, 255);
    }
    const client = await RespClient.open(tier.front(0).socketPath);
    client.socket.end(bytes.subarray(0, random.integer(bytes.length / 2, bytes.length)));
    await client.ended;
  }
  expect(readFileSync(tier.processes.logFile, "utf8")).not.toContain("unexpectedly");
  expect(tier.processes.crashes).toEqual([]);
});

test("a client that does not read gets backpressure, and later all its replies", async () => {
  const client = await at(0);
  const other = await at(0);
  const value = "v".repeat(16_000);
  await client.send("SET", "wide", value);
  client.socket.pause();
  const replies = client.pipeline([...times(1_500, () => ["GET", "wide"]), ["SET", "last", 1]]);
  // Without backpressure, the last command would run within these round trips.
  for (let round = 0; round < 50; round += 1) expect(await other.send("GET", "last")).toBe(nil);
  client.socket.resume();
  expect((await replies).filter((it) => it !== bulk(value))).toEqual([ok]);
});

test("unfinished requests cannot exhaust memory: the largest ones are disconnected", async () => {
  const other = await at(0);
  const clients = await Promise.all(times(24, () => at(0)));
  const unfinished = Buffer.from(`*1\r\n$4000000\r\n${"v".repeat(3_900_000)}`);
  for (const { socket } of clients) socket.write(unfinished);
  await eventually(() => clients.filter(({ socket }) => socket.destroyed).length >= 7);
  expect(await other.send("PING")).toBe("+PONG\r\n");
});

skipUnless(isRoot(), "needs root: it connects as another user")(
  "the Redis listener outside a pod",
  () => {
    test("accepts connections only from the same user", async () => {
      const { socketPath, port } = tier.front(0);
      expect(statSync(socketPath).mode & 0o777).toBe(0o600);
      const ping = (uid: number) =>
        promisify(execFile)("redis-cli", ["-p", String(port), "PING"], { uid, cwd: "/" });
      expect((await ping(0)).stdout).toBe("PONG\n");
      await expect(ping(65_534)).rejects.toThrow(/closed|reset/);
    });
  },
);

test("a value that is too large is refused, logged and counted, without its key", async () => {
  const client = await at(1);
  const key = "s3cret-key";
  const value = "s3cret-value";
  const errors = await client.pipeline([
    ["SET", key, value.repeat(22_000)],
    ["HSET", key, value, value.repeat(200_000)],
  ]);
  expect(errors).toEqual(times(2, () => expect.stringMatching(/^-ERR .*262144/)));
  expect(await client.send("HSET", key, "a", value.repeat(11_000))).toBe(":1\r\n");
  errors.push(
    ...(await client.pipeline([
      ["HSET", key, "b", value.repeat(11_000)],
      ...["INCR", "SADD", "SELECT", "HELLO", "CLIENT", "SCRIPT", "SUBSCRIBE"].map((it) => [
        it,
        key,
      ]),
      ...["EVAL", "EVALSHA", "EXPIRE", "SET", "HELLO"].map((it) => [it, key, value, value]),
      [key, value],
    ])),
  );
  client.socket.write(`${key} ${value}\r\n`);
  errors.push(await client.ended);
  expect(errors.filter((it) => !it.startsWith("-"))).toEqual([]);
  const metrics = await tier.processes.metricsOf("web-1");
  expect(metrics).toContain('commands_total{tier="web",command="HSET",reason="tooLarge"} 2');
  const log = () => readFileSync(tier.processes.logFile, "utf8");
  await eventually(() =>
    /web-1 .*value is too large[^]*web-1 .*because of its request/.test(log()),
  );
  expect([...errors, metrics, log()].join("")).not.toContain("s3cret");
});

test("while a relief pod is killed, no increment is applied twice and no read fails", async () => {
  const keys = times(24, (index) => `failover:${index}`);
  let isKilled = false;
  let killing: Promise<unknown> | undefined;
  const count = async (key: string, front: number): Promise<void> => {
    const client = await at(front);
    for (let [sum, unknown, left] = [0, 0, 3]; left > 0; left -= Number(isKilled)) {
      const [added, read = ""] = await client.pipeline([
        ["INCR", key],
        ["GET", key],
      ]);
      const found = read === nil ? 0 : Number(read.split("\r\n")[1]);
      if (added?.startsWith(":") === true) sum += 1;
      else if (added?.includes("Nothing was changed") !== true) unknown += 1;
      expect(found).toBeGreaterThanOrEqual(sum);
      expect(found).toBeLessThanOrEqual(sum + unknown);
      if (sum < 10) continue;
      killing ??= tier.processes.end("relief-0", "SIGKILL").then(() => (isKilled = true));
    }
  };
  await Promise.all(keys.map((key, index) => count(key, index % 2)));
});

test("without a majority, a write gets an error and a read is disconnected after 10 s", async () => {
  const reader = await at(0);
  const refresher = await at(0);
  const writer = await at(0);
  await Promise.all(
    ["relief-0", "relief-1", "relief-2"].map((it) => tier.processes.end(it, "SIGKILL")),
  );
  const startMs = performance.now();
  const [read, refreshed, written] = await Promise.all([
    reader.pipeline([["PING"], ["GET", "uncached"], ["PING"]]),
    refresher.send("GETEX", "uncached", "EX", 60),
    writer.send("SET", "uncached", 1),
  ]);
  expect(performance.now() - startMs).toBeGreaterThan(9_900);
  expect([...read, refreshed]).toEqual(["+PONG\r\n", closed, closed, closed]);
  expect(written).toMatch(/^-ERR the relief pods do not respond/);
  expect(await writer.send("PING")).toBe("+PONG\r\n");
  const metrics = await tier.processes.metricsOf("web-0");
  for (const name of ["GETEX", "SET"]) expect(metrics).toContain(`"${name}",reason="unavailable"`);
  expect(tier.processes.crashes).toEqual([]);
});
