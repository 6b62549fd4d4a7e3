/** Contracts are compared field by field, and the differences are reported. */
import {
  create,
  createFileRegistry,
  type DescMessage,
  fromBinary,
  fromJson,
  type JsonObject,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import {
  type DescriptorProto,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { WorkContract } from "../../../../sidecar/contract/work-contract.ts";
import { compareContracts } from "../../../../sidecar/contract/contract-difference.ts";
import { resolveContract } from "../../../../sidecar/contract/contract.ts";
import { compileProto } from "../../../support/compile-proto.ts";

const names = { request: "shop.Order", response: "shop.Receipt" };

function contractOf(descriptorSet: Uint8Array): WorkContract {
  const resolved = resolveContract(names, descriptorSet);
  if (!resolved.ok) throw new Error(resolved.failure.message);
  return { ...names, contractHash: resolved.contract.hash, descriptorSet };
}

function shop(order: string, rest = ""): WorkContract {
  const text = `edition = "2023"; package shop; message Order { ${order} } message Receipt {} `;
  return contractOf(compileProto({ "shop.proto": text + rest }));
}

const part = "message Part { string sku = 1; }";
const base = shop("string id = 1; repeated Part parts = 2; int32 count = 3;", part);

describe("two versions of a contract", () => {
  test.each([
    ["a further field", "string id = 1; repeated Part parts = 2; int32 count = 3; bool x = 4;"],
    ["a field less", "string id = 1; repeated Part parts = 2;"],
    ["another name under the same number", "string code = 1; repeated Part parts = 2;"],
  ])("are compatible with %s", (_, order) => {
    const other = shop(order, part);
    expect(compareContracts(base, other)).toEqual({ difference: undefined, isVerified: true });
    expect(compareContracts(other, base)).toEqual({ difference: undefined, isVerified: true });
  });

  test.each([
    [
      "another type",
      "string id = 1; string count = 3;",
      "shop.Order.count (3) is int32 in the demand, string in the capability",
    ],
    [
      "one value instead of many",
      "Part parts = 2;",
      "shop.Order.parts (2) is repeated message shop.Part in the demand, " +
        "message shop.Part in the capability",
    ],
    [
      "a map",
      "map<string, Part> parts = 2;",
      "shop.Order.parts (2) is repeated message shop.Part in the demand, " +
        "map<string, message shop.Part> in the capability",
    ],
    [
      "a field that only one side requires",
      "string id = 1 [features.field_presence = LEGACY_REQUIRED];",
      "shop.Order.id is required by the capability and not by the demand",
    ],
  ])("are incompatible with %s, and the difference is named", (_, order, difference) => {
    expect(compareContracts(base, shop(order, part))).toEqual({ difference, isVerified: true });
  });

  test("are compared by the fields of nested messages, including recursive ones", () => {
    const tree = (leaf: string): WorkContract =>
      shop("Node root = 1;", `message Node { repeated Node children = 1; ${leaf} leaf = 2; }`);
    expect(compareContracts(tree("string"), tree("string")).difference).toBeUndefined();
    expect(compareContracts(tree("string"), tree("bytes")).difference).toBe(
      "shop.Node.leaf (2) is string in the demand, bytes in the capability",
    );
  });
});

test("a descriptor set that does not match the contract hash is reported as unverified", () => {
  const lie = { ...shop("string id = 1;"), contractHash: new Uint8Array(32) };
  expect(compareContracts(base, lie)).toEqual({
    difference: "the capability's descriptor set is not that of its contract",
    isVerified: false,
  });
});

test("compareContracts never throws, whatever descriptor set a peer sends", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (descriptorSet) => {
      const result = compareContracts(base, { ...base, descriptorSet });
      expect(result.isVerified).toBe(false);
    }),
  );
});

/** Types of a generated field, each with a value in JSON that is not its default. */
const kinds = [
  { type: Type.INT32, value: 7 },
  { type: Type.SINT32, value: -7 },
  { type: Type.FIXED64, value: "7" },
  { type: Type.STRING, value: "seven" },
  { type: Type.BOOL, value: true },
  { type: Type.MESSAGE, value: { id: "7" } },
] as const;

type Field = { readonly number: number; readonly kind: number; readonly repeated: boolean };

const someFields = fc.uniqueArray(
  fc.record({
    number: fc.integer({ min: 1, max: 4 }),
    kind: fc.nat({ max: kinds.length - 1 }),
    repeated: fc.boolean(),
  }),
  { selector: ({ number }) => number, maxLength: 4 },
);

function orderOf(fields: readonly Field[]): Uint8Array {
  const order: Partial<DescriptorProto> = {
    name: "Order",
    field: fields.map(({ number, kind, repeated }) => {
      const type = kinds[kind]?.type ?? Type.BOOL;
      const label = repeated ? Label.REPEATED : Label.OPTIONAL;
      const typeName = type === Type.MESSAGE ? ".shop.Receipt" : "";
      const name = `f${String(number)}`;
      return { name, jsonName: name, number, type, label, typeName } as never;
    }),
  };
  const id = {
    name: "id",
    jsonName: "id",
    number: 1,
    type: Type.STRING,
    label: Label.OPTIONAL,
  } as never;
  const file = {
    name: "shop.proto",
    package: "shop",
    syntax: "proto3",
    messageType: [order as never, { name: "Receipt", field: [id] } as never],
  };
  return toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file: [file] }));
}

function messageOf(set: Uint8Array): DescMessage {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, set));
  return registry.getMessage(names.request) ?? expect.fail("no Order");
}

test("compareContracts gives up after 100,000 pairs of fields", () => {
  const next = (index: number): string => `M${index % 100} next = 1;`;
  const chain = Array.from(
    { length: 100 },
    (_, index) => `message M${index} { ${next(index + 1)} }`,
  );
  const fields = Array.from({ length: 2_000 }, (_, index) => `int32 f${index} = ${index + 2};`);
  const demand = shop(next(0), chain.join("\n"));
  const capability = shop(next(0), `message M0 { ${next(0)} ${fields.join("\n")} }`);
  const difference = "they have more than 100000 pairs of fields";
  expect(compareContracts(demand, capability)).toEqual({ difference, isVerified: true });
});

test("a message round-trips intact through a peer with a compatible contract", async () => {
  let fitting = 0;
  await fc.assert(
    fc.property(someFields, someFields, (ours, theirs) => {
      const demand = orderOf(ours);
      const capability = orderOf(theirs);
      const { difference } = compareContracts(contractOf(demand), contractOf(capability));
      if (difference !== undefined) return;
      fitting += 1;
      const json: JsonObject = {};
      for (const { number, kind, repeated } of ours) {
        const value = kinds[kind]?.value ?? true;
        json[`f${String(number)}`] = repeated ? [value, value] : value;
      }
      const near = messageOf(demand);
      const far = messageOf(capability);
      const there = fromBinary(far, toBinary(near, fromJson(near, json)));
      // What both sides have, the other side reads as it was written.
      for (const { number } of theirs) {
        const name = `f${String(number)}`;
        expect((toJson(far, there) as JsonObject)[name]).toEqual(json[name]);
      }
      expect(toJson(near, fromBinary(near, toBinary(far, there)))).toEqual(json);
    }),
    { numRuns: 500 },
  );
  expect(fitting).toBeGreaterThan(20);
});
