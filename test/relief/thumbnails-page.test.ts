/** The example's page in Chromium. test/story has the rest of the example. */
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { chromium } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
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
  running = await startFolder(folder, port);
});

afterAll(async () => {
  await running.end("SIGINT");
  await running.remove();
});

const browser = chromiumPath();

skipUnless(browser !== undefined, "needs Chromium, for the page (Debian: chromium)")(
  "the page",
  () => {
    test("shows a thumbnail for each uploaded image, and a reason for each failure", async () => {
      const folder = mkdtempSync(join(running.folder, "samples-"));
      const files = await Promise.all(
        samples.map(async (sample) => {
          const file = join(folder, sample.name);
          writeFileSync(file, await drawLandscape(sample));
          return file;
        }),
      );
      const chrome = await chromium.launch({
        executablePath: browser ?? "",
        args: [
          "--no-sandbox",
          "--disable-gpu",
          "--disable-quic",
          "--disable-background-networking",
        ],
      });
      try {
        const page = await chrome.newPage({ viewport: { width: 1_040, height: 780 } });
        const errors: string[] = [];
        page.on("pageerror", (error) => errors.push(error.message));
        await page.goto(`http://127.0.0.1:${running.port}/`);
        await page.getByLabel("Drop images here").setInputFiles(files);
        await eventually(async () => expect(await page.locator(".card img").count()).toBe(3));
        await eventually(async () =>
          expect(await page.getByRole("status").textContent()).toMatch(
            /3 of 3 done by [123] worker/,
          ),
        );
        const widths = await page
          .locator(".card img")
          .evaluateAll((images) =>
            images.map((image) => (image as { naturalWidth?: number }).naturalWidth),
          );
        expect(widths).toEqual([256, 256, 256]);
        expect(await page.locator(".card .worker").allTextContents()).toHaveLength(3);

        await page.getByLabel("Your name").fill("Cleo");
        await page.getByRole("button", { name: "Sign in" }).click();
        await page.getByText("Signed in as Cleo").waitFor();
        // The other process knows it as well: each answer names the one that gave it.
        const processes = new Set<string>();
        await eventually(async () => {
          await page.reload();
          await page.getByText("Signed in as Cleo").waitFor();
          processes.add((await page.locator("#process").textContent()) ?? "");
          return processes.size === 2;
        });
        await page.getByLabel("Drop images here").setInputFiles(files);
        const kept = page.locator(".gallery img");
        await eventually(async () => expect(await kept.count()).toBe(3));
        await page.mouse.move(0, 0);
        saveScreenshot(await page.screenshot({ animations: "disabled" }));

        const broken = join(folder, "broken.png");
        writeFileSync(broken, "no image at all");
        await page.getByLabel("Drop images here").setInputFiles([broken]);
        const failed = page.locator('.card[data-state="failed"] .state');
        await eventually(async () => expect(await failed.count()).toBe(1));
        expect(await failed.textContent()).toMatch(/"broken.png" is no image/);
        expect(errors).toEqual([]);
      } finally {
        await chrome.close();
      }
    });
  },
);

/** The README's picture: made once; delete the file, or set SAVE_SCREENSHOT=1, to make it again. */
function saveScreenshot(png: Buffer): void {
  const file = join(repository, "docs/images/thumbnails.png");
  if (!existsSync(file) || process.env["SAVE_SCREENSHOT"] === "1") {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, png);
  }
}
