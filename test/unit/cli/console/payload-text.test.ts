import * as fc from "fast-check";
import { expect, test } from "vitest";
import { payloadText } from "../../../../cli/console/payload-text.ts";

const json = (text: string): string => payloadText({ encoding: "json", text, isTruncated: false });

test("JSON is indented as JSON.stringify would", async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ maxDepth: 5 }), (value) => {
      expect(json(JSON.stringify(value))).toBe(JSON.stringify(value, undefined, 2));
    }),
  );
});

test("64-bit numbers stay exact", () => {
  expect(json('{"id":9007199254740993}')).toBe('{\n  "id": 9007199254740993\n}');
});

test("a large payload is truncated with a note, also within a string", () => {
  const text = json(JSON.stringify({ list: "a,".repeat(200_000) }));
  expect(text.split("\n").map((line) => line.slice(0, 30))).toEqual([
    "{",
    '  "list": "a,a,a,a,a,a,a,a,a,a',
    "… cut after 100,000 characters",
  ]);
});

test("deep nesting keeps the output bounded", () => {
  expect(json("[".repeat(100_000)).length).toBeLessThan(4_000_000);
});

test("base64 is shown unchanged, with a note if the sidecar truncated it", () => {
  expect(payloadText({ encoding: "base64", text: "AAAA", isTruncated: true })).toMatch(/^AAAA\n…/);
});
