/** A streaming converter from protobuf to JSON. contract-payload.ts explains why. */
import { isUtf8 } from "node:buffer";
import { create, mergeFromBinary, ScalarType, toJson } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import { errorMessage } from "../../runtime/error-message.ts";
import { levelsOf } from "../../runtime/pure/value-count.ts";
import { fieldOf, type WireField, type WireLayout } from "../../runtime/pure/wire-layout.ts";
import { isNullValue } from "./json-scalars.ts";
import { type FoundField, type PayloadReader, type Spans, spansOf } from "./payload-reader.ts";
import { errorAt, maxJsonBytes, PayloadError, unknownTypeError } from "./payload-rules.ts";

/**
 * @returns UTF-8.
 * @throws {PayloadError} with the path of a value that has no JSON form.
 */
export function binaryToJson(payload: PayloadReader, layout: WireLayout): Buffer {
  const output = new JsonOutput(payload.bytes.length);
  new Decoder(payload, output).message(layout, payload.whole, 0);
  return output.finish();
}

function noJsonForm(reason: string): PayloadError {
  return new PayloadError(`cannot be written as JSON: ${reason}. Read it as protobuf`);
}

class Decoder {
  readonly #payload: PayloadReader;
  readonly #output: JsonOutput;

  constructor(payload: PayloadReader, output: JsonOutput) {
    this.#payload = payload;
    this.#output = output;
  }

  message(layout: WireLayout, spans: Spans, outerDepth: number): void {
    if (layout.form === "time") return this.#time(layout, spans);
    const found = this.#payload.fields(layout, spans);
    const depth = outerDepth + levelsOf(layout);
    switch (layout.form) {
      case "any":
        return this.#any(found, depth);
      case "value":
        return this.#value(found[0], depth);
      case "wrapper":
        return this.#single(fieldOf(layout, 1), spansOf(found, 1), depth);
      case "struct":
      case "list":
        return this.#field(found[0] ?? { field: fieldOf(layout, 1), spans: [] }, depth);
      case "fieldMask":
        return this.#fieldMask(found[0]?.spans ?? []);
      default:
        this.#output.write("{");
        this.#members(found, depth);
        return this.#output.close("}");
    }
  }

  /** Each member and element is followed by a comma, and `close` removes the last one. */
  #members(found: readonly FoundField[], depth: number): void {
    for (const each of found) {
      try {
        this.#output.write(memberName(each.field));
        this.#field(each, depth);
        this.#output.write(",");
      } catch (error) {
        throw errorAt(error, each.field.jsonName);
      }
    }
  }

  #field(found: FoundField, depth: number): void {
    const { field } = found;
    const output = this.#output;
    if (field.kind === "single") return this.#single(field, found.spans, depth);
    output.write(field.kind === "list" ? "[" : "{");
    if (field.kind === "list") {
      this.#payload.eachElement(found, (value) => {
        this.#single(field, value, depth);
        output.write(",");
      });
    } else {
      this.#payload.eachEntry(found, (entry, key, value) => {
        const keyField = fieldOf(entry, 1);
        if (keyField.scalar === ScalarType.STRING) this.#single(keyField, key, depth);
        else output.write(`"${this.#payload.number(keyField, key)}"`);
        output.write(":");
        this.#single(fieldOf(entry, 2), value, depth);
        output.write(",");
      });
    }
    output.close(field.kind === "list" ? "]" : "}");
  }

  #single(field: WireField, spans: Spans, depth: number): void {
    const payload = this.#payload;
    const output = this.#output;
    if (field.message !== undefined) return this.message(field.message(), spans, depth);
    if (field.wireType !== WireType.LengthDelimited) {
      return output.write(numberJson(field, payload.number(field, spans)));
    }
    output.write('"');
    if (field.scalar === ScalarType.BYTES) {
      output.write(payload.bytes.toString("base64", spans[0], spans[1]));
    } else if (field.mustBeUtf8 || isUtf8(payload.view(spans))) {
      output.escape(payload.bytes, spans[0] ?? 0, spans[1] ?? 0);
    } else {
      throw noJsonForm("the string is not UTF-8");
    }
    output.write('"');
  }

  #value(kind: FoundField | undefined, depth: number): void {
    if (kind === undefined) throw noJsonForm("the Value has no kind");
    const { field, spans } = kind;
    if (
      field.scalar === ScalarType.DOUBLE &&
      !Number.isFinite(this.#payload.number(field, spans))
    ) {
      throw noJsonForm("the Value is not a finite number");
    }
    this.#single(field, spans, depth);
  }

  #any(found: readonly FoundField[], depthOfAny: number): void {
    const output = this.#output;
    if (found.length === 0) return output.write("{}");
    const { typeUrl, layout, spans, depth } = this.#payload.unpack(found, depthOfAny);
    if (layout === undefined) throw unknownTypeError(typeUrl);
    const [start = 0, end = 0] = spansOf(found, 1);
    output.write('{"@type":"');
    output.escape(this.#payload.bytes, start, end);
    output.write('",');
    if (layout.form === "object") {
      this.#members(this.#payload.fields(layout, spans), depthOfAny);
    } else {
      output.write('"value":');
      this.message(layout, spans, depth);
    }
    output.close("}");
  }

  #time({ schema }: WireLayout, spans: Spans): void {
    const time = create(schema);
    for (let span = 0; span < spans.length; span += 2) {
      const part = this.#payload.view(spans.slice(span, span + 2));
      mergeFromBinary(schema, time, part, { readUnknownFields: false });
    }
    let json: string;
    try {
      json = JSON.stringify(toJson(schema, time));
    } catch (error) {
      throw noJsonForm(errorMessage(error).replace(/^.*? to JSON: /, ""));
    }
    this.#output.write(json);
  }

  /** Paths in snake_case become one string of paths in lowerCamelCase. */
  #fieldMask(paths: Spans): void {
    const { bytes } = this.#payload;
    const output = this.#output;
    output.write('"');
    for (let span = 0; span < paths.length; span += 2) {
      const end = paths[span + 1] ?? 0;
      for (let at = paths[span] ?? 0; at < end; at++) {
        const byte = bytes[at] ?? 0;
        const next = at + 1 < end ? (bytes[at + 1] ?? 0) : 0;
        if (byte === 0x5f && next >= 0x61 && next <= 0x7a) {
          output.write(String.fromCharCode(next - 0x20));
          at += 1;
        } else if (byte === 0x5f || byte === 0x2c || (byte >= 0x41 && byte <= 0x5a)) {
          throw noJsonForm("a path is not in snake_case");
        } else {
          output.escape(bytes, at, at + 1);
        }
      }
      output.write(",");
    }
    output.close('"');
  }
}

