/** The console's pages for tenants, in Chromium. */
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { startConsole } from "../../integration/console/console-client.ts";
import { type RunningOffice, startOffice } from "../../integration/console/running-office.ts";
import { eventually } from "../../support/eventually.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";
import { button, expectText, link, rows } from "./console-locators.ts";
import { launchChromium } from "./running-shop.ts";

const demand = "archive";
const markup = `<img src="/x" onerror="alert(1)">`;

skipUnless(chromiumPath() !== undefined, "needs Chromium (Debian: chromium)")("tenants", () => {
  let office: RunningOffice;
  let browser: Browser;
  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(), launchChromium()]);
    return () => browser.close().then(() => office.remove());
  });

  async function open(path: string, { url } = office.client): Promise<Page> {
    const page = await browser.newPage();
    onTestFinished(() => page.close());
    await page.goto(url.origin + path + url.hash);
    return page;
  }

  const pauseOf = async (name: string) =>
    (await office.client.read("tenant", { demand, name })).tenant.pause;

  test("a Demand's page leads to the tenant that floods, its settings and its jobs", async () => {
    await office.addTenant("acme", 30, { weight: 4, rateLimit: { perSecond: 0.125 } });
    await office.addTenant("small", 1);
    const page = await open("/demands/archive");
    await expectText(rows(page, "Tenants").first(), /^acme\s+30\s.*demand\.pause/s);
    await link(rows(page, "Tenants"), "acme").click();
    await expectText(page.locator("main"), /Weight\s+4\s.*0\.125 tokens\/s/s);
    await link(page, "All its jobs").click();
    await eventually(async () => expect(await rows(page, "Jobs").count()).toBe(30));
    await link(rows(page, "Jobs"), "acme").click();
    await expectText(page.locator("h1"), /^acme$/);
  });

  test("the page of a Demand without tenants does not count them", async () => {
    const page = await open("/");
    const paths: string[] = [];
    page.on("request", (request) => paths.push(new URL(request.url()).pathname));
    await link(page, "orders").click();
    await eventually(() => paths.filter((it) => it === "/api/demand").length >= 2);
    expect(paths).not.toContain("/api/tenants");
  });

  test("a tenant without jobs is opened by its name, paused, and then listed", async () => {
    await office.addTenant("idle", 0);
    const page = await open("/demands/archive");
    await link(page, "Tenants").click();
    await page.getByLabel("Any tenant").fill("idle");
    await page.keyboard.press("Enter");
    await button(page, "Pause the tenant").click();
    await page.getByLabel("Reason").fill("unpaid invoice");
    await page.keyboard.press("Enter");
    await expectText(page.locator(".pause"), "unpaid invoice");
    await link(page, "Tenant").click();
    await link(page, "With settings or a pause").click();
    await expectText(rows(page, "Tenants"), /^idle\s.*Paused.*unpaid invoice/s);
  });

  test("the tenants with settings come in pages", async () => {
    for (let index = 0; index <= 100; index++) {
      await office.addTenant(`plan-${1_000 + index}`, 0, { weight: 2 });
    }
    const page = await open("/demands/archive/tenants?view=managed");
    await link(page, "Next page").click();
    await expectText(rows(page, "Tenants").first(), /^plan-1100\s/);
  });

  test.each(["", "..", " a/b?c=%2F&d#e+ ", markup, "ü".repeat(256)])(
    "a tenant of any name has its own jobs, and only it is paused and resumed: %#",
    async (name) => {
      await office.addTenant(name, 3);
      await office.addTenant("other", 1);
      const page = await open("/demands/archive/tenants");
      await rows(page, "Tenants").first().getByRole("link").first().click();
      await button(page, "Pause the tenant").waitFor();
      await page.reload();
      await eventually(async () => expect(await rows(page, "Jobs").count()).toBe(3));
      await button(page, "Pause the tenant").click();
      await page.getByLabel("Reason").fill(markup);
      await button(page, "Pause it").click();
      await expectText(page.locator(".pause"), markup);
      expect(await page.locator("main img").count()).toBe(0);
      expect([(await pauseOf(name))?.reason, await pauseOf("other")]).toEqual([markup, undefined]);
      await button(page, "Resume the tenant").click();
      await button(page, "Resume it").click();
      await button(page, "Pause the tenant").waitFor();
      expect(await pauseOf(name)).toBeUndefined();
    },
  );

  test("a name with a space is visible, and a filtered change hits only its jobs", async () => {
    await office.addTenant("shop", 2);
    await office.addTenant("shop ", 3);
    const page = await open("/demands/archive/tenants");
    await page.getByLabel("Any tenant").fill("shop ");
    await page.keyboard.press("Enter");
    await expectText(page.locator("h1"), /^shop␣$/);
    await link(page, "All its jobs").click();
    await button(page, "Filter").click();
    await button(page, "Cancel all open").click();
    await expectText(page.getByRole("dialog"), /3 jobs .*“shop␣”/);
    await button(page, "Cancel 3 jobs").click();
    await expectText(page.getByRole("status"), "3 of 3");
    const { tenant } = await office.client.read("tenant", { demand, name: "shop" });
    expect(tenant.counts.ready).toBe(2);
  });

  test("a name of 256 emojis is opened at its full length", async () => {
    const name = "🦊".repeat(256);
    await office.addTenant(name, 1);
    const page = await open("/demands/archive/tenants");
    await page.getByLabel("Any tenant").focus();
    await page.keyboard.insertText(name);
    await page.keyboard.press("Enter");
    await eventually(async () => expect(await rows(page, "Jobs").count()).toBe(1));
  });

  test("the fields of Jobs follow the address, also after Back", async () => {
    const page = await open("/jobs?demand=archive&tenant=bob");
    const field = page.getByRole("textbox", { name: "Tenant" });
    await link(page, /^Dead/).click();
    await field.fill("ann");
    await page.goBack();
    await eventually(async () => expect(await field.inputValue()).toBe("bob"));
  });

  test.each([
    ["Pause the tenant", "Pause it"],
    ["Resume the tenant", "Resume it"],
  ])("the dialog of “%s” says that the pause has changed, and keeps it", async (label, verb) => {
    await office.addTenant("acme", 1);
    const pause = (reason: string) =>
      office.callArchive("tenants/pause", { tenant: "acme", reason });
    if (verb === "Resume it") await pause("unpaid");
    const page = await open("/demands/archive/tenant?name=acme");
    await button(page, label).click();
    await button(page, verb).waitFor();
    await pause("legal hold");
    await button(page, verb).click();
    await expectText(page.getByRole("dialog"), /has changed.*“legal hold”/s);
    expect((await pauseOf("acme"))?.reason).toBe("legal hold");
    await button(page, verb).click();
    await eventually(async () => (await pauseOf("acme"))?.reason !== "legal hold");
  });

  test("the jobs without a tenant are reached by a link, and only they are cancelled", async () => {
    await office.addTenant("", 2);
    await office.addTenant("acme", 3);
    const page = await open("/demands/archive/tenant");
    await link(page, "All its jobs").click();
    await button(page, "Filter").click();
    await button(page, "Cancel all open").click();
    await expectText(page.getByRole("dialog"), /2 jobs .*no tenant/);
    await button(page, "Cancel 2 jobs").click();
    await expectText(page.getByRole("status"), "2 of 2");
    expect((await office.client.read("tenant", { demand, name: "acme" })).tenant.counts.ready).toBe(
      3,
    );
  });

  test("a tenant's page lists its jobs behind more than 10,000 newer ones", async () => {
    await office.addTenant("early", 2);
    for (let index = 0; index < 11; index++) await office.addTenant(`flood-${index}`, 1_000);
    const page = await open("/demands/archive/tenant?name=early");
    await eventually(async () => expect(await rows(page, "Jobs").count()).toBe(2));
  });

  test("a read-only console shows a pause, but cannot end it", async () => {
    await office.addTenant("acme", 1);
    await office.client.change("pause-tenant", { demand, tenant: "acme" });
    const readOnly = await startConsole([office.folder, "--read-only"]);
    onTestFinished(async () => void (await readOnly.stop()));
    const page = await open("/demands/archive/tenant?name=acme", readOnly.client);
    await page.getByText("Read-only").waitFor();
    expect(await button(page, "Resume the tenant").isDisabled()).toBe(true);
  });

  test("axe-core finds no violations in light and dark mode, at 360 and 1280 px", async () => {
    const tenant = "W".repeat(256);
    await office.addTenant(tenant, 2, { weight: 0.5, maxRunning: 3 });
    await office.addTenant("", 1);
    await office.client.change("pause-tenant", { demand, tenant, reason: tenant });
    const views = ["", "/tenants", `/tenant?name=${tenant}`, "/tenant"];
    for (const path of [...views.map((it) => `/demands/archive${it}`), "/jobs?demand=archive"]) {
      const page = await open(path);
      await rows(page, /\/jobs|\/tenant\b/.test(path) ? "Jobs" : "Tenants")
        .first()
        .waitFor();
      if (path.endsWith("/tenant")) await button(page, "Pause the tenant").click();
      await page.evaluate(axe.source);
      for (const [width, colorScheme] of [
        [360, "dark"],
        [1_280, "light"],
      ] as const) {
        await page.setViewportSize({ width, height: 800 });
        await page.emulateMedia({ colorScheme });
        const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
        const findings = violations.map(({ id, nodes }) => [id, nodes[0]?.html]);
        expect.soft(findings, path).toEqual([]);
        expect.soft(await page.evaluate("document.body.scrollWidth"), path).toBe(width);
      }
    }
  });
});
