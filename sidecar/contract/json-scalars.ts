/** Scalars and enums of the protobuf JSON mapping. Source: protobuf.dev/programming-guides/json. */
import { type DescEnum, ScalarType } from "@bufbuild/protobuf";
import type { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import type { WireField } from "../../runtime/pure/wire-layout.ts";
import type { JsonReader } from "./json-reader.ts";
import { PayloadError, truncate } from "./payload-rules.ts";

/** The value of a field that is not a message. A string may also be given as UTF-8 bytes. */
export type Scalar = number | bigint | boolean | string | Uint8Array;

/** The name of a type in a .proto file, which is also that of its method in reader and writer. */
type MethodName = Lowercase<keyof typeof ScalarType>;

const methodNames: MethodName[] = [];
for (const [name, type] of Object.entries(ScalarType)) {
  if (typeof type === "number") methodNames[type] = name.toLowerCase() as MethodName;
}

function methodOf({ scalar = ScalarType.BYTES }: WireField): MethodName {
  return methodNames[scalar] ?? "bytes";
}

/** Reads the value of a field that is a number, a boolean or an enum. */
export function readNumber(reader: BinaryReader, field: WireField): number | bigint | boolean {
  return reader[methodOf(field)]() as number | bigint | boolean;
}

/** Writes a value without its tag. */
export function writeScalar(writer: BinaryWriter, field: WireField, value: Scalar): void {
  // `string` makes the buffer three times as long as the string.
  if (typeof value === "string" && value.length > 65_536) writer.bytes(Buffer.from(value));
  else if (typeof value === "string") writer.string(value);
  else if (typeof value === "object") writer.bytes(value);
  else writer[methodOf(field)](value as never);
}

/** The refusal of the next value, which is of the wrong kind. */
export function wrongKind(json: JsonReader, expected: string): PayloadError {
  const kind = json.kind();
  // If the value is not valid JSON, report that instead.
  json.skip();
  return new PayloadError(`expected ${expected}, got ${kind}`);
}

/** Whether JSON writes the enum as null. */
export function isNullValue(field: WireField): boolean {
  return field.enum?.typeName === "google.protobuf.NullValue";
}

/** Reads the JSON of a scalar or an enum. @throws {PayloadError} when it does not fit the field. */
export function readJsonScalar(json: JsonReader, field: WireField): Scalar {
  const kind = json.kind();
  const type = methodOf(field);
  if (kind === "null" && isNullValue(field)) {
    json.literal();
    return 0;
  }
  if (type === "string" || type === "bytes") {
    if (kind !== "string") throw wrongKind(json, "string");
    return type === "string" ? json.string() : decodeBase64(json.string());
  }
  if (type === "bool") {
    if (kind !== "boolean") throw wrongKind(json, "boolean");
    return json.literal() === "true";
  }
  if (kind !== "string" && kind !== "number") throw wrongKind(json, expectedNumber(field));
  const source = kind === "string" ? json.string() : json.literal();
  const value =
    field.enum === undefined ? parseNumber(source, type) : parseEnum(source, field.enum);
  if (value !== undefined) return value;
  const shown = kind === "string" ? JSON.stringify(truncate(source)) : truncate(source);
  throw new PayloadError(`expected ${expectedNumber(field)}, got ${shown}`);
}

function expectedNumber(field: WireField): string {
  return field.enum === undefined ? `number (${methodOf(field)})` : `enum ${field.enum.typeName}`;
}

/** Reads the name of a member as the key of a map. */
export function parseMapKey(name: string, field: WireField): Scalar {
  const type = methodOf(field);
  if (type === "string") return name;
  if (type === "bool" && (name === "true" || name === "false")) return name === "true";
  const value = type === "bool" ? undefined : parseNumber(name, type);
  if (value === undefined) throw new PayloadError(`expected a key of the type ${type}`);
  return value;
}

const decimal = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/;
/** At most 20 digits, because `BigInt` takes minutes for millions. */
const integer = /^[+-]?\d{1,20}$/;

/** @returns undefined when the type cannot hold it. */
function parseNumber(source: string, type: MethodName): number | bigint | undefined {
  const isFloating = type === "double" || type === "float";
  const value = Number(source);
  if (!decimal.test(source)) {
    return isFloating && /^(?:NaN|-?Infinity)$/.test(source) ? value : undefined;
  }
  if (isFloating) {
    return Number.isFinite(type === "float" ? Math.fround(value) : value) ? value : undefined;
  }
  if (!Number.isInteger(value)) return undefined;
  const isUnsigned = type.startsWith("u") || type.startsWith("f");
  if (type.endsWith("32")) {
    const truncated = isUnsigned ? value >>> 0 : value | 0;
    return truncated === value ? truncated : undefined;
  }
  const wide = BigInt(integer.test(source) ? source : value);
  return wide === (isUnsigned ? BigInt.asUintN(64, wide) : BigInt.asIntN(64, wide))
    ? wide
    : undefined;
}

const enumNumbers = new WeakMap<DescEnum, ReadonlyMap<string, number>>();

function parseEnum(source: string, type: DescEnum): number | undefined {
  let numbers = enumNumbers.get(type);
  if (numbers === undefined) {
    const names = type.values.flatMap(({ name, jsonName, number }) =>
      [jsonName, name].map((it) => [it, number] as const),
    );
    numbers = new Map(names);
    enumNumbers.set(type, numbers);
  }
  const value = numbers.get(source) ?? parseNumber(source, "int32");
  return typeof value === "number" && (type.open || value in type.value) ? value : undefined;
}

/** Accepts both alphabets, with or without padding and line breaks. */
function decodeBase64(base64: string): Uint8Array {
  const end = base64.search(/[^\w+/\t\n\r -]/);
  const bytes = Buffer.from(base64, "base64");
  if (end < 0 || /^[=\t\n\r ]*$/.test(base64.slice(end))) {
    // A last group of one character is invalid, but Node would silently drop it.
    let length = end < 0 ? base64.length : end;
    if (/\s/.test(base64)) {
      for (let at = length - 1; at >= 0; at--) if (base64.charCodeAt(at) <= 0x20) length -= 1;
    }
    if (length % 4 !== 1) return bytes;
  }
  throw new PayloadError("expected base64, got another string");
}
