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

test("no fixed time is lost or doubled at any change of the clocks in any zone", () => {
  const start = Temporal.Instant.fromEpochMilliseconds(nowEpochMs);
  const changes = Intl.supportedValuesOf("timeZone").flatMap((zone) => {
    const first = start.toZonedDateTimeISO(zone).getTimeZoneTransition("next");
    return [first ?? [], first?.getTimeZoneTransition("next") ?? []].flat();
  });
  const kinds = new Map(changes.map((it) => [it.toString({ timeZoneName: "never" }), it]));
  expect(kinds.size).toBeGreaterThan(30);
  for (const change of kinds.values()) {
    for (let minutes = -150; minutes <= 150; minutes += 30) {
      const wall = change.toPlainDateTime().add({ minutes });
      const rule = { cron: `${wall.minute} ${wall.hour} * * *`, timeZone: change.timeZoneId };
      const earlier = wall.toZonedDateTime(rule.timeZone, { disambiguation: "earlier" });
      const { epochMilliseconds: expectedMs } = wall.equals(earlier) ? earlier : change;
      const what = `${rule.cron} at ${change.toString()}`;
      expect(nextCronEpochMs(rule, expectedMs - 36_000_000), what).toBe(expectedMs);
      expect(nextCronEpochMs(rule, expectedMs), what).toBeGreaterThan(expectedMs + 72_000_000);
    }
  }
});

test.each([
  ["0 17 */1 * 1-5", "0 17 * * 1-5"],
  ["0 4 20 * */1", "0 4 20 * *"],
  ["0/5 2/6 * * *", "*/5 2-23/6 * * *"],
  ["0 0 * * 6-0", "0 0 * * 6,0"],
  ["0 0 * * 0-0,fri-0", "0 0 * * 5,6,0"],
  [" 17\t3 *\t\t* * ", "17 3 * * *"],
])("%j means what %s means", (cron, plain) => {
  expect(validateCronRule({ cron, timeZone: "UTC" }, nowEpochMs)).toBeUndefined();
  expect(times(cron, "2027-01-01T02:45Z")).toEqual(times(plain, "2027-01-01T02:45Z"));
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
  ["/15 * * * *", "UTC", /^cron is .*a step needs/],
  ["@every 5m", "UTC", /^cron is .*an interval.*"\*\/5 \* \* \* \*"/],
  ["@minutely", "UTC", /^cron is .*"\* \* \* \* \*" for every minute/],
  ["@reboot", "UTC", /^cron is .*the names are @hourly/],
  ["CRON_TZ=America/Chicago 0 6 * * *", "UTC", /^cron is .*zone as timeZone/],
  ["0 8 ? * 2-6 *", "UTC", /^cron is .*AWS.*1 is Sunday/],
  ["0 8 1 * ? 2030", "UTC", /^cron is .*AWS/],
  ["cron(0 8 ? * 2-6 *)", "UTC", /^cron is .*AWS/],
  ["0 0 8 ? * 2-6", "UTC", /^cron is .*Quartz.*1 is Sunday/],
  ["0 0 8 1 * ? *", "UTC", /^cron is .*Quartz/],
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
