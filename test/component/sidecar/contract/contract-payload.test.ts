/** The payload codec must match protobuf-es wherever protobuf-es gives a result. */
import {
  createFileRegistry,
  type DescField,
  type DescMessage,
  fromBinary,
  fromJson,
  type JsonValue,
  ScalarType,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  createPayloadCodec,
  type PayloadCodec,
} from "../../../../sidecar/contract/contract-payload.ts";
import { compileProto } from "../../../support/compile-proto.ts";

const keys =
  "string bool int32 uint32 sint32 fixed32 sfixed32 int64 uint64 sint64 fixed64 sfixed64";
const wellKnown =
  "Any Timestamp Duration FieldMask Struct Value ListValue Empty BytesValue Int64Value";
const types = [
  ...`${keys} bytes double float Colour All`.split(" "),
  ...`${wellKnown} NullValue`.split(" ").map((name) => `google.protobuf.${name}`),
];
const imports = "any timestamp duration field_mask struct empty wrappers".split(" ");
const fieldsOf = (prefix: (type: string) => string, name: string, first: number, of = types) =>
  of.map((type, at) => `${prefix(type)} ${name}_${at} = ${first + at};`).join(" ");

const proto3 = `syntax = "proto3"; package t;
${imports.map((name) => `import "google/protobuf/${name}.proto";`).join(" ")}
enum Colour { NONE = 0; RED = 1; BELOW = -1; }
message All {
  ${fieldsOf((type) => `repeated ${type}`, "list", 100)}
  ${fieldsOf((type) => type, "one", 1)}
  ${fieldsOf((type) => `optional ${type}`, "maybe", 200)}
  ${fieldsOf((type) => `map<string, ${type}>`, "map", 300)}
  ${fieldsOf((type) => `map<${type}, string>`, "by", 400, keys.split(" "))}
  oneof either { ${fieldsOf((type) => type, "case", 500)} }
}
message Plain {
  string name = 1; repeated Plain children = 2; map<string, Plain> by_key = 3; int64 big = 4;
  bytes blob = 5; int32 width = 6; google.protobuf.Any any = 7; google.protobuf.Timestamp at = 8;
  google.protobuf.Value free = 9; double size = 10; repeated int32 numbers = 11; Colour colour = 12;
  oneof side { string left = 13; string right = 14; } float ratio = 15; uint64 count = 16;
}`;
const proto2 = `syntax = "proto2"; package old;
enum Closed { FIRST = 1; SECOND = 2; }
message Old {
  required int32 id = 1; optional Old child = 2; repeated Old list = 3; map<string, Old> map = 4; }
message Open {
  optional string text = 1; repeated int32 numbers = 2; optional Closed closed = 3;
  repeated group Part = 4 { optional int32 width = 1; optional Open open = 2; }
  optional Open child = 5; extensions 100 to 199; }
extend Open { optional bytes blob = 100; repeated sint64 wide = 101; optional Open more = 102; }`;

const registry = createFileRegistry(
  fromBinary(FileDescriptorSetSchema, compileProto({ "t.proto": proto3, "old.proto": proto2 })),
);
const typeOf = (name: string) => registry.getMessage(name) as DescMessage;
const codecOf = (name: string) => createPayloadCodec(typeOf(name), registry);
const plain = codecOf("t.Plain");
const old = codecOf("old.Old");

const encode = (codec: PayloadCodec, json: unknown) =>
  codec.encodeJsonText(Buffer.from(typeof json === "string" ? json : JSON.stringify(json)));

function binaryOf(codec: PayloadCodec, json: unknown): Uint8Array {
  const result = encode(codec, json);
  if (!result.ok) throw new Error(JSON.stringify(result.failure));
  return result.value;
}

function jsonOf(codec: PayloadCodec, binary: Uint8Array): unknown {
  const result = codec.decodeToJson(binary);
  if (!result.ok) throw new Error(JSON.stringify(result.failure));
  return JSON.parse(result.value.toString());
}

const field = (number: number, ...parts: Uint8Array[]) =>
  new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(Buffer.concat(parts)).finish();
const anyOf = (name: string, value: Uint8Array) =>
  field(7, field(1, Buffer.from(`x/${name}`)), field(2, value));

const string = fc.oneof(fc.string({ unit: "binary" }), fc.string({ size: "large" }));

function scalarJson(type: ScalarType): fc.Arbitrary<unknown> {
  const name = ScalarType[type];
  if (name === "STRING") return string;
  if (name === "BOOL") return fc.boolean();
  if (name === "BYTES") return fc.uint8Array().map((it) => Buffer.from(it).toString("base64"));
  if (name === "DOUBLE" || name === "FLOAT") {
    return fc.float().map((it) => (Number.isFinite(it) ? it + 0 : String(it)));
  }
  const bits = BigInt(name.slice(-2));
  const min = /^[UF]/.test(name) ? 0n : -(2n ** (bits - 1n));
  const number = fc.oneof(fc.constant(0n), fc.bigInt(min, min + 2n ** bits - 1n));
  return number.map((it) => (bits === 32n ? Number(it) : String(it)));
}

