/**
 * The value counter: one walk over a message, as protobuf or as JSON, before anything else reads
 * it. A limit in bytes is not enough, because two bytes can be a message whose decoding takes a
 * microsecond and a kilobyte. So input also has a limit for its depth and for its number of values.
 *
 * In JSON every object, array, string, number, boolean and null is one value, which is what
 * `jq '[..] | length'` prints. In protobuf the message and every field on the wire is one value,
 * and so is each number of a packed list. A map entry, a Timestamp or a wrapper is one value, as in
 * JSON. So a message does not count more as protobuf than as JSON, except for the paths of a
 * FieldMask and for fields that JSON does not show.
 *
 * The walk over protobuf also validates. It refuses malformed bytes, and fields whose wire type is
 * not the declared one: protobuf-es would read those as garbage, or find values in them that were
 * not counted. The content of an `Any` is bytes here; whoever unpacks it counts it.
 */
import { WireType } from "@bufbuild/protobuf/wire";
import { type JsonForm, WireCursor, type WireField, type WireLayout } from "./wire-layout.ts";

/** Limits of one message. */
export interface ValueLimits {
  /** Levels of nesting: objects and arrays in JSON, messages in protobuf. */
  readonly maxDepth: number;
  /** Values, as the head of value-count.ts defines them. */
  readonly maxValues: number;
  /**
   * Protobuf only: a message also counts one value for each field that its type declares. For
   * messages that protobuf-es will decode, because it fills in the absent fields. @default false
   */
  readonly countsDeclaredFields?: boolean;
  /** JSON only: members of one object. @default no limit */
  readonly maxMembers?: number;
}

/** The result of the walk over a message. */
export interface ValueCount {
  readonly values: number;
  /** The rule that the message breaks, or undefined if it may be decoded. */
  readonly excess: string | undefined;
}

/** How many fields of a message belong to the single value that the message is in JSON. */
function uncountedFields(form: JsonForm | undefined): number {
  if (form === "value" || form === "wrapper") return 1;
  return form === "mapEntry" || form === "time" || form === "any" ? 2 : 0;
}

/** @returns 1 for a message that is a level of nesting: an object or an array in JSON. */
export function levelsOf({ form }: WireLayout): number {
  return form === "object" || form === "struct" || form === "list" || form === "any" ? 1 : 0;
}

/**
 * Validates and counts an encoded message in linear time. It allocates only for non-ASCII strings.
 * @param outer for the content of an `Any`: the enclosing depth, and the values counted so far.
 */
