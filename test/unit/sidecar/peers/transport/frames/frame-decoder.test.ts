import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { FrameDecoder } from "../../../../../../sidecar/peers/transport/frames/frame-decoder.ts";
import { FrameWriter } from "../../../../../../sidecar/peers/transport/frames/frame-writer.ts";
import { SlabPool } from "../../../../../../sidecar/peers/transport/frames/slab-pool.ts";

interface Seen {
  readonly type: number;
  readonly channel: number;
  readonly body: number[];
}

function decoder(maxFrameBytes = 100_000, stopAfter = Infinity) {
  const seen: Seen[] = [];
  const views: Uint8Array[] = [];
  const subject = new FrameDecoder({
    maxFrameBytes,
    sink: {
      onFrame: (type, channel, body) => {
        seen.push({ type, channel, body: [...body] });
        views.push(body);
        return seen.length < stopAfter;
      },
    },
  });
  return { subject, seen, views };
}

function encode(frames: readonly Seen[]): Uint8Array {
  const batches: Uint8Array[] = [];
  const writer = new FrameWriter({
    slabs: new SlabPool(),
    headroomBytes: 0,
    out: (batch) => batches.push(batch),
  });
  for (const { type, channel, body } of frames) writer.frame(type, channel, Uint8Array.from(body));
  writer.flush();
  return new Uint8Array(Buffer.concat(batches));
}

/** Cuts bytes at the given places. */
function cut(bytes: Uint8Array, places: readonly number[]): Uint8Array[] {
  const sorted = [...places].map((place) => place % (bytes.length + 1)).sort((a, b) => a - b);
  return [0, ...sorted].map((from, i) => bytes.slice(from, sorted[i] ?? bytes.length));
}

const frames = fc.array(
  fc.record({
    type: fc.nat(255),
    channel: fc.integer({ min: 0, max: 0xffff_ffff }),
    body: fc.array(fc.nat(255), { maxLength: 300 }),
  }),
  { maxLength: 20 },
);

describe("FrameDecoder", () => {
  test("decodes every frame, wherever the chunks are split", async () => {
    await fc.assert(
      fc.property(frames, fc.array(fc.nat(), { maxLength: 30 }), (sent, places) => {
        const { subject, seen } = decoder();
        for (const chunk of cut(encode(sent), places)) {
          expect(subject.push(chunk)).toBeUndefined();
        }
        expect(seen).toEqual(sent);
      }),
    );
  });

  test("returns a view for a frame within one chunk, and a copy for one that spans chunks", () => {
    const bytes = encode([{ type: 1, channel: 2, body: [3, 4, 5] }]);
    const whole = decoder();
    whole.subject.push(bytes);
    expect(whole.views[0]?.buffer).toBe(bytes.buffer);
    const parts = decoder();
    for (const chunk of cut(bytes, [6])) parts.subject.push(chunk);
    expect(parts.views[0]?.buffer).not.toBe(bytes.buffer);
  });

  test("never throws on random bytes, and gives each violation a code", async () => {
    const bytes = fc.array(fc.uint8Array({ maxLength: 64 }), { maxLength: 20 });
    await fc.assert(
      fc.property(bytes, (chunks) => {
        const { subject } = decoder(1_000);
        for (const chunk of chunks) {
          const violation = subject.push(chunk);
          expect(["MALFORMED", "LIMIT_EXCEEDED", undefined]).toContain(violation?.code);
        }
      }),
    );
  });

  test("never throws on valid frames with mutated bytes", async () => {
    const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(frames, changes, fc.array(fc.nat(), { maxLength: 8 }), (sent, edits, places) => {
        const bytes = encode(sent);
        for (const [place, byte] of edits) if (bytes.length > 0) bytes[place % bytes.length] = byte;
        const { subject } = decoder(1_000);
        for (const chunk of cut(bytes, places)) subject.push(chunk);
      }),
    );
  });

  test("refuses a frame above the size limit by its length alone", () => {
    const { subject, seen } = decoder(100);
    expect(subject.push(Uint8Array.of(101, 0, 0, 0))).toMatchObject({ code: "LIMIT_EXCEEDED" });
    expect(subject.push(encode([{ type: 1, channel: 1, body: [] }]))).toBeUndefined();
    expect(seen).toEqual([]);
  });

  test.each([0, 1])("refuses a frame of %i bytes, in one chunk or in two", (size) => {
    const bytes = Uint8Array.of(size, 0, 0, 0, 9);
    expect(decoder().subject.push(bytes)).toMatchObject({ code: "MALFORMED" });
    const parts = decoder().subject;
    parts.push(bytes.subarray(0, 2));
    expect(parts.push(bytes.subarray(2))).toMatchObject({ code: "MALFORMED" });
  });

  test("refuses a channel number that is not a valid varint", () => {
    const bytes = Uint8Array.of(3, 0, 0, 0, 18, 0x80, 0x80);
    expect(decoder().subject.push(bytes)).toMatchObject({ code: "MALFORMED" });
  });

  test("stops delivering frames once the sink returns false", () => {
    const { subject, seen } = decoder(1_000, 2);
    const frame = { type: 1, channel: 1, body: [1] };
    subject.push(encode([frame, frame, frame]));
    subject.push(encode([frame]));
    expect(seen).toHaveLength(2);
  });
});
