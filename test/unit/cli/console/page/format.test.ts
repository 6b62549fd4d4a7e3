import { expect, test } from "vitest";
import {
  exactName,
  formatDuration,
  formatRate,
  withLocalTimes,
} from "../../../../../cli/console/page/format.ts";

test("a rate has the shortest unit in which something happens at least once", () => {
  const rates = [1_200, 1, 0.026, 1 / 60, 0.005, 0].map(formatRate);
  expect(rates).toEqual(["1,200/s", "1/s", "1.6/min", "1/min", "18/h", "0/min"]);
});

test("minutes, hours and days have no decimals", () => {
  const texts = [0.4, 1_500, 252_000, 1_530_000, 3_900_000, 86_400_000].map(formatDuration);
  expect(texts).toEqual(["0.4 ms", "1.5 s", "4 min 12 s", "25 min", "1 h 5 min", "1 d"]);
});

test("a UTC time in a sentence becomes local and relative, with its day unless that is today", () => {
  const nowMs = new Date(2027, 0, 5, 14, 0).getTime();
  const until = (at: Date): string => withLocalTimes(`until ${at.toISOString()}.`, nowMs);
  expect(until(new Date(2027, 0, 5, 14, 4, 9))).toMatch(/^until 14:04:09 \S+ \(in 4 min\)\.$/);
  expect(until(new Date(2027, 0, 8, 15, 0))).toMatch(/^until 8 Jan 2027, 15:00:00 \S+ \(in 3 d\)/);
});

test.each([": until 2027-01-04T09:00:00Z", ' "2027-01-04T09:00:00Z"'])(
  "a date in a user's text stays as it is: %s",
  (own) => {
    const text = withLocalTimes(`until 2027-01-11T08:00:00Z${own}`, 0, "Europe/Berlin");
    expect(text).toMatch(/^until Mon,? 11 Jan 2027, 09:00 Europe\/Berlin/);
    expect(text.endsWith(own)).toBe(true);
  },
);

test("names that differ only in their spaces look different", () => {
  const names = ["a b", "a  b", " a b", "a b ", "a\u00a0b", "a b\u200b", "a b␣"];
  const shown = names.map(exactName);
  expect(shown.slice(0, 4)).toEqual(["a b", "a␣␣b", "␣a b", "a b␣"]);
  expect(new Set(shown).size).toBe(names.length);
  expect(shown.join()).not.toMatch(/[\u00a0\u200b]/);
});
