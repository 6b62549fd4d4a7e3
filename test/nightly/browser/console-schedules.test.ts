/** Schedules in the console, in Chromium. */
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import {
  type RunningSchedules,
  startSchedules,
} from "../../integration/console/running-schedules.ts";
import { eventually } from "../../support/eventually.ts";
import { hasPostgres } from "../../support/postgres-server.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";
import { button, expectText, link, rows } from "./console-locators.ts";
import { launchChromium } from "./running-shop.ts";

const demand = "memory";
const canRun = chromiumPath() !== undefined && hasPostgres();

skipUnless(canRun, "needs Chromium and PostgreSQL")("schedules", () => {
  let running: RunningSchedules;
  let browser: Browser;
  beforeAll(async () => {
    [running, browser] = await Promise.all([startSchedules(), launchChromium()]);
    return () => browser.close().then(() => running.remove());
  });

  async function open(path: string): Promise<Page> {
    const page = await browser.newPage();
    onTestFinished(() => page.close());
    await page.goto(running.client.url.origin + path + running.client.url.hash);
    return page;
  }

  async function expectAccessible(page: Page): Promise<void> {
    await page.evaluate(axe.source);
    const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
    expect(violations.map(({ id, nodes }) => [id, nodes[0]?.html])).toEqual([]);
  }

  const confirm = (page: Page, name: RegExp) => button(page.getByRole("dialog"), name).click();
  const countOf = async (state: "ready" | "delayed") =>
    (await running.client.read("jobs", { demand, state })).jobs.length;

  test("a Demand's page leads to its schedules, whose cancel omits the manifest's", async () => {
    await running.addSchedule(demand);
    const page = await open("/demands/memory");
    await expectText(
      rows(page, "Schedules"),
      /^leap\s+0 12 29 2 \*\s+\w{3},? 29 Feb \d+, 12:00 Asia\/Tokyo/,
    );
    await link(page, "All schedules").click();
    await expectText(
      rows(page, "Jobs").first(),
      /weekly\s+0 12 29 2 \*\s+next .*12:00 Asia\/Tokyo/,
    );
    await expectAccessible(page);
    await button(page, "Cancel all open").click();
    await confirm(page, /^Cancel 1 schedule$/);
    await eventually(async () => expect(await countOf("delayed")).toBe(1));
  });

  test("a schedule is run from its page, and a cancel of all counts only the run", async () => {
    const page = await open(`/jobs/${await running.addSchedule(demand)}`);
    await expectText(
      page.locator("main"),
      /0 12 29 2 \*.*Asia\/Tokyo.*Next\s+\w{3},? 29 Feb \d+, 12:00 Asia/s,
    );
    await expectAccessible(page);
    await button(page, "Run 1 schedule now").click();
    await confirm(page, /^Run/);
    await eventually(async () => expect(await countOf("ready")).toBe(1));
    const list = await open("/jobs?demand=memory");
    await button(list, "Cancel all open").click();
    await confirm(list, /^Cancel 1 job$/);
    await eventually(async () => expect(await countOf("ready")).toBe(0));
    expect(await countOf("delayed")).toBe(2);
  });

  test("a cancel of all that finds only a schedule says that schedules are skipped", async () => {
    await running.addSchedule(demand);
    const page = await open("/jobs?demand=memory&tenant=acme");
    await button(page, "Cancel all open").click();
    await expectText(page.getByRole("status"), "Schedules are skipped");
  });

  test.each(["memory", "postgres"])(
    "%s: a paused tenant's run says why it waits, is added once, and shows on the overview",
    async (name) => {
      const reason = "invoice of 2027-01-04T09:00:00Z";
      const id = await running.addSchedule(name);
      await running.post(`${name}/tenants/pause`, { tenant: "acme", reason });
      const page = await open(`/jobs/${id}`);
      for (const summary of ["Runs added: 1", "no second one was added"]) {
        await button(page, "Run 1 schedule now").click();
        await confirm(page, /^Run/);
        await expectText(page.getByRole("status"), new RegExp(`${summary}.*acme is paused`, "s"));
      }
      const { jobs } = await running.client.read("jobs", { demand: name, state: "ready" });
      expect(jobs).toHaveLength(1);
      await expectText((await open(`/jobs/${jobs[0]?.id}`)).locator(".explanation"), reason);
      const overview = await open("/");
      await expectText(overview.locator("main"), new RegExp(`of ${name} are paused.* 1 job`));
      expect(await overview.locator(".banner.good").count()).toBe(0);
      await link(overview, "Show the tenants").click();
      await expectText(rows(overview, "Tenants"), /^acme/);
    },
  );

  test("a tenant that has only dead jobs is reached by links", async () => {
    await running.addDeadSchedule("never");
    const page = await open("/demands/postgres");
    await link(page, "Tenants").click();
    await link(page, "With dead jobs").click();
    await expectText(rows(page, "Tenants"), /^\(no tenant\)\s+0\s+\d+\s+0\s+1\s/);
  });

  test("the menu finds a dead schedule, whose expression is shown as text", async () => {
    const markup = `<img src="/x" onerror="alert(1)">`;
    await running.addDeadSchedule(markup);
    const page = await open("/jobs?state=dead");
    await page.getByLabel("Schedules").selectOption("Only");
    await button(page, "Filter").click();
    await page.waitForURL(/isSchedule=true/);
    await expectText(rows(page, "Jobs"), markup);
    await expectAccessible(page);
  });
});
