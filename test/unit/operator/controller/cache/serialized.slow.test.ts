import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Serialized, StringPool } from "../../../../../operator/controller/cache/serialized.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";

const mebibyte = 1_048_576;

/** Bytes that 200 texts take, each made of 256 KiB of its own. */
function heldBytes(keep: (text: string) => string): number {
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  const kept = Array.from({ length: 200 }, () =>
    keep(Buffer.alloc(mebibyte / 4, "x").toString("latin1")),
  );
  collectGarbage();
  const held = process.memoryUsage().heapUsed - before;
  expect(new Set(kept).size).toBe(1);
  return held;
}

test("a repeated string is stored once", () => {
  const pool = new StringPool();
  expect(heldBytes((text) => pool.intern(text))).toBeLessThan(10 * mebibyte);
});

test("an interned substring does not retain its parent string", () => {
  expect(heldBytes((text) => new StringPool().intern(text.slice(0, 100)))).toBeLessThan(
    10 * mebibyte,
  );
});

test("interning returns an equal string, however many came before it", () => {
  const pool = new StringPool();
  for (let at = 0; at < 10_000; at += 1) expect(pool.intern(`shop/${at}`)).toBe(`shop/${at}`);
  expect(pool.intern("shop/1")).toBe("shop/1");
});

test("a serialized value is read as it was written", async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: "binary" }), (value) => {
      expect(JSON.stringify(Serialized.of(value).read())).toBe(JSON.stringify(value));
    }),
  );
});

test("an equal value is not stored twice", () => {
  const previous = Serialized.of({ ready: 1 });
  expect(Serialized.of({ ready: 1 }, previous)).toBe(previous);
  expect(Serialized.of({ ready: 2 }, previous)).not.toBe(previous);
});

test("one character beyond Latin-1 doubles the size", () => {
  expect([Serialized.of("abcé").sizeBytes, Serialized.of("abc→").sizeBytes]).toEqual([6, 12]);
});
