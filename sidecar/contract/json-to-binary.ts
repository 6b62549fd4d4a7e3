/** A streaming converter from JSON to protobuf. contract-payload.ts explains why. */
import { fromJson } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { Duration } from "@bufbuild/protobuf/wkt";
import { errorMessage } from "../../runtime/error-message.ts";
import {
  fieldOf,
  type WireField,
  type WireLayout,
  type WireLayouts,
} from "../../runtime/pure/wire-layout.ts";
import { JsonReader } from "./json-reader.ts";
import {
  isNullValue,
  parseMapKey,
  type Scalar,
  readJsonScalar,
  writeScalar,
  wrongKind,
} from "./json-scalars.ts";
import { errorAt, PayloadError, unknownTypeError } from "./payload-rules.ts";

/**
 * @param json UTF-8 whose depth was checked.
 * @throws {PayloadError} with the path of what does not fit the type.
 */
export function jsonToBinary(json: Uint8Array, layout: WireLayout, types: WireLayouts): Uint8Array {
  const reader = new JsonReader(json);
  const writer = spareWriter ?? new BinaryWriter();
  spareWriter = undefined;
  new Encoder(reader, writer, types).message(layout);
  reader.end();
  const binary = writer.finish();
  if (binary.length <= maxSpareBytes) spareWriter = writer;
  return binary;
}

/** A small writer for reuse. Allocating one takes longer than encoding a small payload. */
let spareWriter: BinaryWriter | undefined;
const maxSpareBytes = 16 * 1024;

/** The field of a `google.protobuf.Value` for each kind of JSON. */
const fieldOfKind = { null: 1, number: 2, string: 3, boolean: 4, object: 5, array: 6 } as const;

class Encoder {
  readonly #json: JsonReader;
  readonly #writer: BinaryWriter;
  readonly #types: WireLayouts;
  /** Offsets of the objects in the current `Any`, and of the values of their `@type`. */
  #typeOffsets: Map<number, number> | undefined;

  constructor(json: JsonReader, writer: BinaryWriter, types: WireLayouts) {
    this.#json = json;
    this.#writer = writer;
    this.#types = types;
  }

  message(layout: WireLayout): void {
    switch (layout.form) {
      case "any":
        return this.#any(layout);
      case "value":
        return this.#single(fieldOf(layout, fieldOfKind[this.#json.kind()]));
      case "struct":
      case "list":
      case "wrapper":
        return this.#field(fieldOf(layout, 1));
      case "time":
        return this.#time(layout);
      case "fieldMask":
        return this.#fieldMask();
      default:
        return this.#members(layout, false);
    }
  }

