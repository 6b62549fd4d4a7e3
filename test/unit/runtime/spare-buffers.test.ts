import { expect, test } from "vitest";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";
import { maxSpareMessageBytes, SpareBuffers } from "../../../runtime/spare-buffers.ts";

test("a buffer is overwritten when it is given back, and then reused", () => {
  const spares = new SpareBuffers();
  const first = spares.borrow(100).fill(7);
  spares.giveBack(first);
  expect(first).toEqual(new Uint8Array(100));
  expect(spares.borrow(200).buffer).toBe(first.buffer);
});

test("borrowers never share a buffer, and only a few get spares", () => {
  const spares = new SpareBuffers();
  const all = Array.from({ length: 10 }, () => spares.borrow(100));
  expect(new Set(all.map(({ buffer }) => buffer)).size).toBe(10);
  expect(all.filter((it) => spares.has(it))).toHaveLength(4);
});

test("a payload that is retained survives its message, on both sides of the largest spare", () => {
  const spares = new SpareBuffers();
  for (const sizeBytes of [maxSpareMessageBytes, maxSpareMessageBytes + 1]) {
    const message = spares.borrow(sizeBytes).fill(7);
    expect(spares.has(message)).toBe(sizeBytes === maxSpareMessageBytes);
    const retained = new SlabAllocator().retain(message, 0, sizeBytes);
    spares.giveBack(message);
    expect(retained.every((byte) => byte === 7)).toBe(true);
  }
});
