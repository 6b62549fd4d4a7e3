import * as fc from "fast-check";
import { expect, test } from "vitest";
import { FeatureOffer } from "../../../../../../sidecar/peers/transport/frames/feature-offer.ts";

test("two sides agree on the same values or both fail, whatever they offer", async () => {
  const versions = fc.uniqueArray(fc.integer({ min: 1, max: 5 }), { minLength: 1 });
  const sorted = versions.map((list) => list.sort((a, b) => a - b));
  await fc.assert(
    fc.property(sorted, sorted, (ours, theirs) => {
      const here = new FeatureOffer({ framing: ours });
      const there = new FeatureOffer({ framing: theirs });
      const a = here.agree(there.preface);
      const b = there.agree(here.preface);
      const common = ours.filter((version) => theirs.includes(version));
      expect(a.ok).toBe(common.length > 0);
      expect(b.ok).toBe(a.ok);
      if (!a.ok || !b.ok) {
        if (!a.ok) expect(a.violation.code).toBe("NO_COMMON_VALUE");
        return;
      }
      expect(a.agreed.framing).toBe(Math.max(...common));
      expect(b.agreed.framing).toBe(a.agreed.framing);
      expect(a.agreed.mismatch(b.agreed.shared)).toBeUndefined();
      expect(a.agreed.mismatch([])).toBeTypeOf("string");
    }),
  );
});

test("random bytes result in an agreement or a violation, never an exception", async () => {
  const offer = new FeatureOffer();
  const mutated = fc
    .array(fc.tuple(fc.nat(offer.preface.length - 1), fc.nat(255)), { maxLength: 6 })
    .map((edits) => {
      const bytes = offer.preface.slice();
      for (const [place, byte] of edits) bytes[place] = byte;
      return bytes;
    });
  await fc.assert(
    fc.property(fc.oneof(fc.uint8Array(), mutated), (bytes) => {
      const result = offer.agree(bytes);
      if (!result.ok) expect(["MALFORMED", "NO_COMMON_VALUE"]).toContain(result.violation.code);
    }),
  );
});

test("a peer that lacks a feature gets its baseline", () => {
  const bare = Uint8Array.from([...Buffer.from("DHS1\0\0CAP\u0001", "latin1"), ...[0, 0, 0, 0]]);
  const result = new FeatureOffer().agree(bare);
  expect(result).toMatchObject({ ok: true, agreed: { framing: 4, maxFrameBytes: 262_144 } });
});
