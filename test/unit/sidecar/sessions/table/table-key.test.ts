import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { TableKey } from "../../../../../sidecar/sessions/table/table-key.ts";

const seed = { low: 1, high: 2 };
const keyOf = (text: string, sets = 1_000): TableKey => {
  const key = new TableKey(seed, sets);
  key.load(text);
  return key;
};
const bytesOf = ({ words, byteLength }: TableKey): Uint8Array =>
  new Uint8Array(words.buffer).slice(0, byteLength);

describe("a key", () => {
  test("is encoded as UTF-8 for any string", async () => {
    await fc.assert(
      fc.property(fc.string({ minLength: 1, maxLength: 60, unit: "grapheme" }), (text) => {
        const expected = new TextEncoder().encode(text);
        fc.pre(expected.length <= 255);
        expect(bytesOf(keyOf(text))).toEqual(expected);
      }),
    );
  });

  test("is zero-padded to a whole word, even after a longer key", () => {
    const key = new TableKey(seed, 1_000);
    for (const text of ["ÿ".repeat(100), "z".repeat(255), "abcde"]) key.load(text);
    expect([...bytesOf(key)]).toEqual([97, 98, 99, 100, 101]);
    expect(key.words[1]).toBe(101);
  });

  test.each([
    ["empty", "", /a key is empty.*1 to 255/],
    ["of 256 characters", "a".repeat(256), /a key has at least 256 bytes.* 255/],
    ["of 86 characters of 3 bytes", "日".repeat(86), /a key has at least 258 bytes/],
    ["half a pair", "a\ud800", /surrogate pair/],
  ])("that is %s is refused", (_, text, words) => {
    expect(() => keyOf(text)).toThrow(words);
  });

  test("is called a tag in the error if it is a tag", () => {
    expect(() => {
      new TableKey(seed, 1_000, "tag").load("");
    }).toThrow("a tag is empty");
  });

  test("of 255 bytes is accepted", () => {
    expect(keyOf("a".repeat(255)).byteLength).toBe(255);
    expect(keyOf("日".repeat(85)).byteLength).toBe(255);
  });
});

test("a key's two sets differ, and keys spread evenly over all sets", () => {
  const sets = 50;
  const homes = new Array<number>(sets).fill(0);
  const others = new Array<number>(sets).fill(0);
  for (let n = 0; n < 50_000; n += 1) {
    const { home, alternate, fingerprint } = keyOf(`session-${n}`, sets);
    expect(home === alternate || fingerprint === 0).toBe(false);
    homes[home] = (homes[home] ?? 0) + 1;
    others[alternate] = (others[alternate] ?? 0) + 1;
  }
  for (const count of [...homes, ...others]) {
    expect(count).toBeGreaterThan(800);
    expect(count).toBeLessThan(1_200);
  }
});

test("in a table of two sets, every key maps to both", () => {
  const seen = new Set<string>();
  for (let n = 0; n < 100; n += 1) {
    const { home, alternate } = keyOf(`k${n}`, 2);
    seen.add(`${home}${alternate}`);
  }
  expect([...seen].toSorted()).toEqual(["01", "10"]);
});
