/** The console's pages Sessions and Workers, in Chromium. */
import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { runCli } from "../../support/running-folder.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";
import { button, expectText, link, rows } from "./console-locators.ts";
import { RunningShop } from "./running-shop.ts";

skipUnless(chromiumPath() !== undefined, "needs Chromium (Debian: chromium)")("the console", () => {
  let shop: RunningShop;
  beforeAll(async () => {
    shop = await RunningShop.start();
    return () => shop.stop();
  });

  async function signIn(user: string): Promise<void> {
    await (await shop.redis()).send("SET", `sess:${user}`, JSON.stringify({ user }), "EX", "600");
  }

  async function find(page: Page, tag: string): Promise<void> {
    await page.getByRole("textbox", { name: "Tag" }).fill(tag);
    await button(page, "Find").click();
    await expectText(page.locator("section .toolbar"), `“${tag}”`);
  }

  test("after Back, the field, the dialog and the result name the same tag", async () => {
    for (const user of ["Bob", "Ann"]) await signIn(user);
    const page = await shop.open();
    await link(page, "Sessions").click();
    for (const user of ["Bob", "Ann"]) await find(page, user);
    await button(page, "End all matching sessions").click();
    await expectText(page.getByRole("dialog"), "“Ann”");
    await page.goBack();
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await expectText(page.locator("section .toolbar"), "“Bob”");
    expect(await page.getByRole("textbox", { name: "Tag" }).inputValue()).toBe("Bob");
    await button(page, "End all matching sessions").click();
    await button(page, "End 1 session").click();
    await expectText(page.getByRole("status"), /1 session .*“Bob”/);
    await find(page, "Ann");
    await expectText(page.locator("section .toolbar"), /^1 session/);
  });

  test("Find searches again", async () => {
    const page = await shop.open();
    await link(page, "Sessions").click();
    await find(page, "Cleo");
    await expectText(page.locator("section .toolbar"), /^0 sessions/);
    await signIn("Cleo");
    await button(page, "Find").click();
    await expectText(page.locator("section .toolbar"), /^1 session/);
  });

  test("Workers tells a killed worker from a bad request, by the last error", async () => {
    shop.setRepaired(true);
    await shop.job(await shop.add("order-mails", { to: "x", rejectWith: "BAD_FILE" }), "30s");
    const page = await shop.open();
    await link(page, "Workers").click();
    await expectText(rows(page, "Workers").first(), "BAD_FILE");
    const id = await shop.add("order-mails", { to: "x", sendMs: 60_000 });
    const worker = await eventually(() => {
      const { programs } = shop.running.status();
      const { stdout } = runCli(["explain", shop.running.folder, id]);
      return programs.find((it) => stdout.includes(`worker ${it.name}-${it.replica} has been`));
    });
    process.kill(worker.pid ?? NaN, "SIGKILL");
    const row = rows(page, "Workers").filter({ hasText: `${worker.name}-${worker.replica}` });
    await expectText(row, /APPLICATION_GONE|LEASE_LOST/);
  });
});
