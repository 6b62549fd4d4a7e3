import { expect, test } from "vitest";
import {
  grownTables,
  checkTenants,
  stayingTenants,
  type TenantEntry,
  type TenantEvent,
} from "../../../../torture/soak/tenant-checker.ts";

const held: TenantEvent = { event: "held", job: "a" };
const started: TenantEvent = { event: "started", job: "a" };
const resuming: TenantEvent = { event: "resuming" };
const erased: TenantEvent = { event: "erased", atMs: 90_000 };
const runOf = (job: string, scheduledAtMs: number): TenantEvent => ({
  event: "started",
  job,
  scheduledAtMs,
});

/** These tenants are one of each case that a run must have. */
const goodLives: Readonly<Record<string, TenantEvent[]>> = {
  flooding: [{ event: "flooded", isUrgent: false }],
  urgent: [{ event: "flooded", isUrgent: true }],
  dying: [{ event: "filled", what: "dead" }],
  keyed: [{ event: "filled", what: "keys" }],
  repeating: [{ event: "repeated", first: "a", second: "a" }],
  configured: [{ event: "settings", given: { weight: 2 }, found: { weight: 2 } }],
  scheduled: [runOf("z", 60_000)],
  resumed: [held, resuming, started],
  pausing: [{ event: "pausedDemand" }, held, resuming, started],
  erased: [held, erased, { event: "listed", jobs: [] }],
};

function entriesOf(lives: typeof goodLives): TenantEntry[] {
  return Object.entries(lives).flatMap(([tenant, events]) =>
    events.map((it): TenantEntry => ({ type: "tenant", store: "memory", tenant, ...it })),
  );
}

function check(lives: typeof goodLives, stores = ["memory"], leastTenants = 1): string[] {
  return checkTenants(entriesOf(lives), { stores, leastTenants }, () => undefined);
}

test.each<[string, TenantEvent[], string]>([
  ["two jobs for one time", [runOf("a", 60_000), runOf("b", 60_000)], "doubled"],
  ["a held job that starts before the resume", [held, started, resuming], "paused"],
  ["a held job that starts before it is known as held", [started, held], "paused"],
  ["a held job that starts during the erasure", [held, started, erased], "paused"],
  ["a held job that starts after the erasure", [held, erased, started], "came back"],
  ["a job that is listed after the erasure", [erased, { event: "listed", jobs: ["a"] }], "back"],
  ["a run for a time after the erasure", [erased, runOf("a", 120_000)], "came back"],
  ["two jobs for one key", [{ event: "repeated", first: "a", second: "b" }], "second job"],
  ["settings that differ", [{ event: "settings", given: { weight: 2 }, found: {} }], "lost"],
])("the soak fails for %s", (_name, life, finding) => {
  expect(check({ ...goodLives, life })).toEqual([expect.stringContaining(finding)]);
});

test.each<[string, TenantEvent[]]>([
  ["two attempts of one run", [runOf("a", 60_000), runOf("a", 60_000)]],
  ["a run for each time", [runOf("a", 60_000), runOf("b", 120_000)]],
  ["a late start of a job that may have been granted before the pause", [started, resuming]],
  ["late starts of jobs that were granted before the erasure", [erased, started, runOf("b", 0)]],
])("the soak accepts %s", (_name, life) => {
  expect(check({ ...goodLives, life })).toEqual([]);
});

test.each(Object.keys(goodLives))("a run fails without the case: %s", (name) => {
  expect(check({ ...goodLives, [name]: [] })).toHaveLength(1);
});

test("each store needs every case, and enough tenants", () => {
  expect(check(goodLives, ["memory", "postgres"])).toHaveLength(11);
  expect(check(goodLives, ["memory"], 11)).toHaveLength(1);
});

test("a tenant that has arrived must go", () => {
  const arrived: TenantEvent = { event: "arrived" };
  const entries = entriesOf({ left: [arrived, { event: "gone" }], stuck: [arrived] });
  expect(stayingTenants(entries)).toEqual(["stuck"]);
});

test("a table may keep a few rows of the Demand itself, and no more", () => {
  const rows = new Map(Object.entries({ terms: 1, jobs: 0, records: 6 }));
  expect(grownTables(rows)).toEqual([expect.stringContaining("records")]);
});
