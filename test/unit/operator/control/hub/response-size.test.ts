import { create, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { responseBytes, responseLabel } from "../../../../../operator/control/hub/response-size.ts";
import type { ResponseKind } from "../../../../../operator/control/hub/attachment.ts";
import {
  AttachResponseSchema,
  ConfigDeltaSchema,
  PeersDeltaSchema,
  PeerSchema,
  RefusalCode,
  VersionSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  DescriptorSetSchema,
  ResourceSchema,
} from "../../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { refusal } from "../../../../../operator/control/refusal.ts";

function encoded(kind: ResponseKind): number {
  return toBinary(AttachResponseSchema, create(AttachResponseSchema, { kind })).byteLength;
}

const uids = fc.array(fc.string({ maxLength: 300 }), { maxLength: 20 });
const resources = uids.map((all) =>
  all.map((uid) => create(ResourceSchema, { uid, generation: 7n, kind: "Demand", spec: uid })),
);
const peers = uids.map((all) =>
  all.map((nodeId) => create(PeerSchema, { nodeId, incarnation: 3n, demands: [{}] })),
);
const version = create(VersionSchema, { number: 3n, digest: new Uint8Array(32) });
const key = fc.uint8Array({ maxLength: 40 });

describe("the computed size of a response", () => {
  test("equals the encoded size for a configuration delta, also when measured again", async () => {
    await fc.assert(
      fc.property(resources, uids, key, (changed, removed, announcementKey) => {
        const value = create(ConfigDeltaSchema, {
          version,
          resources: changed,
          removed,
          announcementKey,
        });
        const kind = { case: "configDelta", value } as const;
        expect(responseBytes(kind)).toBe(encoded(kind));
        expect(responseBytes(kind)).toBe(encoded(kind));
      }),
    );
  });

  test("equals the encoded size for a peers delta", async () => {
    await fc.assert(
      fc.property(peers, uids, (all, removed) => {
        const value = create(PeersDeltaSchema, { base: version, version, peers: all, removed });
        const kind = { case: "peersDelta", value } as const;
        expect(responseBytes(kind)).toBe(encoded(kind));
      }),
    );
  });

  test.each([
    { case: "refusal", value: refusal(RefusalCode.SILENT, "Nothing came.") },
    {
      case: "descriptorSet",
      value: create(DescriptorSetSchema, { hash: "x", content: new Uint8Array(70_000) }),
    },
  ] as const)("equals the encoded size for any other message", (kind) => {
    expect(responseBytes(kind)).toBe(encoded(kind));
  });
});

test("a delta without a base is labelled as a snapshot", () => {
  const kindOf = (base: typeof version | undefined) => [
    responseLabel({
      case: "configDelta",
      value: create(ConfigDeltaSchema, base === undefined ? {} : { base }),
    }),
    responseLabel({
      case: "peersDelta",
      value: create(PeersDeltaSchema, base === undefined ? {} : { base }),
    }),
  ];
  expect(kindOf(undefined)).toEqual(["configSnapshot", "peersSnapshot"]);
  expect(kindOf(version)).toEqual(["configDelta", "peersDelta"]);
});
