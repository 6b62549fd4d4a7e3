import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { AnnouncementSchema } from "../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import {
  maxAnnouncedDemands,
  maxAnnouncementBytes,
  decodePeerAnnouncement,
  encodePeerAnnouncement,
} from "../../../../sidecar/peers/peer-announcement.ts";
import { demand } from "./announcements.ts";

const self = { clusterId: "c", namespace: "ns", nodeId: "b", incarnation: 3 };
const peer = { ...self, fingerprint: "", address: "10.0.0.2" };

test("a node's announced demands round-trip through encoding and decoding", () => {
  const demands = [demand("x"), demand("y")];
  const read = decodePeerAnnouncement(encodePeerAnnouncement(self, demands), peer);
  expect(read).toEqual({ ok: true, demands });
});

test("an unknown field is discarded, because it could be as large as a message", () => {
  const bytes = toBinary(
    AnnouncementSchema,
    create(AnnouncementSchema, {
      ...self,
      incarnation: 3n,
      demands: [
        { ...demand("x"), $unknown: [{ no: 99, wireType: 2, data: Uint8Array.of(2, 7, 7) }] },
      ],
    }),
  );
  expect(bytes.length).toBeGreaterThan(encodePeerAnnouncement(self, [demand("x")]).length);
  expect(decodePeerAnnouncement(bytes, peer)).toEqual({ ok: true, demands: [demand("x")] });
});

test("a message with millions of empty demands is refused before it uses much memory", () => {
  const emptyDemand = Buffer.from([(10 << 3) | 2, 0]);
  const startedBytes = process.memoryUsage().heapUsed;
  const read = decodePeerAnnouncement(Buffer.alloc(16 * 1_048_576, emptyDemand), peer);
  expect(read).toMatchObject({ ok: false, code: "LIMIT_EXCEEDED" });
  expect(process.memoryUsage().heapUsed - startedBytes).toBeLessThan(50 * 1_048_576);
});

test("the largest valid announcement is accepted", () => {
  const most = 0xffff_ffff;
  const largest = {
    ...demand("d".repeat(63)),
    routeHash: 2n ** 64n - 1n,
    desiredProviders: most,
    maxProviders: most,
    connectedWorkers: most,
  };
  const names = { clusterId: "c".repeat(253), namespace: "n".repeat(63), nodeId: "i".repeat(253) };
  const from = { ...self, ...names };
  const demands = Array.from({ length: maxAnnouncedDemands }, () => largest);
  const bytes = encodePeerAnnouncement(from, demands);
  expect(bytes.length).toBeLessThan(maxAnnouncementBytes);
  expect(decodePeerAnnouncement(bytes, { ...peer, ...from })).toMatchObject({ ok: true });
});

test.each([
  ["in the name of another node", { ...self, nodeId: "other" }, [], "IDENTITY_MISMATCH"],
  ["with the name of a demand too long", self, [demand("d".repeat(64))], "MALFORMED"],
  [
    "with too many demands",
    self,
    Array.from({ length: maxAnnouncedDemands + 1 }, () => demand("x")),
    "LIMIT_EXCEEDED",
  ],
])(
  "an announcement %s is refused with a code that closes the connection",
  (_, from, demands, code) => {
    const read = decodePeerAnnouncement(encodePeerAnnouncement(from, demands), peer);
    expect(read).toMatchObject({ ok: false, code });
  },
);
