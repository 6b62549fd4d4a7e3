/**
 * JSON for the SDK, which fails where `JSON.stringify` or `JSON.parse` would silently change a
 * value. A replacer or a reviver would make them several times slower. So one walk looks at the
 * value, and one scan looks at every 16th byte of the text.
 */
import { sourceJson } from "./exact-json.ts";
import { errorAt, PayloadError } from "./payload-rules.ts";

/** Its message is a clause with the path and the remedy. It never quotes the value. */
export class JsonLossError extends Error {}

/** JSON has none of the content of these built-in types. They are matched by tag, in any realm. */
const opaqueTag = new RegExp(
  "^((Weak)?(Map|Set)|.*(Iterator|Generator|ArrayBuffer)|DataView|Blob|File|" +
    "Promise|RegExp|Error|Headers|FormData|URLSearchParams)$",
);

/** Every integer with fewer digits is a safe one. */
const unsafeDigits = 16;

/** It is 1 for each byte that may precede the digits of a number, and for 0, which is none. */
const beforeNumber = new Uint8Array(256);
for (const byte of Buffer.from("\0-:,[ \t\r\n")) beforeNumber[byte] = 1;

const decoder = new TextDecoder();

/**
 * Dates become strings, and members that are undefined or functions are left out.
 * @throws {JsonLossError} for a `Set`, a `Map`, NaN and the like.
 * @throws {TypeError} like `JSON.stringify`.
 */
export function formatLosslessJson(value: unknown): string | undefined {
  // This comes first, because it refuses cycles.
  const text: string | undefined = JSON.stringify(value);
  const loss = findLoss(value);
  if (loss === undefined) return text;
  throw new JsonLossError(
    `${subjectOf(loss)} is ${loss.message}, which JSON cannot hold. Convert it to an array, a ` +
      "plain object or a string, or leave it out",
  );
}

/**
 * @throws {JsonLossError} for an integer that would have other digits as a number.
 * @throws {SyntaxError} like `JSON.parse`.
 */
export function parseLosslessJson(json: Uint8Array): unknown {
  const text = decoder.decode(json);
  if (!mayChangeInteger(json)) return JSON.parse(text);
  const parsed = sourceJson.parse(text, (_key, value, { source = "" }) => {
    const digits = /^-?(\d+)(?:\.0+)?$/.exec(source)?.[1];
    return digits !== undefined && isChanged(digits) ? NaN : value;
  });
  const loss = findLoss(parsed);
  if (loss === undefined) return parsed;
  throw new JsonLossError(
    `${subjectOf(loss)} is an integer beyond 2^53, which JavaScript would round. ` +
      "Send it as a string",
  );
}

function subjectOf({ path }: PayloadError): string {
  return path === "" ? "the value" : `the value at ${path.replace(/^\./, "")}`;
}

/** @returns the first value that JSON would lose. Its message says what it is. */
function findLoss(given: unknown): PayloadError | undefined {
  if (typeof given === "number") {
    return Number.isFinite(given) ? undefined : new PayloadError(String(given));
  }
  if (typeof given !== "object" || given === null) return undefined;
  const value = given as Readonly<Record<string, unknown>>;
  if (typeof value.toJSON !== "function") return findLossInside(value);
  if (given instanceof Date || ArrayBuffer.isView(given)) return undefined;
  const json: unknown = Reflect.apply(value.toJSON, value, [""]);
  return json === given ? findLossInside(value) : findLoss(json);
}

function findLossInside(value: Readonly<Record<string, unknown>>): PayloadError | undefined {
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const loss = findLoss(value[index]);
      if (loss !== undefined) return errorAt(loss, index);
    }
    return undefined;
  }
  if (value.constructor !== Object) {
    const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (opaqueTag.test(tag)) return new PayloadError(`of the type ${tag}`);
  }
  for (const key in value) {
    const member = value[key];
    if (typeof member === "string" || Number.isFinite(member)) continue;
    // V8 removes this form of the check from a `for in`, but not `Object.hasOwn`.
    const loss = Object.prototype.hasOwnProperty.call(value, key) ? findLoss(member) : undefined;
    if (loss !== undefined) return errorAt(loss, key);
  }
  return undefined;
}

/** It is also true for some digits inside strings, but not for an id that is a whole string. */
function mayChangeInteger(json: Uint8Array): boolean {
  for (let at = unsafeDigits - 1; at < json.length; at += unsafeDigits) {
    if (!isDigit(json[at])) continue;
    let start = at;
    while (start > 0 && isDigit(json[start - 1])) start -= 1;
    while (at < json.length && isDigit(json[at])) at += 1;
    const mayBeNumber = at - start >= unsafeDigits && beforeNumber[json[start - 1] ?? 0] === 1;
    if (mayBeNumber && isChanged(decoder.decode(json.subarray(start, at)))) return true;
  }
  return false;
}

function isDigit(byte = 0): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

/** A number that JavaScript has written is never changed, even if jsonb has spelled it out. */
function isChanged(digits: string): boolean {
  if (digits.length < unsafeDigits) return false;
  const [mantissa = "", exponent] = Number(digits).toExponential().split("e");
  return mantissa.replace(".", "").padEnd(Number(exponent) + 1, "0") !== digits;
}
