/** The console as a person meets it: in Chromium, against `spillway up` with real sidecars. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { Page } from "playwright-core";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  button,
  byKeyboard,
  byMouse,
  expectText,
  link,
  rows,
} from "../nightly/browser/console-locators.ts";
import { eventually } from "../support/eventually.ts";
import { repository } from "../support/running-folder.ts";
import { RunningShop } from "../nightly/browser/running-shop.ts";
import { chromiumPath, skipUnless } from "../support/skip-unless.ts";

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
    "by %s, a failing worker is found, and its jobs are grouped, read, redriven and done",
    async ([, use]) => {
      shop.setRepaired(false);
      const dead = await shop.killMails(5);
      const other = await shop.add("order-mails", { to: "x", rejectWith: "BAD_ADDRESS" });
      await shop.job(other, "30s");
      const page = await shop.open();

      await use(link(page, "Workers"));
      await expectText(rows(page, "Workers").first(), /^mailer-eu-0/);
      await use(link(rows(page, "Workers").first(), "order-mails"));
      const group = rows(page, "Errors").first();
      await expectText(group, new RegExp(`^SMTP_AUTH\\s+${dead.length}\\s`));

      await use(link(group, "SMTP_AUTH"));
      await eventually(async () => expect(await rows(page, "Jobs").count()).toBe(dead.length));
      await use(link(rows(page, "Jobs"), /^…/));
      await expectText(page.locator(".timeline"), /at mailer-eu-0[^]*refused the password/);
      await expectText(page.locator(".prose pre").first(), /"to": "customer-\d+@example.com"/);

      shop.setRepaired(true);
      await use(link(page, "order-mails"));
      await use(button(page, "Try these again: SMTP_AUTH"));
      await use(button(page.getByRole("dialog"), `Try ${dead.length} jobs again`));
      await expectText(page.getByRole("status"), `${dead.length} of ${dead.length} jobs`);
      for (const id of dead) expect((await shop.job(id, "30s")).state).toBe("done");
      expect((await shop.job(other)).state).toBe("dead");
      await group.filter({ hasText: "SMTP_AUTH" }).waitFor({ state: "detached" });
    },
  );

  test("plain errors have a row for each message, which lists only its own jobs", async () => {
    const messages = ["Order 17 has no address", "Order 4711 has no address", "No template"];
    const ids = await Promise.all(
      messages.map((throwWith) => shop.add("order-mails", { to: "x", throwWith })),
    );
    for (const id of ids) await shop.job(id, "30s");
    const page = await openAt("/demands/order-mails");
    await link(rows(page, "Errors"), "Error: No template").waitFor();
    await link(rows(page, "Errors"), "Error: Order * has no address").click();
    await eventually(async () => expect(await rows(page, "Jobs").count()).toBe(2));
    await page.getByLabel("Select all jobs").check();
    await button(page, "Discard 2 jobs").click();
    await button(page.getByRole("dialog"), "Discard 2 jobs").click();
    await expectText(page.getByRole("status"), "2 of 2 jobs");
    expect((await shop.job(ids[2] ?? "")).state).toBe("dead");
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
    await button(page, "End all matching sessions").click();
    await button(page, "End 3 sessions").click();
    await expectText(page.getByRole("status"), "3 sessions");
    expect(await left()).toBe(":2\r\n");

    const save = ["SET", "sess:secret-late", '{"user":"late"}'];
    await redis.pipeline([save, ["DEL", "sess:secret-late"]]);
    await page.getByLabel("Search by").selectOption("");
    await page.getByLabel("Tag", { exact: true }).fill("late");
    await page.keyboard.press("Enter");
    await button(page, "Revoke the tag anyway").click();
    await button(page, "Revoke the tag").click();
    await expectText(page.getByRole("status"), "0 sessions");
    expect(await redis.pipeline([save, ["EXISTS", "sess:secret-late"]])).toContain(":0\r\n");
    expect((await Promise.all(bodies)).join()).toContain("handle");
    expect((await Promise.all(bodies)).join()).not.toMatch(/secret|"de"/);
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
      const id = await shop.add("invoices", {});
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
        body: JSON.stringify({ action: "cancel", ids: [id] }),
      };
      const headers = { authorization, "content-type": "application/json" };
      expect(await attempt("/api/overview", { headers })).toBe("");
      await attempt("/api/change-jobs", { ...cancel, headers });
      await attempt("/api/change-jobs", { ...cancel, mode: "no-cors", credentials: "include" });
      expect((await shop.job(id)).state).toBe("ready");
      expect(await page.evaluate("localStorage.length")).toBe(0);

      await page.setContent(`<iframe src="${shop.origin}/"></iframe>`);
      expect(page.frames()[1]?.url()).toMatch(/^chrome-error:/);
    });

    test("markup in a key, a payload, an error or the address is shown as text", async () => {
      const markup = `"><img src=x onerror=alert(1)>`;
      shop.setRepaired(true);
      const dead = await shop.add("order-mails", { to: markup, rejectWith: markup }, markup);
      const done = await shop.add("order-mails", { to: markup });
      for (const id of [dead, done]) await shop.job(id, "30s");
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
      await page.getByRole("dialog").waitFor();
      await expectOnlyText(2);
      await page.keyboard.press("Escape");
      await link(page, markup).click();
      await expectOnlyText(3);
      for (const [id, count] of [
        [dead, 4],
        [done, 1],
      ] as const) {
        await page.goto(`${shop.origin}/jobs/${id}`);
        await expectOnlyText(count);
      }
      await page.goto(`${shop.origin}/demands/${encodeURIComponent(markup)}`);
      await page.getByRole("alert").waitFor();
      await expectOnlyText(1);

      await page.goto(`${shop.origin}/jobs/${dead}`);
      await button(page, "Discard 1 job").click();
      await button(page.getByRole("dialog"), "Discard 1 job").click();
      await page.getByRole("status").waitFor();
    });

    test("a read-only console shows that it is read-only, and disables its actions", async () => {
      const id = await shop.add("invoices", {});
      const cli = join(repository, "dist/cli/main.js");
      const flags = ["console", shop.running.folder, "--read-only", "--no-open"];
      const command = spawn(process.execPath, [cli, ...flags]);
      onTestFinished(() => void command.kill());
      let output = "";
      command.stdout.on("data", (chunk) => (output += String(chunk)));
      const page = await shop.open({}, await eventually(() => /http:\S+(?=\s)/.exec(output)?.[0]));
      await expectText(page.getByRole("banner"), "Read-only");
      await page.getByRole("searchbox").fill(id);
      await page.keyboard.press("Enter");
      expect(await button(page, "Cancel 1 job").isDisabled()).toBe(true);
    });
  });
});
