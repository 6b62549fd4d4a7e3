/** Implements the `cjson` library of Redis. Strings have one character for each byte. */
import { CommandError, refuseScript } from "./command-error.ts";
import { type LuaValue, tableOf } from "./lua.ts";

/** JSON is parsed outside Lua's memory, where each value takes up to 200 bytes. */
const maxJsonValues = 100_000;

/** @throws {SyntaxError} */
export function decodeJson(text: string): LuaValue {
  if (text.split(/[,[{]/, maxJsonValues + 1).length > maxJsonValues) {
    throw new CommandError(
      `ERR the script decodes more than ${maxJsonValues} values of JSON. Nothing was changed. Do that work in the application`,
    );
  }
  // Escaped characters become the bytes of their UTF-8, as all other characters are.
  const inBytes = text.replaceAll(/\\\\|(?:\\u[\da-fA-F]{4})+/g, (escaped) => {
    const characters = String(JSON.parse(`"${escaped}"`));
    return JSON.stringify(Buffer.from(characters).toString("latin1")).slice(1, -1);
  });
  try {
    return fromJson(JSON.parse(inBytes));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    JSON.parse(text.replaceAll(/"(?:[^"\\]|\\.)*"|[-+\w.]+/gs, toStrictToken));
    return refuseScript(
      "decodes NaN, a raw line break or the like, which is not supported. Store standard JSON",
    );
  }
}

/** Replaces a string or a number that only cjson accepts. */
function toStrictToken(token: string): string {
  if (token.startsWith('"')) return token.replaceAll(/[^\0 -\xff]/g, " ");
  return /^[-+]?(?:inf(?:inity)?|nan|0x[\da-f]+|\d+\.?\d*(?:e[-+]?\d+)?)$/i.test(token)
    ? "0"
    : token;
}

function fromJson(json: unknown): LuaValue {
  if (typeof json === "string" || typeof json === "number" || typeof json === "boolean")
    return json;
  if (typeof json !== "object" || json === null) return null;
  if (Array.isArray(json)) return tableOf(json.map(fromJson));
  return new Map(Object.entries(json).map(([name, value]) => [name, fromJson(value)]));
}

/** @throws {SyntaxError} if JSON cannot express it. */
export function encodeJson(value: LuaValue): string {
  if (typeof value === "string") {
    return JSON.stringify(value).replaceAll("/", "\\/").replaceAll("\x7f", "\\u007f");
  }
  if (typeof value === "number") return encodeNumber(value);
  if (!(value instanceof Map)) return String(value ?? null);
  if ([...value.values()].includes(undefined)) throw new SyntaxError("type not supported");
  const keys = [...value.keys()];
  const indexes = keys.filter((it): it is number => Number.isInteger(it) && Number(it) > 0);
  if (keys.length > 0 && indexes.length === keys.length) {
    const length = indexes.reduce((one, other) => Math.max(one, other));
    if (length > Math.max(10, 2 * keys.length)) throw new SyntaxError("excessively sparse array");
    return `[${Array.from({ length }, (_, at) => encodeJson(value.get(at + 1))).join(",")}]`;
  }
  const members = keys.map((key) => {
    const name = typeof key === "number" ? encodeNumber(key) : key;
    if (typeof name !== "string") throw new SyntaxError("table key must be a number or string");
    return `${encodeJson(name)}:${encodeJson(value.get(key))}`;
  });
  return `{${members.join(",")}}`;
}

/** As `%.14g` of C. */
function encodeNumber(number: number): string {
  if (!Number.isFinite(number)) throw new SyntaxError("a number must not be NaN or Inf");
  const rounded = Number(number.toPrecision(14));
  const isPlain = rounded === 0 || (Math.abs(rounded) >= 1e-4 && Math.abs(rounded) < 1e14);
  return isPlain ? String(rounded) : rounded.toExponential().replace(/(?<=e.)\d$/, "0$&");
}