const free = fc.jsonValue({ maxDepth: 2 }).map((it): unknown => JSON.parse(JSON.stringify(it)));
const wellKnownJson: Record<string, fc.Arbitrary<unknown>> = {
  Timestamp: fc.constantFrom("1970-01-01T00:00:00Z", "2026-12-01T10:00:00.25+01:00"),
  Duration: fc.constantFrom("0s", "-1.5s", "86400.000000001s"),
  FieldMask: fc.constantFrom("", "a", "userName,photo.largeSize"),
  Struct: fc.dictionary(string, free, { maxKeys: 2 }),
  Value: free,
  ListValue: fc.array(free, { maxLength: 2 }),
  Empty: fc.constant({}),
  BytesValue: scalarJson(ScalarType.BYTES),
  Int64Value: scalarJson(ScalarType.INT64),
};

const made = new Map<string, fc.Arbitrary<unknown>>();

/** Any valid JSON of a type. */
function messageJson(schema: DescMessage, depth: number): fc.Arbitrary<unknown> {
  const key = `${schema.typeName} ${depth}`;
  const json = made.get(key) ?? wellKnownJson[schema.name] ?? newMessageJson(schema, depth);
  made.set(key, json);
  return json;
}

function newMessageJson(schema: DescMessage, depth: number): fc.Arbitrary<unknown> {
  if (depth === 0) return fc.constant({});
  if (schema.name === "Any") {
    const names = ["t.All", "old.Open", "google.protobuf.Struct", "google.protobuf.Any"];
    const packed = names.map((name) =>
      messageJson(typeOf(name), depth - 1).map((value) => ({
        ...(name.startsWith("google") ? { value } : (value as object)),
        "@type": `type.googleapis.com/${name}`,
      })),
    );
    return fc.oneof(...packed);
  }
  const extensions = [...registry].filter(
    (it) => it.kind === "extension" && it.extendee === schema,
  );
  const members = [...schema.fields, ...(extensions as unknown as DescField[])].map((it) =>
    fieldJson(it, depth - 1).map((value) => ({ of: it, value })),
  );
  const selector = ({ of }: { of: DescField }) => of.oneof ?? of;
  return fc
    .uniqueArray(fc.oneof(...members), { selector, maxLength: 8 })
    .map((all) => Object.fromEntries(all.map(({ of, value }) => [of.jsonName, value])));
}

function fieldJson(of: DescField, depth: number): fc.Arbitrary<unknown> {
  const names = of.enum?.values.map(({ name }) => (name === "NULL_VALUE" ? null : name));
  const one = of.message
    ? messageJson(of.message, depth)
    : names
      ? fc.constantFrom(...names)
      : scalarJson(of.scalar as ScalarType);
  if (of.fieldKind === "list") return fc.array(one, { maxLength: 3 });
  if (of.fieldKind !== "map") return one;
  return fc.dictionary(scalarJson(of.mapKey).map(String), one, { maxKeys: 3 });
}

describe.each(["t.All", "old.Open"])("every message of %s", (name) => {
  const schema = typeOf(name);
  const codec = codecOf(name);
  const messages = messageJson(schema, 3) as fc.Arbitrary<JsonValue>;
  const theirBinary = (json: JsonValue) => toBinary(schema, fromJson(schema, json, { registry }));
  const theirJson = (binary: Uint8Array) =>
    toJson(schema, fromBinary(schema, binary), { registry });
  const runs = { numRuns: 500 };

  test("is converted as protobuf-es converts it, with its extensions and each Any", async () => {
    const property = fc.property(messages, fc.nat(1), (json, indent) => {
      const ours = binaryOf(codec, JSON.stringify(json, undefined, indent));
      const theirs = theirBinary(json);
      expect(theirJson(ours)).toEqual(theirJson(theirs));
      expect(jsonOf(codec, theirs)).toEqual(theirJson(theirs));
      expect(codec.digest(ours)).toBe(codec.digest(theirs));
    });
    await fc.assert(property, runs);
  });

  test("can be concatenated with another, and the two are read as one merged message", async () => {
    const property = fc.property(messages, messages, (first, second) => {
      // Two different Any may merge into the type of one and the bytes of the other.
      fc.pre(![first, second].every((json) => JSON.stringify(json).includes("@type")));
      const binary = Buffer.concat([first, second, first].map(theirBinary));
      expect(codec.check(binary)).toBeUndefined();
      expect(jsonOf(codec, binary)).toEqual(theirJson(binary));
      expect(codec.digest(binary)).toBe(codec.digest(toBinary(schema, fromBinary(schema, binary))));
    });
    await fc.assert(property, runs);
  });

  test("has the same digest as another only if they are equal", async () => {
    const property = fc.property(messages, messages, (first, second) => {
      const a = binaryOf(codec, first);
      const b = binaryOf(codec, second);
      if (codec.digest(a) === codec.digest(b)) expect(theirJson(a)).toEqual(theirJson(b));
    });
    await fc.assert(property);
  });

  test("with one byte changed is refused, or decodes as it does in protobuf-es", async () => {
    const changed = (bytes: Uint8Array, at: number, byte: number) =>
      bytes.map((it, index) => (index === at % bytes.length ? byte : it));
    const property = fc.property(messages, fc.nat(), fc.nat(127), (json, at, byte) => {
      const binary = changed(theirBinary(json), at, byte);
      if (codec.decodeToJson(binary).ok) expect(jsonOf(codec, binary)).toEqual(theirJson(binary));
      const text = Buffer.from(changed(Buffer.from(JSON.stringify(json)), at, byte));
      const encoded = codec.encodeJsonText(text);
      if (encoded.ok) expect(() => JSON.parse(text.toString())).not.toThrow();
    });
    await fc.assert(property, runs);
  });
});

