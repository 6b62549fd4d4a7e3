import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ByteBudget } from "../../../runtime/byte-budget.ts";

/** A budget of 100 bytes, of which the oldest holder has 90. */
function nearlyFull() {
  const budget = new ByteBudget(100);
  const oldest = budget.open(200);
  oldest.tryReserve(90);
  return { budget, oldest };
}

describe("a byte budget", () => {
  test("lets no small reservation overtake a large one that waits", async () => {
    const { budget, oldest } = nearlyFull();
    const large = budget.open(100).reserve(50);
    expect(budget.open().tryReserve(1)).toBe(false);
    const small = budget.open().reserve(1);
    expect(budget.usedBytes).toBe(90);
    oldest.release(45);
    expect(await Promise.all([large, small])).toEqual([true, true]);
    expect(budget.usedBytes).toBe(96);
  });

  test("makes holders wait under a lower limit, and lets them go on under a higher one", async () => {
    const { budget } = nearlyFull();
    budget.limitBytes = 50;
    const waiting = budget.open().reserve(5);
    expect(budget.usedBytes).toBe(90);
    budget.limitBytes = 95;
    expect([await waiting, budget.usedBytes]).toEqual([true, 95]);
  });

  test("counts a corrected estimate at once, and others wait for the excess", async () => {
    const { budget, oldest } = nearlyFull();
    const response = budget.open();
    response.tryReserve(5);
    response.resize(50);
    const waiting = budget.open().reserve(20);
    oldest.release(30);
    expect(budget.usedBytes).toBe(110);
    response.resize(10);
    expect([await waiting, budget.usedBytes]).toEqual([true, 90]);
  });

  test("lets only the oldest holder exceed the budget, up to that holder's own limit", () => {
    const { budget, oldest } = nearlyFull();
    expect(budget.open(200).tryReserve(11)).toBe(false);
    expect(oldest.tryReserve(110)).toBe(true);
    expect(oldest.tryReserve(1)).toBe(false);
  });

  test("limits a stalled stream to a quarter of the budget, and serves the others", async () => {
    const budget = new ByteBudget(100);
    const stream = budget.open();
    expect(stream.tryReserve(25)).toBe(true);
    const next = stream.reserve(10);
    expect(budget.open().tryReserve(25)).toBe(true);
    expect(stream.heldBytes).toBe(25);
    stream.release(10);
    expect(await next).toBe(true);
  });

  test.each(["aborted", "closed"])(
    "serves later reservations when a waiting one is %s",
    async (how) => {
      const { budget } = nearlyFull();
      const controller = new AbortController();
      const holder = budget.open(100);
      const large = holder.reserve(50, controller.signal);
      const small = budget.open().reserve(5);
      if (how === "aborted") controller.abort();
      else holder.close();
      expect(await Promise.all([large, small])).toEqual([false, true]);
      expect(budget.usedBytes).toBe(95);
    },
  );

  test("lets any number of partial uploads finish, using at most one upload over budget", async () => {
    const chunks = fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(fc.array(chunks, { maxLength: 30 }), async (uploads) => {
        const budget = new ByteBudget(100);
        await Promise.all(
          uploads.map(async (sizes) => {
            const holder = budget.open(160);
            for (const bytes of sizes) {
              expect(await holder.reserve(bytes)).toBe(true);
              expect(budget.usedBytes).toBeLessThanOrEqual(100 + 160);
            }
            holder.close();
          }),
        );
        expect(budget.usedBytes).toBe(0);
      }),
    );
  });
});
