import { expect, test } from "vitest";
import { HalfSipHash } from "../../../../../sidecar/sessions/table/half-sip-hash.ts";

const seed = { low: 0x03020100, high: 0x07060504 };

function hashOf(byteLength: number): string {
  const words = new Int32Array(16);
  const bytes = new Uint8Array(words.buffer);
  for (let index = 0; index < byteLength; index += 1) bytes[index] = index;
  const hash = new HalfSipHash(seed);
  hash.hash(words, byteLength);
  const out = new DataView(new ArrayBuffer(8));
  out.setInt32(0, hash.low, true);
  out.setInt32(4, hash.high, true);
  return Array.from(new Uint8Array(out.buffer), (it) => it.toString(16).padStart(2, "0")).join("");
}

/** Source: SipHash reference code, compiled for 1 and 3 rounds; bytes 0 … n − 1. */
test.each(
  [
    "76a5d0212320f72a",
    "87e8748d6fd33397",
    "78ee1fe15d3cd732",
    "3e5239a36bde6c3e",
    "eb24dba0718cae05",
    "83e7464ecbc3bde6",
    "af65e0c64df5d602",
    "3c052d0ab24cf18f",
    "3dcda8311dec7a5f",
    "bd615fbfc1433bf6",
    "3134fba809e041f2",
    "cd3daa72c20b76fb",
    "5577cc5cb3e73f93",
  ].map((vector, length) => [length, vector] as const),
)("the hash of %d bytes matches the reference vector", (length, vector) => {
  expect(hashOf(length)).toBe(vector);
});

test("another seed gives another hash", () => {
  const words = Int32Array.of(1);
  const hashes = [seed, { ...seed, low: 0 }, { ...seed, high: 0 }].map((it) => {
    const hash = new HalfSipHash(it);
    hash.hash(words, 4);
    return hash.low;
  });
  expect(new Set(hashes).size).toBe(3);
});
