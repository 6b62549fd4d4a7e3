import { expect, test } from "vitest";
import { parseBulkAddBody } from "../../../../../sidecar/http/bodies/json-body.ts";

test("the requests of a batch are preserved byte for byte", () => {
  const request = '{"id":18446744073709551615,"request":0,"jobs":[{"request":"]}"}]}';
  const body = `{"jobs":[{"options":{"priority":0},"request":${request}},{"request":0},{},7]}`;
  expect(parseBulkAddBody(Buffer.from(body))).toEqual({
    jobs: [
      { options: { priority: 0 }, request: Buffer.from(request) },
      { request: Buffer.from("0") },
      {},
      7,
    ],
  });
});

test("the requests of a batch may have as many values together as one payload", () => {
  const batchOf = (values: number) => {
    const job = `{"request":[${"0,".repeat(values / 2)}0]}`;
    return Buffer.from(`{"jobs":[${job},${job}]}`);
  };
  expect(parseBulkAddBody(batchOf(1_999_992))).toHaveProperty("jobs.length", 2);
  expect(() => parseBulkAddBody(batchOf(2_000_000))).toThrow(/2000008 values.* 2000000/);
});

test.each(['{"jobs":[{"request":{]}', '{"jobs":[]} x'])(
  "the malformed batch %s is refused",
  (body) => {
    expect(() => parseBulkAddBody(Buffer.from(body))).toThrow(/JSON/);
  },
);
