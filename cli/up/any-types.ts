/** Finds the types that a `google.protobuf.Any` of a contract may hold. */
import {
  createFileRegistry,
  type DescFile,
  type DescMessage,
  fromBinary,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { AnySchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";

/**
 * @param messages full names of requests and responses in the descriptor set.
 * @returns nothing if they can hold no `Any`. Otherwise two lists of full names: all messages of
 *   their files and of what those import, and only those of their own files.
 */
export function typesForAny(descriptorSet: Uint8Array, messages: readonly string[]): string[][] {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet));
  const roots = messages.flatMap((name) => registry.getMessage(name) ?? []);
  const extensions = Map.groupBy(
    [...registry].filter((type) => type.kind === "extension"),
    ({ extendee }) => extendee,
  );
  // A loop over a Set also visits what it adds.
  const reachable = new Set<DescMessage>(roots);
  for (const type of reachable) {
    for (const { message } of [...type.fields, ...(extensions.get(type) ?? [])]) {
      if (message !== undefined) reachable.add(message);
    }
  }
  if (![...reachable].some(({ typeName }) => typeName === AnySchema.typeName)) return [];
  const imported = new Set(roots.map(({ file }) => file));
  for (const file of imported) for (const each of file.dependencies) imported.add(each);
  return [[...imported].flatMap(messagesIn), roots.flatMap(({ file }) => messagesIn(file))];
}

function messagesIn(file: DescFile): string[] {
  return [...nestedTypes(file)].flatMap((type) => (type.kind === "message" ? type.typeName : []));
}
