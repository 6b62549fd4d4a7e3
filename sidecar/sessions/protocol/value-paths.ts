/**
 * Reads the string at a path of `redis.tags` from a stored value.
 *
 * It follows the value's structure, and never looks inside a string of the session. So what a user
 * has typed into another field cannot pass for the wanted one. Nor can it hide that field: there is
 * no limit of depth, and the JSON reader skips what `JSON.parse` refuses, such as Python's NaN.
 *
 * Sources: RFC 8259; PHP's `var_unserializer.re` and `session.c`; Java Object Serialization
 * Specification, chapter 6.
 */
import { decodeHash, latin1Of } from "./hash-value.ts";

/** The value of a record. */
export interface StoredValue {
  readonly value: Uint8Array;
  readonly isHash?: boolean | undefined;
}

interface Range {
  readonly start: number;
  readonly end: number;
}

/** No longer text can be named as a tag. */
const maxTagBytes = 255;
/** JSON may write one byte as `\u0001`. */
const maxTextBytes = 6 * maxTagBytes + 2;
/** The position of something that is missing or malformed. It is beyond every value. */
const nowhere = Infinity;

/** The names and indexes of `$.a["b.c"][0]`. A path without `$` is one name. */
export function stepsOf(path: string): string[] {
  if (!path.startsWith("$")) return [path];
  const steps = path.matchAll(/\.([^.[]+)|\["([^"]+)"\]|\[(\d+)\]/g);
  return [...steps].map(([, name, quoted, index]) => name ?? quoted ?? index ?? "");
}

/**
 * The string or number at a path, as text. In a hash, the first step names a field. Half of a
 * surrogate pair becomes U+FFFD, as clients send it, so that no visitor hides behind such a name.
 * @returns undefined for anything else, and unless the text is 1 to 255 bytes of UTF-8.
 */
export function tagAt({ value, isHash }: StoredValue, path: string): string | undefined {
  const steps = stepsOf(path);
  const text = isHash === true ? hashText(value, steps) : documentText(value, steps);
  if (text === undefined || text === "") return undefined;
  return utf8Of(text).length <= maxTagBytes ? text.toWellFormed() : undefined;
}

function hashText(bytes: Uint8Array, [name = "", ...steps]: readonly string[]): string | undefined {
  const field = decodeHash(bytes).get(utf8Of(name));
  if (field === undefined) return undefined;
  if (steps.length > 0) return documentText(field, steps);
  return startsWith(field, 0, javaString) ? javaText(field) : textOf(field, 0, field.length);
}

function documentText(stored: Uint8Array, steps: readonly string[]): string | undefined {
  // Laravel's cache serializes the session, which is a serialized string already.
  const outer = startsWith(stored, 0, "s:") ? phpString(stored, 0) : undefined;
  const bytes = outer?.end === stored.length - 2 ? stored.subarray(outer.start, outer.end) : stored;
  const start = afterSpace(bytes, 0);
  if (isAnyOf(bytes, start, "{[")) {
    const at = steps.reduce((from, step) => jsonMember(bytes, from, step), start);
    return jsonText(bytes, at);
  }
  const [name = "", ...others] = steps;
  const isSerialized = phpEnd(bytes, 0) === bytes.length;
  const first = isSerialized ? phpMember(bytes, 0, name) : phpSessionVariable(bytes, name);
  const at = others.reduce((from, step) => phpMember(bytes, from, step), first);
  return phpText(bytes, at);
}

/** The position of a member of the object or array at `start`. The last of equal names counts. */
function jsonMember(bytes: Uint8Array, start: number, step: string): number {
  if (!isAnyOf(bytes, start, "{[")) return nowhere;
  const isObject = isAnyOf(bytes, start, "{");
  let found = nowhere;
  for (let at = start, index = 0; index === 0 || isAnyOf(bytes, at, ","); index += 1) {
    at = afterSpace(bytes, at + 1);
    const name = isObject ? jsonText(bytes, at) : String(index);
    if (isObject) at = afterSpace(bytes, afterSpace(bytes, jsonEnd(bytes, at)) + 1);
    if (name === step) found = at;
    at = afterSpace(bytes, jsonEnd(bytes, at));
  }
  return found;
}

function jsonEnd(bytes: Uint8Array, start: number): number {
  let depth = 0;
  for (let at = start; at < bytes.length; at += 1) {
    if (depth === 0 && isAnyOf(bytes, at, ",:]} \t\r\n")) return at;
    if (isAnyOf(bytes, at, "{[")) depth += 1;
    else if (isAnyOf(bytes, at, "]}")) depth -= 1;
    else if (bytes[at] === quote) {
      at += 1;
      while (at < bytes.length && bytes[at] !== quote) at += bytes[at] === backslash ? 2 : 1;
    }
  }
  return nowhere;
}

/** A number keeps its digits, because an id may be too large for a double. */
function jsonText(bytes: Uint8Array, at: number): string | undefined {
  if (!isAnyOf(bytes, at, '"-0123456789')) return undefined;
  const source = textOf(bytes, at, jsonEnd(bytes, at));
  if (source === undefined || bytes[at] !== quote) return source;
  try {
    return String(JSON.parse(source));
  } catch {
    return undefined;
  }
}

/**
 * The position of a variable in `name|VALUEname|VALUE`, the default format of PHP's sessions. A
 * string inside another format, such as Python's pickle, can imitate that. So the value must begin
 * with a printable name, and have this form up to its last byte.
 */
function phpSessionVariable(bytes: Uint8Array, name: string): number {
  const first = textOf(bytes, 0, after(bytes, 0, "|") - 1);
  if (first === undefined || /\p{Cc}/u.test(first)) return nowhere;
  const wanted = utf8Of(name);
  let at = 0;
  let found = nowhere;
  while (at < bytes.length) {
    const start = after(bytes, at, "|");
    if (isName(bytes, { start: at, end: start - 1 }, wanted)) found = start;
    at = phpEnd(bytes, start);
  }
  return at === bytes.length ? found : nowhere;
}

/** The position of a member of the array or object at `start`. */
function phpMember(bytes: Uint8Array, start: number, step: string): number {
  if (!isAnyOf(bytes, start, "aO")) return nowhere;
  const wanted = utf8Of(step);
  let at = phpTokenEnd(bytes, start);
  while (isAnyOf(bytes, at, "si")) {
    const member = phpTokenEnd(bytes, at);
    if (isName(bytes, phpScalar(bytes, at), wanted)) return member;
    at = phpEnd(bytes, member);
  }
  return nowhere;
}

function phpEnd(bytes: Uint8Array, start: number): number {
  let at = start;
  let depth = 0;
  do {
    if (isAnyOf(bytes, at, "aO")) depth += 1;
    else if (isAnyOf(bytes, at, "}")) depth -= 1;
    at = phpTokenEnd(bytes, at);
  } while (depth > 0 && at < bytes.length);
  return depth === 0 ? at : nowhere;
}

/** The end of a scalar, of the head of an array or object, or of its closing brace. */
function phpTokenEnd(bytes: Uint8Array, at: number): number {
  if (isAnyOf(bytes, at, "}")) return at + 1;
  if (!isAnyOf(bytes, at + 1, ":;")) return nowhere;
  if (isAnyOf(bytes, at, "NbidrR")) return after(bytes, at, ";");
  if (isAnyOf(bytes, at, "a")) return after(bytes, at, "{");
  const { end } = phpString(bytes, at);
  if (isAnyOf(bytes, at, "sE")) return end + 2;
  if (isAnyOf(bytes, at, "O")) return after(bytes, end, "{");
  // `C:3:"Foo":5:{…}` has the class's own format between the braces.
  return isAnyOf(bytes, at, "C") ? phpString(bytes, end).end + 1 : nowhere;
}

/** The bytes between the quotes of `s:3:"ann"`. */
function phpString(bytes: Uint8Array, at: number): Range {
  const start = after(bytes, at + 2, ":") + 1;
  const digits = textOf(bytes, at + 2, start - 2) ?? "";
  return { start, end: /^\d+$/.test(digits) ? start + Number(digits) : nowhere };
}

/** The bytes of an integer or a string. */
function phpScalar(bytes: Uint8Array, at: number): Range {
  if (startsWith(bytes, at, "i:")) return { start: at + 2, end: after(bytes, at, ";") - 1 };
  return startsWith(bytes, at, "s:") ? phpString(bytes, at) : { start: at, end: nowhere };
}

function phpText(bytes: Uint8Array, at: number): string | undefined {
  const { start, end } = phpScalar(bytes, at);
  return textOf(bytes, start, end);
}

/** Names are compared as bytes, because decoding thousands that are not UTF-8 takes long. */
function isName(bytes: Uint8Array, { start, end }: Range, utf8: string): boolean {
  return end - start === utf8.length && startsWith(bytes, start, utf8);
}

/** The stream's magic number and version, and TC_STRING. A length of 2 bytes follows. */
const javaString = "\xac\xed\x00\x05\x74";

/** Java writes each UTF-16 unit on its own, in 1 to 3 bytes. */
function javaText(bytes: Uint8Array): string | undefined {
  if (bytes.length > maxTextBytes) return undefined;
  const units: number[] = [];
  for (const byte of bytes.subarray(javaString.length + 2)) {
    if (byte >> 6 === 0b10) units.push(((units.pop() ?? 0) << 6) | (byte & 0x3f));
    else units.push(byte < 0x80 ? byte : byte & 0x1f);
  }
  return String.fromCharCode(...units);
}

const quote = 0x22;
const backslash = 0x5c;

function isAnyOf(bytes: Uint8Array, at: number, characters: string): boolean {
  return at < bytes.length && characters.includes(String.fromCharCode(bytes[at] ?? 0));
}

function startsWith(bytes: Uint8Array, at: number, text: string): boolean {
  return latin1Of(bytes.subarray(at, at + text.length)) === text;
}

/** The position after the next occurrence of a character. */
function after(bytes: Uint8Array, at: number, character: string): number {
  const found = bytes.indexOf(character.charCodeAt(0), at);
  return found === -1 ? nowhere : found + 1;
}

function afterSpace(bytes: Uint8Array, start: number): number {
  let at = start;
  while (isAnyOf(bytes, at, " \t\r\n")) at += 1;
  return at;
}

/** A byte order mark is a part of the text, as for the client that has stored it. */
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();

/** Decodes a short range of UTF-8. */
function textOf(bytes: Uint8Array, start: number, end: number): string | undefined {
  if (end > bytes.length || end - start > maxTextBytes) return undefined;
  try {
    return decoder.decode(bytes.subarray(start, end));
  } catch {
    return undefined;
  }
}

/** One character for each byte of the text's UTF-8. */
function utf8Of(text: string): string {
  return latin1Of(encoder.encode(text));
}
