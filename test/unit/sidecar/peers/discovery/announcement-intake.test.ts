import type { MessageInitShape } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import type { AnnouncementSchema } from "../../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import {
  AnnouncementIntake,
  type IntakeResult,
} from "../../../../../sidecar/peers/discovery/announcement-intake.ts";
import { announcement, demand } from "../announcements.ts";

type Fields = MessageInitShape<typeof AnnouncementSchema>;

function intake(): (fields?: Fields, nowMs?: number, epochMs?: number) => IntakeResult {
  const taker = new AnnouncementIntake({ nodeId: "a", incarnation: 5, replayWindowMs: 60_000 });
  return (fields = {}, nowMs = 0, receivedAtEpochMs = 1_000_000) =>
    taker.receive(
      { announcement: announcement(fields), fromAddress: "10.0.0.2", receivedAtEpochMs },
      nowMs,
    );
}

const refused = (reason: string): object => ({ type: "refused", reason });
const demandsOf = (result: IntakeResult): string[] | undefined =>
  result.type === "heard" ? result.sighting.demands?.map((d) => d.name).toSorted() : undefined;

describe("an announcement", () => {
  test("from an unknown node is reported as new, with endpoints and demands", () => {
    const result = intake()({
      demands: [demand("thumbs")],
      certificateFingerprint: new Uint8Array(32).fill(0x0f),
    });
    expect(result).toMatchObject({
      type: "heard",
      isNew: true,
      sighting: {
        nodeId: "b",
        incarnation: 1,
        endpoints: [{ host: "10.0.0.2", port: 7000 }],
        fingerprint: "0f".repeat(32),
        demands: [{ name: "thumbs" }],
        ttlMs: 25_000,
      },
    });
  });

  test("from a known node is accepted, but not reported as new", () => {
    const take = intake();
    take();
    expect(take({ sequence: 2n })).toMatchObject({ type: "heard", isNew: false });
  });

  test("from a node whose TTL had expired is reported as new", () => {
    const take = intake();
    take({}, 0);
    expect(take({ sequence: 2n }, 25_000)).toMatchObject({ isNew: false });
    expect(take({ sequence: 3n }, 50_001)).toMatchObject({ isNew: true });
  });

  test("from a newer incarnation is reported as new, and restarts the sequence", () => {
    const take = intake();
    take({ sequence: 900n });
    expect(take({ incarnation: 2n, sequence: 1n })).toMatchObject({ type: "heard", isNew: true });
  });

  test("from this node is recognized as its own, not refused", () => {
    expect(intake()({ nodeId: "a", incarnation: 5n })).toEqual({ type: "own" });
  });
});

describe("announcement validation", () => {
  test("refuses this node's id with another incarnation as OWN_NODE_ID", () => {
    expect(intake()({ nodeId: "a", incarnation: 6n })).toEqual(refused("OWN_NODE_ID"));
  });

  test("refuses an older incarnation as OLD_INCARNATION", () => {
    const take = intake();
    take({ incarnation: 2n });
    expect(take({ incarnation: 1n, sequence: 99n })).toEqual(refused("OLD_INCARNATION"));
  });

  test("refuses an incarnation's first packet with too much clock skew as TIME_WINDOW", () => {
    expect(intake()({}, 0, 1_060_001)).toEqual(refused("TIME_WINDOW"));
    expect(intake()({}, 0, 939_999)).toEqual(refused("TIME_WINDOW"));
    expect(intake()({}, 0, 1_060_000)).toMatchObject({ type: "heard" });
  });

  test("leaves the known incarnation unchanged when it refuses a newer one's first packet", () => {
    const take = intake();
    take({ sequence: 1n });
    expect(take({ incarnation: 2n }, 0, 9_000_000)).toEqual(refused("TIME_WINDOW"));
    expect(take({ sequence: 2n })).toMatchObject({ type: "heard", isNew: false });
  });

  test("ignores the clock of a known sender, and relies on its sequence number", () => {
    const take = intake();
    take();
    expect(take({ sequence: 2n, sentAtMs: 1n })).toMatchObject({ type: "heard" });
  });

  test("refuses a repeated packet as DUPLICATE", () => {
    const take = intake();
    take({ sequence: 4n });
    expect(take({ sequence: 4n })).toEqual(refused("DUPLICATE"));
  });

  test("refuses a packet that is older than the replay window as REPLAYED", () => {
    const take = intake();
    take({ sequence: 1000n });
    expect(take({ sequence: 700n })).toEqual(refused("REPLAYED"));
  });

  test("refuses a replayed packet from before a goodbye, so it cannot revive the node", () => {
    const take = intake();
    take({ sequence: 1n });
    expect(take({ sequence: 2n, goodbye: true })).toEqual({
      type: "goodbye",
      nodeId: "b",
      incarnation: 1,
    });
    expect(take({ sequence: 1n })).toEqual(refused("DUPLICATE"));
    expect(take({ sequence: 3n })).toMatchObject({ type: "heard", isNew: true });
  });

  test("refuses the 4,097th node as TOO_MANY_NODES until another one has expired", () => {
    const take = intake();
    for (let i = 0; i < 4_096; i++) take({ nodeId: `n${i}` });
    expect(take({ nodeId: "late" })).toEqual(refused("TOO_MANY_NODES"));
    expect(take({ nodeId: "n7", sequence: 2n })).toMatchObject({ type: "heard" });
    expect(take({ nodeId: "late" }, 200_000)).toMatchObject({ type: "heard" });
  });

  test.each([
    ["no node id", { nodeId: "" }],
    ["a long node id", { nodeId: "n".repeat(64) }],
    ["a node id with a space", { nodeId: "a b" }],
    ["an incarnation beyond 2^53", { incarnation: 2n ** 53n }],
    ["sequence 0", { sequence: 0n }],
    ["a sequence beyond 2^53", { sequence: 2n ** 53n }],
    ["port 0", { sessionPort: 0 }],
    ["port 65,536", { sessionPort: 65_536 }],
    ["ttl 0", { ttlMs: 0 }],
    ["a ttl over 10 minutes", { ttlMs: 600_001 }],
    ["packet count 0", { packetCount: 0 }],
    ["packet count 257", { packetCount: 257 }],
    ["a packet index outside the count", { packetIndex: 1 }],
    ["a fingerprint of 31 bytes", { certificateFingerprint: new Uint8Array(31) }],
    ["9 addresses", { addresses: Array.from({ length: 9 }, (_, i) => `10.0.0.${i}`) }],
    ["an empty address", { addresses: [""] }],
    ["an address with a slash", { addresses: ["10.0.0.1/x"] }],
    ["a long address", { addresses: ["a".repeat(65)] }],
    ["a demand without a name", { demands: [demand("")] }],
    ["a demand with a long name", { demands: [demand("d".repeat(64))] }],
  ] satisfies [string, Fields][])("refuses %s as MALFORMED", (_, fields) => {
    expect(intake()(fields)).toEqual(refused("MALFORMED"));
  });

  test("accepts a goodbye without a port", () => {
    expect(intake()({ goodbye: true, sessionPort: 0 })).toMatchObject({ type: "goodbye" });
  });
});

