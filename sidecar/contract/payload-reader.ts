/**
 * Locates the fields of an encoded payload in place. It follows protobuf's rules for fields that
 * occur more than once: the last scalar, map key or member of a oneof wins, lists are appended, and
 * messages are merged. So two concatenated messages read as one.
 */
import { ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { countValues } from "../../runtime/pure/value-count.ts";
import {
  fieldOf,
  WireCursor,
  type WireField,
  type WireLayout,
  type WireLayouts,
} from "../../runtime/pure/wire-layout.ts";
import { readNumber } from "./json-scalars.ts";
import { errorAt, PayloadError, payloadLimits } from "./payload-rules.ts";

/** Ranges of the payload, flat: start, end, start, end. An empty range is a zero value. */
export type Spans = readonly number[];

/** A field that is present. */
export interface FoundField {
  readonly field: WireField;
  /** Its values without tags and lengths. A single scalar has one span. */
  readonly spans: number[];
}

/** The type and content of an `Any`. */
export interface Unpacked {
  readonly typeUrl: string;
  readonly spans: Spans;
  /** Undefined when the contract does not declare the type. */
  readonly layout: WireLayout | undefined;
  /** The nesting depth around the content. */
  readonly depth: number;
}

const absent: Spans = [0, 0];

/** For each slot, its index among the found fields. Stale entries are recognised, not cleared. */
const indexOfSlot: number[] = [];

/** @returns the spans of a field of a map entry or a well-known type. */
export function spansOf(found: readonly FoundField[], number: number): Spans {
  return found.find(({ field }) => field.number === number)?.spans ?? absent;
}

/** One payload, which has passed the value counter. */
export class PayloadReader {
  readonly bytes: Buffer;
  readonly whole: Spans;
  /** Cached from `bytes`, whose getters are slow. */
  readonly #buffer: ArrayBufferLike;
  readonly #offset: number;
  readonly #types: WireLayouts;
  readonly #cursor: WireCursor;
  #numbers: BinaryReader | undefined;
  #values = 0;

  /** @throws {PayloadError} when it is malformed or beyond a limit. */
  constructor(bytes: Uint8Array, layout: WireLayout, types: WireLayouts) {
    this.#buffer = bytes.buffer;
    this.#offset = bytes.byteOffset;
    this.bytes = Buffer.from(this.#buffer, this.#offset, bytes.length);
    this.whole = [0, bytes.length];
    this.#types = types;
    this.#cursor = new WireCursor(this.bytes);
    this.#count(layout, this.bytes, 0);
  }

  /**
   * The declared fields of a message, ordered by number, without those that have an implicit zero.
   * @param unknown gets the spans of the other fields, with their tags.
   */
  fields(layout: WireLayout, message: Spans, unknown?: number[]): FoundField[] {
    const cursor = this.#cursor;
    const found: FoundField[] = [];
    for (let span = 0; span < message.length; span += 2) {
      const messageEnd = message[span + 1] ?? 0;
      for (cursor.at = message[span] ?? 0; cursor.at < messageEnd;) {
        const tagAt = cursor.at;
        cursor.nextField(messageEnd);
        const { start, number, wireType } = cursor;
        const end = wireType === WireType.StartGroup ? this.#skipGroup(messageEnd) : cursor.at;
        const field = layout.byNumber.get(number);
        if (field === undefined || this.#isUndeclaredValue(layout, field, start, end)) {
          unknown?.push(tagAt, cursor.at);
        } else {
          addValue(found, field, start, end);
        }
      }
    }
    let previous = 0;
    for (const each of found) {
      if (each.field.number < previous || this.#isImplicitZero(each)) {
        const filled = found.filter((it) => !this.#isImplicitZero(it));
        return filled.sort((a, b) => a.field.number - b.field.number);
      }
      previous = each.field.number;
    }
    return found;
  }

  /** Visits each value of a list, packed or not. */
  eachElement({ field, spans }: FoundField, visit: (value: Spans, index: number) => void): void {
    const cursor = this.#cursor;
    const isNumber = field.message === undefined && field.wireType !== WireType.LengthDelimited;
    let index = 0;
    try {
      for (let span = 0; span < spans.length; span += 2) {
        const end = spans[span + 1] ?? 0;
        let at = spans[span] ?? 0;
        if (!isNumber) visit([at, end], index++);
        while (isNumber && at < end) {
          cursor.at = at;
          cursor.nextValue(field.wireType, end);
          at = cursor.at;
          visit([cursor.start, at], index++);
        }
      }
    } catch (error) {
      throw errorAt(error, index - 1);
    }
  }

  /** Visits the last entry for each key of a map. */
  eachEntry(
    { field, spans }: FoundField,
    visit: (entry: WireLayout, key: Spans, value: Spans) => void,
    order: "canonical" | "as encoded" = "as encoded",
  ): void {
    const entry = field.message?.();
    if (entry === undefined) return;
    const keyField = fieldOf(entry, 1);
    const isMerged = fieldOf(entry, 2).message !== undefined;
    const keyAt = (index: number): Spans => this.#partOfEntry(spans, index, 1, false);
    const indexes =
      spans.length === 2 ? [0] : this.#lastOfEachKey(keyField, spans.length / 2, keyAt);
    for (const index of order === "canonical" ? indexes : Uint32Array.from(indexes).sort()) {
      const key = keyAt(index);
      try {
        visit(entry, key, this.#partOfEntry(spans, index, 2, isMerged));
      } catch (error) {
        const isString = keyField.scalar === ScalarType.STRING;
        const shown = isString
          ? this.bytes.toString("utf8", key[0], key[1])
          : this.number(keyField, key);
        throw errorAt(error, { key: String(shown) });
      }
    }
  }

  /** The value of a field that is a number, a boolean or an enum. */
  number(field: WireField, span: Spans): number | bigint | boolean {
    const isAbsent = span[0] === span[1];
    const reader = isAbsent ? zeros : (this.#numbers ??= new BinaryReader(this.bytes));
    reader.pos = isAbsent ? 0 : (span[0] ?? 0);
    return readNumber(reader, field);
  }

  /** A view of the first span. */
  view(span: Spans): Uint8Array {
    const start = span[0] ?? 0;
    return new Uint8Array(this.#buffer, this.#offset + start, (span[1] ?? 0) - start);
  }

  /**
   * Opens an `Any`, and counts its content with the rest of the payload.
   * @param depth levels of the `Any`, itself included.
   * @throws {PayloadError} when the content is malformed or beyond a limit.
   */
  unpack(any: readonly FoundField[], depth: number): Unpacked {
    const [start, end] = spansOf(any, 1);
    const typeUrl = this.bytes.toString("utf8", start, end);
    const spans = spansOf(any, 2);
    const layout = this.#types.ofTypeUrl(typeUrl);
    // In JSON, the fields of an ordinary message are members of the Any's own object.
    const outer = layout?.form === "object" ? depth - 1 : depth;
    if (layout !== undefined) this.#count(layout, this.view(spans), outer);
    return { typeUrl, spans, layout, depth: outer };
  }

  #count(layout: WireLayout, bytes: Uint8Array, depth: number): void {
    const outer = { depth, values: this.#values };
    const { values, excess } = countValues(layout, bytes, payloadLimits, outer);
    if (excess !== undefined) throw new PayloadError(excess);
    this.#values = values;
  }

  /** @returns where the content of the group ends. */
  #skipGroup(messageEnd: number): number {
    const cursor = this.#cursor;
    let end = cursor.at;
    for (let open = 1; open > 0;) {
      end = cursor.at;
      cursor.nextField(messageEnd);
      if (cursor.wireType === WireType.StartGroup) open += 1;
      if (cursor.wireType === WireType.EndGroup) open -= 1;
    }
    return end;
  }

  /** A number that a closed enum does not declare is an unknown field. */
  #isUndeclaredValue(layout: WireLayout, field: WireField, start: number, end: number): boolean {
    if (field.enum?.open !== false || field.kind !== "single" || layout.form === "mapEntry") {
      return false;
    }
    return !(Number(this.number(field, [start, end])) in field.enum.value);
  }

  #isImplicitZero({ field, spans }: FoundField): boolean {
    if (!field.isImplicit) return false;
    const isNumber = field.wireType !== WireType.LengthDelimited;
    return isNumber ? Object.is(Number(this.number(field, spans)), 0) : spans[0] === spans[1];
  }

  /** The key or the value of the entry with this index. */
  #partOfEntry(entries: Spans, index: number, number: 1 | 2, isMerged: boolean): Spans {
    const cursor = this.#cursor;
    const end = entries[2 * index + 1] ?? 0;
    let part: number[] | undefined;
    for (cursor.at = entries[2 * index] ?? 0; cursor.at < end;) {
      cursor.nextField(end);
      if (cursor.wireType === WireType.StartGroup) this.#skipGroup(end);
      else if (cursor.number !== number) continue;
      else if (isMerged && part !== undefined) part.push(cursor.start, cursor.at);
      else part = [cursor.start, cursor.at];
    }
    return part ?? absent;
  }

  /**
   * Finds equal keys by sorting their hashes: a Map of two million strings takes 250 MB.
   * @returns indexes of entries, in an order that depends only on their keys.
   */
  #lastOfEachKey(field: WireField, count: number, keyAt: (index: number) => Spans): number[] {
    // Hash and index in one number, so that the sort needs no comparator.
    const sorted = new Float64Array(count);
    for (let index = 0; index < count; index++) {
      sorted[index] = this.#hashOf(field, keyAt(index)) * count + index;
    }
    sorted.sort();
    const compare = (a: number, b: number): number => this.#compare(field, keyAt(a), keyAt(b));
    const hashAt = (at: number): number => Math.floor((sorted[at] ?? -1) / count);
    const last: number[] = [];
    for (let at = 0; at < count;) {
      const hash = hashAt(at);
      const sameHash: number[] = [];
      while (hashAt(at) === hash) sameHash.push((sorted[at++] ?? 0) - hash * count);
      if (sameHash.length > 1) sameHash.sort(compare);
      sameHash.forEach((index, position) => {
        const next = sameHash[position + 1];
        if (next === undefined || compare(index, next) !== 0) last.push(index);
      });
    }
    return last;
  }

  /** @returns 30 bits. Source: FNV-1a. */
  #hashOf(field: WireField, key: Spans): number {
    const digits = field.scalar === ScalarType.STRING ? undefined : String(this.number(field, key));
    const end = digits?.length ?? key[1] ?? 0;
    let hash = 0x811c_9dc5;
    for (let at = digits === undefined ? (key[0] ?? 0) : 0; at < end; at++) {
      hash = Math.imul(hash ^ (digits?.charCodeAt(at) ?? this.bytes[at] ?? 0), 0x0100_0193);
    }
    return hash >>> 2;
  }

  #compare(field: WireField, a: Spans, b: Spans): number {
    if (field.scalar === ScalarType.STRING)
      return this.bytes.compare(this.bytes, b[0], b[1], a[0], a[1]);
    const first = this.number(field, a);
    const second = this.number(field, b);
    return Number(first > second) - Number(first < second);
  }
}

const zeros = new BinaryReader(new Uint8Array(8));

function addValue(found: FoundField[], field: WireField, start: number, end: number): void {
  const isScalar = field.message === undefined;
  // An empty packed list.
  if (isScalar && start === end && field.wireType !== WireType.LengthDelimited) return;
  const index = indexOfSlot[field.slot] ?? 0;
  const earlier = index < found.length ? found[index] : undefined;
  if (earlier?.field.slot !== field.slot) {
    indexOfSlot[field.slot] = found.push({ field, spans: [start, end] }) - 1;
  } else if (earlier.field !== field || (isScalar && field.kind === "single")) {
    found[index] = { field, spans: [start, end] };
  } else {
    earlier.spans.push(start, end);
  }
}
