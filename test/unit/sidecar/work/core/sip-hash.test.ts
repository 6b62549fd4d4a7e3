import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SipHash } from "../../../../../sidecar/work/core/sip-hash.ts";

const referenceKey = Uint8Array.from({ length: 16 }, (_, index) => index);

function hashOf(key: Uint8Array, value: number): bigint {
  const hash = new SipHash(key);
  hash.hash(value);
  return (BigInt(hash.high >>> 0) << 32n) | BigInt(hash.low >>> 0);
}

/** The paper, section 2, word for word, for a message of 8 bytes. */
function slowHashOf(key: Uint8Array, value: bigint): bigint {
  const words = new DataView(key.buffer, key.byteOffset);
  const k0 = words.getBigUint64(0, true);
  const k1 = words.getBigUint64(8, true);
  const turned = (word: bigint, by: bigint): bigint =>
    BigInt.asUintN(64, (word << by) | (word >> (64n - by)));
  let v0 = k0 ^ 0x736f6d6570736575n;
  let v1 = k1 ^ 0x646f72616e646f6dn;
  let v2 = k0 ^ 0x6c7967656e657261n;
  let v3 = k1 ^ 0x7465646279746573n;
  const rounds = (count: number): void => {
    for (let round = 0; round < count; round += 1) {
      v0 = BigInt.asUintN(64, v0 + v1);
      v1 = turned(v1, 13n) ^ v0;
      v0 = turned(v0, 32n);
      v2 = BigInt.asUintN(64, v2 + v3);
      v3 = turned(v3, 16n) ^ v2;
      v0 = BigInt.asUintN(64, v0 + v3);
      v3 = turned(v3, 21n) ^ v0;
      v2 = BigInt.asUintN(64, v2 + v1);
      v1 = turned(v1, 17n) ^ v2;
      v2 = turned(v2, 32n);
    }
  };
  for (const block of [value, 8n << 56n]) {
    v3 ^= block;
    rounds(2);
    v0 ^= block;
  }
  v2 ^= 0xffn;
  rounds(4);
  return v0 ^ v1 ^ v2 ^ v3;
}

/** Source: SipHash reference code, `vectors.h`, the message 0 … 7. */
test("the hash of 8 bytes matches the reference vector", () => {
  const value = 0x0706050403020100n;
  expect(slowHashOf(referenceKey, value)).toBe(0x93f5f5799a932462n);
  expect(hashOf(referenceKey, Number(value))).toBe(0x93f5f5799a932462n);
});

test("the hash matches the paper's algorithm for any number and key", async () => {
  const keys = fc.uint8Array({ minLength: 16, maxLength: 16 });
  await fc.assert(
    fc.property(keys, fc.maxSafeNat(), (key, value) => {
      expect(hashOf(key, value)).toBe(slowHashOf(key, BigInt(value)));
    }),
  );
});
