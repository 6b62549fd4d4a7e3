import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { SlabAllocator } from "../../../../../runtime/pure/collections/slab-allocator.ts";
import { segmentBufferBytes } from "../../../../../sidecar/peers/transport/frames/wire-limits.ts";

describe("SlabAllocator", () => {
  test("returns copies that are independent of the source and of each other", async () => {
    const sizes = fc.array(fc.oneof(fc.nat(200), fc.constantFrom(1_023, 1_024, 1_025, 9_000)));
    await fc.assert(
      fc.property(sizes, (each) => {
        const room = new SlabAllocator();
        const copies = each.map((size, index) => {
          const source = new Uint8Array(size + 2).fill(index);
          const copy = room.copy(source, 1, size + 1);
          source.fill(255);
          return copy;
        });
        for (const [index, copy] of copies.entries()) {
          expect(copy).toEqual(new Uint8Array(each[index] ?? 0).fill(index));
        }
      }),
      { numRuns: 30 },
    );
  });

  test("puts small payloads in a shared slab, and large ones in their own buffer", () => {
    const room = new SlabAllocator();
    const source = new Uint8Array(2_000);
    const [one, two, large] = [100, 100, 2_000].map((size) => room.copy(source, 0, size));
    expect(one?.buffer).toBe(two?.buffer);
    expect(one?.buffer.byteLength).toBe(8_192);
    expect(large?.buffer.byteLength).toBe(2_000);
  });

  test("really copies from a Buffer, whose slice would be a view", () => {
    const source = Buffer.from([1, 2, 3]);
    const copy = new SlabAllocator().copy(source, 0, 3);
    source.fill(0);
    expect([...copy]).toEqual([1, 2, 3]);
    expect(Buffer.isBuffer(copy)).toBe(false);
  });
});

test("a payload is retained without a copy only if it pins no other data and no reused buffer", () => {
  const isView = (bufferBytes: number, start: number): boolean => {
    const source = new Uint8Array(bufferBytes);
    return new SlabAllocator().retain(source, start, bufferBytes).buffer === source.buffer;
  };
  expect(isView(1_000_000, 100)).toBe(true);
  expect(isView(1_000_000, 10_000)).toBe(false);
  expect(isView(segmentBufferBytes, 0)).toBe(false);
});
