/** The console as a person meets it: in Chromium, against `spillway up` with real sidecars. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import axe from "axe-core";
import type { Locator, Page } from "playwright-core";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { repository } from "../../support/running-folder.ts";
import { RunningShop } from "../../support/running-shop.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";

/** `SAVE_SCREENSHOT=1 npx vitest run console/page -t screenshots` renews those of the docs. */
const isSavingScreenshots = process.env["SAVE_SCREENSHOT"] === "1";

/** Each width and each colour scheme. `CI_FULL=1` checks all their combinations. */
const looks = (
  [
    [360, "dark"],
    [1_280, "light"],
    [360, "light"],
    [1_280, "dark"],
  ] as const
).slice(0, process.env["CI_FULL"] === "1" ? 4 : 2);

/** A way to operate a control. */
type Use = (control: Locator) => Promise<void>;

const byMouse: Use = (control) => control.click();

/** Presses Tab until the control has the focus, and then the key that operates it. */
const byKeyboard: Use = async (control) => {
  const { keyboard } = control.page();
  const focused = control.and(control.page().locator(":focus"));
  await control.waitFor();
  for (let presses = 0; (await focused.count()) === 0; presses++) {
    if (presses === 300) throw new Error(`Tab does not reach ${String(control)}`);
    await keyboard.press("Tab");
  }
  await keyboard.press((await control.getAttribute("type")) === "checkbox" ? "Space" : "Enter");
};

function link(scope: Page | Locator, name: string | RegExp): Locator {
  return scope.getByRole("link", { name, exact: true }).first();
}

function button(scope: Page | Locator, name: string | RegExp): Locator {
  return scope.getByRole("button", { name, exact: true });
}

function rows(page: Page, table: string): Locator {
  return page.getByRole("region", { name: table, exact: true }).locator("tbody tr");
}

async function expectText(locator: Locator, pattern: string | RegExp): Promise<void> {
  await eventually(async () => expect(await locator.innerText()).toMatch(pattern));
}

