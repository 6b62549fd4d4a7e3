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
    await expectText(rows(page, "Schedules"), /^leap\s+0 12 29 2 \*\s+Asia\/Tokyo\s+in /);
    await link(page, "All schedules").click();
    await expectText(rows(page, "Jobs").first(), /weekly\s+0 12 29 2 \* Asia\/Tokyo\s+next in /);
    await expectAccessible(page);
    await button(page, "Cancel all open").click();
    await confirm(page, /^Cancel 1 schedule$/);
    await eventually(async () => expect(await countOf("delayed")).toBe(1));
  });

  test("a schedule is run from its page, and a cancel of all counts only the run", async () => {
    const page = await open(`/jobs/${await running.addSchedule(demand)}`);
    await expectText(page.locator("main"), /0 12 29 2 \*.*Asia\/Tokyo.*Next\s+in /s);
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
