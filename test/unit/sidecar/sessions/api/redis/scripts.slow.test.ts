/** test/relief/redis compares the replies of scripts with those of Redis. */
import { expect, test, vi } from "vitest";
import { startRedisFronts } from "./redis-connections.ts";

const add = "return redis.call('SET', KEYS[1], (redis.call('GET', KEYS[1]) or 0) + 1, 'GET')";
const write = "redis.call('SET', KEYS[1], 'written')";

test("scripts that race at two fronts lose no update, and none starves", async () => {
  const { rig, one, other } = await startRedisFronts();
  const replies = [one, other].flatMap((front) =>
    Array.from({ length: 50 }, () => front.connect()("EVAL", add, 1, "k")),
  );
  expect(new Set(await rig.cluster.after(Promise.all(replies), 11_000)).size).toBe(100);
  expect(await one.send("GET", "k")).toBe("100");
});

test.for([
  { meanwhile: "SET k b KEEPTTL", sees: "*2 b :1" },
  { meanwhile: "EXPIRE k 900", sees: "*2 a :9" },
  { meanwhile: "PERSIST k", sees: "*2 a :0" },
  { meanwhile: "DEL k", sees: "*2 $-1 :0" },
])("a script runs again after $meanwhile before its commit", async ({ meanwhile, sees }) => {
  const { one, other } = await startRedisFronts();
  await one.send("SET", "k", "a", "EX", 100);
  const change = one.tier.change.bind(one.tier);
  vi.spyOn(one.tier, "change")
    .mockImplementationOnce(change)
    .mockImplementationOnce(async (...args) => {
      await other.connect()(...meanwhile.split(" "));
      return change(...args);
    });
  const script = `local ttl = math.ceil(redis.call('TTL', KEYS[1]) / 100)
    return {redis.call('SET', KEYS[1], 'written', 'GET'), ttl}`;
  expect(await one.send("EVAL", script, 1, "k")).toBe(sees);
});

test("a commit whose outcome is unknown is not repeated", async () => {
  const { one } = await startRedisFronts();
  const change = one.tier.change.bind(one.tier);
  vi.spyOn(one.tier, "change")
    .mockImplementationOnce(change)
    .mockImplementationOnce((...args) => change(...args).then(() => ({ type: "unknown" })));
  expect(await one.send("EVAL", add, 1, "k")).toMatch(/^-ERR/);
  expect(await one.send("GET", "k")).toBe("1");
});

test("a script whose key always changes ends with an error", async () => {
  const { rig, one, other } = await startRedisFronts();
  const change = one.tier.change.bind(one.tier);
  vi.spyOn(one.tier, "change").mockImplementation(async (...args) => {
    await new Promise<void>((resolve) => void rig.cluster.time.after(500, resolve));
    await other.connect()("SET", "k", "other");
    return change(...args);
  });
  expect(await one.send("EVAL", write, 1, "k")).toMatch(/^-ERR .*busy/);
});

test("what a script writes gets its tags, and is dropped for a barred key", async () => {
  const { one, other } = await startRedisFronts();
  const signIn = ["EVAL", "redis.call('SET', KEYS[1], cjson.encode({user = 'ann'}))", 1, "k"];
  await one.send(...signIn);
  expect(await other.send("SPILLWAY.REVOKE", "ann")).toBe(":1");
  await one.send(...signIn);
  expect(await other.send("EXISTS", "k")).toBe(":0");
});

test("a script has the time of its front, which stands still", async () => {
  const { one } = await startRedisFronts();
  let epochMs = 1_798_720_000_123;
  const now = vi.spyOn(Date, "now").mockImplementation(() => epochMs++);
  const script = "return {redis.call('TIME'), redis.call('time')}";
  const reply = await one.send("EVAL", script, 0).finally(() => now.mockRestore());
  expect(reply).toMatch(/^\*2 (\*2 1798720000 1\d\d000) \1$/);
});

test("a key without a TTL lives on while scripts read it", async () => {
  const { rig, one } = await startRedisFronts({ ttl: { idleMs: 10_000, absoluteMs: 1e6 } });
  await one.send("SET", "k", "a");
  for (let round = 0; round < 4; round += 1) {
    await rig.cluster.time.elapse(6_000);
    expect(await one.send("EVAL", "return redis.call('GET', KEYS[1])", 1, "k")).toBe("a");
  }
});