describe("the endpoints of an announcement", () => {
  test("begin with the source address if the announcement lists it", () => {
    const result = intake()({ addresses: ["192.168.0.9", "10.0.0.2"] });
    expect(result).toMatchObject({
      sighting: { endpoints: [{ host: "10.0.0.2" }, { host: "192.168.0.9" }] },
    });
  });

  test("exclude the source address if the announcement lists only others", () => {
    const result = intake()({ addresses: ["192.168.0.9"] });
    expect(result).toMatchObject({ sighting: { endpoints: [{ host: "192.168.0.9" }] } });
  });

  test("fall back to the source address if the announcement lists none", () => {
    expect(intake()({ addresses: [] })).toMatchObject({
      sighting: { endpoints: [{ host: "10.0.0.2", port: 7000 }] },
    });
  });
});

describe("an announcement round of several packets", () => {
  const packet = (first: number, index: number, names: string[]): Fields => ({
    sequence: BigInt(first + index),
    packetIndex: index,
    packetCount: 2,
    demands: names.map((n) => demand(n)),
  });

  test("adds its demands packet by packet", () => {
    const take = intake();
    expect(demandsOf(take(packet(1, 0, ["x"])))).toEqual(["x"]);
    expect(demandsOf(take(packet(1, 1, ["y"])))).toEqual(["x", "y"]);
  });

  test("removes a missing demand only once all its packets have arrived", () => {
    const take = intake();
    take(packet(1, 0, ["x"]));
    take(packet(1, 1, ["y"]));
    expect(demandsOf(take(packet(3, 0, ["x"])))).toEqual(["x", "y"]);
    // Packet 1 of the round of 3 is lost.
    expect(demandsOf(take(packet(5, 0, ["x"])))).toEqual(["x", "y"]);
    expect(demandsOf(take(packet(5, 1, [])))).toEqual(["x"]);
  });

  test("is complete whatever the order of its packets", () => {
    const take = intake();
    take({ sequence: 1n, demands: [demand("old")] });
    take(packet(2, 1, ["y"]));
    expect(demandsOf(take(packet(2, 0, ["x"])))).toEqual(["x", "y"]);
  });

  test("does not override a newer round when it arrives late", () => {
    const take = intake();
    take(packet(1, 0, ["x"]));
    take({ sequence: 3n, demands: [] });
    expect(demandsOf(take(packet(1, 1, ["y"])))).toEqual([]);
  });
});

test("all Demands of a node are recorded, however many nodes announced before it", () => {
  const take = intake();
  for (let node = 0; node < 1_000; node++) take({ nodeId: `n${node}` });
  const demands = Array.from({ length: 50 }, (_, index) => demand(`d${index}`));
  expect(demandsOf(take({ nodeId: "last", demands }))).toHaveLength(50);
});
