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
