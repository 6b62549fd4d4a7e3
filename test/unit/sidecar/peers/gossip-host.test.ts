import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  GossipSchema,
  type RumorSchema,
} from "../../../../proto/gen/spillway/discovery/v1/gossip_pb.ts";
import { decodeRumors } from "../../../../sidecar/peers/gossip-host.ts";

const encoded = (count: number, fields: MessageInitShape<typeof RumorSchema> = {}): Uint8Array => {
  const rumor = { nodeId: "web~0a1b2c3d", addresses: ["10.0.0.1"], port: 7_700, ...fields };
  const rumors = Array.from({ length: count }, () => rumor as MessageInitShape<typeof RumorSchema>);
  return toBinary(GossipSchema, create(GossipSchema, { rumors }));
};
const demands = (length: number) => Array.from({ length }, () => ({ name: "d".repeat(63) }));

test("the gossip decoder accepts the largest valid message", () => {
  expect(decodeRumors(encoded(1_024))).toHaveLength(1_024);
  expect(decodeRumors(encoded(1, { demands: demands(1_000) }))).toHaveLength(1);
});

test.each([
  ["too many rumors", encoded(1_025)],
  ["too many bytes", encoded(3, { demands: demands(1_000) })],
  ["too many demands", encoded(1, { demands: demands(1_001) })],
  ["a host name", encoded(1, { addresses: ["example.test"] })],
  ["an invalid node id", encoded(1, { nodeId: "a b" })],
  ["bytes that are not a message", Uint8Array.of(0xff)],
])("the gossip decoder refuses %s", (_, bytes) => {
  expect(decodeRumors(bytes)).toBeUndefined();
});
