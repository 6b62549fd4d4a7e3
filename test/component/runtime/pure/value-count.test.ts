import {
  createFileRegistry,
  type DescMessage,
  fromBinary,
  fromJson,
  toBinary,
} from "@bufbuild/protobuf";
import { FileDescriptorSetSchema, ValueSchema } from "@bufbuild/protobuf/wkt";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { countValues, jsonExcess } from "../../../../runtime/pure/value-count.ts";
import { WireLayouts } from "../../../../runtime/pure/wire-layout.ts";
import { compileProto } from "../../../support/compile-proto.ts";

const wideFields = Array.from({ length: 100 }, (_, at) => `repeated int32 f${at} = ${at + 1};`);
const proto = `syntax = "proto2";
package t;
message Tree {
  repeated Tree more = 1; repeated int32 numbers = 2; repeated fixed32 fixed = 3;
  map<int32, Tree> by_key = 4; optional group Part = 5 { optional string text = 1; }
  repeated Wide wide = 6; extensions 7;
}
extend Tree { optional string note = 7; }
message Wide { ${wideFields.join(" ")} }
`;
const registry = createFileRegistry(
  fromBinary(FileDescriptorSetSchema, compileProto({ "t.proto": proto })),
);
const tree = registry.getMessage("t.Tree") as DescMessage;
const layouts = new WireLayouts(registry);
const limits = { maxDepth: 100, maxValues: 1_000 };

const count = (bytes: Iterable<number>, more = {}) =>
  countValues(layouts.of(tree), Uint8Array.from(bytes), { ...limits, ...more });
const repeated = (times: number, ...part: number[]) =>
  Buffer.alloc(times * part.length, Buffer.from(part));

describe("counting protobuf values", () => {
  test.each<[string, Iterable<number>]>([
    ["empty messages", repeated(100, 0x0a, 0)],
    ["numbers", repeated(100, 0x10, 1)],
    ["packed numbers", [0x12, 100, ...repeated(100, 1)]],
    ["empty entries of a map", repeated(100, 0x22, 0)],
    ["entries with key and value", repeated(100, 0x22, 4, 0x08, 1, 0x12, 0)],
    ["groups", repeated(100, 0x2b, 0x2c)],
    ["unknown fields", repeated(100, 0x78, 1)],
    ["fields in an unknown group", [0x7b, ...repeated(99, 0x78, 1), 0x7c]],
    ["keys of one entry", [0x22, 0xca, 1, ...repeated(101, 0x08, 1)]],
  ])("each of 100 %s is one value, and the limit itself is allowed", (_what, bytes) => {
    expect(count(bytes, { maxValues: 101 })).toEqual({ values: 101, excess: undefined });
    expect(count(bytes, { maxValues: 100 }).excess).toMatch(/has 101 values.* 100/);
  });

  test("for a decoder that fills in absent fields, empty messages count with their fields", () => {
    const wide = repeated(10, 0x32, 0);
    expect(count(wide).excess).toBeUndefined();
    expect(count(wide, { countsDeclaredFields: true }).excess).toBeDefined();
  });

  test.each([
    ["a list that ends inside a number", [0x12, 1, 0x80]],
    ["a list that ends inside a number of four bytes", [0x1a, 1, 0]],
    ["a number that goes beyond its message", [0x0a, 1, 0x10, 5]],
    ["a number that goes beyond its map entry", [0x22, 1, 0x08, 5]],
    ["a field of another type", [0x08, 0]],
    ["an extension of another type", [0x38, 0]],
    ["a key of another type", [0x22, 2, 0x0a, 0]],
    ["a group that does not end", [0x2b]],
    ["a group that ends as another", [0x2b, 0x34]],
    ["endlessly nested unknown groups", [...repeated(100_000, 0x7b)]],
  ])("%s is refused", (_what, bytes) => {
    expect(count(bytes).excess).toBeDefined();
  });

  test("any accepted input decodes with protobuf-es, with no uncounted values", async () => {
    const tag = fc.tuple(fc.integer({ min: 1, max: 8 }), fc.integer({ min: 0, max: 5 }));
    const piece = fc.oneof(
      tag.map(([number, wireType]) => [(number << 3) | wireType]),
      fc.constantFrom([0], [1], [2], [3], [0x80], [0xc8, 1]),
    );
    const hidesNothing = fc.property(fc.array(piece, { maxLength: 8 }), (prefix) => {
      const bytes = Buffer.concat([Buffer.from(prefix.flat()), repeated(100, 0x0a, 0)]);
      const { values, excess } = count(bytes);
      if (excess !== undefined) return true;
      return (Reflect.get(fromBinary(tree, bytes), "more") as unknown[]).length < values;
    });
    await fc.assert(hidesNothing, { numRuns: 20_000 });
  });
});

const partsOf = (json: unknown): unknown[] =>
  typeof json === "object" && json !== null ? Object.values(json) : [];
const valuesOf = (json: unknown): number =>
  partsOf(json).reduce((sum: number, part) => sum + valuesOf(part), 1);
const depthOf = (json: unknown): number =>
  typeof json === "object" && json !== null ? 1 + Math.max(0, ...partsOf(json).map(depthOf)) : 0;

test("JSON values are counted as jq counts them, and the same as a google.protobuf.Value", async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ maxDepth: 5 }), fc.nat(2), (value, indent) => {
      const json = Buffer.from(JSON.stringify(value, undefined, indent));
      const binary = toBinary(ValueSchema, fromJson(ValueSchema, value as never));
      const fits = (maxValues: number, maxDepth: number) =>
        [
          jsonExcess(json, { maxValues, maxDepth }),
          countValues(layouts.of(ValueSchema), binary, { maxValues, maxDepth }).excess,
        ].map((excess) => excess === undefined);
      const values = valuesOf(value);
      const depth = depthOf(value);
      expect(fits(values, depth)).toEqual([true, true]);
      expect(fits(values - 1, depth)).toEqual([false, false]);
      if (depth > 0) expect(fits(values, depth - 1)).toEqual([false, false]);
    }),
  );
});

test("the member limit applies to each JSON object separately", () => {
  const json = Buffer.from('{"a":{"a":1,"b":":"},"b":{"a":1,"b":2},"c":3}');
  expect(jsonExcess(json, { ...limits, maxMembers: 3 })).toBeUndefined();
  expect(jsonExcess(json, { ...limits, maxMembers: 2 })).toMatch("3 members");
});

test.each(["]:", "}:", "[]]", '{"a":1}}'])(
  "%s is refused for an unmatched closing bracket",
  (json) => {
    expect(jsonExcess(Buffer.from(json), limits)).toMatch("is not valid JSON");
  },
);
