import { expect, test } from "vitest";
import { Demand } from "../../../../../clients/typescript/index.ts";
import { FakeHost } from "./fake-work-backend.ts";
import { testApp } from "./test-app.ts";

const hourMs = 3_600_000;
const daily = { uniqueKey: "report", cron: "0 9 * * *", timeZone: "Europe/Berlin" };
const refusal = { code: "INVALID_ARGUMENT" };

test("addAndWait refuses a schedule, and adds nothing", async () => {
  const reports = (await testApp()).demand("report");
  await expect(reports.addAndWait(1, daily)).rejects.toMatchObject(refusal);
  expect((await reports.list()).jobs).toEqual([]);
});

test("a wait on the handle or the ticket of a schedule ends at once", async () => {
  const reports = (await testApp({ assumeCommits: true })).demand("report");
  const handles = [
    await reports.add(1, daily),
    await reports.addInTransaction({ query: async () => ({ rows: [] }) }, 1, daily),
    ...(await reports.addMany([1], () => daily)),
  ];
  for (const it of handles) await expect(it.result()).rejects.toMatchObject(refusal);
  expect(await reports.addWorkItem(1, daily).outcome).toMatchObject({ system: refusal });
  expect(await reports.counts()).toMatchObject({ delayed: 1 });
});

test.for([false, true])("close does not wait for a schedule (handler: %s)", async (hasHandler) => {
  const reports = new FakeHost("embedded").run(() => new Demand("report"));
  if (hasHandler) reports.handler(() => undefined);
  await reports.add(1, daily);
  await reports.close({ graceMs: hourMs });
});

test("the test mode runs a schedule on its clock, until a reset", async () => {
  const { environment, demand, worker, elapsedMs } = await testApp();
  const hours: number[] = [];
  worker("report", () => void hours.push(elapsedMs() / hourMs));
  const reports = demand("report");
  await reports.add(1, daily);
  await environment.runDue();
  await environment.advance(48 * hourMs);
  expect(await environment.added(reports)).toMatchObject([{ options: daily, outcome: undefined }]);
  await environment.reset();
  await environment.advance(48 * hourMs);
  expect(hours).toEqual([8, 32]);
});