test("the page is smaller than 100 KB with gzip", () => {
  const files = ["index.html", "page.js", "page.css", "icon.svg"];
  const sizes = files.map((it) => gzipSync(readFileSync(join(repository, "dist/console", it))));
  expect(Buffer.concat(sizes).length).toBeLessThan(100_000);
});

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

  test.for([
    ["mouse", byMouse],
    ["keyboard", byKeyboard],
  ] as const)(
    "by %s, a failing worker is found, and its items are grouped, read, redriven and done",
    async ([, use]) => {
      shop.setRepaired(false);
      const dead = await shop.killMails(5);
      const other = await shop.add("order-mails", { to: "x", rejectWith: "BAD_ADDRESS" });
      await shop.item(other, "30s");
      const page = await shop.open();

      await use(link(page, "Workers"));
      await expectText(rows(page, "Workers").first(), /^mailer-eu-0/);
      await use(link(rows(page, "Workers").first(), "order-mails"));
      const group = rows(page, "Errors").first();
      await expectText(group, new RegExp(`^SMTP_AUTH\\s+${dead.length}\\s`));

      await use(link(group, "SMTP_AUTH"));
      await eventually(async () => expect(await rows(page, "Items").count()).toBe(dead.length));
      await use(link(rows(page, "Items"), /^…/));
      await expectText(page.locator(".timeline"), /at mailer-eu-0[^]*refused the password/);
      expect(await page.content()).not.toContain("@example.com");
      await use(button(page, "Show request and result"));
      await expectText(page.locator("pre").first(), /"to": "customer-\d+@example.com"/);

      shop.setRepaired(true);
      await use(link(page, "order-mails"));
      await use(button(page, "Try these again: SMTP_AUTH"));
      await use(button(page.getByRole("dialog"), `Try ${dead.length} items again`));
      await expectText(page.getByRole("status"), `${dead.length} of ${dead.length} items`);
      for (const ticket of dead) expect((await shop.item(ticket, "30s")).state).toBe("done");
      expect((await shop.item(other)).state).toBe("dead");
      await group.filter({ hasText: "SMTP_AUTH" }).waitFor({ state: "detached" });
    },
  );

  test("three clicks show why an item waits", async () => {
    await shop.add("invoices", { order: 1 });
    const page = await shop.open();
    await link(page, /waiting in invoices/).click();
    await link(rows(page, "Items"), /^…/).click();
    await expectText(page.locator(".explanation"), /^Waiting[^]*provider/);
  });

  test("the search box finds a ticket, a key and an error code", async () => {
    const ticket = await shop.add("order-mails", { to: "x", rejectWith: "UNIQUE" }, "a key/?#&");
    await shop.item(ticket, "30s");
    const page = await shop.open();
    const search = async (text: string): Promise<void> => {
      await link(page, "Overview").click();
      await page.getByRole("searchbox").fill(text);
      await page.keyboard.press("Enter");
    };
    for (const text of ["a key/?#&", "UNIQUE"]) {
      await search(text);
      expect(await link(rows(page, "Items"), /^…/).getAttribute("title")).toBe(ticket);
      expect(await rows(page, "Items").count()).toBe(1);
    }
    await search(ticket);
    await expectText(page.locator(".explanation"), /^Dead/);
    await page.reload();
    await expectText(page.locator(".explanation"), /^Dead/);
  });

  test("rows never move by themselves, and a line counts the new ones", async () => {
    await shop.add("invoices", { order: 2 });
    const page = await openAt("/items?demand=invoices&state=ready");
    await rows(page, "Items").first().waitFor();
    const before = await rows(page, "Items").allInnerTexts();
    for (const order of [3, 4, 5]) await shop.add("invoices", { order });
    await button(page, /^3 new/).waitFor();
    expect(await rows(page, "Items").allInnerTexts()).toEqual(before);
    await button(page, /^3 new/).click();
    await eventually(async () => expect(await rows(page, "Items").count()).toBe(before.length + 3));
  });

  test("a bulk action shows the item count before it runs, and the result afterwards", async () => {
    const kept = await shop.add("invoices", { order: 6 });
    const tickets = [await shop.add("invoices", {}), await shop.add("invoices", {})];
    const page = await openAt("/items?demand=invoices&state=ready");
    for (const ticket of tickets) await byKeyboard(page.getByLabel(`Select …${ticket.slice(-10)}`));
    await byKeyboard(button(page, "Cancel"));
    await byKeyboard(button(page, "Go back"));
    expect((await shop.item(tickets[0] ?? "")).state).toBe("ready");
    await byKeyboard(button(page, "Cancel"));
    await byKeyboard(button(page, "Cancel 2 items"));
    await expectText(page.getByRole("status"), "2 of 2 items");
    for (const ticket of tickets) expect((await shop.item(ticket)).state).toBe("cancelled");
    expect((await shop.item(kept)).state).toBe("ready");

    const dead = await shop.add("order-mails", { to: "x", rejectWith: "SPAM" });
    await shop.item(dead, "30s");
    await page.goto(`${shop.origin}/items?code=SPAM`);
    await page.getByLabel("Select all items").check();
    await button(page, "Discard").click();
    await button(page, "Discard 1 item").click();
    await expectText(page.getByRole("status"), "1 of 1 item");
    expect((await shop.item(dead)).code).toBe("OUTCOME_DROPPED");
  });

  test("sessions can be found by tag or query and revoked, and no id or value is sent", async () => {
    const redis = await shop.redis();
    const users = ["bob", "bob", "bob", "eve", "eve", "kim"];
    for (const [index, user] of users.entries()) {
      const value = { user, country: user === "eve" ? "se" : "de", cart: "secret-value" };
      await redis.send("SET", `sess:secret-id-${index}`, JSON.stringify(value));
    }
    const left = (): Promise<string> =>
      redis.send("EXISTS", ...users.map((_, index) => `sess:secret-id-${index}`));
    const page = await openAt("/sessions");
    const bodies: Promise<string>[] = [];
    page.on("response", (response) => bodies.push(response.text().catch(() => "")));

    await page.getByLabel("Tag", { exact: true }).fill("bob");
    await page.keyboard.press("Enter");
    await button(rows(page, "Sessions").nth(2), /^End/).click();
    await button(page, "End 1 session").click();
    await eventually(async () => expect(await rows(page, "Sessions").count()).toBe(2));
    expect(await left()).toBe(":5\r\n");

    await page.getByLabel("Search by").selectOption("by-country");
    await page.getByLabel("Query").fill("@country:{de}");
    await page.keyboard.press("Enter");
    await rows(page, "Sessions").nth(2).waitFor();
    await button(page, "End all").click();
    await button(page, "End 3 sessions").click();
    await expectText(page.getByRole("status"), "3 sessions");
    expect(await left()).toBe(":2\r\n");
    expect((await Promise.all(bodies)).join()).toContain("handle");
    expect((await Promise.all(bodies)).join()).not.toMatch(/secret|"de"/);
  });

  test("a pod that does not respond is named, and its numbers are unknown", async () => {
    const pid = shop.running.status().programs.find(({ name }) => name === "web")?.sidecar.pid;
    if (pid === undefined || pid === null) throw new Error("web-0 has no sidecar");
    for (const order of [7, 8]) await shop.add("invoices", { order });
    const page = await openAt("/demands/invoices");
    await expectText(rows(page, "Queues").first(), /^web-0\s+\d/);
    const items = await openAt("/items?demand=invoices");
    await rows(items, "Items").first().waitFor();
    process.kill(pid, "SIGSTOP");
    try {
      await expectText(items.locator(".banner summary"), "web-0");
      expect(await button(items, /refresh/).count()).toBe(0);
      await expectText(page.locator(".banner summary"), "web-0");
      const row = rows(page, "Queues").filter({ hasText: "web-0" });
      await expectText(row, /^web-0(\s+unknown)+$/);
      expect(await page.locator(".facts dd").allInnerTexts()).not.toContain("0");
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await page.locator(".banner summary").waitFor({ state: "detached" });
  });

  test("a lost connection shows a banner above the last numbers, and recovers", async () => {
    const page = await openAt("/demands/invoices");
    await rows(page, "Queues").first().waitFor();
    await page.context().setOffline(true);
    await page.getByRole("alert").waitFor();
    expect(await rows(page, "Queues").count()).toBe(2);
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

  describe("browser security", () => {
    test("the token is removed from the URL and the history, and is in no cookie", async () => {
      const page = await shop.open();
      await rows(page, "Demands").first().waitFor();
      expect(page.url()).toBe(`${shop.origin}/`);
      await page.goBack();
      expect(page.url()).toBe("about:blank");
      expect(await page.context().cookies()).toEqual([]);
    });

    test("without the token the page shows no data", async () => {
      const page = await shop.open({}, `${shop.origin}/`);
      await expectText(page.getByRole("alert"), "token");
      expect(await page.content()).not.toContain("order-mails");
    });

    test("a page on another port can neither read, change nor frame the console", async () => {
      const ticket = await shop.add("invoices", {});
      const stranger = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
      await once(stranger, "listening");
      onTestFinished(() => void stranger.close());
      const page = await shop.blankPage();
      await page.goto(shop.address);
      await rows(page, "Demands").first().waitFor();
      await page.goto(`http://127.0.0.1:${(stranger.address() as AddressInfo).port}/`);

      // The attacker even has the token.
      const authorization = `Bearer ${shop.address.split("#token=")[1] ?? ""}`;
      const attempt = (path: string, options: RequestInit): Promise<string> =>
        page.evaluate(
          ([url, init]) =>
            fetch(url, init).then(
              (response) => response.text(),
              () => "",
            ),
          [shop.origin + path, options as object] as const,
        );
      const cancel = {
        method: "POST",
        body: JSON.stringify({ action: "cancel", tickets: [ticket] }),
      };
      const headers = { authorization, "content-type": "application/json" };
      expect(await attempt("/api/overview", { headers })).toBe("");
      await attempt("/api/change-items", { ...cancel, headers });
      await attempt("/api/change-items", { ...cancel, mode: "no-cors", credentials: "include" });
      expect((await shop.item(ticket)).state).toBe("ready");
      expect(await page.evaluate("localStorage.length")).toBe(0);

      await page.setContent(`<iframe src="${shop.origin}/"></iframe>`);
      expect(page.frames()[1]?.url()).toMatch(/^chrome-error:/);
    });

    test("markup in a key, a payload, an error or the address is shown as text", async () => {
      const markup = `"><img src=x onerror=alert(1)>`;
      shop.setRepaired(true);
      const dead = await shop.add("order-mails", { to: markup, rejectWith: markup }, markup);
      const done = await shop.add("order-mails", { to: markup });
      for (const ticket of [dead, done]) await shop.item(ticket, "30s");
      const page = await shop.open();
      const expectOnlyText = async (count: number): Promise<void> => {
        await eventually(async () => {
          const text = (await page.locator("body").textContent()) ?? "";
          return text.split("<img src=x").length > count;
        });
        expect(await page.locator("img").count()).toBe(1);
      };
      await expectOnlyText(1);
      await link(page, "order-mails").click();
      await button(page, `Try these again: ${markup}`).click();
      await expectOnlyText(2);
      await page.keyboard.press("Escape");
      await link(page, markup).click();
      await expectOnlyText(3);
      for (const [ticket, count] of [
        [dead, 4],
        [done, 1],
      ] as const) {
        await page.goto(`${shop.origin}/items/${ticket}`);
        await button(page, "Show request and result").click();
        await expectOnlyText(count);
      }
      await page.goto(`${shop.origin}/demands/${encodeURIComponent(markup)}`);
      await page.getByRole("alert").waitFor();
      await expectOnlyText(1);

      await page.goto(`${shop.origin}/items/${dead}`);
      await button(page, "Discard").click();
      await button(page, "Discard 1 item").click();
      await page.getByRole("status").waitFor();
    });

    test("a read-only console shows that it is read-only, and disables its actions", async () => {
      const ticket = await shop.add("invoices", {});
      const cli = join(repository, "dist/cli/main.js");
      const flags = ["console", shop.running.folder, "--read-only", "--no-open"];
      const command = spawn(process.execPath, [cli, ...flags]);
      onTestFinished(() => void command.kill());
      let output = "";
      command.stdout.on("data", (chunk) => (output += String(chunk)));
      const page = await shop.open({}, await eventually(() => /http:\S+(?=\s)/.exec(output)?.[0]));
      await expectText(page.getByRole("banner"), "Read-only");
      await page.getByRole("searchbox").fill(ticket);
      await page.keyboard.press("Enter");
      expect(await button(page, "Cancel").isDisabled()).toBe(true);
    });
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
    const ticket = await shop.add("order-mails", { to: "ann@full.example" }, key);
    await shop.item(ticket, "30s");
    return {
      overview: "/",
      demand: "/demands/order-mails",
      items: "/items?demand=order-mails",
      item: `/items/${ticket}`,
      workers: "/workers",
      sessions: "/sessions?tier=logins&tag=ann",
    };
  }

  async function show(page: Page, path: string): Promise<void> {
    await page.goto(shop.origin + path);
    if (path.startsWith("/items/")) await button(page, "Show request and result").click();
    await page.locator(".age").waitFor();
    await page.locator(".loading").waitFor({ state: "detached" });
    expect(await page.getByRole("alert").allInnerTexts()).toEqual([]);
  }

  async function findings(page: Page): Promise<string[]> {
    await page.evaluate(`if (!window.axe) { ${axe.source} }`);
    const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
    return violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
  }

  test("axe-core finds no violations in light and dark mode, at 360 and 1280 px", async () => {
    const pages = await fillPages("order-4710");
    const page = await shop.open();
    const check = async (what: string): Promise<void> => {
      for (const [width, colorScheme] of looks) {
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
    await button(page, "End all").click();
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
        await shop.add("order-mails", {
          to,
          sendMs: 80 - 230 * Math.log(Math.random()),
          rejectWith,
        });
      }
      if (second % 20 === 0) await shop.add("invoices", {});
      await delay(1_000);
    }
    const pages = await fillPages("order-4711");
    const page = await shop.open({ deviceScaleFactor: 1.5 });
    for (const [name, path] of Object.entries(pages)) {
      await page.setViewportSize({ width: 1_280, height: name === "items" ? 720 : 400 });
      await page.emulateMedia({ colorScheme: name === "item" ? "dark" : "light" });
      await show(page, path);
      const png = await page.screenshot({ fullPage: name !== "items" });
      const file = join(repository, `docs/images/console/${name}.png`);
      if (isSavingScreenshots) writeFileSync(file, png);
      expect(readFileSync(join(repository, "docs/console.md"), "utf8")).toContain(`${name}.png`);
    }
  });
});
