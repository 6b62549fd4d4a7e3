import { expect, test } from "vitest";
import { Scans } from "../../../../../sidecar/work/window/scans.ts";

/** Runs a scan of 2 ms. @returns when the next one is due, if its poll ends at once. */
function scan(scans: Scans, nowMs: number, hasFoundRows = false): number {
  scans.started(nowMs);
  scans.ended({ lanes: hasFoundRows ? [{}] : [] }, nowMs + 2);
  scans.polled(nowMs + 2);
  return scans.dueAtMs(false);
}

test("the database is polled every 100 ms, and every second after a minute without work", () => {
  const scans = new Scans(1_000);
  expect([scan(scans, 60_030), scan(scans, 61_030)]).toEqual([60_100, 62_000]);
  expect(scan(scans, 62_000, true)).toBe(62_100);
  scans.busy(100_000);
  expect(scan(scans, 150_000)).toBe(150_100);
});

test("one scan runs at a time, and a rest of four times its length beyond 10 ms follows", () => {
  const scans = new Scans(0);
  scans.started(900);
  expect(scans.dueAtMs(true)).toBe(Infinity);
  scans.ended({ lanes: [{}], tookMs: 200 }, 1_200);
  scans.polled(1_200);
  expect([scans.dueAtMs(false), scans.dueAtMs(true)]).toEqual([1_960, 1_960]);
});

test("a scan follows within a second after a pause of the database", () => {
  const scans = new Scans(0);
  scans.started(1_000);
  scans.ended(undefined, 9_000);
  expect(scans.dueAtMs(false)).toBe(10_000);
});

test("an add during a scan, or room for a page, brings one more before the poll", () => {
  const scans = new Scans(0);
  scans.started(0);
  scans.ask();
  scans.ended({ lanes: [] }, 2);
  expect(scans.dueAtMs(false)).toBe(2);
  expect([scan(scans, 10), scans.dueAtMs(true)]).toEqual([Infinity, 12]);
  scans.polled(200);
  expect(scans.dueAtMs(false)).toBe(100);
});

test("a periodic scan waits for its poll, unless the last one has failed", () => {
  const scans = new Scans(0);
  const after = (result?: { lanes: [] }) => {
    scans.started(0);
    scans.ended(result, 2);
    return [scans.pollPeriodMs(2), scans.dueAtMs(false)];
  };
  expect(after({ lanes: [] })).toEqual([100, Infinity]);
  expect(after(undefined)).toEqual([undefined, 100]);
});

/** Runs scans that take no time, and no poll. @returns when each began. */
function scansWithHints(hintsAtMs: readonly number[], loadsAtMs: readonly number[] = []): number[] {
  const scans = new Scans(0);
  const startsMs: number[] = [];
  for (let nowMs = 0; nowMs < 10_000; nowMs++) {
    if (hintsAtMs.includes(nowMs)) scans.expect(nowMs);
    if (loadsAtMs.includes(nowMs)) scans.loaded(1);
    if (nowMs < scans.dueAtMs(false)) continue;
    startsMs.push(nowMs);
    scans.started(nowMs);
    scans.ended({ lanes: [] }, nowMs);
  }
  // The first scan is that of every new primary.
  return startsMs.slice(1);
}

test("a hint brings scans with exponential backoff, which end although no row comes", () => {
  expect(scansWithHints([500])).toEqual([500, 502, 504, 508, 516, 532, 564]);
});

test("the scans of hints end when a row has come for each", () => {
  expect(scansWithHints([500, 501], [502, 506])).toEqual([500, 501, 503, 505]);
});

test("a hint whose row never came does not prolong the scans of a later one", () => {
  expect(scansWithHints([100, 500], [503]).slice(7)).toEqual([500, 502]);
});

test("a flood of hints brings no scans after its first 64, and a later hint does again", () => {
  const flood = Array.from({ length: 1_000 }, (_, index) => 1_000 + 5 * index);
  const startsMs = scansWithHints([...flood, 8_000], [8_001]);
  expect(startsMs.filter((it) => it > 1_000 + 5 * 64 + 64)).toEqual([8_000]);
});

test("a hint waits for the rest after a slow scan", () => {
  const scans = new Scans(0);
  scans.started(900);
  scans.ended({ lanes: [], tookMs: 200 }, 1_200);
  scans.expect(1_201);
  expect(scans.dueAtMs(false)).toBe(1_960);
});

test("a hint shortens the poll of an idle Demand, so that a long transaction gains too", () => {
  const scans = new Scans(0);
  scans.started(70_000);
  scans.ended({ lanes: [] }, 70_002);
  const beforeMs = scans.pollPeriodMs(70_002);
  scans.expect(70_010);
  expect([beforeMs, scans.pollPeriodMs(70_010)]).toEqual([1_000, 100]);
});
