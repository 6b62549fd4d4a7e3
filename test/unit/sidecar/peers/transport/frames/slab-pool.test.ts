import { describe, expect, test } from "vitest";
import { type Slab, SlabPool } from "../../../../../../sidecar/peers/transport/frames/slab-pool.ts";

/** Uses `sizeBytes` of a slab for a batch that stays under way. */
function batch(pool: SlabPool, slab: Slab, sizeBytes: number): void {
  slab.used += sizeBytes;
  slab.sent();
  pool.release(slab);
}

describe("a slab with a batch in flight", () => {
  test("is handed out again, but only its unused part", () => {
    const pool = new SlabPool(1_000);
    const slab = pool.acquire(10);
    batch(pool, slab, 400);
    const again = pool.acquire(600);
    expect(again).toBe(slab);
    expect(again.used).toBe(400);
  });

  test("is not handed out if little of it is left", () => {
    const pool = new SlabPool(1_000);
    const slab = pool.acquire(10);
    batch(pool, slab, 950);
    expect(pool.acquire(10)).not.toBe(slab);
  });

  test("is not reset while it is acquired, even when the batch has been written", () => {
    const pool = new SlabPool(1_000);
    const slab = pool.acquire(10);
    batch(pool, slab, 400);
    expect(pool.acquire(10)).toBe(slab);
    slab.written();
    expect(slab.used).toBe(400);
  });
});

describe("a slab whose batches are all written", () => {
  test("is reset if it is idle in the pool", () => {
    const pool = new SlabPool(1_000);
    const slab = pool.acquire(10);
    batch(pool, slab, 400);
    batch(pool, pool.acquire(10), 100);
    slab.written();
    expect(slab.used).toBe(500);
    slab.written();
    expect(slab.used).toBe(0);
  });

  test("returns to the pool if it was full", () => {
    const pool = new SlabPool(1_000);
    const slab = pool.acquire(10);
    batch(pool, slab, 950);
    slab.written();
    expect(pool.acquire(1_000)).toBe(slab);
    expect(slab.used).toBe(0);
  });

  test("returns to the pool if its free part was too small for a request", () => {
    const pool = new SlabPool(1_000);
    const slab = pool.acquire(10);
    batch(pool, slab, 400);
    expect(pool.acquire(700)).not.toBe(slab);
    slab.written();
    expect(pool.acquire(700)).toBe(slab);
  });
});

test("a slab is never reused after a failed write", () => {
  const pool = new SlabPool(1_000);
  const slab = pool.acquire(10);
  batch(pool, slab, 950);
  slab.written(new Error("the stream was destroyed"));
  expect(pool.acquire(10)).not.toBe(slab);
});

test("an acquired slab is not handed out a second time", () => {
  const pool = new SlabPool(1_000);
  expect(pool.acquire(10)).not.toBe(pool.acquire(10));
});

test("an oversized request gets a larger slab, which is not pooled", () => {
  const pool = new SlabPool(1_000);
  const slab = pool.acquire(5_000);
  expect(slab.bytes.length).toBe(5_000);
  pool.release(slab);
  expect(pool.acquire(5_000)).not.toBe(slab);
});
