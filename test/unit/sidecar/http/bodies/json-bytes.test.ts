import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeJson } from "../../../../../sidecar/http/bodies/json-bytes.ts";

test("plain data is written as JSON.stringify writes it", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      expect(encodeJson(value).toString()).toBe(JSON.stringify(value));
    }),
  );
});

test("a payload that is JSON already is inserted as it is", () => {
  const result = Buffer.from('{"id":18446744073709551615,"name":"ü"}');
  const bytes = encodeJson({ before: 1, absent: undefined, outcome: { result }, after: [] });
  expect(bytes.toString()).toBe(`{"before":1,"outcome":{"result":${String(result)}},"after":[]}`);
});
