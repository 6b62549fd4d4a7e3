import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  deepEqual,
  StatusSchedule,
  type WritableStatus,
} from "../../../../operator/reconcile/index.ts";
import { ReferenceStatusSchedule } from "./reference-status-schedule.ts";
import { startMs } from "./reconcile-rig.ts";

interface Counted {
  readonly jobs?: { readonly ready: number };
  readonly conditions: WritableStatus["conditions"];
}

function status(ready: number, ready2 = "True"): Counted {
  return { jobs: { ready }, conditions: [{ type: "Ready", status: ready2, reason: "Serving" }] };
}

function spokenOf(observedGeneration: number): Counted {
  return {
    ...status(5),
    conditions: status(5).conditions.map((it) => ({ ...it, observedGeneration })),
  };
}

function keys(due: readonly { readonly key: string }[]): string[] {
  return due.map(({ key }) => key);
}

function expectNone(due: readonly unknown[]): void {
  if (due.length > 0) throw new Error("nothing was to be taken");
}

/** A schedule in which `a` stands with 5 ready jobs, written at the start. */
function written(): StatusSchedule<Counted> {
  const schedule = new StatusSchedule<Counted>();
  schedule.setDesired("a", status(5), { nowMs: startMs });
  expect(keys(schedule.takeDue(startMs, 10))).toEqual(["a"]);
  schedule.done("a", status(5), startMs);
  return schedule;
}

describe("a status is written", () => {
  test("not at all if it equals the stored status", () => {
    const schedule = new StatusSchedule<Counted>();
    schedule.setDesired("a", status(5), { stored: status(5), nowMs: startMs });
    expect(schedule.takeDue(startMs, 10)).toEqual([]);
    expect(schedule.nextDueMs(startMs)).toBe(Number.POSITIVE_INFINITY);
  });

  const urgent: readonly (readonly [string, Counted])[] = [
    ["a condition's status changed", status(5, "False")],
    ["a condition speaks of a newer generation", spokenOf(2)],
  ];
  test.each(urgent)("at once when %s", (_, wanted) => {
    const schedule = written();
    schedule.setDesired("a", wanted, { nowMs: startMs + 600 });
    expect(schedule.nextDueMs(startMs + 600)).toBeLessThanOrEqual(startMs + 600);
    expect(schedule.takeDue(startMs + 600, 10)).toEqual([{ key: "a", status: wanted }]);
  });

  test("at most twice a second while a count flaps between zero and non-zero", () => {
    const schedule = new StatusSchedule<Counted>();
    let writes = 0;
    for (let nowMs = startMs; nowMs < startMs + 10_000; nowMs += 10) {
      schedule.setDesired("a", status((nowMs / 10) % 2), { nowMs });
      for (const { key, status: it } of schedule.takeDue(nowMs, 10)) {
        writes += 1;
        schedule.done(key, it, nowMs);
      }
    }
    expect(writes).toBeGreaterThan(5);
    expect(writes).toBeLessThanOrEqual(20);
  });

  test("30 s after the last write if only counts changed, with the latest counts", () => {
    const schedule = written();
    schedule.setDesired("a", status(6), { nowMs: startMs + 1_000 });
    schedule.setDesired("a", status(7), { nowMs: startMs + 2_000 });
    expect(schedule.takeDue(startMs + 29_999, 10)).toEqual([]);
    expect(schedule.nextDueMs(startMs + 2_000)).toBe(startMs + 30_000);
    expect(schedule.takeDue(startMs + 30_000, 10)).toEqual([{ key: "a", status: status(7) }]);
  });

  test("again after a failure, with exponential backoff up to a minute", () => {
    const schedule = new StatusSchedule<Counted>();
    schedule.setDesired("a", status(5), { nowMs: startMs });
    let nowMs = startMs;
    const pauses: number[] = [];
    for (let attempt = 0; attempt < 9; attempt += 1) {
      expect(keys(schedule.takeDue(nowMs, 10))).toEqual(["a"]);
      expect(schedule.takeDue(nowMs, 10)).toEqual([]);
      schedule.failed("a", nowMs);
      pauses.push(schedule.nextDueMs(nowMs) - nowMs);
      nowMs = schedule.nextDueMs(nowMs);
    }
    expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 60, 60, 60].map((seconds) => seconds * 1_000));
  });
});

