/**
 * One message type as bytes, as JSON and as the descriptor set that names it. The SDK is generic in
 * its message types; the casts that this needs live here.
 */
import { create, createRegistry, fromBinary, fromJson, toBinary } from "@bufbuild/protobuf";
import type { DescFile, JsonValue, Message, MessageInitShape } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { countValues } from "../../runtime/pure/value-count.ts";
import { WireLayouts } from "../../runtime/pure/wire-layout.ts";
import { payloadLimits } from "./payload-rules.ts";

/** A message, or a plain object with some of its fields. */
export type MessageInput<M extends Message> = M | MessageInitShape<GenMessage<M>>;

/** Turns one type of message into what is carried, and back. */
export interface MessageCodec<M extends Message> {
  /** Full name of the message, for example `thumbnails.ThumbnailRequest`. */
  readonly typeName: string;
  /** Completes a plain object to a message; a message stays itself. */
  create(input: MessageInput<M>): M;
  /** @throws {Error} naming the field whose value its type cannot hold. */
  toBinary(message: M): Uint8Array;
  /** @throws {Error} when the bytes are no such message. */
  fromBinary(bytes: Uint8Array): M;
  /**
   * Unknown fields are left out: the other side's contract may be newer.
   * @throws {Error} when the JSON is no such message.
   */
  fromJson(json: unknown): M;
}

/** protobuf-es counts two levels for each level of a Struct. */
const recursionLimit = 2 * payloadLimits.maxDepth + 2;

/**
 * The codec of a generated message schema.
 * @param contract request and response: their files declare extensions, and what an `Any` holds.
 */
export function messageCodec<M extends Message>(
  schema: GenMessage<M>,
  contract: readonly { readonly file: DescFile }[] = [schema],
): MessageCodec<M> {
  // MessageShape<GenMessage<M>> is M for every generated M, which the compiler cannot see.
  const shapeOf = (shape: unknown): M => shape as M;
  const registry = createRegistry(...filesOf(contract).flatMap((file) => [...nestedTypes(file)]));
  const layout = new WireLayouts(registry).of(schema);
  const jsonOptions = { ignoreUnknownFields: true, registry, recursionLimit };
  return {
    typeName: schema.typeName,
    create: (input) => shapeOf(create(schema, input)),
    toBinary: (message) => toBinary(schema, message as never),
    fromBinary: (bytes) => {
      // protobuf-es reads a field of another wire type as garbage.
      const { excess } = countValues(layout, bytes, payloadLimits);
      if (excess !== undefined) throw new Error(`the message ${excess}`);
      return shapeOf(fromBinary(schema, bytes, { recursionLimit }));
    },
    fromJson: (json) => shapeOf(fromJson(schema, json as JsonValue, jsonOptions)),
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
