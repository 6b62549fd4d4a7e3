import { expect, test } from "vitest";
import { freeBytes, ReadBuffers } from "../../../runtime/free-buffers.ts";

test("bytes are freed only if they share their buffer with nothing", () => {
  const own = Buffer.from("x".repeat(100_000));
  const shared = new Uint8Array(100_000);
  freeBytes(own);
  freeBytes(shared.subarray(1));
  expect([own.length, shared.length]).toEqual([0, 100_000]);
});

test("the buffer of a read is freed at the next read, and not at its own next chunk", () => {
  const buffers = new ReadBuffers();
  const first = new Uint8Array(16_384);
  const second = new Uint8Array(16_384);
  buffers.next(first.subarray(0, 100));
  buffers.next(first.subarray(100));
  expect(first.length).toBe(16_384);
  buffers.next(second);
  expect([first.length, second.length]).toEqual([0, 16_384]);
});

test("Node's pool of small buffers is never freed", () => {
  const buffers = new ReadBuffers();
  const pooled = Buffer.from("pooled");
  buffers.next(pooled);
  buffers.next(new Uint8Array(1));
  expect(pooled.toString()).toBe("pooled");
});
