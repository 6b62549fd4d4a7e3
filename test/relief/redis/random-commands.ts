/**
 * Random commands for a comparison with a real Redis, right ones and wrong ones. They avoid the
 * documented differences, and no reply depends on the moment at which a command arrives.
 */
import type { Request } from "../../support/resp-client.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";

/** What the lock scripts of the transcripts do, by their digests. */
export const scriptSources: Readonly<Record<string, string>> = (() => {
  const release =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";
  const obtain =
    "local old, size = redis.call('get', KEYS[1]), tonumber(ARGV[2]) " +
    "if not old or old:sub(1, size) == ARGV[1]:sub(1, size) then " +
    "return redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[3]) end";
  return {
    b70c2384248f88e6b75b9f89241a180f856ad852: release,
    "647c65a442733a1aa440f99908d249d13b4d6c4a": release,
    cf0e94b2e9ffc7e04395cf88f7583fc309985910: release,
    "80a1b5f2cfccec3b7119ba7721d2127682b691a7": obtain,
  };
})();

const largest = "9223372036854775807";
const numbers = ["0", "1", "-1", "41", largest, "-9223372036854775808"];
const noNumbers = ["", "x", "1.5", "+1", "01", "-0", " 1", "9223372036854775808"];
const values = [
  ...numbers,
  ...noNumbers,
  "token-a",
  "token-b",
  "\r\n$-1\r\n",
  "\u0000\u00ff\u00fe",
];
const fields = ["a", "b", "c", "", "\u00ff"];
const timeOptions = ["EX", "PX", "EXAT", "PXAT"] as const;
const expireCommands = { EX: "EXPIRE", PX: "PEXPIRE", EXAT: "EXPIREAT", PXAT: "PEXPIREAT" };

export class RandomCommands {
  readonly #random: SeededRandom;
  readonly #keys: readonly string[];
  #times = 0;

  constructor(random: SeededRandom, prefix: string) {
    this.#random = random;
    this.#keys = ["a", "b:c", "\u00c3\u00a4 \u0000"].map((name) => prefix + name);
  }

  /** One command, or a transaction. */
  next(): Request[] {
    const random = this.#random;
    const key = random.pick(this.#keys);
    if (random.chance(0.2)) return [this.#other(key)];
    if (random.chance(0.9)) return [this.#onKey(key, () => random.pick(this.#keys))];
    const queued = this.#some(0, 5, () =>
      random.chance(0.03) ? ["MULTI"] : this.#onKey(key, () => key),
    );
    return [["MULTI"], ...queued, [random.chance(0.9) ? "EXEC" : "DISCARD"]];
  }

  #some<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: this.#random.integer(min, max) }, make);
  }

  /** Any two valid times are at least 1,000 s apart. */
  #time(option: (typeof timeOptions)[number], isValid = this.#random.chance(0.85)): string {
    if (!isValid)
      return this.#random.pick(["0", "-5", "x", "1.5", ...(option === "PXAT" ? [] : [largest])]);
    if (option.endsWith("AT") && this.#random.chance(0.1)) return "1000";
    this.#times += 1;
    const seconds = 10_000 + 1_000 * ((this.#times * 7_919) % 100_003);
    const end = option.endsWith("AT") ? seconds + Math.floor(Date.now() / 1_000) : seconds;
    return String(option.startsWith("P") ? 1_000 * end : end);
  }

  #onKey(key: string, otherKey: () => string): Request {
    const random = this.#random;
    const value = () => random.pick(values);
    const field = () => random.pick(fields);
    const option = random.pick(timeOptions);
    const setOption = (): string[] => {
      const other = random.pick(timeOptions);
      if (random.chance(0.4)) return [other, this.#time(other)];
      return [random.pick(["NX", "xx", "GET", "get", "KEEPTTL", "NX", "XX", "EX", "other"])];
    };
    const expireOption = () => random.pick(["NX", "XX", "gt", "LT", "XX", "GT", "LT", "other"]);
    const keys = () => [key, ...this.#some(0, 2, otherKey)];
    const request = random.pick<() => Request>([
      () => [random.pick(["GET", "get", "TYPE", "TTL", "PTTL", "GETDEL", "INCR", "HGETALL"]), key],
      () => [random.pick(["GET", "HGETALL", "TTL", "INCR"]), key],
      () => [random.pick(["MGET", "EXISTS", "DEL", "UNLINK"]), ...keys()],
      () => ["SET", key, value(), ...this.#some(0, 3, setOption).flat()],
      () =>
        random.chance(0.5)
          ? ["SETEX", key, this.#time("EX"), value()]
          : ["PSETEX", key, this.#time("PX"), value()],
      () => [random.pick(["SETNX", "MSETNX", "INCRBY", "DECRBY"]), key, value()],
      () => [random.pick(["PERSIST", "DECR"]), key],
      () => ["MSET", ...keys().flatMap((it) => [it, value()])],
      () => ["GETRANGE", key, random.integer(-9, 9), random.integer(-9, 9)],
      () => ["HINCRBY", key, field(), value()],
      () => [
        "GETEX",
        key,
        ...random.pick([[], [option, this.#time(option, true)], ["NX"], ["PERSIST"], [option]]),
      ],
      () => [expireCommands[option], key, this.#time(option), ...this.#some(0, 2, expireOption)],
      () => [
        random.pick(["HSET", "HMSET"]),
        key,
        ...this.#some(1, 3, () => [field(), value()]).flat(),
      ],
      () => ["HSET", key, field(), value(), ...this.#some(0, 1, field)],
      () => [random.pick(["HMGET", "HDEL"]), key, ...this.#some(1, 3, field)],
      () => [random.pick(["HGET", "HEXISTS"]), key, field()],
    ])();
    return random.chance(0.03) ? request.slice(0, -1) : request;
  }

  #other(key: string): Request {
    const random = this.#random;
    const source = random.pick(Object.values(scriptSources));
    const value = random.pick(values);
    const token = value === "" ? "token" : value;
    const tokenBytes = random.integer(1, token.length);
    const script = ["EVAL", source, 1, key, token, tokenBytes, this.#time("PX", true)];
    const [name = "", , ...args] = this.#onKey(key, () => key);
    return random.pick<Request>([
      ["RENAME", key, random.pick(this.#keys)],
      ["RENAME", key, random.pick(this.#keys)],
      script,
      ["EVAL", "return redis.pcall(ARGV[1], KEYS[1], unpack(ARGV, 2))", 1, key, name, ...args],
      ["SELECT", random.pick([0, 0, 0, 0, 1, 15, 16, -1, "x"])],
      random.pick<Request>([["PING"], ["PING", value], ["PING", 1, 2], ["ECHO", value], ["ECHO"]]),
      random.pick<Request>([
        ["EXEC"],
        ["DISCARD"],
        ["RENAME", key],
        ["HELLO", 4],
        ["HELLO", "x"],
        ["HELLO", 3, "other"],
        ["HELLO", 2, "SETNAME"],
        ["CLIENT", "SETNAME", "shop"],
        ["CLIENT", "SETNAME"],
        ["CLIENT"],
        ["AUTH"],
      ]),
    ]);
  }
}
