import { fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  AnySchema,
  FileDescriptorSetSchema,
  StringValueSchema as Text,
} from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import { NodeConfigSchema } from "../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { descriptorSetOf, messageCodec } from "../../../../sidecar/contract/message-codec.ts";

describe("messageCodec", () => {
  const codec = messageCodec(NodeConfigSchema);

  test("fills in the defaults of a plain object, and round-trips it through bytes", () => {
    const message = codec.create({ nodeId: "a" });
    expect(message.clusterId).toBe("");
    expect(codec.fromBinary(codec.toBinary(message))).toEqual(message);
  });

  test("refuses a field of another type instead of misreading it", () => {
    expect(() => messageCodec(Text).fromBinary(Uint8Array.of(0x08, 0))).toThrow("another type");
  });

  test("encodes a large bytes field once, with the other fields", () => {
    const any = messageCodec(AnySchema);
    const message = any.create({ typeUrl: "a", value: Buffer.alloc(70_000, "abc") });
    expect(Buffer.compare(any.toBinary(message), toBinary(AnySchema, message))).toBe(0);
  });

  test("decodes bytes fields and unknown fields into memory that they share with nothing", () => {
    const any = messageCodec(AnySchema);
    const unknown = Uint8Array.of(0x1a, 2, 7, 7);
    const encoded = any.toBinary(any.create({ typeUrl: "a", value: Buffer.from("mine") }));
    const frame = Buffer.concat([encoded, unknown, Buffer.from("the next job")]);
    const { value, $unknown } = any.fromBinary(frame.subarray(0, encoded.length + unknown.length));
    expect(Buffer.from(value.buffer).toString()).toBe("mine");
    expect($unknown?.map(({ data }) => data.buffer.byteLength)).toEqual([3]);
  });

  test("returns an existing message unchanged", () => {
    const message = codec.create({ nodeId: "a" });
    expect(codec.create(message)).toBe(message);
  });

  test("throws for malformed bytes", () => {
    expect(() => codec.fromBinary(new Uint8Array([0xff]))).toThrow();
  });
});

describe("descriptorSetOf", () => {
  test("includes each file once, with imports before the files that import them", () => {
    const { file } = fromBinary(FileDescriptorSetSchema, descriptorSetOf([NodeConfigSchema, Text]));
    expect(file.map(({ name }) => name)).toEqual([
      "google/protobuf/duration.proto",
      "spillway/control/v1/node_config.proto",
      "google/protobuf/wrappers.proto",
    ]);
  });
});
