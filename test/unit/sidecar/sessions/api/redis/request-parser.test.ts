import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type ParseFailure,
  requestLimits,
  RequestParser,
} from "../../../../../../sidecar/sessions/api/redis/request-parser.ts";
import { encodeRequest } from "../../../../../support/resp-client.ts";
import { fuzzScale } from "../../../../../support/test-seed.ts";

const numRuns = 500 * fuzzScale;
const piece = fc.constantFrom("*", "$", "\r\n", "\r", "\n", "0", "1", "2", "-1", "a", "\u00ff");
const word = fc.array(piece, { maxLength: 8 }).map((pieces) => pieces.join(""));
const requests = fc.array(fc.array(word, { minLength: 1, maxLength: 4 }), { maxLength: 5 });
const chunkSizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 5 });

/** The strings are read only at the end, so a parser that overwrites them is noticed. */
function parse(text: string, sizes: readonly number[] = [text.length]) {
  const parser = new RequestParser();
  const bytes = Buffer.from(text, "latin1");
  const found: Buffer[][] = [];
  let failure: ParseFailure | undefined;
  for (let [at, index] = [0, 0]; at < bytes.length && failure === undefined; index += 1) {
    const end = at + (sizes[index % sizes.length] ?? 1);
    parser.push(Buffer.from(bytes.subarray(at, end)));
    at = end;
    let next = parser.next();
    for (; typeof next === "object"; next = parser.next()) found.push(next);
    failure = next;
  }
  return { found: found.map((strings) => strings.map((it) => it.toString("latin1"))), failure };
}

const encodeAll = (all: readonly string[][]): string => all.map((it) => encodeRequest(it)).join("");

test("requests are parsed as they were sent, however they are cut into chunks", async () => {
  const property = fc.property(requests, chunkSizes, (sent, sizes) => {
    expect(parse(encodeAll(sent), sizes)).toEqual({ found: sent, failure: undefined });
  });
  await fc.assert(property, { numRuns });
});

test("damaged input yields only complete requests, and the same ones for any chunking", async () => {
  const damage = fc.record({ at: fc.nat(), removed: fc.nat(3), added: word });
  const property = fc.property(
    requests,
    damage,
    chunkSizes,
    (sent, { at, removed, added }, sizes) => {
      const whole = encodeAll(sent);
      const first = at % (whole.length + 1);
      const text = whole.slice(0, first) + added + whole.slice(first + removed);
      const parsed = parse(text);
      expect(parse(text, sizes)).toEqual(parsed);
      // Leading zeros and empty lines are skipped.
      const withoutZeros = (it: string): string => it.replaceAll(/[0\r\n]/g, "");
      expect(withoutZeros(text).startsWith(withoutZeros(encodeAll(parsed.found)))).toBe(true);
    },
  );
  await fc.assert(property, { numRuns });
});

test.each([
  ["an inline command", "GET a\r\n", "malformed"],
  ["an inline PING with an argument", "PING / HTTP/1.1\r\n", "malformed"],
  ["an inline command after an empty line", "\r\nQUIT\r\n", "malformed"],
  ["an empty array", "*0\r\n", "malformed"],
  ["a null array", "*-1\r\n", "malformed"],
  ["a null string", "*1\r\n$-1\r\n", "malformed"],
  ["a nested array", "*1\r\n*1\r\n", "malformed"],
  ["a string that is longer than its declared length", "*1\r\n$1\r\nab\r\n", "malformed"],
  ["an unterminated length", `*1\r\n$${"0".repeat(11)}`, "malformed"],
  ["one string too many", `*${requestLimits.strings + 1}\r\n`, "tooMany"],
  ["one byte too many", `*2\r\n$1\r\na\r\n$${requestLimits.bytes}\r\n`, "tooLarge"],
])("%s is refused at once", (_, text, failure) => {
  expect(parse(text)).toEqual({ found: [], failure });
});

test.for([1, 3, 100])("empty lines and PING are accepted inline, in chunks of %i", (size) => {
  expect(parse(`\r\n\nPING\r\nPING\n\r\n${encodeRequest(["ECHO", "a"])}`, [size])).toEqual({
    found: [["PING"], ["PING"], ["ECHO", "a"]],
    failure: undefined,
  });
});

test("the largest request may arrive in small chunks", () => {
  const { found } = parse(encodeRequest(["v".repeat(requestLimits.bytes)]), [64]);
  expect(found[0]?.[0]).toHaveLength(requestLimits.bytes);
});
