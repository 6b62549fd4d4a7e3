import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  formatLosslessJson,
  JsonLossError,
  parseLosslessJson,
} from "../../../../sidecar/contract/lossless-json.ts";

const parse = (text: string) => parseLosslessJson(Buffer.from(text));

test.each<[string, unknown]>([
  ["Set", new Set([1])],
  ["Map", runInNewContext("new Map()")],
  ["NaN", NaN],
  ["-Infinity", -Infinity],
  ["Promise", Promise.resolve()],
  ["Error", new TypeError("no")],
  ["RegExp", /a/],
  ["ArrayBuffer", new ArrayBuffer(1)],
  ["Array Iterator", [1].values()],
  ["NaN", { toJSON: () => NaN }],
])("%s is refused with its path", (name, value) => {
  const format = () => formatLosslessJson({ to: ["a", { all: value }] });
  expect(format).toThrow(JsonLossError);
  expect(format).toThrow(new RegExp(`^the value at to\\[1\\]\\.all is (of the type )?${name},`));
});

test("dates, undefined members, instances and values with toJSON stay as they were", () => {
  class Tags extends Set<string> {
    toJSON = () => [...this];
  }
  const instance = Object.assign(Object.create({ inherited: NaN }), { own: 1 });
  const value = [new Date(0), { no: undefined }, instance, new Tags(["a"]), Buffer.of(1), null];
  expect(formatLosslessJson(value)).toBe(JSON.stringify(value));
});

test.each(["9007199254740993", "-9007199254740993", "9007199254740993.00", "1".repeat(400)])(
  "an integer that would change is refused at every offset: %#",
  (number) => {
    for (let length = 0; length < 40; length++) {
      const text = `{"name":"${"1".repeat(length)}","ids":[1, ${number}]}`;
      expect(() => parse(text)).toThrow(/^the value at ids\[1\] is an integer.*as a string$/);
    }
    expect(() => parse(number)).toThrow(JsonLossError);
  },
);

test.each([
  "9007199254740992",
  "1000000000000000000000000",
  "0.90071992547409930001",
  '"9007199254740993"',
  '{"text":"{\\"id\\": 9007199254740993}"}',
])("%s is read as usual", (text) => {
  expect(parse(text)).toEqual(JSON.parse(text));
});

test("every number that JavaScript has written is read", async () => {
  const numbers = fc.oneof(
    fc.double({ noNaN: true, noDefaultInfinity: true }),
    fc.bigInt({ min: 0n, max: 2n ** 70n }).map(Number),
  );
  await fc.assert(fc.property(numbers, (it) => parse(JSON.stringify(it)) === it));
});
