import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type DescriptorProtoSchema,
  type FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";
import {
  descriptorExcess,
  maxDeclarations,
  maxFullNameLength,
} from "../../../../runtime/pure/descriptor-limits.ts";

type File = Exclude<MessageInitShape<typeof FileDescriptorProtoSchema>, { $typeName: string }>;
type Message = MessageInitShape<typeof DescriptorProtoSchema>;

function excessOf(file: File): string | undefined {
  return descriptorExcess(create(FileDescriptorSetSchema, { file: [file] }));
}

function named(count: number): { name: string }[] {
  return Array.from({ length: count }, () => ({ name: "a" }));
}

/** A message named `M`, in others of that name. */
function nested(depth: number, inner: Message): Message {
  return depth === 0 ? inner : { name: "M", nestedType: [nested(depth - 1, inner)] };
}

test("a full name may have 512 characters, with its package and outer messages", () => {
  const file = (name: string): File => ({
    package: "p".repeat(400),
    messageType: [nested(10, { name })],
  });
  const longest = "N".repeat(maxFullNameLength - 401 - 20);
  expect(excessOf(file(longest))).toBeUndefined();
  expect(excessOf(file(`${longest}N`))).toMatch(/longer than 512 characters/);
});

test.each<[string, (count: number) => File]>([
  ["messages", (count) => ({ messageType: named(count) })],
  ["services", (count) => ({ service: named(count) })],
  ["methods", (count) => ({ service: [{ name: "S", method: named(count - 1) }] })],
  ["values", (count) => ({ enumType: [{ name: "E", value: named(count - 1) }] })],
  ["fields", (count) => ({ messageType: [{ name: "M", field: named(count - 1) }] })],
])("%s count toward the limit on declarations", (_what, fileOf) => {
  expect(excessOf(fileOf(maxDeclarations - 1))).toBeUndefined();
  expect(excessOf(fileOf(maxDeclarations))).toMatch(/more than 16384 names/);
});

test("files count toward the limit on declarations", () => {
  const file = Array.from({ length: maxDeclarations + 1 }, () => ({}));
  expect(descriptorExcess(create(FileDescriptorSetSchema, { file }))).toMatch(/more than 16384/);
});

test("a map entry with more than two fields is refused", () => {
  const entry = (fields: number): File => ({
    messageType: [{ name: "E", options: { mapEntry: true }, field: named(fields) }],
  });
  expect(excessOf(entry(2))).toBeUndefined();
  expect(excessOf(entry(3))).toMatch(/map entry/);
});
