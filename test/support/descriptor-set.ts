/** Small contracts for fixtures, built in this process. `compile-proto.ts` runs the compiler. */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";

const scalars: Readonly<Record<string, Type>> = {
  bytes: Type.BYTES,
  int64: Type.INT64,
  string: Type.STRING,
  uint32: Type.UINT32,
  uint64: Type.UINT64,
};

/**
 * @param messages the fields of each message, numbered from 1. A field's value is a scalar type, or
 *   the name of a message for a repeated field.
 * @returns an encoded FileDescriptorSet of one proto3 file.
 */
export function descriptorSetOf(
  packageName: string,
  messages: Readonly<Record<string, Readonly<Record<string, string>>>>,
): Uint8Array {
  const messageType = Object.entries(messages).map(([message, fields]) => ({
    name: message,
    field: Object.entries(fields).map(([name, type], index) => ({
      name,
      jsonName: name,
      number: index + 1,
      ...(type in scalars
        ? { label: Label.OPTIONAL, type: scalars[type] }
        : { label: Label.REPEATED, type: Type.MESSAGE, typeName: `.${packageName}.${type}` }),
    })),
  }));
  const file = {
    name: `${packageName}.proto`,
    package: packageName,
    syntax: "proto3",
    messageType,
  };
  return toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file: [file] }));
}