function numberJson(field: WireField, value: number | bigint | boolean): string {
  if (isNullValue(field)) return "null";
  const named = field.enum?.value[Number(value)];
  if (named !== undefined) return quotedName(named);
  const isString = typeof value === "bigint" || !Number.isFinite(Number(value));
  if (isString) return `"${value}"`;
  return Object.is(value, -0) ? "-0" : String(value);
}

const quotedNames = new WeakMap<object, string>();

/** @returns the name as a JSON string, with one character for each byte of its UTF-8. */
function quotedName(named: { readonly jsonName: string }, suffix = ""): string {
  let quoted = quotedNames.get(named);
  if (quoted === undefined) {
    quoted = Buffer.from(JSON.stringify(named.jsonName) + suffix).toString("latin1");
    quotedNames.set(named, quoted);
  }
  return quoted;
}

function memberName(field: WireField): string {
  return quotedName(field, ":");
}

/** The escape of each byte that needs one. */
const escapes = Array.from({ length: 256 }, (_, byte) =>
  byte < 0x20 || byte === 0x22 || byte === 0x5c
    ? JSON.stringify(String.fromCharCode(byte)).slice(1, -1)
    : undefined,
);

/** Up to this length a loop is faster than a call into Node. */
const shortLength = 64;

/** A buffer that grows up to `maxJsonBytes`. */
class JsonOutput {
  #bytes: Buffer;
  #length = 0;

  constructor(payloadBytes: number) {
    this.#bytes = Buffer.allocUnsafe(Math.min(maxJsonBytes, 2 * payloadBytes + 128));
  }

  /** @param latin1 one character for each byte. */
  write(latin1: string): void {
    const at = this.#reserve(latin1.length);
    const bytes = this.#bytes;
    if (latin1.length > shortLength) bytes.write(latin1, at, "latin1");
    else
      for (let index = 0; index < latin1.length; index++)
        bytes[at + index] = latin1.charCodeAt(index);
  }

  /** Writes UTF-8 as the content of a string. */
  escape(source: Buffer, start: number, end: number): void {
    for (let from = start; from < end; from++) {
      let to = from;
      while (to < end && escapes[source[to] ?? 0] === undefined) to += 1;
      let at = this.#reserve(to - from);
      const bytes = this.#bytes;
      if (to - from > shortLength) from += source.copy(bytes, at, from, to);
      while (from < to) bytes[at++] = source[from++] ?? 0;
      if (to < end) this.write(escapes[source[to] ?? 0] ?? "");
    }
  }

  /** Writes a closing character, replacing a trailing comma. */
  close(character: string): void {
    if (this.#bytes[this.#length - 1] === 0x2c) this.#length -= 1;
    this.write(character);
  }

  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** @returns the offset of the reserved bytes. */
  #reserve(count: number): number {
    const at = this.#length;
    this.#length += count;
    if (this.#length <= this.#bytes.length) return at;
    if (this.#length > maxJsonBytes) {
      throw noJsonForm(`the JSON of the payload has more than ${maxJsonBytes} bytes`);
    }
    const grown = Buffer.allocUnsafe(Math.min(maxJsonBytes, 2 * this.#length));
    this.#bytes.copy(grown, 0, 0, at);
    this.#bytes = grown;
    return at;
  }
}
