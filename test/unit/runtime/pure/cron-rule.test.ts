import { expect, test } from "vitest";
import { nextCronEpochMs, validateCronRule } from "../../../../runtime/calendar.ts";
import { ambiguityOf, shortZones } from "../../../../runtime/pure/cron-rule.ts";

const ofCron = (cron: string) => ambiguityOf({ cron, timeZone: "UTC" });

test.each([
  "0 17 */1 * 1-5",
  "0 4 20 * */1",
  "*/5 */2 * */3 1",
  "0 0 */2 * *",
  "0 0 */2 * ?",
  "0 0 * * */2",
  "0 0 1-31/2 * 1",
  "0 0 */2 * +1",
  "@daily",
])("%s has one reading", (cron) => {
  expect(ofCron(cron)).toBeUndefined();
});

test.each([
  ["0 0 */2 * 1", [1, 3, 4], [11, 25, 1]],
  ["0\t0 13 * */3", [2, 3, 6], [13, 13, 13]],
  ["0 0 */10 * */6", [1, 2, 3], [31, 21, 21]],
])("%j is refused with two expressions that mean its two readings", (cron, either, both) => {
  const daysOf = (written: string) => {
    expect([ofCron(written), validateCronRule({ cron: written, timeZone: "UTC" }, 0)]).toEqual([
      undefined,
      undefined,
    ]);
    let atMs = Date.UTC(2027, 0, 1) - 1;
    const next = () => (atMs = nextCronEpochMs({ cron: written, timeZone: "UTC" }, atMs));
    return [next(), next(), next()].map((it) => new Date(it).getUTCDate());
  };
  const written = [...(ofCron(cron)?.remedy.matchAll(/"(.*?)"/g) ?? [])].map(([, it = ""]) => it);
  expect(written.map(daysOf)).toEqual([either, both]);
});

test.each([
  ["BST", "Europe/London"],
  ["ast", "America/Halifax"],
  ["PDT", "America/Los_Angeles"],
  ["SystemV/EST5", "Europe/Berlin or UTC"],
])("the zone %s is refused with %s", (timeZone, likely) => {
  const refusal = ambiguityOf({ cron: "@daily", timeZone });
  expect(refusal).toMatchObject({ field: "timeZone", remedy: expect.stringContaining(likely) });
});

test("the API server's list has exactly the names of three letters that IANA has", () => {
  const letters = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"];
  const names = letters.flatMap((a) => letters.flatMap((b) => letters.map((c) => a + b + c)));
  const known = names.filter((timeZone) => !ambiguityOf({ cron: "@daily", timeZone }));
  expect(known.join("|")).toBe(shortZones);
});
