import { createHmac } from "node:crypto";
import { create, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  AnnouncementSchema,
  SignedAnnouncementSchema,
} from "../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { AnnouncementIntake } from "../../../../sidecar/peers/discovery/announcement-intake.ts";
import {
  announcementKey,
  verifyAnnouncement,
  routeHash,
  signAnnouncement,
} from "../../../../sidecar/peers/signed-announcement.ts";
import { announcement, demand } from "./announcements.ts";

const clusterKey = new Uint8Array(32).fill(1);
const key = announcementKey(clusterKey, "c", "ns");
const packet = signAnnouncement(announcement({ demands: [demand("x")] }), key);

const refused = (reason: string): object => ({ ok: false, reason });

function signedWith(fields: { version?: number; mac?: Uint8Array; inner?: Uint8Array }) {
  const inner = fields.inner ?? toBinary(AnnouncementSchema, announcement());
  const mac = createHmac("sha256", key.key).update(inner).digest().subarray(0, 16);
  return toBinary(
    SignedAnnouncementSchema,
    create(SignedAnnouncementSchema, {
      version: fields.version ?? 1,
      announcement: inner,
      mac: fields.mac ?? mac,
    }),
  );
}

describe("the MAC of an announcement", () => {
  test("is the first 16 bytes of HMAC-SHA256 with the namespace's key", () => {
    const derived = createHmac("sha256", clusterKey).update("announcement/ns").digest();
    expect(Buffer.from(key.key)).toEqual(derived);
    const opened = verifyAnnouncement(packet, key);
    expect(opened).toMatchObject({ ok: true, announcement: { nodeId: "b" } });
  });

  test("is BAD_MARK if made with another cluster's key under this cluster's name", () => {
    const other = announcementKey(new Uint8Array(32).fill(2), "c", "ns");
    expect(verifyAnnouncement(signAnnouncement(announcement(), other), key)).toEqual(
      refused("BAD_MARK"),
    );
  });

  test("is BAD_MARK if made with another namespace's key under this namespace's name", () => {
    const other = announcementKey(clusterKey, "c", "other");
    expect(verifyAnnouncement(signAnnouncement(announcement(), other), key)).toEqual(
      refused("BAD_MARK"),
    );
  });

  test.each([0, 15, 17, 32])("of %i bytes is BAD_MARK", (length) => {
    const bytes = signedWith({ mac: new Uint8Array(length) });
    expect(verifyAnnouncement(bytes, key)).toEqual(refused("BAD_MARK"));
  });

  test("covers the received bytes, so a modified announcement is BAD_MARK", () => {
    const mac = createHmac("sha256", key.key)
      .update(toBinary(AnnouncementSchema, announcement()))
      .digest()
      .subarray(0, 16);
    const inner = toBinary(AnnouncementSchema, announcement({ sessionPort: 7001 }));
    expect(verifyAnnouncement(signedWith({ inner, mac }), key)).toEqual(refused("BAD_MARK"));
  });
});

describe("verifyAnnouncement", () => {
  test("refuses 1,201 bytes as OVERSIZE before it decodes anything", () => {
    expect(verifyAnnouncement(new Uint8Array(1_201), key)).toEqual(refused("OVERSIZE"));
    expect(verifyAnnouncement(new Uint8Array(1_200), key)).toEqual(refused("MALFORMED"));
  });

  test.each([0, 2, 4_000_000_000])("refuses version %i as UNKNOWN_VERSION", (version) => {
    expect(verifyAnnouncement(signedWith({ version }), key)).toEqual(refused("UNKNOWN_VERSION"));
  });

  test("refuses another cluster as OTHER_CLUSTER, even with a valid MAC", () => {
    const bytes = signAnnouncement(announcement({ clusterId: "d" }), key);
    expect(verifyAnnouncement(bytes, key)).toEqual(refused("OTHER_CLUSTER"));
  });

  test("refuses another namespace as OTHER_NAMESPACE", () => {
    const other = announcementKey(clusterKey, "c", "other");
    const bytes = signAnnouncement(announcement({ namespace: "other" }), other);
    expect(verifyAnnouncement(bytes, key)).toEqual(refused("OTHER_NAMESPACE"));
  });

  test("refuses an address that would need a DNS lookup", () => {
    const opened = (addresses: string[]) =>
      verifyAnnouncement(signAnnouncement(announcement({ addresses }), key), key);
    expect(opened(["10.0.0.1", "fe80::1%eth0"]).ok).toBe(true);
    expect(opened(["10.0.0.1", "a.slow.example"])).toEqual(refused("MALFORMED"));
  });

  test.each([
    ["nothing", new Uint8Array(0), "UNKNOWN_VERSION"],
    ["a packet of something else", Buffer.from("M-SEARCH * HTTP/1.1"), "UNKNOWN_VERSION"],
    ["a malformed inner message", signedWith({ inner: new Uint8Array([0xff]) }), "MALFORMED"],
  ])("refuses a packet that contains %s", (_, bytes, reason) => {
    expect(verifyAnnouncement(bytes, key)).toEqual(refused(reason));
  });
});

