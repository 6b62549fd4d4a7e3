import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PrefaceReader } from "../../../../../sidecar/peers/transport/signalling-stream.ts";
import { maxPrefaceBytes } from "../../../../../sidecar/peers/transport/frames/feature-offer.ts";

function prefixed(blob: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(4 + blob.length);
  new DataView(bytes.buffer).setUint32(0, blob.length, true);
  bytes.set(blob, 4);
  return bytes;
}

test("PrefaceReader returns the preface and the offset of the frames, for any chunk size", async () => {
  const input = fc.tuple(fc.uint8Array({ maxLength: 50 }), fc.uint8Array({ maxLength: 9 }));
  await fc.assert(
    fc.property(input, fc.integer({ min: 1, max: 60 }), ([blob, after], size) => {
      const reader = new PrefaceReader();
      const bytes = Buffer.concat([prefixed(blob), after]);
      for (let at = 0; at < bytes.length; at += size) {
        const chunk = bytes.subarray(at, at + size);
        const progress = reader.push(chunk);
        if (progress.type === "more") continue;
        expect(progress.type).toBe("done");
        if (progress.type !== "done") return;
        expect([...progress.preface]).toEqual([...blob]);
        expect(at + progress.rest).toBe(4 + blob.length);
        return;
      }
      throw new Error("never done");
    }),
  );
});

test("PrefaceReader refuses a length above the limit before it buffers anything", () => {
  const length = new Uint8Array(4);
  new DataView(length.buffer).setUint32(0, maxPrefaceBytes + 1, true);
  expect(new PrefaceReader().push(length)).toMatchObject({
    type: "violation",
    violation: { code: "LIMIT_EXCEEDED" },
  });
});
