/**
 * Lua scripts on one key, which is `KEYS[1]`.
 *
 * **A run.** The front reads the key from its primary, and runs the script on a copy (lua.ts).
 * `redis.call` plans a command as the listener does, and applies it to the copy as the primary
 * does. Nothing else happens, so a run may be repeated. Relief pods never run Lua.
 *
 * **The commit.** The operations that have changed the copy go to the primary as one change, behind
 * a `watch` of the key's version and expiry. So bars, tags and limits hold as for any write. If the
 * key has changed, the response has its new state, and the script runs again (`Keyspace.update`).
 * A script takes effect at its commit, or at its read if it has written nothing.
 *
 * **Failures.** As in Redis, the writes before a script's own error stay. A script that Redis
 * would have run, and that is refused here, changes nothing, and `pcall` cannot hide the refusal.
 * A commit whose outcome is unknown is not repeated.
 */
import { hash, randomInt } from "node:crypto";
import { maxDurationMs } from "../../../../runtime/index.ts";
import {
  applyChange,
  changeLimits,
  type Operation,
  type Outcome,
} from "../../protocol/operations.ts";
import { fromLatin1, toLatin1 } from "../../session-keys.ts";
import type { SessionRecord } from "../../store/records/index.ts";
import {
  type Client,
  integerOf,
  type KeyPlan,
  noBytes,
  operationAt,
  printable,
  replyOf,
  wordOf,
  wrongArity,
} from "./command.ts";
import { CommandError } from "./command-error.ts";
import { keyCommands } from "./key-commands.ts";
import type { Applied } from "./keyspace.ts";
import { Lua, type LuaValue, tableOf } from "./lua.ts";
import { decodeJson, encodeJson } from "./lua-json.ts";
import type { Reply } from "./resp.ts";

export interface Script {
  readonly digest: string;
  /** One character for each byte. */
  readonly source: string;
}

/** It leaves scripts only what Redis gives them. Without `keys`, a run only compiles its script. */
const prelude = `
local host, compile, try, type, error = ..., loadstring, pcall, type, error
local function orRaise(result)
  if type(result) == "table" and result.err then error(result) end
  return result
end
local function unwrap(ok, ...)
  if not ok and type((...)) == "table" and (...).err then return ok, (...).err end
  return ok, ...
end
function pcall(...) return unwrap(try(...)) end
redis = {
  call = function(...) return orRaise(host("call", ...)) end,
  pcall = function(...) return host("call", ...) end,
  status_reply = function(text) return { ok = text } end,
  error_reply = function(text)
    text = text:gsub("^-", "")
    return { err = text:find(" ") and text or "ERR " .. text }
  end,
  sha1hex = function(text) return host("sha1", tostring(text)) end,
  replicate_commands = function() return true end,
  log = function() end, LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
}
cjson = {
  encode = function(value) return orRaise(host("encode", value)) end,
  decode = function(text) return orRaise(host("decode", text .. ""))[1] end,
}
-- The C library of WebAssembly converts integers with 32 bits, and that of Redis with 64.
local format, parse = string.format, tonumber
function string.format(pattern, ...)
  local args, at = { ... }, 0
  pattern = (pattern .. ""):gsub("%%([-+ #%d]*)(%.?%d*)(.)", function(width, precision, kind)
    if kind == "%" then return end
    at = at + 1
    local value, isSigned = kind:find("[diouxX]") and parse(args[at] or ""), kind:find("[di]")
    if not value or math.abs(value) < 2^31 and (isSigned or value >= 0) then return end
    if precision ~= "" or not isSigned then host("wide") end
    args[at] = math.modf(value)
    return "%" .. width .. ".0f"
  end)
  return format(pattern, unpack(args, 1, select("#", ...)))
end
function tonumber(...)
  local value, base = parse(...), select(2, ...)
  if base and base ~= 10 and value and value >= 2^32 - 1 then host("wide") end
  return value
end
for name in ([[coroutine debug dofile io load loadfile loadstring module newproxy os package print
  require]]):gmatch("%w+") do _G[name] = nil end
string.dump = nil
setmetatable(_G, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
  __newindex = function() error("Attempt to modify a readonly table", 2) end,
})
return function(source, keys, args, seed, null)
  if source:byte() == 27 then return { false, "user_script:1: bytecode is not supported" } end
  local script, failure = compile(source, "@user_script")
  if not script or not keys then return { script ~= nil, failure } end
  rawset(rawset(_G, "KEYS", keys), "ARGV", args)
  cjson.null = null
  math.randomseed(seed)
  local ok, result = try(script)
  return { ok, result }
end`;

/** The reply of MGET has a copy of the value for each. */
const maxKeyRepeats = 16;

let lua: Lua | undefined;

/** @returns whether it has succeeded, and its result or its error. */
function execute(...args: Parameters<Lua["run"]>): readonly [boolean, LuaValue] {
  const ended = (lua ??= new Lua(prelude)).run(...args);
  return [fieldOf(ended, 1) === true, fieldOf(ended, 2)];
}

/** @throws {CommandError} unless it compiles. */
export function checkSyntax({ source }: Script): void {
  const [compiles, failure] = execute([source], () => () => undefined);
  if (!compiles)
    throw new CommandError(`ERR Error compiling script (new function): ${textOf(failure)}`);
}