describe("signed announcements with random input", () => {
  const intake = (): AnnouncementIntake =>
    new AnnouncementIntake({ nodeId: "a", incarnation: 1, replayWindowMs: 60_000 });

  test("random bytes are refused without throwing", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 1_300 }), (bytes) => {
        expect(verifyAnnouncement(bytes, key).ok).toBe(false);
      }),
      { numRuns: 2_000 },
    );
  });

  test("a packet with changed, removed or added bytes is refused or decodes the same", async () => {
    const original = verifyAnnouncement(packet, key);
    const edit = fc.tuple(fc.constantFrom("set", "cut", "add"), fc.nat(), fc.nat({ max: 255 }));
    await fc.assert(
      fc.property(fc.array(edit, { minLength: 1, maxLength: 4 }), (edits) => {
        const bytes = [...packet];
        for (const [kind, at, byte] of edits) {
          const where = at % (bytes.length + 1);
          bytes.splice(where, kind === "add" ? 0 : 1, ...(kind === "cut" ? [] : [byte]));
        }
        const opened = verifyAnnouncement(new Uint8Array(bytes), key);
        // Unknown fields of the envelope and doubled ones may be added without harm.
        if (opened.ok) expect(opened).toEqual(original);
      }),
      { numRuns: 5_000 },
    );
  });

  test("a signed announcement with any fields is accepted or refused without throwing", async () => {
    const names = fc.string({ maxLength: 80 });
    const u64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
    const u32 = fc.nat({ max: 0xffff_ffff });
    const fields = fc.record({
      nodeId: names,
      incarnation: u64,
      sequence: u64,
      sentAtMs: u64,
      addresses: fc.array(names, { maxLength: 10 }),
      sessionPort: u32,
      certificateFingerprint: fc.uint8Array({ maxLength: 40 }),
      demands: fc.array(names.map((name) => demand(name))),
      ttlMs: u32,
      goodbye: fc.boolean(),
      packetIndex: u32,
      packetCount: u32,
    });
    await fc.assert(
      fc.property(fields, (any) => {
        const opened = verifyAnnouncement(signAnnouncement(announcement(any), key), key);
        if (!opened.ok) return;
        const received = { announcement: opened.announcement, fromAddress: "10.0.0.2" };
        const result = intake().receive({ ...received, receivedAtEpochMs: 1_000_000 }, 0);
        expect(["refused", "heard", "goodbye", "own"]).toContain(result.type);
      }),
      { numRuns: 2_000 },
    );
  });

  test("signing and verifying round-trips", async () => {
    await fc.assert(
      fc.property(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), fc.string(), (sequence, name) => {
        const value = announcement({ sequence, demands: [demand(name)] });
        const opened = verifyAnnouncement(signAnnouncement(value, key), key);
        expect(opened).toEqual({ ok: true, announcement: value });
      }),
    );
  });
});

describe("a route hash", () => {
  test("is the first 8 bytes of SHA-256 over the zero-terminated names", () => {
    // printf 'ns\0pkg.Request\0pkg.Response\0' | sha256sum
    expect(routeHash("ns", "pkg.Request", "pkg.Response")).toBe(0x1ae884ec36fb6497n);
  });

  test("differs when the same characters are split into different names", () => {
    expect(routeHash("ab", "c", "d")).not.toBe(routeHash("a", "bc", "d"));
    expect(routeHash("a", "bc", "d")).not.toBe(routeHash("a", "b", "cd"));
  });

  test("is sent on the wire as its raw bytes", () => {
    const hash = routeHash("ns", "a.B", "c.D");
    const bytes = new Uint8Array(8);
    new DataView(bytes.buffer).setBigUint64(0, hash, true);
    const whole = Buffer.from(
      signAnnouncement(announcement({ demands: [demand("x", { routeHash: hash })] }), key),
    );
    expect(whole.includes(Buffer.from(bytes))).toBe(true);
  });
});
