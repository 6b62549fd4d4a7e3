import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeHash } from "../../../../../sidecar/sessions/protocol/hash-value.ts";
import { tagAt } from "../../../../../sidecar/sessions/protocol/value-paths.ts";

const tagIn = (text: string, path = "$.user") => tagAt({ value: Buffer.from(text) }, path);

function tagInHash(fields: Record<string, string>, path: string): string | undefined {
  const entries = Object.entries(fields).map(([name, text]) => {
    return [Buffer.from(name).toString("latin1"), Buffer.from(text, "latin1")] as const;
  });
  return tagAt({ value: encodeHash(new Map(entries)), isHash: true }, path);
}

/** PHP's `serialize`. */
function php(value: unknown): string {
  if (value === null) return "N;";
  if (typeof value === "string") return `s:${Buffer.byteLength(value)}:"${value}";`;
  if (typeof value === "boolean") return `b:${Number(value)};`;
  if (typeof value === "number") return `${Number.isSafeInteger(value) ? "i" : "d"}:${value};`;
  const members = Object.entries(value as object).map(
    ([name, member]) => php(Array.isArray(value) ? Number(name) : name) + php(member),
  );
  return `a:${members.length}:{${members.join("")}}`;
}

const formats: Record<string, (session: Record<string, unknown>) => string> = {
  JSON: (it) => JSON.stringify(it),
  "indented JSON": (it) => JSON.stringify(it, null, 2),
  "a PHP session": (it) =>
    Object.entries(it)
      .map(([name, value]) => `${name}|${php(value)}`)
      .join(""),
  "PHP's serialization": php,
  "Laravel's cache": (it) => php(php(it)),
  "Laravel's cache with JSON": (it) => php(JSON.stringify(it)),
};

const pieces = ['"', "\\", "{", "}", "[", "]", ",", ":", ";", "|", "é", "%", "s:3:", "a:1:{"];
const forgeries = ['"user":"eve"', 'user|s:3:"eve";', 's:4:"user";s:3:"eve";'];
const typed = fc.string({ unit: fc.constantFrom(...pieces, ...forgeries) });
const other = fc.oneof(
  typed,
  fc.jsonValue(),
  fc.dictionary(fc.oneof(typed, fc.constant("user")), typed),
);

test.for(Object.entries(formats))(
  "in %s, no other field forges or hides a tag",
  async ([, write]) => {
    const user = fc.option(fc.string({ unit: "grapheme", minLength: 1, maxLength: 5 }));
    await fc.assert(
      fc.property(other, user, other, (before, name, after) => {
        const session = { before, ...(name === null ? {} : { user: name }), after };
        expect(tagIn(write(session))).toBe(name ?? undefined);
      }),
    );
  },
);

test.for(Object.entries(formats))("in %s, a path leads through names and indexes", ([, write]) => {
  const text = write({ passport: { user: 7 }, "warden.user.key": [[42], "salt"], no: null });
  const paths = ["$.passport.user", '$["warden.user.key"][0][0]', '$["warden.user.key"][1]'];
  expect(paths.map((path) => tagIn(text, path))).toEqual(["7", "42", "salt"]);
  const others = ["$.user", "$.passport", "$.no", "$.passport.user.id", '$["warden.user.key"][2]'];
  expect(others.flatMap((path) => tagIn(text, path) ?? [])).toEqual([]);
});

test("a path does not descend into a string that contains a document", () => {
  for (const write of Object.values(formats)) {
    expect(tagIn(write({ note: write({ user: "eve" }) }), "$.note.user")).toBeUndefined();
  }
});

test.for([
  ["pickle", "\x80\x05\x95}\x94(\x8c\x04note\x94\x8c\x13", "\x94u."],
  ["Marshal", '\x04\x08{\x06:\tnote"\x18', ""],
  ["msgpack", "\x81\xa4note\xb3", ""],
  ["a form", "note=", "&user=eve"],
])("a string in %s cannot be mistaken for a PHP session", ([, before, after]) => {
  const value = Buffer.from(`${before}|N;user|s:3:"vic";${after}`, "latin1");
  expect(tagAt({ value }, "$.user")).toBeUndefined();
});

