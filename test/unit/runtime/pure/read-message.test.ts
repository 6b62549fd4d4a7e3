import { toBinary } from "@bufbuild/protobuf";
import { ListValueSchema, StringValueSchema } from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";
import { readMessage } from "../../../../runtime/pure/read-message.ts";

test("a message with too many values is refused before it is decoded", () => {
  const emptyValues = Buffer.alloc(1_048_576, Buffer.from([0x0a, 0]));
  expect(() => readMessage(ListValueSchema, emptyValues)).toThrow(/values, but at most/);
  expect(readMessage(ListValueSchema, emptyValues.subarray(0, 20_000)).values).toHaveLength(10_000);
});

test("unknown fields of a message are not retained", () => {
  const unknown = Buffer.alloc(100_000, Buffer.from([15 << 3, 1]));
  const known = toBinary(StringValueSchema, {
    $typeName: "google.protobuf.StringValue",
    value: "a",
  });
  const message = readMessage(StringValueSchema, Buffer.concat([unknown, known]));
  expect(message.value).toBe("a");
  expect(message.$unknown).toBeUndefined();
});
