/** Each page of the console in Chromium: its controls, its accessibility and its screenshot. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import axe from "axe-core";
import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { button, byKeyboard, expectText, link, rows } from "./console-locators.ts";
import { eventually } from "../../support/eventually.ts";
import { repository, runCli } from "../../support/running-folder.ts";
import { RunningShop, tenants } from "./running-shop.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";

/** test/README.md has the command that renews the screenshots of the docs. */
const isSavingScreenshots = process.env["SAVE_SCREENSHOT"] === "1";

const appearances = [
  [360, "dark"],
  [1_280, "light"],
  [360, "light"],
  [1_280, "dark"],
] as const;

/** The first number on the page of a Demand. */
const waitingOn = (page: Page) => page.locator(".facts dd").first();

skipUnless(chromiumPath() !== undefined, "needs Chromium (Debian: chromium)")("the console", () => {
  let shop: RunningShop;
  beforeAll(async () => {
    shop = await RunningShop.start();
    return () => shop.stop();
  });

  async function openAt(path: string): Promise<Page> {
    const { origin, hash } = new URL(shop.address);
    return shop.open({}, origin + path + hash);
  }

  test("three clicks show why a job waits", async () => {
    await shop.add("invoices", { order: 1 });
    const page = await shop.open();
    await link(page, /ready in invoices/).click();
    await link(rows(page, "Jobs"), /^…/).click();
    await expectText(page.locator(".explanation"), /^Ready[^]*worker/);
  });

  test("the search box finds a job id, a key and an error code", async () => {
    const id = await shop.add("order-mails", { to: "x", rejectWith: "UNIQUE" }, "a key/?#&");
    await shop.job(id, "30s");
    const page = await shop.open();
    const search = async (text: string): Promise<void> => {
      await link(page, "Overview").click();
      await page.getByRole("searchbox").fill(text);
      await page.keyboard.press("Enter");
    };
    for (const text of ["a key/?#&", "UNIQUE"]) {
      await search(text);
      expect(await link(rows(page, "Jobs"), /^…/).getAttribute("title")).toBe(id);
      expect(await rows(page, "Jobs").count()).toBe(1);
    }
    await search(id);
    await expectText(page.locator(".explanation"), /^Dead/);
    await page.reload();
    await expectText(page.locator(".explanation"), /^Dead/);
  });

  test("rows never move by themselves, and a line counts the new ones", async () => {
    await shop.add("invoices", { order: 2 });
    const page = await openAt("/jobs?demand=invoices&state=ready");
    await rows(page, "Jobs").first().waitFor();
    const before = await rows(page, "Jobs").allInnerTexts();
    for (const order of [3, 4, 5]) await shop.add("invoices", { order });
    await button(page, /^3 new/).waitFor();
    expect(await rows(page, "Jobs").allInnerTexts()).toEqual(before);
    await button(page, /^3 new/).click();
    await eventually(async () => expect(await rows(page, "Jobs").count()).toBe(before.length + 3));
  });

  test("a bulk action shows the job count before it runs, and the result afterwards", async () => {
    const kept = await shop.add("invoices", { order: 6 });
    const ids = [await shop.add("invoices", {}), await shop.add("invoices", {})];
    const page = await openAt("/jobs?demand=invoices&state=ready");
    for (const id of ids) await byKeyboard(page.getByLabel(`Select …${id.slice(-10)}`));
    await byKeyboard(button(page, "Cancel 2 jobs"));
    await byKeyboard(button(page, "Go back"));
    expect((await shop.job(ids[0] ?? "")).state).toBe("ready");
    await byKeyboard(button(page, "Cancel 2 jobs"));
    await byKeyboard(button(page.getByRole("dialog"), "Cancel 2 jobs"));
    await expectText(page.getByRole("status"), "2 of 2 jobs");
    for (const id of ids) expect((await shop.job(id)).state).toBe("cancelled");
    expect((await shop.job(kept)).state).toBe("ready");

    const dead = await shop.add("order-mails", { to: "x", rejectWith: "SPAM" });
    await shop.job(dead, "30s");
    await page.goto(`${shop.origin}/jobs?code=SPAM`);
    await page.getByLabel("Select all jobs").check();
    await button(page, "Discard 1 job").click();
    await button(page.getByRole("dialog"), "Discard 1 job").click();
    await expectText(page.getByRole("status"), "1 of 1 job");
    expect((await shop.job(dead)).code).toBe("OUTCOME_DROPPED");
  });

  test("pods that do not respond are named, and their numbers are unknown", async () => {
    // With one pod left, the queue would go on there.
    const webs = shop.running.status().programs.filter(({ name }) => name === "web");
    const signal = (name: NodeJS.Signals): void => {
      for (const { sidecar } of webs) process.kill(sidecar.pid ?? NaN, name);
    };
    for (const order of [7, 8]) await shop.add("invoices", { order });
    const page = await openAt("/demands/invoices");
    await expectText(waitingOn(page), /^\d/);
    const jobs = await openAt("/jobs?demand=invoices");
    await rows(jobs, "Jobs").first().waitFor();
    signal("SIGSTOP");
    try {
      await expectText(jobs.locator(".banner summary"), "web-0");
      expect(await button(jobs, /refresh/).count()).toBe(0);
      await expectText(page.locator(".banner summary"), "web-0");
      await expectText(waitingOn(page), "unknown");
      const numbers = page.locator(".facts").first().locator("dd");
      expect(await numbers.allInnerTexts()).not.toContain("0");
    } finally {
      signal("SIGCONT");
    }
    await page.locator(".banner summary").waitFor({ state: "detached" });
  });

  test("a lost connection shows a banner above the last numbers, and recovers", async () => {
    const page = await openAt("/demands/invoices");
    await expectText(waitingOn(page), /^\d/);
    await page.context().setOffline(true);
    await page.getByRole("alert").waitFor();
    expect(await waitingOn(page).innerText()).toMatch(/^\d/);
    await page.context().setOffline(false);
    await page.getByRole("alert").waitFor({ state: "detached" });
  });

  test("a hidden tab sends no requests", async () => {
    const page = await shop.blankPage();
    await page.clock.install();
    await page.goto(shop.address);
    await rows(page, "Demands").first().waitFor();
    const setHidden = (isHidden: boolean) =>
      page.evaluate(`
        Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));`);
    await setHidden(true);
    await page.evaluate(`{
      const send = fetch;
      window.requests = 0;
      window.fetch = (...args) => { requests++; return send(...args); };
    }`);
    await page.clock.runFor(60_000);
    expect(await page.evaluate("requests")).toBe(0);
    await setHidden(false);
    expect(await page.evaluate("requests")).toBe(1);
  });

  /** The address of each page, with something in each of its parts. */
  async function fillPages(key: string): Promise<Record<string, string>> {
    shop.setRepaired(false);
    const redis = await shop.redis();
    for (let index = 0; index < 60; index++) {
      const user = index % 20 === 0 ? "ann" : `user-${index}`;
      await redis.send("SET", `sess:${index}`, JSON.stringify({ user }), "EX", 1_800 + index * 60);
      for (let reads = 0; reads < 5; reads++) await redis.send("GET", `sess:${index}`);
    }
    await shop.add("invoices", {});
    await shop.killMails(3);
    const id = await shop.add("order-mails", { to: "ann@full.example" }, key, "acme");
    await shop.job(id, "30s");
    return {
      overview: "/",
      demand: "/demands/order-mails",
      jobs: "/jobs?demand=order-mails",
      job: `/jobs/${id}`,
      workers: "/workers",
      sessions: "/sessions?tier=logins&tag=ann",
    };
  }

  async function show(page: Page, path: string): Promise<void> {
    await page.goto(shop.origin + path);
    await page.locator(".age").waitFor();
    await page.locator(".loading").waitFor({ state: "detached" });
    expect(await page.getByRole("alert").allInnerTexts()).toEqual([]);
  }

  async function findings(page: Page): Promise<string[]> {
    await page.evaluate(`if (!window.axe) { ${axe.source} }`);
    const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
    return violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
  }

  test("a phone shows Dead and Failed without scrolling", async () => {
    const page = await shop.open();
    await page.setViewportSize({ width: 360, height: 800 });
    await show(page, "/");
    for (const name of ["Dead", "Failed"]) {
      const box = await page.getByRole("columnheader", { name, exact: true }).boundingBox();
      expect(box && box.x + box.width).toBeLessThan(344);
    }
  });

  test("the Sessions page counts the sessions, and shows each relief pod's health", async () => {
    await (await shop.redis()).send("SET", "sess:counted", "{}");
    const page = await openAt("/sessions");
    await expectText(rows(page, "Tiers").first(), /≈ \d+\s+(\d) of \1 ready/);
    await expectText(rows(page, "Relief pods of logins").first(), /Ready/);
  });

  test("axe-core finds no violations in light and dark mode, at 360 and 1280 px", async () => {
    const pages = await fillPages("order-4710");
    const page = await shop.open();
    const check = async (what: string): Promise<void> => {
      for (const [width, colorScheme] of appearances) {
        await page.setViewportSize({ width, height: 800 });
        await page.emulateMedia({ colorScheme });
        const where = `${what}, ${colorScheme}, ${width} px`;
        expect.soft(await findings(page), where).toEqual([]);
        expect.soft(await page.evaluate("document.body.scrollWidth"), where).toBe(width);
      }
    };
    for (const [name, path] of Object.entries(pages)) {
      await show(page, path);
      if (name === "demand") await page.getByLabel("Rates, as a table").click();
      await check(name);
    }
    await button(page, "End all matching sessions").click();
    await check("a question");
    await button(page, /^End \d+ sessions/).click();
    await page.getByRole("status").waitFor();
    await check("a report");

    await page.evaluate(`document.querySelector("img").removeAttribute("alt")`);
    expect(await findings(page)).toEqual([expect.stringMatching(/^image-alt/)]);
  });

  test("makes the screenshots", { timeout: 1_500_000 }, async () => {
    // The charts need a history: a wave of orders, during which a mailer begins to fail.
    const seconds = isSavingScreenshots ? 600 : 0;
    for (let second = 0; second < seconds; second++) {
      shop.setRepaired(second < seconds * 0.9);
      const wave = Math.exp(-(((second / seconds - 0.5) * 6) ** 2));
      for (let index = 0; index < 5 + 16 * wave + Math.random() * 3; index++) {
        const to = Math.random() < 0.04 ? "ann@full.example" : "ann@example.com";
        const rejectWith = Math.random() < 0.001 ? "BAD_ADDRESS" : undefined;
        const mail = { to, sendMs: 80 - 230 * Math.log(Math.random()), rejectWith };
        await shop.add("order-mails", mail, undefined, tenants[index < 3 ? index : 0]);
      }
      if (second % 20 === 0) await shop.add("invoices", {});
      await delay(1_000);
    }
    const pages = await fillPages("order-4711");
    runCli([
      "pause",
      shop.running.folder,
      "order-mails",
      "--tenant=corner-shop",
      "--reason=unpaid",
    ]);
    for (const tenant of tenants) {
      for (let index = 0; index < (tenant === "megacorp" ? 60 : 3); index++) {
        await shop.add("order-mails", { to: "ann@example.com", sendMs: 3_000 }, undefined, tenant);
      }
    }
    const page = await shop.open({ deviceScaleFactor: 1.5 });
    for (const [name, path] of Object.entries(pages)) {
      await page.setViewportSize({ width: 1_280, height: name === "jobs" ? 720 : 400 });
      await page.emulateMedia({ colorScheme: name === "job" ? "dark" : "light" });
      await show(page, path);
      // A stack trace has paths of this machine.
      await page.evaluate(`for (const { firstChild: text } of document.querySelectorAll(".stack pre"))
        text.data = text.data.replaceAll(${JSON.stringify(join(repository, "/"))}, "/app/")`);
      const png = await page.screenshot({ fullPage: name !== "jobs" });
      const file = join(repository, `docs/images/console/${name}.png`);
      if (isSavingScreenshots) writeFileSync(file, png);
      expect(readFileSync(join(repository, "docs/operations/console.md"), "utf8")).toContain(
        `${name}.png`,
      );
    }
  });
});
