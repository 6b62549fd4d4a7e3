import { hash } from "node:crypto";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { createJsonCodec } from "../../../../sidecar/contract/json-payload.ts";
import { scanJson } from "../../../../sidecar/contract/json-scan.ts";
import { payloadLimits } from "../../../../sidecar/contract/payload-rules.ts";

const codec = createJsonCodec("json:mail");
const ruleOf = (text: string) => codec.check(Buffer.from(text))?.rule;
const digestOf = (text: string) => codec.digest(Buffer.from(text));

function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The scan is asked by itself too, because the codec would hide a valid text that it refuses. */
function agrees(text: string): boolean {
  // The bytes around a view must not count.
  const view = Buffer.from(`[${text}0"]`).subarray(1, -3);
  const isValid = parses(text);
  return scanJson(view) === isValid && (codec.check(view) === undefined) === isValid;
}

describe("a payload of a JSON contract", () => {
  test("is accepted exactly when JSON.parse accepts it", async () => {
    const junk = fc.constantFrom(...'"\\{}[],:0-.eux \n\u0001\ufeffé', "\\u12", "\\ud800", "");
    const damaged = fc
      .tuple(
        fc.json({ stringUnit: fc.constantFrom(...'a"\\\n\u0001é😀'), maxDepth: 3 }),
        fc.nat(),
        fc.nat(2),
        junk,
      )
      .map(([text, position, removed, inserted]) => {
        const at = position % (text.length + 1);
        return (text.slice(0, at) + inserted + text.slice(at + removed)).toWellFormed();
      });
    const spaced = fc
      .tuple(fc.jsonValue({ maxDepth: 3 }), fc.constantFrom(" ", "\t", "\r", "\f", "\u00a0"))
      .map(([value, space]) => JSON.stringify(value).replace(/[[\]{},:]/g, `${space}$&${space}`));
    const examples = ["", " ", '"\\x"', '{"\\u12":1}', '{"\\ud800":1}', "01", "NaN", "1 2"];
    await fc.assert(fc.property(fc.oneof(damaged, damaged, spaced), agrees), {
      numRuns: 3_000,
      examples: examples.map((it) => [it]),
    });
  });

  test.each([
    ["structure", [..."[]{},:", '"a"', '"a":', "1"], 5],
    ["numbers", [..."-+01.eE/:"], 4],
    ["words", ["true", "fals", "null", "nul", ..."e ,"], 3],
    ["escapes", ['"', "\\", "\\u", "\\u0aF", ..."9gG/b\u001f"], 4],
  ])("agrees with JSON.parse on every short text of %s", (_what, tokens, maxLength) => {
    let texts = [""];
    for (let length = 1; length <= maxLength; length++) {
      texts = texts.flatMap((text) => tokens.map((token) => text + token));
      const { stackTraceLimit } = Error;
      // Most texts are invalid, and their stacks would take most of the time.
      Error.stackTraceLimit = 0;
      const differing = texts.filter((text) => scanJson(Buffer.from(text)) !== parses(text));
      Error.stackTraceLimit = stackTraceLimit;
      expect(differing).toEqual([]);
    }
  });

  test("must be UTF-8", () => {
    expect(codec.check(Uint8Array.of(0x22, 0xff, 0x22))?.rule).toContain("UTF-8");
  });

  test("has the same limits on depth and values as other payloads", () => {
    const { maxDepth, maxValues } = payloadLimits;
    const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
    expect(ruleOf(nested(maxDepth))).toBeUndefined();
    expect(ruleOf(nested(maxDepth + 1))).toContain(`${maxDepth} levels`);
    expect(ruleOf(nested(100_000))).toContain(`${maxDepth} levels`);
    expect(scanJson(Buffer.from(`[${"0,".repeat(maxValues - 2)}{}]`))).toBe(true);
    expect(ruleOf(`[${"0,".repeat(maxValues - 1)}{}]`)).toContain(`at most ${maxValues}`);
  });

  test("has its byte order mark stripped, and shares no memory with a larger body", () => {
    const body = Buffer.from('\ufeff{"a":1} and more');
    const encoded = codec.encodeJsonText(body.subarray(0, 10));
    expect(encoded.ok && Buffer.from(encoded.value.buffer).toString()).toBe('{"a":1}');
  });
});

describe("the digest for idempotency keys", () => {
  test("stays what earlier releases have stored", () => {
    const json = '{"b":[1.50,-0.0,100,2E-03,null],"a!":"é\\u0041\\n","a":1,"\\u0061":{}}';
    const canonical = '{"a!":"éA\\n","a":{},"b":[15e-1,0,1e2,2e-3,null]}';
    expect(digestOf(json)).toBe(hash("sha256", canonical, "base64url"));
  });

  test.each([
    ['{"a":1,"b":[{"c":2,"d":3}]}', ' { "b": [ {"d":3, "c":2} ],\n"a": 1 }'],
    ['{"é":"/😀"}', '{"\\u00e9":"\\/\\ud83d\\ude00"}'],
    ["[1500,0.5,0]", "[1.50E+3,5e-1,-0.0]"],
    ['{"a":2}', '{"a":1,"a":2}'],
  ])("is the same for %s and %s", (left, right) => {
    expect(digestOf(left)).toBe(digestOf(right));
  });

  test.each([
    ["9007199254740993", "9007199254740992"],
    ["1e9007199254740993", "1e9007199254740992"],
    ["10", "1"],
    ["-1", "1"],
    ['"1"', "1"],
    ["[1,2]", "[2,1]"],
    ['{"a":null}', "{}"],
    ['"\\ud800"', '"\\ud801"'],
  ])("differs for %s and %s", (left, right) => {
    expect(digestOf(left)).not.toBe(digestOf(right));
  });
});

test("a long string hides neither an invalid byte nor the nesting after it", () => {
  const deep = "[".repeat(payloadLimits.maxDepth) + "]".repeat(payloadLimits.maxDepth);
  const ascii = Array.from({ length: 128 }, (_, code) => String.fromCharCode(code));
  for (let length = 506; length < 524; length++) {
    for (const inserted of [...ascii, '\\"', "\\\\", "¢", "é\n", "ܜ"]) {
      const text = `"${"x".repeat(length)}${inserted}xxxxxxxx"`;
      expect(agrees(text)).toBe(true);
      if (parses(text)) expect(ruleOf(`[${text},${deep}]`)).toContain("nested");
    }
  }
});
