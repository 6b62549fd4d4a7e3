import { expect, test } from "vitest";
import { Counters } from "../../../../../sidecar/sessions/table/counters.ts";
import { geometryOf, layoutOf } from "../../../../../sidecar/sessions/table/geometry.ts";
import { counterBytes } from "../../../../../sidecar/sessions/table/sizes.ts";
import { TableMemory } from "../../../../../sidecar/sessions/table/table-memory.ts";

test("an impossible last-write time is replaced by the time of the next write", () => {
  const layout = layoutOf(geometryOf({ entryCount: 1, entrySizeBytes: 64 }));
  const memory = new TableMemory(new ArrayBuffer(layout.fileBytes));
  const counters = new Counters(memory, layout, 0);
  memory.setDouble(layout.countersAt / 8 + 14, 1e300);
  counters.recordWriteTime(7);
  expect(counters.newestWriteMs(5)).toBe(7);
});

test.each([0.5, -5, Number.NaN, Number.POSITIVE_INFINITY, 1e300])(
  "a corrupt counter value of %d reads as 0 and does not affect other counters",
  (stored) => {
    const layout = layoutOf(geometryOf({ entryCount: 1, entrySizeBytes: 64 }));
    const memory = new TableMemory(new ArrayBuffer(layout.fileBytes));
    const counters = new Counters(memory, layout, 3);
    counters.add(0);
    memory.setDouble((layout.countersAt + 200 * counterBytes) / 8, stored);
    expect(counters.total.hit).toBe(1);
    expect(counters.forSlot(200).counts.hit).toBe(0);
  },
);
