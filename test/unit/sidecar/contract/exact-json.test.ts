import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatExactJson, parseExactJson } from "../../../../sidecar/contract/exact-json.ts";

const id = "1234567890123456789";

test("exact JSON round-trips large integers without losing digits", () => {
  const text = `{"a":[${id},1.5,"${id}"],"b":{"__proto__":-${id}}}`;
  expect(formatExactJson(parseExactJson(text))).toBe(text);
});

test("parseExactJson matches JSON.parse, except for large integers", async () => {
  const numbers = fc
    .tuple(fc.bigInt(), fc.constantFrom("", ".5", "e2", "E-3", ".25e+1"))
    .map(([whole, rest]) => `${whole}${rest}`);
  const leaf = fc.oneof(
    numbers,
    fc.string().map((it) => JSON.stringify(it)),
    fc.constant("null"),
  );
  const { value: texts } = fc.letrec<{ value: string }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 4, withCrossShrink: true },
      leaf,
      fc.array(tie("value")).map((all) => `[${all.join(" , ")}]`),
      fc
        .array(fc.tuple(fc.string(), tie("value")))
        .map((all) => `{${all.map(([name, it]) => `${JSON.stringify(name)}:${it}`).join()}}`),
    ),
  }));
  const rounded = (value: unknown): unknown =>
    JSON.parse(
      JSON.stringify(value, (_, it: unknown) => (typeof it === "bigint" ? Number(it) : it)),
    );
  await fc.assert(
    fc.property(texts, (text) => {
      expect(rounded(parseExactJson(text))).toEqual(rounded(JSON.parse(text)));
    }),
  );
});

test.each(["{ 12345678901234567890 :1}", "{12345678901234567890:1}", "[09007199254740993]"])(
  "%s is refused as invalid JSON",
  (text) => {
    expect(() => parseExactJson(text)).toThrow(SyntaxError);
  },
);
