/** The console's routes and `spillway explain` for a real worker's kinds, steps and batches. */
import { beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { runCli } from "../../support/running-folder.ts";
import { type RunningOffice, startOffice } from "./running-office.ts";

const demand = "mails";

let office: RunningOffice;
beforeAll(async () => {
  office = await startOffice();
  return () => office.remove();
});

const batchOf = async (batch: string) =>
  (await office.client.read("jobs", { demand, batch })).batch;

test("a parent shows its steps and its batch of another Demand, but results only on request", async () => {
  const { id, batch, detail } = await office.send({
    mails: { digest: 3, bounce: 1, reminder: 2 },
  });
  expect(detail.reasons[0]?.text).toContain('batch "send"');
  expect(detail.checkpoint?.steps).toMatchObject([
    { type: "step", name: "render" },
    { id: batch, demand, state: "running", counts: { added: 6, done: 3, dead: 1, open: 2 } },
  ]);
  expect(JSON.stringify(detail)).not.toContain("secret");
  expect(await office.client.read("payloads", { id })).toMatchObject({
    cursor: expect.stringContaining("secret-reader"),
    steps: [{ name: "render", result: expect.stringContaining("secret-issue") }],
  });
  const { jobs } = await office.client.read("jobs", { demand, batch, kind: "bounce" });
  expect(jobs).toMatchObject([{ state: "dead", kind: "bounce", batch }]);
  const explained = runCli(["explain", office.folder, id]).stdout;
  expect(explained).toMatch(
    /steps\n {2}render .*\n {2}send .*\n.* 6 added, 2 open, 3 done, 1 dead/,
  );
});

test("a parent is cancelled together with its own batch, and with no other", async () => {
  const other = await office.send({ mails: { reminder: 1 } });
  const { id, batch } = await office.send({ mails: { digest: 1, reminder: 2 } });
  const cancel = () => office.client.change("cancel-parent", { id });
  expect(await cancel()).toEqual({ changed: 3, problems: [] });
  expect((await office.client.read("job", { id })).state).toBe("cancelled");
  expect(await batchOf(batch)).toMatchObject({ state: "cancelled", counts: { cancelled: 2 } });
  expect(await batchOf(other.batch)).toMatchObject({ state: "running", counts: { open: 1 } });
  expect((await cancel()).changed).toBe(0);
});

test("a dead parent that starts again adds a new batch", async () => {
  const { id } = await office.send({ mails: { digest: 1 }, fails: true });
  const restart = {
    action: "restart",
    demand: "newsletters",
    code: "NO_REPORT",
    limit: 1,
  } as const;
  expect((await office.client.change("change-matching", restart)).changed).toBe(1);
  await eventually(async () => (await batchOf(`1.${id}.1.send`))?.state === "ended");
});

test("a change is refused if a field of its filter would be ignored, or if it has no bound", async () => {
  const { batch } = await office.send({ mails: { reminder: 1 } });
  for (const fields of [{ search: "x", limit: 99 }, { kind: "", limit: 99 }, {}]) {
    const change = office.client.change("change-matching", { action: "cancel", demand, ...fields });
    await expect(change).rejects.toThrow(/^400 /);
  }
  expect(await batchOf(batch)).toMatchObject({ counts: { open: 1 } });
});

test("a call's pause is lifted, and the manifest's is not", async () => {
  const causes = async (name: string) =>
    (await office.client.read("demand", { name })).pauses.map(({ by }) => by).join();
  await office.client.change("set-paused", { demand, isPaused: true });
  await eventually(async () => (await causes(demand)) === "call");
  await office.client.change("set-paused", { demand, isPaused: false });
  await eventually(async () => (await causes(demand)) === "");
  const resume = office.client.change("set-paused", { demand: "archive", isPaused: false });
  await expect(resume).rejects.toThrow(/^400 .*spec\.paused/);
  expect(await causes("archive")).toBe("manifest");
});