  #members(layout: WireLayout, isInAny: boolean): void {
    const json = this.#json;
    if (json.kind() !== "object") throw wrongKind(json, "object");
    let given: Map<number, WireField> | undefined;
    json.object((name) => {
      try {
        const field = layout.byName.get(name);
        if (isInAny && name === "@type") return json.skip();
        if (field === undefined) {
          throw new PayloadError(`${layout.schema.typeName} has no such field`);
        }
        if (json.kind() === "null" && !takesNull(field)) return json.skip();
        const earlier = given?.get(field.slot);
        if (earlier === field) throw new PayloadError("is given twice");
        if (earlier !== undefined) {
          throw new PayloadError(`is in one oneof with ${earlier.jsonName}, which is given too`);
        }
        (given ??= new Map()).set(field.slot, field);
        this.#field(field);
      } catch (error) {
        throw errorAt(error, name);
      }
    });
  }

  #field(field: WireField): void {
    if (field.kind === "single") this.#single(field);
    else if (field.kind === "map" && field.message) this.#map(field.number, field.message());
    else this.#list(field);
  }

  #single(field: WireField): void {
    const writer = this.#writer;
    if (field.message === undefined) {
      const value = readJsonScalar(this.#json, field);
      if (field.isImplicit && isZero(value)) return;
      writeScalar(writer.tag(field.number, field.wireType), field, value);
      return;
    }
    const isGroup = field.wireType === WireType.StartGroup;
    writer.tag(field.number, field.wireType);
    if (!isGroup) writer.fork();
    this.message(field.message());
    if (isGroup) writer.tag(field.number, WireType.EndGroup);
    else writer.join();
  }

  #list(field: WireField): void {
    const json = this.#json;
    const writer = this.#writer;
    if (json.kind() !== "array") throw wrongKind(json, "array");
    const length = json.array((index) => {
      try {
        if (!field.isPacked) return this.#single(field);
        if (index === 0) writer.tag(field.number, WireType.LengthDelimited).fork();
        writeScalar(writer, field, readJsonScalar(json, field));
      } catch (error) {
        throw errorAt(error, index);
      }
    });
    if (field.isPacked && length > 0) writer.join();
  }

  #map(number: number, entry: WireLayout): void {
    const json = this.#json;
    const writer = this.#writer;
    if (json.kind() !== "object") throw wrongKind(json, "object");
    const keyField = fieldOf(entry, 1);
    const valueField = fieldOf(entry, 2);
    json.object((key) => {
      try {
        writer.tag(number, WireType.LengthDelimited).fork().tag(1, keyField.wireType);
        writeScalar(writer, keyField, parseMapKey(key, keyField));
        this.#single(valueField);
        writer.join();
      } catch (error) {
        throw errorAt(error, { key });
      }
    });
  }

  #any(layout: WireLayout): void {
    const json = this.#json;
    if (json.kind() !== "object") throw wrongKind(json, "object");
    const typeUrl = this.#typeUrl();
    if (typeUrl === undefined) {
      return json.object(() => {
        throw new PayloadError(`is a ${layout.schema.typeName} without @type`);
      });
    }
    const content = this.#types.ofTypeUrl(typeUrl);
    if (content === undefined) throw unknownTypeError(typeUrl);
    this.#writer.tag(1, WireType.LengthDelimited).string(typeUrl);
    this.#writer.tag(2, WireType.LengthDelimited).fork();
    if (content.form === "object") this.#members(content, true);
    else this.#valueOfAny(content);
    this.#writer.join();
  }

  /**
   * Looks ahead for the `@type` of the next object, which may be its last member. It also records
   * the offsets for all nested objects, so that no byte is read again for each enclosing `Any`.
   */
  #typeUrl(): string | undefined {
    const json = this.#json;
    const start = json.at;
    const offsets = (this.#typeOffsets ??= new Map<number, number>());
    if (!offsets.has(start)) {
      json.skip((name, objectAt) => {
        if (name === "@type") offsets.set(objectAt, json.at);
      });
    }
    json.at = offsets.get(start) ?? start;
    const typeUrl = offsets.delete(start) && json.kind() === "string" ? json.string() : undefined;
    json.at = start;
    return typeUrl;
  }

  /** A well-known type is wrapped in the member `value`. */
  #valueOfAny(content: WireLayout): void {
    const rule = `is an Any of ${content.schema.typeName}, which needs @type and value, and no more`;
    let count = 0;
    this.#json.object((name) => {
      if (name === "@type") return this.#json.skip();
      if (name !== "value" || count++ > 0) throw new PayloadError(rule);
      this.message(content);
    });
    if (count === 0) throw new PayloadError(rule);
  }

  #time({ schema }: WireLayout): void {
    if (this.#json.kind() !== "string") throw wrongKind(this.#json, "string");
    const source = this.#json.string();
    try {
      // Both types have these two fields. `toBinary` would allocate a buffer for each value.
      const { seconds, nanos } = fromJson(schema, source) as Duration;
      if (seconds !== 0n) this.#writer.tag(1, WireType.Varint).int64(seconds);
      if (nanos !== 0) this.#writer.tag(2, WireType.Varint).int32(nanos);
    } catch (error) {
      const reason = errorMessage(error).replace(/^.*? from JSON: /, "");
      throw new PayloadError(`expected ${schema.typeName}: ${reason}`);
    }
  }

  /** Paths in lowerCamelCase with commas between them become paths in snake_case. */
  #fieldMask(): void {
    if (this.#json.kind() !== "string") throw wrongKind(this.#json, "string");
    const paths = Buffer.from(this.#json.string());
    if (paths.length === 0) return;
    const writer = this.#writer.tag(1, WireType.LengthDelimited).fork();
    for (const byte of paths) {
      if (byte === 0x5f || byte >= 0x80) throw new PayloadError("expected paths in lowerCamelCase");
      if (byte === 0x2c) writer.join().tag(1, WireType.LengthDelimited).fork();
      // The varint of an ASCII character is that character.
      else if (byte >= 0x41 && byte <= 0x5a) writer.uint32(0x5f).uint32(byte | 0x20);
      else writer.uint32(byte);
    }
    writer.join();
  }
}

function isZero(value: Scalar): boolean {
  const hasLength = typeof value === "string" || typeof value === "object";
  // Negative zero is not the zero value.
  return hasLength ? value.length === 0 : Object.is(Number(value), 0);
}

/** For all other fields, null is the same as leaving them out. */
function takesNull(field: WireField): boolean {
  return field.kind === "single" && (isNullValue(field) || field.message?.().form === "value");
}
