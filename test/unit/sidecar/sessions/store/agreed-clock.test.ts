import { expect, test } from "vitest";
import { AgreedClock } from "../../../../../sidecar/sessions/store/agreed-clock.ts";

const hourMs = 3_600_000;
const atMs = 1_800_000_000_000;
const time = { nowMs: () => 5_000 };

/** What nodes agree on whose clocks are so far off; each hears of all after 10 ms. */
function agreed(offsetsMs: readonly number[]): number[] {
  return offsetsMs.map((own) => {
    const clock = new AgreedClock({ nowEpochMs: () => atMs + own }, time);
    for (const [index, offset] of offsetsMs.entries()) {
      clock.observe(String(index), atMs + offset - 10, 10);
    }
    return clock.nowEpochMs() - atMs;
  });
}

test.each([
  [[0, 0, hourMs], 0],
  [[-hourMs, 0, 0], 0],
  [[0, 0, 0, hourMs, -hourMs], 0],
  [[0, hourMs], 0],
  [[hourMs], hourMs],
])("nodes whose clocks are off by %j ms agree on %i", (offsets, expected) => {
  expect(agreed(offsets)).toEqual(offsets.map(() => expected));
});

test("clocks that differ only slightly are not adjusted", () => {
  expect(agreed([0, 200, -200])).toEqual([0, 200, -200]);
});

test("a node that has left no longer affects the agreed time", () => {
  const clock = new AgreedClock({ nowEpochMs: () => atMs + hourMs }, time);
  for (const nodeId of ["a", "b"]) clock.observe(nodeId, atMs, 0);
  expect(clock.nowEpochMs()).toBe(atMs);
  clock.retainOnly(new Set());
  expect(clock.nowEpochMs()).toBe(atMs + hourMs);
});

test("a one-hour jump of the local clock does not affect the agreed time", () => {
  let offsetMs = 0;
  let passedMs = 0;
  const own = { nowEpochMs: () => atMs + passedMs + offsetMs };
  const clock = new AgreedClock(own, { nowMs: () => passedMs });
  for (const nodeId of ["a", "b", "own"]) clock.observe(nodeId, atMs, 0);
  passedMs = 1_000;
  for (offsetMs of [hourMs, -hourMs]) expect(clock.nowEpochMs()).toBe(atMs + 1_000);
});

test("two clocks that disagree have no quorum until a third is observed", () => {
  const clock = new AgreedClock({ nowEpochMs: () => atMs }, time);
  const members = ["a", "b", "c"].map((nodeId) => ({ nodeId }));
  clock.observe("a", atMs, 0);
  expect(clock.hasQuorum(members)).toBe(false);
  clock.observe("b", atMs - hourMs, 0);
  expect(clock.hasQuorum(members)).toBe(false);
  clock.observe("c", atMs + 100, 0);
  expect(clock.hasQuorum(members)).toBe(true);
});

test("a departed node's clock counts until enough other clocks are observed", () => {
  const clock = new AgreedClock({ nowEpochMs: () => atMs }, time);
  for (const nodeId of ["a", "b"]) clock.observe(nodeId, atMs, 0);
  clock.observe("wrong", atMs - hourMs, 0);
  const others = new Set(["a", "wrong", "c"]);
  clock.retainOnly(others);
  expect(clock.nowEpochMs()).toBe(atMs);
  clock.observe("c", atMs, 0);
  clock.retainOnly(others);
  expect(clock.hasQuorum([{ nodeId: "b" }])).toBe(false);
  expect(clock.nowEpochMs()).toBe(atMs);
});