describe("the status schedule with many objects", () => {
  test("writes 20 count updates a second, longest waiting first", () => {
    const schedule = new StatusSchedule<Counted>();
    const all = Array.from({ length: 50 }, (_, index) => `k${index}`);
    for (const [index, key] of all.entries()) {
      const stored = status(5);
      schedule.setDesired(key, status(6), { stored, nowMs: startMs + index });
    }
    const take = (atMs: number): string[] => {
      const due = schedule.takeDue(startMs + atMs, 100);
      for (const { key, status: it } of due) schedule.done(key, it, startMs + atMs);
      return keys(due);
    };
    expect(take(100)).toEqual(all.slice(0, 20));
    expect(take(100)).toEqual([]);
    expect(take(1_100)).toEqual(all.slice(20, 40));
    expect(take(1_600)).toEqual(all.slice(40, 50));
  });

  test("does not let a namespace with thousands of objects delay another", () => {
    const schedule = new StatusSchedule<Counted>();
    const wanted = status(5, "False");
    const at = { stored: status(5), nowMs: startMs };
    for (let index = 0; index < 5_000; index += 1) schedule.setDesired(`evil/${index}`, wanted, at);
    expect(schedule.takeDue(startMs, 4)).toHaveLength(4);
    schedule.setDesired("shop/a", wanted, at);
    expect(keys(schedule.takeDue(startMs, 2))).toContain("shop/a");
  });

  test("writes conditions before counts, outside the rate limit for counts", () => {
    const schedule = new StatusSchedule<Counted>();
    for (let index = 0; index < 30; index += 1) {
      schedule.setDesired(`count${index}`, status(6), { stored: status(5), nowMs: startMs });
      const wanted = status(5, "False");
      schedule.setDesired(`urgent${index}`, wanted, { stored: status(5), nowMs: startMs + 1 });
    }
    const due = keys(schedule.takeDue(startMs + 1, 100));
    expect(due.slice(0, 30).every((key) => key.startsWith("urgent"))).toBe(true);
    expect(due).toHaveLength(50);
  });

  test("matches a reference model for any inputs", async () => {
    const key = fc.constantFrom(..."abcdef");
    const counted = fc
      .record({ ready: fc.nat({ max: 4 }), ok: fc.boolean() })
      .map(({ ready, ok }) => status(ready, ok ? "True" : "False"));
    const step = fc.record({
      kind: fc.constantFrom("want", "want", "take", "take", "done", "failed", "observe", "forget"),
      key,
      counted,
      limit: fc.nat({ max: 3 }),
      passMs: fc.oneof(fc.constant(0), fc.nat({ max: 2_000 }), fc.nat({ max: 40_000 })),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 150, size: "max" }), (steps) => {
        const schedule = new StatusSchedule<Counted>({ countsPerSecond: 2 });
        const plain = new ReferenceStatusSchedule<Counted>(2);
        const running = new Map<string, Counted>();
        let nowMs = startMs;
        for (const { kind, key: chosen, counted: it, limit, passMs } of steps) {
          nowMs += passMs;
          const [first] = running;
          if (kind === "want") {
            schedule.setDesired(chosen, it, { nowMs });
            plain.setDesired(chosen, it);
          } else if (kind === "observe") {
            schedule.observe(chosen, it, nowMs);
            plain.observe(chosen, it);
          } else if (kind === "forget") {
            schedule.forget(chosen);
            plain.forget(chosen);
            running.delete(chosen);
          } else if (kind === "take") {
            const due = schedule.takeDue(nowMs, limit);
            expect(due).toEqual(plain.takeDue(nowMs, limit));
            for (const each of due) running.set(each.key, each.status);
          } else if (first !== undefined) {
            const [key, written] = first;
            running.delete(key);
            for (const each of [schedule, plain]) {
              if (kind === "done") each.done(key, written, nowMs);
              else each.failed(key, nowMs);
            }
          }
          expect(schedule.dirtyCount).toBe(plain.dirtyCount);
          expect(schedule.nextDueMs(nowMs)).toBe(plain.nextDueMs(nowMs));
        }
      }),
      { numRuns: 300 },
    );
  });

  test("handles 10,000 objects with little CPU, even while no write may start", () => {
    const count = 10_000;
    const schedule = new StatusSchedule<Counted>();
    const before = process.cpuUsage();
    for (let index = 0; index < count; index += 1) {
      schedule.setDesired(`k${index}`, status(1), { nowMs: startMs });
      expectNone(schedule.takeDue(startMs, 0));
      schedule.nextDueMs(startMs);
    }
    for (let index = 0; index < count; index += 1) {
      const nowMs = startMs + index;
      for (const { key, status: it } of schedule.takeDue(nowMs, 1)) schedule.done(key, it, nowMs);
      schedule.setDesired(`k${index}`, status(2), { nowMs });
      schedule.nextDueMs(nowMs);
    }
    const { user, system } = process.cpuUsage(before);
    expect(schedule.dirtyCount).toBe(count);
    // Sorting all of them each time takes more than 5 s here.
    expect((user + system) / 1_000).toBeLessThan(1_000);
  });

  test("eventually writes the last desired status of each object", async () => {
    const change = fc.record({
      key: fc.constantFrom("a", "b", "c"),
      ready: fc.integer({ min: 0, max: 4 }),
      ok: fc.boolean(),
      passMs: fc.integer({ min: 0, max: 20_000 }),
      fails: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 60, size: "max" }), (changes) => {
        const schedule = new StatusSchedule<Counted>({ countsPerSecond: 2 });
        const stands = new Map<string, Counted>();
        const wants = new Map<string, Counted>();
        let nowMs = startMs;
        const write = (fails: boolean): void => {
          for (const { key, status: it } of schedule.takeDue(nowMs, 2)) {
            expect(deepEqual(stands.get(key), it)).toBe(false);
            if (fails) {
              schedule.failed(key, nowMs);
              continue;
            }
            stands.set(key, it);
            schedule.done(key, it, nowMs);
          }
        };
        for (const { key, ready, ok, passMs, fails } of changes) {
          nowMs += passMs;
          const wanted = status(ready, ok ? "True" : "False");
          wants.set(key, wanted);
          schedule.setDesired(key, wanted, { nowMs });
          write(fails);
        }
        for (let turn = 0; turn < 1_000 && schedule.dirtyCount > 0; turn += 1) {
          nowMs = Math.max(nowMs, schedule.nextDueMs(nowMs));
          write(false);
        }
        expect(stands).toEqual(wants);
        expect(schedule.nextDueMs(nowMs)).toBe(Number.POSITIVE_INFINITY);
      }),
    );
  });
});

