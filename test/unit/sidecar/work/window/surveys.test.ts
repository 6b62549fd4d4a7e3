import { expect, test } from "vitest";
import { Surveys } from "../../../../../sidecar/work/window/surveys.ts";

/** Runs a survey of 2 ms. @returns when the next one is due, if its poll ends at once. */
function survey(surveys: Surveys, nowMs: number, hasFoundRows = false): number {
  surveys.started(nowMs);
  surveys.ended({ lanes: hasFoundRows ? [{}] : [] }, nowMs + 2);
  surveys.polled(nowMs + 2);
  return surveys.dueAtMs(false);
}

test("a table is polled every 100 ms, and every second after a minute without work", () => {
  const surveys = new Surveys(1_000);
  expect([survey(surveys, 60_030), survey(surveys, 61_030)]).toEqual([60_100, 62_000]);
  expect(survey(surveys, 62_000, true)).toBe(62_100);
  surveys.busy(100_000);
  expect(survey(surveys, 150_000)).toBe(150_100);
});

test("one survey runs at a time, and a rest of four times its length beyond 10 ms follows", () => {
  const surveys = new Surveys(0);
  surveys.started(900);
  expect(surveys.dueAtMs(true)).toBe(Infinity);
  surveys.ended({ lanes: [{}], tookMs: 200 }, 1_200);
  surveys.polled(1_200);
  expect([surveys.dueAtMs(false), surveys.dueAtMs(true)]).toEqual([1_960, 1_960]);
});

test("a survey follows within a second after a pause of the database", () => {
  const surveys = new Surveys(0);
  surveys.started(1_000);
  surveys.ended(undefined, 9_000);
  expect(surveys.dueAtMs(false)).toBe(10_000);
});

test("an add during a survey, or room for a page, brings one more before the poll", () => {
  const surveys = new Surveys(0);
  surveys.started(0);
  surveys.ask();
  surveys.ended({ lanes: [] }, 2);
  expect(surveys.dueAtMs(false)).toBe(2);
  expect([survey(surveys, 10), surveys.dueAtMs(true)]).toEqual([Infinity, 12]);
  surveys.polled(200);
  expect(surveys.dueAtMs(false)).toBe(100);
});

test("a periodic survey waits for its poll, unless the last one has failed", () => {
  const surveys = new Surveys(0);
  const after = (result?: { lanes: [] }) => {
    surveys.started(0);
    surveys.ended(result, 2);
    return [surveys.pollPeriodMs(2), surveys.dueAtMs(false)];
  };
  expect(after({ lanes: [] })).toEqual([100, Infinity]);
  expect(after(undefined)).toEqual([undefined, 100]);
});
