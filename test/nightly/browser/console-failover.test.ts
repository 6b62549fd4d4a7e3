/** Tests the console, the command and the metrics while a queue has no working primary. */
import { expect, onTestFinished, test } from "vitest";
import { startSchedules } from "../../integration/console/running-schedules.ts";
import { eventually } from "../../support/eventually.ts";
import { hasPostgres } from "../../support/postgres-server.ts";
import { runCli } from "../../support/running-folder.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";
import { expectText } from "./console-locators.ts";
import { launchChromium } from "./running-shop.ts";

const canRun = chromiumPath() !== undefined && hasPostgres();
const ready = 5_000;

/** Starts a folder in which the Demand has ready jobs, and a page. */
async function start(demand: string) {
  const [running, browser] = await Promise.all([startSchedules(), launchChromium()]);
  onTestFinished(() => browser.close().then(() => running.remove()));
  const jobs = Array.from({ length: 1_000 }, () => ({ request: {}, options: { tenant: "acme" } }));
  for (let added = 0; added < ready; added += jobs.length) {
    await running.post(`${demand}/jobs/bulk`, { jobs });
  }
  const primary = await eventually(async () => {
    const { replication, demand: row } = await running.client.read("demand", { name: demand });
    return row.waiting === ready && replication?.state === "redundant" && replication.primary;
  });
  const sidecars = running
    .status()
    .programs.map((it) => ({ ...it.sidecar, name: `web-${it.replica}` }));
  const { origin, hash } = running.client.url;
  const open = async (path: string) => {
    const page = await browser.newPage();
    await page.goto(origin + path + hash);
    return page;
  };
  const pid = sidecars.find(({ name }) => name === primary)?.pid ?? NaN;
  return { running, sidecars, pid, open };
}

skipUnless(canRun, "needs Chromium and PostgreSQL")("without a working primary", () => {
  test.each(["memory", "postgres"])("%s: each number is true or unknown", async (demand) => {
    const { running, pid, open } = await start(demand);
    const { client } = running;
    const page = await open(`/demands/${demand}`);
    await expectText(page.locator(".facts dd").first(), "5,000");
    const { term = 0 } = (await client.read("demand", { name: demand })).replication ?? {};
    process.kill(pid, "SIGKILL");
    await eventually(async () => {
      const detail = await client.read("demand", { name: demand });
      expect.soft([ready, null]).toContain(detail.demand.waiting);
      const list = await client.read("jobs", { demand });
      expect.soft(list.jobs.length > 0 || list.isPartial).toBe(true);
      const top = await client.read("tenants", { demand, view: "top" }).catch(() => undefined);
      expect.soft([ready, undefined]).toContain(top && (top.tenants[0]?.counts.ready ?? 0));
      expect
        .soft(["5,000", "unknown"])
        .toContain(await page.locator(".facts dd").first().innerText());
      return detail.demand.waiting === ready && (detail.replication?.term ?? 0) > term;
    });
  });

  test("a new primary that has not counted its rows gives nobody a zero", async () => {
    const { running, sidecars, pid, open } = await start("postgres");
    const { client, database, folder } = running;
    const rename = (from: string, to: string) =>
      database.run("postgres", `alter function spillway.${from} rename to ${to}`);
    await rename("count_waiting", "hidden");
    const { term = 0 } = (await client.read("demand", { name: "postgres" })).replication ?? {};
    process.kill(pid, "SIGKILL");
    const detail = await eventually(async () => {
      const found = await client.read("demand", { name: "postgres" });
      const { term: now = 0, state } = found.replication ?? {};
      return now > term && state !== "noPrimary" && found;
    });
    expect(detail).toMatchObject({ demand: { waiting: null, dead: null }, failures: null });
    await expect(client.read("tenants", { demand: "postgres", view: "top" })).rejects.toThrow(
      /^503/,
    );
    await expectText((await open("/demands/postgres")).locator(".facts dd").first(), "unknown");
    expect(runCli(["status", folder]).stdout).toMatch(/postgres +\? ready/);
    const other = sidecars.find((it) => it.pid !== pid);
    const metrics = await (await fetch(`${other?.adminUrl}/metrics`)).text();
    expect(metrics).not.toMatch(/^spillway_demand_jobs\{.*"postgres"/m);
    await rename("hidden", "count_waiting");
    await eventually(
      async () => (await client.read("demand", { name: "postgres" })).demand.waiting === ready,
    );
  });

  test("Jobs says that it cannot know while the database or the pods are away", async () => {
    const { running, sidecars, open } = await start("postgres");
    await running.database.crash();
    await expectText((await open("/jobs?demand=postgres")).locator(".empty"), "cannot know");
    for (const { pid } of sidecars) {
      process.kill(pid ?? NaN, "SIGSTOP");
      onTestFinished(() => void process.kill(pid ?? NaN, "SIGCONT"));
    }
    await expectText((await open("/jobs")).locator(".empty"), "cannot know");
  });
});
