/** examples/django under `spillway up`, as its README says. */
import { readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import { copyExample, type RunningFolder, startFolder } from "../support/running-folder.ts";
import { install, pipInstall } from "./install.ts";
import { type Site, Visitor } from "./visitor.ts";

let up: RunningFolder;

beforeAll(async () => {
  const installed = await install("examples/django", pipInstall);
  const { folder, port } = await copyExample("django");
  // The copy has a `.venv` if somebody has followed the README in this checkout.
  rmSync(join(folder, ".venv"), { recursive: true, force: true });
  symlinkSync(join(installed, ".venv"), join(folder, ".venv"));
  const tier = join(folder, "sessions.yaml");
  const redis = `  redis:\n    port: ${await reservePort()}\n`;
  writeFileSync(tier, readFileSync(tier, "utf8").replace("  redis:\n", redis));
  up = await startFolder(folder, port, ["--relief", "3"]);
  return () => up.remove();
});

async function look(browser: Visitor, site: Site): Promise<string | undefined> {
  return /<p>(.*)<\/p>/.exec(await browser.get(site, "/"))?.[1];
}

async function press(browser: Visitor, site: Site, button: string, name = ""): Promise<void> {
  const page = await browser.get(site, "/");
  expect(page).toContain(`action="${button}"`);
  const csrfmiddlewaretoken = /name="csrfmiddlewaretoken" value="(\w+)"/.exec(page)?.[1] ?? "";
  const { status } = await browser.request(site, button, { csrfmiddlewaretoken, name });
  expect(status, up.output()).toBe(302);
}

test("a user stays signed in at both replicas through a kill, until signing out everywhere", async () => {
  const { programs } = up.status();
  const siteOf = (replica: number): Site => {
    const port = programs.find((it) => it.name === "shop" && it.replica === replica)?.port;
    return { url: `http://127.0.0.1:${String(port)}` };
  };
  const first = siteOf(0);
  const second = siteOf(1);
  const laptop = new Visitor();
  const phone = new Visitor();
  const other = new Visitor();
  expect(await eventually(() => look(laptop, second))).toBe("Nobody is signed in.");
  await press(laptop, first, "/sign-in", "Ann");
  await press(laptop, first, "/add");
  expect(await look(laptop, second)).toBe("Ann has 1 apple in the cart.");

  const relief = programs.find(({ name }) => name.startsWith("relief"))?.sidecar.pid;
  if (typeof relief !== "number") throw new Error("status shows no relief process");
  process.kill(relief, "SIGKILL");
  // A write that is sent before the connection has closed has an unknown result, and so fails.
  await eventually(() => /shop-1\.sidecar .*disconnected/.test(up.output()));
  await press(laptop, second, "/add");
  expect(await look(laptop, first)).toBe("Ann has 2 apples in the cart.");

  await press(phone, second, "/sign-in", "Ann");
  await press(other, second, "/sign-in", "Bob");
  await press(phone, second, "/sign-out-everywhere");
  expect(await look(laptop, first)).toBe("Nobody is signed in.");
  expect(await look(phone, first)).toBe("Nobody is signed in.");
  expect(await look(other, first)).toBe("Bob has 0 apples in the cart.");
  await press(other, first, "/sign-out");
  expect(await look(other, second)).toBe("Nobody is signed in.");
});
