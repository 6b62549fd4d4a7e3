import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { nextCronEpochMs, validateCronRule } from "../../../runtime/calendar.ts";

const nowEpochMs = Date.parse("2027-01-01T00:00Z");

function times(cron: string, from: string): string[] {
  let epochMs = Date.parse(from);
  return [1, 2, 3].map(() => {
    epochMs = nextCronEpochMs({ cron, timeZone: "Europe/Berlin" }, epochMs);
    return new Date(epochMs).toISOString().slice(5, 16);
  });
}

test("a daily schedule fires once on days when DST skips or repeats its time", () => {
  expect(times("30 2 * * *", "2027-03-27T00:00Z")).toEqual([
    "03-27T01:30",
    "03-28T01:00",
    "03-29T00:30",
  ]);
  expect(times("30 2 * * *", "2027-10-30T00:00Z")).toEqual([
    "10-30T00:30",
    "10-31T00:30",
    "11-01T01:30",
  ]);
});

test("a list of fixed times fires each once on those days too", () => {
  expect(times("0 2,14 * * *", "2027-03-28T00:00Z")[0]).toBe("03-28T01:00");
  expect(times("0 2,14 * * *", "2027-10-30T23:00Z").slice(0, 2)).toEqual([
    "10-31T00:00",
    "10-31T13:00",
  ]);
});

test("the spellings of a time zone share one formatter", () => {
  const formatter = vi.spyOn(Intl, "DateTimeFormat");
  for (const timeZone of ["Asia/Tokyo", "ASIA/TOKYO", "asia/Tokyo"]) {
    nextCronEpochMs({ cron: "@daily", timeZone }, nowEpochMs);
  }
  expect(formatter).toHaveBeenCalledTimes(1);
  formatter.mockRestore();
});

test("an hourly schedule fires in both occurrences of the hour that DST repeats", () => {
  expect(times("30 * * * *", "2027-10-31T00:00Z")).toEqual([
    "10-31T00:30",
    "10-31T01:30",
    "10-31T02:30",
  ]);
});

test("a schedule with a step in the hour that DST repeats goes on through both", () => {
  expect(times("*/30 2 * * *", "2027-10-31T00:10Z")).toEqual([
    "10-31T00:30",
    "10-31T01:00",
    "10-31T01:30",
  ]);
});

test("around a DST change, the next cron time is the same from any moment before it", async () => {
  const changes = fc.constantFrom(
    ["Europe/Berlin", "2027-03-28T01:00Z"],
    ["Europe/Berlin", "2027-10-31T01:00Z"],
    ["America/Santiago", "2027-09-05T04:00Z"],
    ["Australia/Lord_Howe", "2027-04-03T15:00Z"],
  );
  const crons = fc.constantFrom("* * * * *", "*/20 * * * *", "30 2 * * *", "45 1 * * *", "@daily");
  const offsetsMs = fc.integer({ min: -7_200, max: 7_200 }).map((it) => it * 999);
  const property = fc.property(
    changes,
    crons,
    offsetsMs,
    fc.nat(99),
    (change, cron, offsetMs, part) => {
      const rule = { cron, timeZone: change[0] };
      const fromMs = Date.parse(change[1]) + offsetMs;
      const nextMs = nextCronEpochMs(rule, fromMs);
      expect(nextMs).toBeGreaterThan(fromMs);
      expect(nextCronEpochMs(rule, fromMs + ((nextMs - fromMs) * part) / 100)).toBe(nextMs);
    },
  );
  await fc.assert(property, { numRuns: 200 });
});

test("each example of the cron dialect in the docs first comes at the time shown", () => {
  const page = readFileSync(new URL("../../../docs/reference/jobs.md", import.meta.url), "utf8");
  const rows = [...page.matchAll(/^\| `([^`]+)` \|.*\| (2027-[-\d]+) ([:\d]+) \|$/gm)];
  expect(rows.length).toBeGreaterThan(5);
  for (const [, cron = "", date, time] of rows) {
    const nextEpochMs = nextCronEpochMs({ cron, timeZone: "UTC" }, nowEpochMs);
    expect(nextEpochMs, cron).toBe(Date.parse(`${date}T${time}Z`));
  }
});

test.each([
  ["0/15 * * * *", "UTC", /^cron is /],
  ["@every 5m", "UTC", /^cron is /],
  ["61 * * * *", "UTC", /^cron is "61 \* \* \* \*": .*minute: 61\. Use five/],
  ["* * * * * *", "UTC", /^cron is .*6 fields/],
  ["0 9 * *", "UTC", /^cron is .*4 fields/],
  ["0 0 30 2 *", "UTC", /^cron is .*never comes/],
  ["2030-01-01T00:00:00", "UTC", /^cron is /],
  ["Jan 1 2030 00:00 UTC", "UTC", /^cron is .*colon/],
  ["0 0 1-20 * +0-6L", "UTC", /^cron is /],
  ["0 0 1W * +MON", "UTC", /^cron is /],
  ["@daily", "+0100", /^timeZone is /],
  ["@daily", "Mars/Base", /^timeZone is "Mars\/Base".*IANA/],
])("%s in %s is refused with the field's name", (cron, timeZone, message) => {
  const { field, problem, remedy } = validateCronRule({ cron, timeZone }, nowEpochMs) ?? {};
  expect(`${field} ${problem}. ${remedy}`).toMatch(message);
});

test("a valid cron rule is accepted, and an invalid one never fires", () => {
  const rule = { cron: "0 9 * * MON-FRI", timeZone: "Asia/Tokyo" };
  expect(validateCronRule(rule, nowEpochMs)).toBeUndefined();
  expect(nextCronEpochMs({ ...rule, cron: "soon" }, nowEpochMs)).toBe(Infinity);
});
