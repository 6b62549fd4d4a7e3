import { expect, test } from "vitest";
import { withLocalTimes } from "../../../../../../cli/console/page/text/dates.ts";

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

test("a date behind a quoted name is replaced", () => {
  const step = JSON.stringify('pay: "2027-01-04T09:00:00Z');
  const text = withLocalTimes(`at ${step} until 2027-01-11T08:00:00Z`, 0, "Europe/Berlin");
  expect(text.replace(step, "STEP")).toMatch(/^at STEP until Mon,? 11 Jan 2027, 09:00/);
});
