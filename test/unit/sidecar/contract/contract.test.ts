import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import { ConfigDeltaSchema } from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { maxDescriptorSetBytes } from "../../../../sidecar/contract/contract-descriptors.ts";
import { resolveContract } from "../../../../sidecar/contract/contract.ts";
import { descriptorSetOf } from "../../../../sidecar/contract/message-codec.ts";

const names = {
  request: "spillway.control.v1.Resource",
  response: "spillway.control.v1.DescriptorSet",
};
const set = descriptorSetOf([ConfigDeltaSchema]);

function codeOf(bytes: Uint8Array, of = names): string {
  const result = resolveContract(of, bytes);
  return result.ok ? "ok" : `${result.failure.code}: ${result.failure.message}`;
}

function withoutImports(): Uint8Array {
  const { file } = fromBinary(FileDescriptorSetSchema, set);
  const own = file.filter((each) => !each.name.startsWith("google/"));
  return toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file: own }));
}

describe("resolveContract", () => {
  test("finds both messages and hashes them", () => {
    const result = resolveContract(names, set);
    expect(result.ok && result.contract.request.typeName).toBe(names.request);
    expect(result.ok && result.contract.response.typeName).toBe(names.response);
    expect(result.ok && result.contract.hash.length).toBe(32);
  });

  test("refuses a descriptor set over the size limit, naming both sizes", () => {
    expect(codeOf(new Uint8Array(maxDescriptorSetBytes + 1))).toMatch(
      /^DESCRIPTOR_SET_TOO_LARGE: 262145 .* 262144/,
    );
  });

  test("refuses a small descriptor set that would expand to huge names or too many values", () => {
    const messageType = Array.from({ length: 100 }, (_, index) => ({ name: `M${index}` }));
    const file = [{ name: "a", syntax: "proto3", package: "p".repeat(100_000), messageType }];
    const bomb = toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file }));
    expect(codeOf(bomb)).toMatch(/^DESCRIPTOR_SET_TOO_LARGE: .* longer than 512 characters/);
    const emptyFiles = Buffer.alloc(maxDescriptorSetBytes, Buffer.from([0x0a, 0]));
    expect(codeOf(emptyFiles)).toMatch(/^DESCRIPTOR_SET_MALFORMED: .* values, but at most/);
  });

  test("refuses bytes that are not a descriptor set", () => {
    expect(codeOf(new Uint8Array([0x0a, 0xff, 1, 2, 3]))).toMatch(/^DESCRIPTOR_SET_MALFORMED: /);
  });

  test("refuses a descriptor set without its imports, and explains how to build it", () => {
    expect(codeOf(withoutImports())).toMatch(
      /^IMPORT_MISSING: .* imports google\/protobuf\/duration\.proto.*--include_imports/,
    );
  });

  test("refuses an import cycle instead of looping", () => {
    const file = ["a", "b", "c"].map((name, index, all) => ({
      name,
      dependency: [all[(index + 1) % 3] ?? ""],
      syntax: "proto3",
    }));
    const circle = create(FileDescriptorSetSchema, { file });
    expect(codeOf(toBinary(FileDescriptorSetSchema, circle))).toMatch(/^IMPORT_CYCLE/);
  });

  test("handles a very long import chain without a stack overflow", () => {
    const file = Array.from({ length: 9_000 }, (_, index) => ({
      name: `f${String(index)}`,
      dependency: index === 8_999 ? [] : [`f${String(index + 1)}`],
      syntax: "proto3",
    }));
    const chain = create(FileDescriptorSetSchema, { file });
    expect(codeOf(toBinary(FileDescriptorSetSchema, chain))).toMatch(/^TYPE_UNKNOWN/);
  });

  test("names the message that is missing, and those that are there", () => {
    expect(codeOf(set, { ...names, response: "shop.Nothing" })).toMatch(
      /^TYPE_UNKNOWN: .* shop\.Nothing .* It has: spillway\./,
    );
  });

  test("refuses the name of an enum", () => {
    expect(codeOf(set, { ...names, request: "spillway.control.v1.Applied" })).toMatch(
      /^TYPE_UNKNOWN/,
    );
  });
});
