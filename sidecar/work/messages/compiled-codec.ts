/**
 * Fast codecs for records and the messages that carry them. With `Replicated` or `Disk` an item has
 * three records, and protobuf-es, which interprets the schema, takes longer for them than all other
 * work on the item. So each schema is compiled into plain functions, as protobufjs and Ajv do. The
 * source text comes only from the generated descriptors, never from a message.
 *
 * Tests compare the result with protobuf-es. The differences: a uint64 must be a safe integer,
 * invalid UTF-8 is replaced, and a message field that occurs twice is not merged.
 */
import { compileFunction } from "node:vm";
import {
  type DescField,
  type DescMessage,
  type MessageShape,
  ScalarType,
} from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence } from "@bufbuild/protobuf/wkt";
import { WireReader, WireWriter } from "./wire-cursors.ts";

export interface Codec<Message> {
  /** @returns bytes that the caller owns. @throws {RangeError} if a number does not fit. */
  encode(message: Message): Uint8Array;
  /** The result refers to none of `bytes`. @returns undefined if they are malformed. */
  decode(bytes: Uint8Array): Message | undefined;
}

interface Scalar {
  readonly method: keyof WireReader & keyof WireWriter;
  readonly wireType: number;
  readonly zero: string;
}

const scalars: Partial<Record<ScalarType, Scalar>> = {
  [ScalarType.UINT32]: { method: "uint32", wireType: 0, zero: "0" },
  [ScalarType.UINT64]: { method: "uint64", wireType: 0, zero: "0n" },
  [ScalarType.BOOL]: { method: "bool", wireType: 0, zero: "false" },
  [ScalarType.DOUBLE]: { method: "double", wireType: 1, zero: "0" },
  [ScalarType.STRING]: { method: "string", wireType: 2, zero: '""' },
  [ScalarType.BYTES]: { method: "bytes", wireType: 2, zero: "noBytes" },
};

const writer = new WireWriter();

/** The schema must not be recursive. @throws {Error} if it has a map, or an unlisted scalar. */
export function compileCodec<Schema extends DescMessage>(schema: Schema) {
  type Message = MessageShape<Schema>;
  const functions = [...messagesIn(schema)].flatMap((it) => [writerOf(it), readerOf(it)]);
  const source = `${functions.join("\n")}\nreturn [write${schema.name}, read${schema.name}];`;
  const filename = `compiled-codec/${schema.name}`;
  const [write, read] = compileFunction(source, ["noBytes"], { filename }).call(
    undefined,
    new Uint8Array(0),
  ) as [(to: WireWriter, message: Message) => void, (from: WireReader, end: number) => Message];
  return {
    encode(message) {
      writer.reset();
      write(writer, message);
      return writer.finish();
    },
    decode(bytes) {
      try {
        return read(new WireReader(bytes), bytes.length);
      } catch {
        return undefined;
      }
    },
  } satisfies Codec<Message>;
}

function messagesIn(schema: DescMessage): Set<DescMessage> {
  const nested = schema.fields.flatMap(({ message }) => (message ? [...messagesIn(message)] : []));
  return new Set([schema, ...nested]);
}

function scalarOf(field: DescField): Scalar {
  const scalar = scalars[field.scalar ?? ScalarType.UINT32];
  if (scalar === undefined || field.fieldKind === "map") {
    throw new Error(`${field.toString()} has a type that cannot be compiled`);
  }
  return scalar;
}

function isPacked(field: DescField): boolean {
  return field.fieldKind === "list" && field.packed;
}

function tagOf(field: DescField): string {
  const wireType = field.message || isPacked(field) ? 2 : scalarOf(field).wireType;
  return String(field.number * 8 + wireType);
}

/** The value of a field that is absent. */
function absentOf(field: DescField): string {
  if (field.fieldKind === "list") return "[]";
  const isImplicit = field.presence === FeatureSet_FieldPresence.IMPLICIT;
  return isImplicit ? scalarOf(field).zero : "undefined";
}

function writerOf({ name, fields }: DescMessage): string {
  const nested = (body: string): string => `const start = to.begin(); ${body} to.end(start);`;
  const steps = fields
    .toSorted((one, other) => one.number - other.number)
    .map((field) => {
      const { message, oneof, localName } = field;
      const tag = `to.uint32(${tagOf(field)});`;
      const put = message
        ? nested(`write${message.name}(to, it);`)
        : `to.${scalarOf(field).method}(it);`;
      const value = `message.${oneof?.localName ?? localName}`;
      if (oneof)
        return `if (${value}.case === "${localName}") { it = ${value}.value; ${tag}${put} }`;
      if (isPacked(field))
        return `if (${value}.length > 0) { ${tag}${nested(`for (it of ${value}) ${put}`)} }`;
      if (field.fieldKind === "list") return `for (it of ${value}) { ${tag}${put} }`;
      const isSet = absentOf(field) === "noBytes" ? "it.length > 0" : `it !== ${absentOf(field)}`;
      return `it = ${value}; if (${isSet}) { ${tag}${put} }`;
    });
  return `function write${name}(to, message) { let it;\n${steps.join("\n")}\n}`;
}

function readerOf({ name, typeName, fields, members }: DescMessage): string {
  const locals = members.map(
    (it) => `let $${it.localName} = ${it.kind === "oneof" ? "{ case: undefined }" : absentOf(it)};`,
  );
  const cases = fields.map((field) => {
    const { message, oneof, localName } = field;
    const value = message
      ? `read${message.name}(from, from.end())`
      : `from.${scalarOf(field).method}()`;
    const push = `{ from.count(1); $${localName}.push(${value}); }`;
    let step = field.fieldKind === "list" ? push : `$${localName} = ${value};`;
    if (isPacked(field)) step = `for (const last = from.end(); from.isBefore(last); ) ${push}`;
    if (oneof) step = `$${oneof.localName} = { case: "${localName}", value: ${value} };`;
    return `case ${tagOf(field)}: ${step} break;`;
  });
  const properties = members.map(({ localName }) => `${localName}: $${localName}`);
  return `function read${name}(from, end) {
    from.count(${String(members.length + 1)});
    ${locals.join("\n")}
    while (from.isBefore(end)) {
      const tag = from.uint32();
      switch (tag) {
        ${cases.join("\n")}
        default: from.skip(tag);
      }
    }
    return { $typeName: "${typeName}", ${properties.join(", ")} };
  }`;
}