test.for([
  ["another key", "redis.pcall('GET', 'other')", "another key"],
  ["its key beside another", "redis.pcall('MSET', KEYS[1], 1, 'other', 2)", "another key"],
  ["MSETNX of several keys", "redis.pcall('MSETNX', KEYS[1], 1, 'other', 2)", "several keys"],
  [
    "a repeated field",
    `redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], 'f', ('v'):rep(500))
    local names = {} for at = 1, 200 do names[at] = 'f' end
    redis.pcall('HMGET', KEYS[1], unpack(names))`,
    "each field once",
  ],
  ["a missing library", "pcall(function() return cmsgpack.pack(1) end)", "cmsgpack"],
  ["a missing function", "pcall(function() redis.setresp(3) end)", "redis.setresp"],
  ["JSON that only cjson reads", "pcall(cjson.decode, '[NaN, \"\\n\"]')", "NaN"],
  ["a big number as its reply", "return {{big_number = '1'}}", "big_number"],
  ["an unsupported command", "redis.pcall('SADD', KEYS[1], 1)", "SADD"],
  ["a script in a script", "redis.pcall('EVAL', 'return 1', 0)", "EVAL"],
  ["too many writes", "for i = 1, 127 do redis.call('SET', KEYS[1], i) end", "writes"],
  ["a value that is too large", "redis.call('SET', KEYS[1], ('x'):rep(3e5))", "too large"],
  ["an endless loop", "while true do pcall(function() while true do end end) end", "steps"],
  ["an endless handler", "xpcall(error, function() while true do end end)", "steps"],
  ["endless tail calls", "local function f() return f() end f()", "steps"],
  ["a huge string", "pcall(string.rep, ('x'):rep(1e4), 1e5)", "memory"],
  ["a doubling string", "local s = 'x' while true do s = s .. s end", "memory"],
  ["a slow pattern", "pcall(string.find, ('a'):rep(99), ('a*'):rep(99) .. 'b')", " ms"],
  ["a deep pattern", "pcall(string.find, ('a'):rep(1e6), ('a?'):rep(1e6))", "stack"],
  ["slow steps", "while true do string.rep('', 2^31 - 1) end", " ms"],
  ["a cyclic reply", "local t = {} t[1] = t return t", "nested"],
  ["an exponential reply", "local t = {} for i = 1, 60 do t = {t, t} end return t", "exceeded"],
  ["deep JSON", "pcall(cjson.decode, ('['):rep(9e4) .. (']'):rep(9e4))", "stack"],
  ["wide JSON", "pcall(cjson.decode, '[' .. ('[],'):rep(1e5) .. '0]')", "values"],
  ["a wide hex number", "pcall(string.format, '%x', 2^40)", "bits"],
  ["a wide hex text", "pcall(tonumber, 'ffffffffff', 16)", "bits"],
  ["a repeated key", "redis.call('MGET', ('k'):rep(17):match(('(k)'):rep(17)))", "times"],
] as const)("a script with %s is refused, and changes nothing", async ([, source, reason]) => {
  const { one } = await startRedisFronts();
  expect(await one.send("EVAL", `${write} ${source}`, 1, "k")).toMatch(RegExp(`^-ERR .*${reason}`));
  expect(await one.send("EVAL", "return redis.call('EXISTS', KEYS[1])", 1, "k")).toBe(":0");
});

test.for([
  "local function f() return 1 + f() end f()",
  "local function f() return (('a'):gsub('a', f)) end f()",
  `return ${"(".repeat(10_000)}`,
  "return unpack({}, -2^31, 2^31 - 1)",
  "\u001bLuaQ",
])("recursion and bytecode end with an error (%#)", async (source) => {
  const { one } = await startRedisFronts();
  expect(await one.send("EVAL", source, 0)).toMatch(/^-ERR/);
  expect(await one.send("EVAL", "return 1", 0)).toBe(":1");
});

test("each run has the whole memory, whatever the run before has left", async () => {
  const { one } = await startRedisFronts();
  for (const size of [200, 10, 500]) {
    expect(await one.send("EVAL", "return #('x'):rep(1000):rep(ARGV[1])", 0, size)).toBe(
      `:${size}000`,
    );
    await one.send("EVAL", "local s = 'x' while true do s = s .. s end", 0);
  }
});

test("a script has only the listed globals, and sees nothing of an earlier one", async () => {
  const { one } = await startRedisFronts();
  const spoil = "rawset(_G, 'left', ARGV[1]) getmetatable('').__index.rep = nil redis.call = nil";
  expect(await one.send("EVAL", spoil, 0, "secret")).toBe("$-1");
  const list = `local names = {type(redis.call), type(rawget(string, 'dump')), ('a'):rep(2)}
    for name in pairs(_G) do names[#names + 1] = name end
    table.sort(names) return table.concat(names, ' ')`;
  expect(await one.send("EVAL", list, 0)).toBe(
    "ARGV KEYS _G _VERSION aa assert bit cjson collectgarbage error function gcinfo getfenv " +
      "getmetatable ipairs math next nil pairs pcall rawequal rawget rawset redis select setfenv " +
      "setmetatable string table tonumber tostring type unpack xpcall",
  );
});

test("a script is known by its digest until it is flushed or displaced", async () => {
  const { one } = await startRedisFronts();
  const start = one.connect();
  const digest = await start("SCRIPT", "LOAD", "return 1");
  expect(await one.send("EVALSHA", digest.toUpperCase(), 0)).toBe(":1");
  expect(await start("SCRIPT", "EXISTS", digest, "other")).toBe("*2 :1 :0");
  await start("SCRIPT", "FLUSH");
  expect(await one.send("EVALSHA", digest, 0)).toMatch(/^-NOSCRIPT /);
  for (let at = 1; at <= 257; at += 1) await start("SCRIPT", "LOAD", `return ${at}`);
  expect(await start("SCRIPT", "EXISTS", digest)).toBe("*1 :0");
  expect(await start("SCRIPT", "LOAD", " ".repeat(65_537))).toMatch(/^-ERR/);
});