describe("JSON input", () => {
  const id = "1234567890123456789";

  test.each<[string, unknown]>([
    [`{"big":${id},"count":18446744073709551615}`, { big: id, count: "18446744073709551615" }],
    [`{"size":${id},"free":[${id}]}`, { size: Number(id), free: [Number(id)] }],
    [
      '{"width":"7","big":1e3,"size":"-0","colour":9}',
      { width: 7, big: "1000", size: -0, colour: 9 },
    ],
    ['\ufeff { "by_key" : { "a" : {}, "a": {"width":1.0} } }\n', { byKey: { a: { width: 1 } } }],
    ['{"name":null,"children":null,"left":null,"right":"","free":null}', { right: "", free: null }],
    ['{"blob":"-_8","n\\u0061me":"\\ud83d\\ude00\\n"}', { blob: "+/8=", name: "😀\n" }],
    ['{"blob":"AAEC\\nAw==\\n","any":{}}', { blob: "AAECAw==", any: {} }],
  ])("%s is accepted", (json, expected) => {
    expect(jsonOf(plain, binaryOf(plain, json))).toEqual(expected);
  });

  test.each([
    ['{"children":[{},{"width":"wide"}]}', "children[1].width", /int32.*"wide"/],
    ['{"byKey":{"a b":{"shade":1}}}', 'byKey["a b"].shade', /t.Plain has no such field/],
    ['{"width":2147483648}', "width", /int32/],
    ['{"width":1.5}', "width", /int32/],
    ['{"width":""}', "width", /int32/],
    ['{"big":9223372036854775808}', "big", /int64/],
    ['{"count":-1}', "count", /uint64/],
    ['{"ratio":1e39}', "ratio", /float/],
    ['{"name":7}', "name", /string/],
    ['{"name":"\\ud83d"}', "name", /surrogate/],
    ['{"blob":"A"}', "blob", /base64/],
    ['{"blob":"A*AA"}', "blob", /base64/],
    ['{"colour":"GREEN"}', "colour", /t.Colour/],
    ['{"numbers":[1,null]}', "numbers[1]", /null/],
    ['{"at":"today"}', "at", /Timestamp/],
    ['{"byKey":{},"by_key":{}}', "by_key", /twice/],
    ['{"left":"","right":""}', "right", /oneof/],
    ['{"any":{"name":"a"}}', "any", /@type/],
    ['{"any":{"@type":"x/other.Event"}}', "any", /other\.Event/],
    ["[]", "", /object/],
    ["", "", /^is not valid JSON/],
    ["{} {}", "", /^is not valid JSON/],
    ['{"width":01}', "width", /^is not valid JSON/],
  ])("%s is refused with its field and the rule", (json, fieldPath, rule) => {
    const failure = { typeName: "t.Plain", fieldPath, rule: expect.stringMatching(rule) };
    expect(encode(plain, json)).toEqual({ ok: false, failure });
  });

  test("that is not UTF-8 is refused", () => {
    expect(plain.encodeJsonText(Buffer.from('{"name":"\xff"}', "latin1")).ok).toBe(false);
  });

  test("with a number of millions of digits is refused, since converting it takes minutes", () => {
    const refused = encode(plain, { big: "7".repeat(10_000_000) });
    expect(JSON.stringify(refused)).toMatch(/^\{"ok":false.{1,400}$/);
  });
});

test("a missing required field is named, wherever it is", () => {
  const pathOf = (json: object) => {
    const result = encode(old, json);
    return result.ok ? undefined : result.failure.fieldPath;
  };
  expect(pathOf({})).toBe("id");
  expect(pathOf({ id: 1, child: {} })).toBe("child.id");
  expect(pathOf({ id: 1, list: [{ id: 2 }, {}] })).toBe("list[1].id");
  expect(pathOf({ id: 1, map: { "a b": {} } })).toBe('map["a b"].id');
  expect(old.check(new Uint8Array())).toMatchObject({ fieldPath: "id" });
  const inLaterPart = Buffer.concat([field(2), binaryOf(old, { id: 1, child: { id: 2 } })]);
  expect(old.check(inLaterPart)).toBeUndefined();
});

test.each([
  ["an Any of another type", anyOf("other.Event", Uint8Array.of(1)), "any", /other\.Event/],
  ["an Any with other bytes", anyOf("t.Plain", Uint8Array.of(8, 1)), "any", /another type/],
  ["the year 20,000", field(8, Uint8Array.of(8, 255, 255, 255, 255, 255, 127)), "at", /9999/],
  ["a Value without a kind", field(9), "free", /kind/],
])("%s is accepted as bytes, and refused only as JSON", (_what, binary, fieldPath, rule) => {
  expect(plain.check(binary)).toBeUndefined();
  expect(plain.digest(binary)).not.toBe(plain.digest(new Uint8Array()));
  const failure = { fieldPath, rule: expect.stringMatching(rule) };
  expect(plain.decodeToJson(binary)).toMatchObject({ failure });
});

test.each([0, 10, 10_000])(
  "a payload of an incompatible earlier contract with %d bytes is refused, not misread",
  (size) => {
    // `width` was a string.
    const binary = field(6, Buffer.alloc(size, Buffer.from([0x20, 1])));
    const failure = { rule: expect.stringContaining("t.Plain.width has another type") };
    expect(plain.check(binary)).toMatchObject(failure);
    expect(plain.decodeToJson(binary)).toMatchObject({ failure });
  },
);

test("a string with invalid UTF-8 is refused, not decoded with replacement characters", () => {
  const binary = field(1, Uint8Array.of(0xfc));
  expect(plain.check(binary)?.rule).toMatch("UTF-8");
  expect(codecOf("old.Open").check(binary)).toBeUndefined();
  expect(codecOf("old.Open").decodeToJson(binary).ok).toBe(false);
});

test("the digest ignores map order, even inside an Any, but covers unknown fields", () => {
  const digestOf = (byKey: object, ...more: Uint8Array[]) => {
    const any = { "@type": "x/t.Plain", byKey, free: byKey };
    return plain.digest(Buffer.concat([binaryOf(plain, { byKey, any }), ...more]));
  };
  const first = digestOf({ a: { width: 1 }, b: {} });
  expect(digestOf({ b: {}, a: { width: 1 } })).toBe(first);
  expect(digestOf({ b: { width: 1 }, a: {} })).not.toBe(first);
  expect(digestOf({ a: { width: 1 }, b: {} }, field(99))).not.toBe(first);
});

describe("payload limits", () => {
  const tooDeep = { rule: "is nested deeper than 100 levels" };

  test("a payload at the maximum depth round-trips, and a deeper one is refused", () => {
    const nested = (levels: number) =>
      `{"free":${'{"a":'.repeat(levels)}1${"}".repeat(levels + 1)}`;
    expect(jsonOf(plain, binaryOf(plain, nested(99)))).toEqual(JSON.parse(nested(99)));
    expect(encode(plain, nested(100))).toMatchObject({ failure: tooDeep });
    expect(encode(plain, '{"children":['.repeat(200_000))).toMatchObject({ failure: tooDeep });
  });

  test("messages that are nested too deeply are refused, even through an Any", () => {
    let direct = new Uint8Array();
    let packed = new Uint8Array();
    for (let level = 0; level < 500; level++) {
      [direct, packed] = [field(2, direct), anyOf("t.Plain", packed)];
    }
    expect(plain.check(direct)).toMatchObject(tooDeep);
    expect(plain.decodeToJson(packed)).toMatchObject({ failure: tooDeep });
  });

  test("the values in every Any count together when the payload is read as JSON", () => {
    const half = field(2, anyOf("t.Plain", field(11, Buffer.alloc(1_000_000, 1))));
    const rule = expect.stringMatching(/has 20000\d\d values, but at most 2000000/);
    expect(plain.decodeToJson(Buffer.concat([half, half]))).toMatchObject({ failure: { rule } });
  });

  test("a payload whose JSON would exceed the size limit is refused", () => {
    const rule = expect.stringContaining("more than 67108864 bytes");
    const controlCharacters = field(1, Buffer.alloc(12_000_000, 1));
    expect(plain.decodeToJson(controlCharacters)).toMatchObject({ failure: { rule } });
  });
});
