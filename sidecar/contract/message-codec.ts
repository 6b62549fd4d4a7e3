/**
 * Codecs and descriptor sets for the SDK. The SDK is generic in its message types, and the casts
 * that this needs are confined to this file.
 */
import {
  create,
  createRegistry,
  fromBinary,
  ScalarType,
  toBinary,
  toJsonString,
} from "@bufbuild/protobuf";
import type { DescFile, DescMessage, Message, MessageInitShape } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { FeatureSet_FieldPresence, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { ownBytes } from "../../runtime/own-bytes.ts";
import { propertyOf } from "../../runtime/pure/unknown-value.ts";
import { countValues } from "../../runtime/pure/value-count.ts";
import { WireLayouts } from "../../runtime/pure/wire-layout.ts";
import { formatLosslessJson, parseLosslessJson } from "./lossless-json.ts";
import { payloadLimits } from "./payload-rules.ts";

/** A message, or a plain object with some of its fields. In a JSON contract, the value itself. */
export type MessageInput<M> = [M] extends [Message] ? M | MessageInitShape<GenMessage<M>> : M;

/** Encodes and decodes one type of message. */
export interface MessageCodec<M> {
  /** Full name of the message, for example `thumbnails.ThumbnailRequest`, or `json:NAME`. */
  readonly typeName: string;
  /** Turns a plain object into a message. A message is returned unchanged. */
  create(input: MessageInput<M>): M;
  /**
   * @returns new bytes, which share no buffer with the message.
   * @throws {Error} naming the field whose value its type cannot hold, or another type.
   */
  toBinary(message: M): Uint8Array;
  /**
   * @returns a message whose fields share no buffer with the bytes, or with each other.
   * @throws {Error} if the bytes are not a valid message of this type.
   */
  fromBinary(bytes: Uint8Array): M;
  /** The JSON text of what `toBinary` has returned. */
  toJson(bytes: Uint8Array): string;
}

/** protobuf-es counts two levels for each level of a Struct. */
const recursionLimit = 2 * payloadLimits.maxDepth + 2;

/**
 * The codec of a generated message schema.
 * @param contract the request and response schemas. Their files declare the extensions and `Any`
 *   types.
 */
export function messageCodec<M>(
  schema: GenMessage<M & Message>,
  contract: readonly { readonly file: DescFile }[] = [schema],
): MessageCodec<M> {
  // MessageShape<GenMessage<M>> is M for every generated M, which the compiler cannot see.
  const shapeOf = (shape: unknown): M => shape as M;
  const registry = createRegistry(...filesOf(contract).flatMap((file) => [...nestedTypes(file)]));
  const layout = new WireLayouts(registry).of(schema);
  const encode = encoderOf(schema);
  // protobuf-es would take the fields that happen to have the same names, and drop the rest.
  const otherTypeOf = (value: unknown = {}): string | undefined => {
    if (typeof value !== "object" || value === null)
      return value === null ? undefined : typeof value;
    const { $typeName = schema.typeName } = value as Partial<Message>;
    return $typeName === schema.typeName ? undefined : $typeName;
  };
  return {
    typeName: schema.typeName,
    create: (input) => shapeOf(otherTypeOf(input) ? input : create(schema, input as never)),
    toBinary: (message) => {
      const other = otherTypeOf(message);
      if (other !== undefined) throw new Error(`it has the type ${other}`);
      return encode(message as Message);
    },
    fromBinary: (bytes) => {
      // protobuf-es reads a field of another wire type as garbage.
      const { excess } = countValues(layout, bytes, payloadLimits);
      if (excess !== undefined) throw new Error(`the message ${excess}`);
      return shapeOf(withOwnBytes(fromBinary(schema, bytes, { recursionLimit })));
    },
    toJson: (bytes) =>
      toJsonString(schema, fromBinary(schema, bytes, { recursionLimit }), { registry }),
  };
}

/** protobuf-es returns `bytes` fields and unknown fields as views. This replaces them in place. */
function withOwnBytes(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return Buffer.isBuffer(value) ? ownBytes(value) : value.slice();
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const member: unknown = Reflect.get(value, key);
    if (typeof member === "object") Reflect.set(value, key, withOwnBytes(member));
  }
  return value;
}

/**
 * protobuf-es allocates up to three times the size of a message, and V8 responds with major
 * collections. So a large `bytes` field is appended to the others: fields may come in any order.
 */
function encoderOf(schema: DescMessage): (message: Message) => Uint8Array {
  const fields = schema.fields.filter(
    (it) =>
      it.fieldKind === "scalar" &&
      it.scalar === ScalarType.BYTES &&
      it.presence === FeatureSet_FieldPresence.IMPLICIT,
  );
  return (message) => {
    for (const { localName, number } of fields) {
      const value = propertyOf(message, localName);
      if (!(value instanceof Uint8Array) || value.length < 65_536) continue;
      const others = toBinary(schema, { ...message, [localName]: new Uint8Array() });
      const head = new BinaryWriter().tag(number, WireType.LengthDelimited).uint32(value.length);
      return Buffer.concat([others, head.finish(), value]);
    }
    return toBinary(schema, message);
  };
}

/**
 * The codec of a JSON contract. `undefined` is sent as `null`. Nothing checks that a value is an
 * `M`: that is the program's claim. A value that would change throws a `JsonLossError`.
 */
export function jsonCodec<M>(typeName: string): MessageCodec<M> {
  const decoder = new TextDecoder();
  return {
    typeName,
    create: (input) => input as M,
    toBinary: (value) => Buffer.from(formatLosslessJson(value) ?? "null"),
    fromBinary: (bytes) => parseLosslessJson(bytes) as M,
    toJson: (bytes) => decoder.decode(bytes),
  };
}

/** The files that define these messages, and all that they import; imports first. */
export function filesOf(schemas: readonly { readonly file: DescFile }[]): DescFile[] {
  const files = new Map<string, DescFile>();
  const visit = (file: DescFile): void => {
    if (files.has(file.name)) {
      return;
    }
    file.dependencies.forEach(visit);
    files.set(file.name, file);
  };
  schemas.forEach((schema) => visit(schema.file));
  return [...files.values()];
}

/** The encoded FileDescriptorSet of `filesOf`. Equal input gives equal bytes. */
export function descriptorSetOf(schemas: readonly { readonly file: DescFile }[]): Uint8Array {
  const file = filesOf(schemas).map(({ proto }) => proto);
  return toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file }));
}
