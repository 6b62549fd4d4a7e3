import { create, createRegistry, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ApplicationErrorSchema } from "../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { createPayloadCodec } from "../../../../sidecar/contract/contract-payload.ts";
import { createJsonCodec } from "../../../../sidecar/contract/json-payload.ts";
import { excerptText } from "../../../../sidecar/contract/payload-excerpt.ts";

test("a message that is cut anywhere shows the fields before the cut", () => {
  const schema = ApplicationErrorSchema;
  const codec = createPayloadCodec(schema, createRegistry(schema));
  const bytes = toBinary(schema, create(schema, { code: "A", message: "bü", retryable: true }));
  const texts = [...bytes.keys(), bytes.length].map((end) =>
    excerptText(bytes.subarray(0, end), codec),
  );
  expect([...new Set(texts)]).toEqual([
    "{}",
    '{"code":"A"}',
    '{"code":"A","message":"b"}',
    '{"code":"A","message":"bü"}',
    '{"code":"A","message":"bü","retryable":true}',
  ]);
});

test("JSON is cut before half of a character", () => {
  expect(excerptText(Buffer.from('["bü"]').subarray(0, 4), createJsonCodec("json:a"))).toBe('["b');
});