export function countValues(
  layout: WireLayout,
  bytes: Uint8Array,
  limits: ValueLimits,
  outer = { depth: 0, values: 0 },
): ValueCount {
  const counter = new WireCounter(bytes, limits);
  try {
    counter.message(layout, bytes.length, outer.depth, 0);
  } catch (error) {
    const reason = error instanceof Error ? error.message : "it is malformed";
    return { values: 0, excess: counter.isTooDeep ? reason : `cannot be decoded: ${reason}` };
  }
  const values = outer.values + counter.values;
  return { values, excess: tooMany(values, limits.maxValues, "values") };
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

class WireCounter {
  values = 1;
  isTooDeep = false;
  readonly #cursor: WireCursor;
  readonly #limits: ValueLimits;

  constructor(bytes: Uint8Array, limits: ValueLimits) {
    this.#cursor = new WireCursor(bytes);
    this.#limits = limits;
  }

  /**
   * @param layout undefined for a group that the type does not declare.
   * @param group the number of the tag that ends it; 0 for a message that ends at `end`.
   */
  message(layout: WireLayout | undefined, end: number, outer: number, group: number): void {
    const cursor = this.#cursor;
    const depth = outer + (layout === undefined ? 1 : levelsOf(layout));
    this.isTooDeep = depth > this.#limits.maxDepth;
    if (this.isTooDeep) throw new Error(tooDeep(this.#limits));
    if (this.#limits.countsDeclaredFields === true) this.values += layout?.slotCount ?? 0;
    let uncounted = uncountedFields(layout?.form);
    while (cursor.at < end) {
      cursor.nextField(end);
      const { number, wireType } = cursor;
      if (wireType === WireType.EndGroup) {
        if (number === group) return;
        throw new Error("a group ends that has not begun");
      }
      if (uncounted-- <= 0) this.values += 1;
      const field = layout?.byNumber.get(number);
      if (layout !== undefined && field !== undefined) this.#field(layout, field, end, depth);
      else if (wireType === WireType.StartGroup) this.message(undefined, end, depth, number);
    }
    if (group !== 0) throw new Error("a group does not end");
  }

  #field({ schema }: WireLayout, field: WireField, messageEnd: number, depth: number): void {
    const cursor = this.#cursor;
    const { wireType, start, at: end } = cursor;
    if (wireType !== field.wireType) {
      // Every list of numbers may be packed.
      const isOfNumbers = field.kind === "list" && field.message === undefined;
      if (!isOfNumbers || wireType !== WireType.LengthDelimited) {
        throw new Error(`the field ${schema.typeName}.${field.name} has another type`);
      }
      if (start < end) this.values -= 1;
      for (cursor.at = start; cursor.at < end; this.values++) cursor.nextValue(field.wireType, end);
    } else if (wireType === WireType.StartGroup) {
      this.message(field.message?.(), messageEnd, depth, field.number);
    } else if (field.message !== undefined) {
      cursor.at = start;
      this.message(field.message(), end, depth, 0);
    } else if (field.mustBeUtf8 && !isUtf8(cursor.bytes, start, end)) {
      throw new Error(`the field ${schema.typeName}.${field.name} is not UTF-8`);
    }
  }
}

function isUtf8(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  // The native decoder is faster than this loop, except for short strings.
  while (end - start < 256 && at < end && (bytes[at] ?? 0) < 0x80) at += 1;
  try {
    if (at < end) utf8.decode(bytes.subarray(at, end));
    return true;
  } catch {
    return false;
  }
}

/**
 * Counts the values of JSON by its brackets and commas, in one pass of a few ms per MiB. It does
 * not validate.
 * @returns the rule that the JSON breaks, or undefined if it may be parsed.
 */
export function jsonExcess(json: Uint8Array, limits: ValueLimits): string | undefined {
  let values = 1;
  let peakMembers = 0;
  let previous = 0;
  /** The number of members of each open object and array. */
  const open: number[] = [];
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] ?? 0;
    if (byte === 0x22) {
      for (const start = at++; at < json.length && json[at] !== 0x22; at++) {
        if (json[at] === 0x5c) at++;
        else if (((at - start) & 511) === 511) at += plainBytesAt(json, at + 1);
      }
    } else if (byte === 0x2c) {
      values += 1;
    } else if (byte === 0x3a && open.length > 0) {
      const members = (open[open.length - 1] ?? 0) + 1;
      open[open.length - 1] = members;
      peakMembers = Math.max(peakMembers, members);
    } else if (byte === 0x7b || byte === 0x5b) {
      values += 1;
      if (open.push(0) > limits.maxDepth) return tooDeep(limits);
    } else if (byte === 0x7d || byte === 0x5d) {
      // An opening bracket counts the first value after it, but an empty pair has none.
      if (previous === byte - 2) values -= 1;
      if (open.pop() === undefined) return "is not valid JSON: it has a closing bracket too many";
    }
    if (byte > 0x20) previous = byte;
  }
  return (
    tooMany(values, limits.maxValues, "values") ??
    tooMany(peakMembers, limits.maxMembers ?? Infinity, "members in one object")
  );
}

/**
 * Like `afterPlainBytes`. Its view pays only in long strings, so callers try it once in 512 bytes.
 * @returns a number of bytes that have no quote, backslash or control character.
 */
export function plainBytesAt(json: Uint8Array, from: number): number {
  const view = new DataView(json.buffer, json.byteOffset, json.length);
  return afterPlainBytes(view, from, json.length) - from;
}

/**
 * Reads a JSON string four bytes at a time. Source: S. E. Anderson, "Bit Twiddling Hacks",
 * `hasless` and `haszero`.
 * @returns the offset of the next quote, backslash or control character, or else of the last
 *   bytes before `end`, which are fewer than four.
 */
export function afterPlainBytes(view: DataView, from: number, end: number): number {
  let at = from;
  for (const last = end - 4; at <= last; at += 4) {
    const word = view.getInt32(at, true);
    const equal = ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101);
    const flags = (equal | (word - 0x20202020)) & ~word & 0x80808080;
    // The lowest flag is that of the first such byte.
    if (flags !== 0) return at + ((31 - Math.clz32(flags & -flags)) >> 3);
  }
  return at;
}

function tooDeep({ maxDepth }: ValueLimits): string {
  return `is nested deeper than ${maxDepth} levels`;
}

function tooMany(count: number, limit: number, what: string): string | undefined {
  return count > limit ? `has ${count} ${what}, but at most ${limit} are allowed` : undefined;
}