/** @param args The number of keys, the keys, and the other arguments. */
export async function runScript(
  { source, digest }: Script,
  [count, ...args]: readonly Buffer[],
  { keyspace, database, command }: Client,
): Promise<Reply> {
  const keyCount = Number(integerOf(count));
  if (keyCount < 0) return { error: "ERR Number of keys can't be negative" };
  if (keyCount > args.length) {
    return { error: "ERR Number of keys can't be greater than number of args" };
  }
  const key = keyCount === 0 ? undefined : args[0];
  const tables = [args.slice(0, keyCount), args.slice(keyCount)].map(toLua);
  const run = (found: Applied) => {
    let copy = new KeyCopy(key, found);
    const [hasSucceeded, result] = execute([source, ...tables, randomInt(2 ** 31), null], () => {
      copy = new KeyCopy(key, found);
      return ([name, ...rest]) => (name === "call" ? toLua(copy.call(rest)) : help(name, rest[0]));
    });
    if (hasSucceeded) return { operations: copy.operations, reply: fromLua(result) };
    const error = textOf(fieldOf(result, "err")) || `ERR ${textOf(result)}`;
    return { operations: copy.operations, reply: { error: `${error} script: ${digest}` } };
  };
  return (await keyspace.update(keyspace.keyOf(database, key ?? noBytes, command), run)).reply;
}

/** The key of one run. Its time stands still at 0, as it does for a script in Redis. */
class KeyCopy {
  /** Those that have changed it. */
  readonly operations: Operation[] = [];
  readonly #key: Buffer | undefined;
  #record: SessionRecord | undefined;

  constructor(key: Buffer | undefined, found: Applied) {
    this.#key = key;
    if (found.type !== "session") return;
    const { value, isHash, version, ownTtlMs, expiresInMs, hardExpiresInMs } = found;
    const times = { ownTtlMs, expiresAtMs: expiresInMs, hardExpiresAtMs: hardExpiresInMs };
    this.#record = { value, isHash, version, firstVersion: version, ...times };
  }

  /** @throws {CommandError} if the whole script is refused. */
  call(values: readonly LuaValue[]): Reply {
    const texts = values.filter((it) => typeof it === "string" || typeof it === "number");
    if (texts.length < Math.max(1, values.length)) {
      return { error: "ERR Lua redis lib command arguments must be strings or integers" };
    }
    const [name, ...args] = texts.map((it) => fromLatin1(String(it)));
    const command = keyCommands[wordOf(name)];
    if (command === undefined || !("plan" in command)) {
      refuse(`calls '${printable(name)}', which is not supported in scripts. Use a Redis for it`);
    }
    let plan: KeyPlan;
    try {
      if (args.length < command.arity[0] || args.length > command.arity[1])
        throw wrongArity(wordOf(name));
      plan = command.plan(args);
    } catch (error) {
      if (error instanceof CommandError) return { error: error.message };
      throw error;
    }
    if (plan.keys.some((it) => this.#key?.equals(it) !== true)) {
      refuse("uses another key than KEYS[1], which is not supported. Use a script for each key");
    }
    if (plan.keys.length > maxKeyRepeats) {
      refuse(`names its key more than ${maxKeyRepeats} times in one command. Name it once`);
    }
    return replyOf(
      plan,
      plan.keys.map((_, at) => this.#apply(operationAt(plan, at))),
    );
  }

  #apply(operation: Operation): Outcome {
    const change = { operations: [operation], prefixes: [], maxValueBytes: Infinity };
    const lifetime = { ttlMs: maxDurationMs, maxAgeMs: maxDurationMs };
    const applied = applyChange(change, { found: this.#record, nowMs: 0, lifetime });
    if (applied?.record !== this.#record) this.operations.push(operation);
    if (this.operations.length >= changeLimits.operations) {
      refuse(`has more than ${changeLimits.operations - 1} writes. Split it`);
    }
    this.#record = applied?.record;
    return applied?.outcomes[0];
  }
}

function refuse(reason: string): never {
  throw new CommandError(`ERR nothing was changed, because the script ${reason}`);
}

/** The functions of the prelude that need no key. */
function help(name: LuaValue, value: LuaValue): LuaValue {
  const text = typeof value === "string" ? value : "";
  if (name === "wide") refuse("converts an integer of more than 31 bits. Use %d and base 10");
  if (name === "sha1") return hash("sha1", fromLatin1(text));
  try {
    return name === "encode" ? encodeJson(value) : tableOf([decodeJson(text)]);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    // The message of JSON.parse quotes its input.
    const reason = name === "encode" ? error.message : "it is not JSON";
    return toLua({ error: `ERR cjson has refused a value: ${reason}` });
  }
}

function fieldOf(table: LuaValue, key: string | number): LuaValue {
  return table instanceof Map ? table.get(key) : undefined;
}

function textOf(value: LuaValue): string {
  return typeof value === "string" ? fromLatin1(value).toString() : "";
}

/** A script gets the replies of RESP2, whatever its client speaks. */
function toLua(reply: Reply): LuaValue {
  if (reply === null) return false;
  if (reply instanceof Uint8Array) return toLatin1(reply);
  if (typeof reply !== "object") return typeof reply === "string" ? reply : Number(reply);
  if ("status" in reply) return new Map([["ok", reply.status]]);
  if ("error" in reply) return new Map([["err", reply.error]]);
  if ("length" in reply) return tableOf(reply.map(toLua));
  return "map" in reply ? toLua(reply.map.flat()) : undefined;
}

function fromLua(value: LuaValue): Reply {
  if (typeof value === "string") return fromLatin1(value);
  if (typeof value === "number") {
    return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);
  }
  if (!(value instanceof Map)) return value === true ? 1 : null;
  if (typeof value.get("err") === "string") return { error: textOf(value.get("err")) };
  if (typeof value.get("ok") === "string") return { status: textOf(value.get("ok")) };
  const items: Reply[] = [];
  while (value.has(items.length + 1)) items.push(fromLua(value.get(items.length + 1)));
  return items;
}
