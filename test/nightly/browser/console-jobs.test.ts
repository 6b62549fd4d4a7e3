/** The console's pages for kinds, steps, batches and pauses, in Chromium. */
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { button, expectText, link, rows } from "./console-locators.ts";
import { type RunningOffice, startOffice } from "../../integration/console/running-office.ts";
import { launchChromium } from "./running-shop.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";

skipUnless(chromiumPath() !== undefined, "needs Chromium (Debian: chromium)")("jobs", () => {
  let office: RunningOffice;
  let browser: Browser;
  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(), launchChromium()]);
    return () => browser.close().then(() => office.remove());
  });

  async function open(path: string): Promise<Page> {
    const page = await browser.newPage();
    onTestFinished(() => page.close());
    await page.goto(office.client.url.origin + path + office.client.url.hash);
    return page;
  }

  const confirm = (page: Page, name: string) => button(page.getByRole("dialog"), name).click();

  test("all jobs of a kind are cancelled after a question with their count", async () => {
    await office.send({ mails: { digest: 2, reminder: 150 } });
    const page = await open("/demands/mails");
    await link(rows(page, "Kinds"), "reminder").click();
    await button(page, "Cancel all open").click();
    await confirm(page, "Cancel 150 jobs");
    await expectText(page.getByRole("status"), "150 of 150 jobs");
  });

  test("a parent and its children link to each other, and are cancelled together", async () => {
    const { id } = await office.send({ mails: { digest: 2, bounce: 1, reminder: 4 } });
    const page = await open(`/jobs/${id}`);
    await link(page, "Dead 1").click();
    await link(rows(page, "Jobs"), /^…/).click();
    await link(page.locator(".facts"), `…${id.slice(-10)}`).click();
    await button(page, "Cancel with its batch").click();
    await confirm(page, "Cancel it and its batch");
    await expectText(page.getByRole("status"), "5 jobs");
  });

  test("a job shows its saved, failed, sleeping and running steps", async () => {
    const page = await open(`/jobs/${await office.place("runs")}`);
    const steps = page.locator(".timeline").first();
    await expectText(steps.locator(".done").first(), /<b>Müller<\/b>.*\d m?s$/);
    await expectText(steps.locator(".failed"), /charge the card[^]*CARD_REFUSED/);
    await expectText(steps, /wait for the payment.*in 1[34] d[^]*print the invoice.*running/);
  });

  test("a long sleep has one date, and only a snooze can be cut", async () => {
    const page = await open(`/jobs/${await office.place("sleeps")}`);
    await expectText(page.locator(".explanation"), /in 1[34] d/);
    expect(await page.locator("main").innerText()).not.toMatch(/in [67] d/);
    expect(await button(page, "Run 1 job now").count()).toBe(0);
    await button(await open(`/jobs/${await office.place("snoozes")}`), "Run 1 job now").waitFor();
  });

  test("a dead job names its failed step, in its attempt and before a redrive", async () => {
    const page = await open(`/jobs/${await office.place("dies")}`);
    await expectText(page.locator(".timeline bdi"), "charge the card");
    await button(page, "Repeat all steps of 1 job").waitFor();
    await button(page, "Try 1 job again").click();
    await expectText(page.getByRole("dialog"), "charge the card");
  });

  test("a long change shows its progress, and claims no end that it has not seen", async () => {
    const { batch } = await office.send({ mails: { reminder: 2 } });
    const page = await open(`/jobs?demand=mails&batch=${batch}`);
    const json = { changed: 1, problems: [], runningId: "a" };
    const lost = Promise.withResolvers<void>();
    await page.route("**/api/change-matching", (route) => route.fulfill({ json }));
    await page.route("**/api/progress*", (route) => lost.promise.then(() => route.abort()));
    await button(page, "Cancel the batch").click();
    await confirm(page, "Cancel 2 jobs");
    await expectText(page.getByRole("dialog"), "1 so far");
    lost.resolve();
    await expectText(page.locator(".toast.warn"), /1 job[^]*more may have been changed/);
  });

  test("a Demand is paused and resumed, but its manifest's pause has no button", async () => {
    const page = await open("/demands/mails");
    for (const verb of ["Pause", "Resume"]) {
      await button(page, verb).click();
      await confirm(page, `${verb} it`);
    }
    await button(page, "Pause").waitFor();
    const archive = await open("/demands/archive");
    await expectText(archive.locator(".pause"), "manifest");
    expect(await button(archive, "Resume").count()).toBe(0);
  });

  test("axe-core finds no violations in light and dark mode, at 360 and 1280 px", async () => {
    const { id, batch } = await office.send({ mails: { digest: 5, bounce: 1, reminder: 4 } });
    const paths = [`/jobs/${id}`, `/jobs?demand=mails&batch=${batch}`, "/demands/mails"];
    for (const path of [...paths, "/demands/archive", `/jobs/${await office.place("runs")}`]) {
      const page = await open(path);
      await page.locator(".age").waitFor();
      await page.evaluate(axe.source);
      for (const [width, colorScheme] of [
        [360, "dark"],
        [1_280, "light"],
      ] as const) {
        await page.setViewportSize({ width, height: 800 });
        await page.emulateMedia({ colorScheme });
        const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
        expect
          .soft(
            violations.map(({ id, nodes }) => [id, nodes[0]?.html]),
            path,
          )
          .toEqual([]);
        expect.soft(await page.evaluate("document.body.scrollWidth"), path).toBe(width);
      }
    }
  });
});