describe("an object whose status is up to date", () => {
  test("is forgotten, and its next change still respects the write interval", () => {
    const schedule = written();
    const writtenAtMs = schedule.settle("a");
    expect([writtenAtMs, schedule.desired("a"), schedule.settle("a")]).toEqual([
      startMs,
      undefined,
      undefined,
    ]);
    schedule.setDesired("a", status(6), { stored: status(5), nowMs: startMs + 1, writtenAtMs });
    expectNone(schedule.takeDue(startMs + 29_999, 10));
    expect(keys(schedule.takeDue(startMs + 30_000, 10))).toEqual(["a"]);
  });

  test("is not forgotten while a write is pending or in flight", () => {
    const schedule = written();
    schedule.setDesired("a", status(6), { nowMs: startMs });
    expect(schedule.settle("a")).toBeUndefined();
    schedule.takeDue(startMs + 30_000, 10);
    expect(schedule.settle("a")).toBeUndefined();
    expect(schedule.desired("a")).toEqual(status(6));
  });
});

test("an object whose status write was refused is not written again until it is forgotten", () => {
  const schedule = new StatusSchedule<ReturnType<typeof status>>();
  schedule.setDesired("a", status(1), { nowMs: startMs });
  schedule.takeDue(startMs, 10);
  schedule.refused("a", startMs);
  schedule.setDesired("a", status(0), { nowMs: startMs + 1 });
  schedule.observe("a", status(7), startMs + 2);
  expect(schedule.nextDueMs(startMs + 3)).toBe(Number.POSITIVE_INFINITY);
  expectNone(schedule.takeDue(startMs + 3_600_000, 10));
  schedule.forget("a");
  schedule.setDesired("a", status(0), { nowMs: startMs + 3_600_000 });
  expect(keys(schedule.takeDue(startMs + 3_600_000, 10))).toEqual(["a"]);
});
