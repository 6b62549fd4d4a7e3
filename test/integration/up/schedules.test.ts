/** How the commands show and change schedules, on both stores. */
import { beforeAll, describe, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { hasPostgres, needsPostgres } from "../../support/postgres-server.ts";
import { runCli } from "../../support/running-folder.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { leapDay, type RunningSchedules, startSchedules } from "../console/running-schedules.ts";

skipUnless(hasPostgres(), needsPostgres)("schedules", () => {
  let running: RunningSchedules;
  beforeAll(async () => {
    running = await startSchedules();
    return () => running.remove();
  });

  const run = (command: string, ...args: readonly string[]) =>
    runCli([command, running.folder, ...args]);
  const json = (command: string, ...args: readonly string[]) =>
    JSON.parse(run(command, ...args, "--json").stdout);
  const shown = /0 12 29 2 \* Asia\/Tokyo,? +next \d+-02-29T03:00:00Z/;

  describe.each(["memory", "postgres"])("in %s", (demand) => {
    const readyRuns = async () =>
      (await running.client.read("jobs", { demand, state: "ready", isSchedule: false })).jobs;

    async function addWithRun(): Promise<string> {
      const id = await running.addSchedule(demand);
      expect(json("redrive", id).changed).toBe(1);
      await eventually(async () => expect(await readyRuns()).toHaveLength(1));
      return id;
    }

    test("jobs, explain and status show the expression, the zone and the next time", async () => {
      const id = await running.addSchedule(demand);
      expect(run("jobs", demand, "--schedules", "--tenant", "acme").stdout).toMatch(shown);
      expect(json("jobs", demand, "--no-schedules").jobs).toEqual([]);
      expect(run("explain", id).stdout).toMatch(shown);
      expect(run("status").stdout).toMatch(new RegExp(`${demand}/leap +${shown.source}`));
    });

    test("a redrive adds a run, which outlives a cancel of the schedule by its id", async () => {
      expect(json("cancel", await addWithRun()).changed).toBe(1);
      expect(await readyRuns()).toHaveLength(1);
    });

    test("a redrive of the schedules that match adds their runs", async () => {
      await running.addSchedule(demand);
      const filter = ["--schedules", "--state", "delayed", "--tenant", "acme"];
      expect(json("redrive", demand, ...filter).changed).toBe(1);
      await eventually(async () => expect(await readyRuns()).toHaveLength(1));
    });

    test.each([
      [["--all"], 1],
      [["--schedules"], 1],
      [["--tenant", "acme", "--unique-key", "weekly"], 2],
      [["--unique-key", "spec.schedules/leap"], 0],
    ])("a dry run counts what the cancel ends: %j", async (filter, count) => {
      await addWithRun();
      expect(json("cancel", demand, ...filter, "--dry-run").matching).toBe(count);
      expect(json("cancel", demand, ...filter).changed).toBe(count);
    });

    test("a cancel of the manifest's schedule by its id fails", () => {
      const [{ id }] = json("jobs", demand, "--unique-key", "spec.schedules/leap").jobs;
      expect(run("cancel", id).code).toBe(1);
      expect(json("explain", id).schedule).toMatchObject(leapDay);
    });
  });

  test("a dead schedule is a problem, and its expression cannot forge output", async () => {
    await running.addDeadSchedule("0 9 \u202e* * 1");
    await eventually(() => expect(json("status").problemCodes).toContain("SCHEDULES_DEAD"));
    const dead = ["postgres", "--schedules", "--state", "dead"];
    const [{ id }] = json("jobs", ...dead).jobs;
    for (const { stdout } of [run("jobs", ...dead), run("explain", id)]) {
      expect(stdout).toContain(String.raw`0 9 \u202e* * 1`);
    }
    expect(run("redrive", id).code).toBe(1);
    expect(json("discard", id).changed).toBe(1);
    await eventually(() => expect(json("status").problemCodes).not.toContain("SCHEDULES_DEAD"));
  });
});