test("deep nesting and Python's NaN do not hide a tag", () => {
  const depth = 100_000;
  const json = `{"a": ${"[".repeat(depth)}${"]".repeat(depth)}, "b": NaN, "user": "zo\\u00eb"}`;
  const session = `a|${"a:1:{i:0;".repeat(depth)}N;${"}".repeat(depth)}user|s:4:"zoë";`;
  expect([tagIn(json), tagIn(session)]).toEqual(["zoë", "zoë"]);
});

test("an id that is too large for a double keeps its digits", () => {
  expect(tagIn('{"user":9007199254740993}')).toBe("9007199254740993");
});

test("PHP's objects, references and enums are skipped or traversed", () => {
  // Written by PHP 8.2. The member `old` is an object with the interface Serializable.
  const text =
    'a:6:{s:4:"cart";O:4:"Cart":3:{s:4:"user";s:5:"inner";s:4:"\0*\0p";d:1.5;s:7:"\0Cart\0q";N;}' +
    's:5:"again";r:2;s:4:"suit";E:6:"Suit:H";s:3:"old";C:3:"Old":4:{}};"}s:3:"yes";b:1;' +
    's:4:"user";s:4:"zoë";}';
  expect([tagIn(text), tagIn(text, "$.cart.user")]).toEqual(["zoë", "inner"]);
});

test("a hash field may be plain text, a serialized Java string or a document", () => {
  const fields = {
    né: "ann",
    "sessionAttr:user": "\xac\xed\x00\x05t\x00\x0azo\xc3\xab\xed\xa0\xbd\xed\xb8\x80",
    object: "\xac\xed\x00\x05sr\x00\x0ejava.lang.Long",
    data: '{"user":"bea"}',
  };
  const paths = ["né", "$.né", "sessionAttr:user", "object", "$.data.user", "missing"];
  expect(paths.map((path) => tagInHash(fields, path))).toEqual([
    "ann",
    "ann",
    "zoë😀",
    undefined,
    "bea",
    undefined,
  ]);
});

test("a tag has 1 to 255 bytes of UTF-8", () => {
  const users = ["", "x".repeat(255), "é".repeat(128)];
  const lengths = users.map((user) => tagIn(JSON.stringify({ user }))?.length);
  expect(lengths).toEqual([undefined, 255, undefined]);
});

test("a name with half of a surrogate pair has the tag that a client sends for it", () => {
  const user = "eve\ud800";
  expect(tagIn(JSON.stringify({ user }))).toBe(Buffer.from(user).toString());
});

test("no damaged value makes the path lookup throw or hang", async () => {
  const whole = Object.values(formats).map((write) => write({ a: [{ b: 1 }], user: { id: "7" } }));
  const edits = fc.array(fc.tuple(fc.nat(), fc.constantFrom(...Buffer.from('"{}[]:;|,9saOC\xff'))));
  await fc.assert(
    fc.property(fc.constantFrom(...whole), edits, fc.nat(120), fc.boolean(), (...input) => {
      const [text, changes, length, isHash] = input;
      const bytes = Buffer.from(text);
      for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
      const tag = tagAt({ value: bytes.subarray(0, length), isHash }, "$.user.id");
      expect(tag?.length ?? 1).toBeGreaterThan(0);
    }),
    { numRuns: 2_000 },
  );
});

test("a tag keeps its byte order mark, and bytes that are not UTF-8 are not a tag", () => {
  expect(tagInHash({ user: "\xef\xbb\xbfann" }, "user")).toBe("\ufeffann");
  expect(tagInHash({ user: "ann\xff" }, "user")).toBeUndefined();
});
