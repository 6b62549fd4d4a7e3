/**
 * A plugin for `buf generate` that writes proto/gen/codecs. Its options name the messages that get
 * a codec (runtime/protobuf/codec.ts). Each of them, and each message in them, is compiled into one
 * function that writes it and one that reads it. The types are those of protoc-gen-es.
 */
import { buffer } from "node:stream/consumers";
import {
  create,
  createFileRegistry,
  type DescField,
  type DescFile,
  type DescMessage,
  fromBinary,
  ScalarType,
  toBinary,
} from "@bufbuild/protobuf";
import {
  CodeGeneratorRequestSchema,
  CodeGeneratorResponse_Feature,
  CodeGeneratorResponseSchema,
  FeatureSet_FieldPresence,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";

interface Scalar {
  /** The method of `WireReader` and of `WireWriter`. */
  readonly method: string;
  readonly wireType: number;
  readonly zero: string;
}

const scalars: Partial<Record<ScalarType, Scalar>> = {
  [ScalarType.UINT32]: { method: "uint32", wireType: 0, zero: "0" },
  [ScalarType.UINT64]: { method: "uint64", wireType: 0, zero: "0n" },
  [ScalarType.BOOL]: { method: "bool", wireType: 0, zero: "false" },
  [ScalarType.SFIXED32]: { method: "sfixed32", wireType: 5, zero: "0" },
  [ScalarType.DOUBLE]: { method: "double", wireType: 1, zero: "0" },
  [ScalarType.STRING]: { method: "string", wireType: 2, zero: '""' },
  [ScalarType.BYTES]: { method: "bytes", wireType: 2, zero: "noBytes" },
};

/** An enum is a uint32. */
function scalarOf(field: DescField): Scalar {
  const scalar = scalars[field.scalar ?? ScalarType.UINT32];
  if (scalar === undefined) throw new Error(`${field.toString()} has an unsupported type`);
  return scalar;
}

/** The reader has no limit of depth, so no message may contain itself. */
function messagesIn(message: DescMessage, outer: readonly DescMessage[] = []): DescMessage[] {
  const hasMap = message.fields.some(({ fieldKind }) => fieldKind === "map");
  if (outer.includes(message) || hasMap || message.parent !== undefined) {
    throw new Error(`${message.typeName} is recursive, has a map or is declared in a message`);
  }
  const inner = message.fields.flatMap((it) => it.message ?? []);
  return [message, ...inner.flatMap((it) => messagesIn(it, [...outer, message]))];
}

function isPacked(field: DescField): boolean {
  return field.fieldKind === "list" && field.packed;
}

function tagOf(field: DescField): number {
  return field.number * 8 + (field.message || isPacked(field) ? 2 : scalarOf(field).wireType);
}

/** The value of a field that is absent. */
function absentOf(field: DescField): string {
  if (field.fieldKind === "list") return "[]";
  const isImplicit = field.presence === FeatureSet_FieldPresence.IMPLICIT;
  return isImplicit ? scalarOf(field).zero : "undefined";
}

/** `spillway/app/v1/work` is `app-work`. */
function stemOf({ name }: DescFile): string {
  return name.replace(/^spillway\/(\w+)\/v1\//, "$1-").replaceAll("_", "-");
}

/** The function for a field's message, which may be in another file. */
function functionOf(verb: "read" | "write", { parent }: DescField, message: DescMessage): string {
  const prefix = message.file === parent.file ? "" : `${aliasOf(message.file)}.`;
  return `${prefix}${verb}${message.name}`;
}

function aliasOf(file: DescFile): string {
  return stemOf(file).replaceAll("-", "_");
}

function writeStep(field: DescField): string {
  const { message, oneof, localName } = field;
  const tag = tagOf(field);
  const put = (value: string): string =>
    message
      ? `to.uint32(${tag}, ${functionOf("write", field, message)}(to, ${value}));`
      : `to.${scalarOf(field).method}(${isPacked(field) ? 0 : tag}, ${value});`;
  const value = `it.${oneof?.localName ?? localName}`;
  if (oneof) return `if (${value}?.case === "${localName}") ${put(`${value}.value`)}`;
  if (field.fieldKind === "list") {
    const loop = `for (let at = ${value}?.length ?? 0; at-- > 0; ) ${put(`${value}![at]!`)}`;
    const packed = `{ const last = to.size; ${loop} to.uint32(${tag}, to.size - last); }`;
    return isPacked(field) ? `if (${value}?.length) ${packed}` : loop;
  }
  const absent = absentOf(field);
  if (absent === "noBytes") return `if (${value}?.length) ${put(value)}`;
  const isNotZero = absent === "undefined" ? "" : ` && ${value} !== ${absent}`;
  return `if (${value} !== undefined${isNotZero}) ${put(value)}`;
}

function readStep(field: DescField): string {
  const { message, oneof, localName } = field;
  const read = message
    ? `${functionOf("read", field, message)}(from, from.end())`
    : `from.${scalarOf(field).method}()`;
  const value = field.enum ? `${read} as never` : read;
  if (oneof) return `it.${oneof.localName} = { case: "${localName}", value: ${value} };`;
  if (field.fieldKind !== "list") return `it.${localName} = ${value};`;
  const loop = isPacked(field) ? "for (const last = from.end(); from.hasMore(last); ) " : "";
  return `${loop}it.${localName}.push(${value});`;
}

function functionsOf({ name, typeName, fields, members }: DescMessage): string[] {
  const absent = members.map(
    (it) => `, ${it.localName}: ${it.kind === "oneof" ? "noCase" : absentOf(it)}`,
  );
  const backwards = fields.toSorted((one, other) => other.number - one.number);
  return [
    "",
    `export function write${name}(to: WireWriter, ${fields.length > 0 ? "it" : "_"}: Init<pb.${name}>): number {`,
    "  const end = to.size;",
    ...backwards.map((field) => `  ${writeStep(field)}`),
    "  return to.size - end;",
    "}",
    "",
    `export function read${name}(from: WireReader, end: number): pb.${name} {`,
    `  from.count(${members.length});`,
    `  const it: pb.${name} = { $typeName: "${typeName}"${absent.join("")} };`,
    "  for (let tag; from.hasMore(end); ) switch (tag = from.uint32()) {",
    ...fields.map((field) => `    case ${tagOf(field)}: ${readStep(field)} break;`),
    "    default: from.skip(tag);",
    "  }",
    "  return it;",
    "}",
  ];
}

function sourceOf(file: DescFile, messages: DescMessage[], roots: DescMessage[]): string {
  const codecs = messages
    .filter((message) => roots.includes(message))
    .map(({ name }) => {
      const constant = `${name.charAt(0).toLowerCase()}${name.slice(1)}Codec`;
      return `export const ${constant} = new Codec(write${name}, read${name});`;
    });
  const body = [...codecs, ...messages.flatMap(functionsOf)].join("\n");
  const used = messages.flatMap(({ fields }) => fields.flatMap((it) => it.message?.file ?? []));
  const others = [...new Set(used)].filter((it) => it !== file);
  const values = ["noBytes", "noCase"].filter((it) => body.includes(it)).map((it) => `${it}, `);
  const runtime = "../../../runtime/protobuf";
  return [
    `// @generated by tools/protoc-gen-codec.ts from ${file.proto.name}`,
    `import { ${codecs.length > 0 ? "Codec, " : ""}type Init } from "${runtime}/codec.ts";`,
    `import { ${values.join("")}type WireReader, type WireWriter } from "${runtime}/wire-cursors.ts";`,
    `import type * as pb from "../${file.name}_pb.ts";`,
    ...others.map((it) => `import * as ${aliasOf(it)} from "./${stemOf(it)}.ts";`),
    `\n${body}\n`,
  ].join("\n");
}

const request = fromBinary(CodeGeneratorRequestSchema, await buffer(process.stdin));
const registry = createFileRegistry(create(FileDescriptorSetSchema, { file: request.protoFile }));
const roots = request.parameter.split(",").map((typeName) => {
  const message = registry.getMessage(typeName);
  if (message === undefined) throw new Error(`buf.gen.yaml names ${typeName}, which is no message`);
  return message;
});
const compiled = new Set(roots.flatMap((root) => messagesIn(root)));
const files = [...registry.files].flatMap((file) => {
  const messages = file.messages.filter((message) => compiled.has(message));
  if (messages.length === 0) return [];
  return { name: `codecs/${stemOf(file)}.ts`, content: sourceOf(file, messages, roots) };
});
const response = create(CodeGeneratorResponseSchema, {
  supportedFeatures: BigInt(CodeGeneratorResponse_Feature.PROTO3_OPTIONAL),
  file: files,
});
process.stdout.write(toBinary(CodeGeneratorResponseSchema, response));
