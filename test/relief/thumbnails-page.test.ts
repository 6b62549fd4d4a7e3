/** The example's page in Chromium. test/story has the rest of the example. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import sharp from "sharp";
import { drawLandscape, samples } from "../../examples/thumbnails/draw-samples.ts";
import { eventually } from "../support/eventually.ts";
import {
  copyExample,
  repository,
  type RunningFolder,
  startFolder,
} from "../support/running-folder.ts";
import { chromiumPath, skipUnless } from "../support/skip-unless.ts";

let running: RunningFolder;

beforeAll(async () => {
  const { folder, port } = await copyExample("thumbnails");
  running = await startFolder(folder, port, ["--console"]);
});

afterAll(async () => {
  await running.end("SIGINT");
  await running.remove();
});

const browser = chromiumPath();

async function open(): Promise<Page> {
  const chrome = await chromium.launch({
    executablePath: browser ?? "",
    args: ["--no-sandbox", "--disable-gpu", "--disable-quic", "--disable-background-networking"],
  });
  const context = await chrome.newContext({ viewport: { width: 1_040, height: 780 } });
  const page = await context.newPage();
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(error.message));
  onTestFinished(async () => {
    await chrome.close();
    expect(errors).toEqual([]);
  });
  await page.goto(`http://127.0.0.1:${running.port}/`);
  return page;
}

async function signIn(page: Page, name: string): Promise<void> {
  await page.getByLabel("Your name").fill(name);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByText(`Signed in as ${name}`).waitFor();
}

const fileOf = (name: string, buffer: Buffer) => ({ name, buffer, mimeType: "image/png" });
const drop = (page: Page, files: ReturnType<typeof fileOf>[]) =>
  page.getByLabel("Drop images here").setInputFiles(files);
const files = await Promise.all(
  samples.map(async (it) => fileOf(it.name, await drawLandscape(it))),
);

async function expectCount(page: Page, selector: string, count: number): Promise<void> {
  await eventually(async () => expect(await page.locator(selector).count()).toBe(count));
}

skipUnless(browser !== undefined, "needs Chromium (Debian: chromium)")("the page", () => {
  test("shows a thumbnail for each uploaded image, and a reason for each failure", async () => {
    const page = await open();
    await drop(page, [...files, fileOf("broken.png", Buffer.from("no image at all"))]);
    await page.getByText(/3 of 4 done by [123] workers?, 1 failed/).waitFor();
    const widths = await page
      .locator(".card img")
      .evaluateAll((images) => images.map((it) => (it as { naturalWidth?: number }).naturalWidth));
    expect(widths).toEqual([256, 256, 256]);
    await page.getByText(/"broken.png" is no image/).waitFor();
  });

  test("both processes know who is signed in", async () => {
    const page = await open();
    await signIn(page, "Dora");
    const processes = new Set<string>();
    await eventually(async () => {
      await page.reload();
      await page.getByText("Signed in as Dora").waitFor();
      processes.add((await page.locator("#process").textContent()) ?? "");
      return processes.size === 2;
    });
  });

  test("a thumbnail that the gallery leaves out gets a message", async () => {
    const page = await open();
    await signIn(page, "Eve");
    const raw = { width: 1_024, height: 1_024, channels: 3 } as const;
    const noise = await sharp(randomBytes(1_024 * 1_024 * 3), { raw })
      .png()
      .toBuffer();
    await page.getByLabel("Width").fill("1024");
    await drop(page, [fileOf("noise.png", noise)]);
    await page.getByText(/gallery leaves it out.*smaller width/).waitFor();
  });

  test("a sign-out says so if it fails, or if the session had already ended", async () => {
    const page = await open();
    await signIn(page, "Finn");
    await page.route("**/sign-out", (route) => route.abort());
    await page.getByRole("button", { name: "Sign out", exact: true }).click();
    await page.getByText(/sign-out has failed.*not be reached/).waitFor();
    await page.context().clearCookies();
    await page.getByRole("button", { name: "Sign out everywhere" }).click();
    await page.getByText(/sign-out has failed.*already ended/).waitFor();
  });

  test("a name is never over the pictures of another user, who signs in elsewhere", async () => {
    const page = await open();
    await signIn(page, "Gus");
    await drop(page, files);
    await expectCount(page, ".gallery img", 3);
    await page.request.post(new URL("/sign-in", page.url()).href, { data: "Hana" });
    await page.evaluate(`document.dispatchEvent(new Event("thumbnail"))`);
    await page.getByText("Signed in as Hana").waitFor();
    expect(await page.locator("img").count()).toBe(0);
  });

  test("a visitor's pictures pass another tenant's flood, which the console shows too", async () => {
    const page = await open();
    await signIn(page, "Cleo");
    const waiting = async () => Number(await page.locator("#flooder td").last().innerText());
    await page.getByRole("button", { name: /Let Megacorp/ }).click();
    await eventually(async () => (await waiting()) > 500);
    await drop(page, files);
    await expectCount(page, ".gallery img", 3);
    await page.getByText("3 of 3 done").waitFor();
    expect(await waiting()).toBeGreaterThan(300);
    await page.mouse.move(0, 0);
    saveScreenshot(await page.screenshot({ animations: "disabled", fullPage: true }));
    const link = page.getByRole("link", { name: "The console" });
    const [printed = ""] = /http\S+#token=[\w-]+/.exec(running.output()) ?? [];
    expect(await link.getAttribute("href"), "without the token").toBe(new URL(printed).origin);
    await (await page.context().newPage()).goto(printed);
    const opened = page.context().waitForEvent("page");
    await link.click();
    const tab = await opened;
    await tab.getByRole("link", { name: "Jobs", exact: true }).click();
    await tab.getByRole("link", { name: "Cleo" }).first().waitFor();
  });
});

/** The README's picture: made once; delete the file, or set SAVE_SCREENSHOT=1, to make it again. */
function saveScreenshot(png: Buffer): void {
  const file = join(repository, "docs/images/thumbnails.png");
  if (!existsSync(file) || process.env["SAVE_SCREENSHOT"] === "1") {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, png);
  }
}
