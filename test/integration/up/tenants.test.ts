/** The commands that show, pause and resume tenants, with a real sidecar. */
import { beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { runCli } from "../../support/running-folder.ts";
import { type RunningOffice, startOffice } from "../console/running-office.ts";

let office: RunningOffice;
beforeAll(async () => {
  office = await startOffice();
  return () => office.remove();
});

const run = (command: string, ...args: readonly string[]) =>
  runCli([command, office.folder, ...args]);

const json = (command: string, ...args: readonly string[]) =>
  JSON.parse(run(command, ...args, "--json").stdout);

test("status, tenants and jobs name the tenant that floods", async () => {
  await office.addTenant("small", 2);
  await office.addTenant("acme", 98, { weight: 4 });
  await eventually(() => expect(run("status").stdout).toMatch(/archive +98 ready \(98 %\).* acme/));
  expect(run("tenants", "archive").stdout).toMatch(/\n +acme +98 .*weight=4.*\n +small +2 /);
  expect(run("jobs", "archive", "--limit", "1").stdout).toMatch(/TENANT.*\n.* acme /);
});

test("--managed lists more than a page of tenants, also those without jobs", async () => {
  const names = Array.from({ length: 101 }, (_, index) => `plan-${1_000 + index}`);
  for (const name of names) await office.addTenant(name, 0, { maxRunning: 2 });
  await office.addTenant("defaults", 1);
  expect(json("tenants", "archive", "--managed").tenants).toMatchObject(
    names.map((name) => ({ name, settings: { maxRunning: 2 } })),
  );
});

test("a tenant's pause stops only its jobs, and explain and tenants give its reason", async () => {
  const acme = ["mails", "--tenant", "acme"];
  const paused = json("pause", ...acme, "--reason", "unpaid invoice", "--duration", "1h");
  expect(paused).toEqual({ hasChanged: true });
  const id = await office.add("mails", {}, { "spillway-tenant": "acme" });
  const other = await office.add("mails", {}, { "spillway-tenant": "other" });
  await eventually(() => json("explain", other).state === "done");
  expect(run("explain", id).stdout).toMatch(/is ready\n.*unpaid invoice/);
  expect(run("tenants", ...acme).stdout).toMatch(/acme +1 .*tenant\.pause +until .*unpaid invoice/);
  expect(json("resume", ...acme)).toEqual({ hasChanged: true });
  await eventually(() => json("explain", id).state === "done");
});

test.each([
  [["--tenant", ""]],
  [["--reason", "unpaid"]],
  [["--duration", "1h"]],
  [["--all"]],
  [["--tenant", "acme", "--duration", ""]],
  [["--tenant", "acme", "--reason", "x".repeat(257)]],
])("a pause with wrong options pauses nothing: %#", (options) => {
  expect(run("pause", "orders", ...options).code).toBe(2);
  const { tenants } = json("tenants", "orders", "--managed");
  expect([tenants, json("resume", "orders").hasChanged]).toEqual([[], false]);
});

test("an empty tenant needs --all, and never stands for the Demand", () => {
  const unnamed = ["newsletters", "--tenant", ""];
  run("pause", "newsletters");
  expect(json("pause", ...unnamed, "--all").hasChanged).toBe(true);
  expect(run("resume", ...unnamed).code).toBe(2);
  expect(json("resume", ...unnamed, "--all").hasChanged).toBe(true);
  expect(json("tenants", ...unnamed).tenants).toMatchObject([{ heldBackBy: ["demand.pause"] }]);
  run("resume", "newsletters");
});
