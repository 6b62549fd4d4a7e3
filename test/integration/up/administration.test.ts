/** The commands that administer a Demand, with real sidecars and a real parent. */
import { beforeAll, expect, test } from "vitest";
import { runCli } from "../../support/running-folder.ts";
import { type RunningOffice, startOffice } from "../console/running-office.ts";

let office: RunningOffice;
beforeAll(async () => {
  office = await startOffice();
  return () => office.remove();
});

function run(command: string, ...args: readonly string[]): string {
  return runCli([command, office.folder, ...args]).stdout;
}

const json = (command: string, ...args: readonly string[]) =>
  JSON.parse(run(command, ...args, "--json"));

test("jobs are sent with a kind, and are listed, counted and changed by it", async () => {
  const { batch } = await office.send({ mails: { bounce: 3, reminder: 2 } });
  run("send", "archive", "{}", "--kind", "letter");
  expect(run("jobs", "--kind", "letter")).toMatch(/^1 job\n.*KIND.*\n.*archive +letter /);
  const bounces = ["mails", "--kind", "bounce", "--batch", batch];
  expect(json("discard", ...bounces, "--limit", "2")).toEqual({ changed: 2, problems: [] });
  expect(json("redrive", ...bounces, "--dry-run")).toEqual({ matching: 1 });
});

test.each([
  ["--idempotency-key", "idempotency-key"],
  ["--unique-key", "spillway-unique-key"],
  ["--ordering-key", "spillway-ordering-key"],
])("%s lists and cancels only the job with that key", async (option, header) => {
  const id = await office.add("archive", {}, { [header]: "order-7" });
  await office.add("archive", {}, { [header]: "order-70" });
  expect(json("jobs", option, "order-7").jobs).toMatchObject([{ id }]);
  expect(runCli(["cancel", office.folder, "archive", option, "", "--all"]).code).toBe(2);
  expect(json("cancel", "archive", option, "order-7").changed).toBe(1);

  await office.add("archive", {}, { [header]: "order-8", "spillway-tenant": "acme" });
  expect(runCli(["cancel", office.folder, "archive", option, "order-8"]).code).toBe(2);
  expect(json("cancel", "archive", option, "order-8", "--all").changed).toBe(1);
});

test("the cancel of a parent offers to cancel its batch, or does so", async () => {
  const first = await office.send({ mails: { reminder: 2 } });
  const second = await office.send({ mails: { reminder: 3 } });
  expect(run("cancel", first.id)).toContain(`mails --batch ${first.batch} `);
  expect(json("cancel", second.id, "--with-batches")).toEqual({ changed: 4, problems: [] });
  expect(json("cancel", "mails", "--batch", first.batch).changed).toBe(2);
});

test("status shows the pause of a command, which cannot lift that of a manifest", () => {
  expect(json("pause", "mails")).toEqual({ hasChanged: true });
  expect(run("status")).toMatch(/mails is paused by a call since .*spillway resume /);
  expect(json("resume", "mails").hasChanged).toBe(true);
  expect(runCli(["resume", office.folder, "archive"]).stderr).toContain("spec.paused");
});

test("a redrive ends a snooze, and reports no success on a job that sleeps on", async () => {
  expect(json("redrive", await office.place("snoozes"))).toEqual({ changed: 1, problems: [] });
  expect(runCli(["redrive", office.folder, await office.place("sleeps")])).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/0 of 1 .*"wait for the payment"/s),
  });
});

test("a redrive names the step whose saved failure has ended the job", async () => {
  const { changed, warning } = json("redrive", await office.place("dies"));
  expect([changed, warning]).toEqual([1, expect.stringContaining('"charge the card"')]);
});

test("explain names the running step, and escapes the control characters of a name", async () => {
  const text = run("explain", await office.place("runs"));
  expect(text).toMatch(/running .*"print the invoice"/);
  expect(text).toContain(String.raw`Müller</b>\u001b`);
});
