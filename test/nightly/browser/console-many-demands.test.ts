import { expect, onTestFinished, test } from "vitest";
import { startConsole } from "../../integration/console/console-client.ts";
import { fakeNamespace } from "../../integration/console/fake-namespace.ts";
import { launchChromium } from "./running-shop.ts";

// Run it alone for the figure that it prints, whose goal is 1 s.
test("the page shows 500 Demands although no pod responds", async () => {
  const { addDemand, addPod, kubeconfig } = await fakeNamespace();
  for (let index = 0; index < 500; index++) addDemand(`demand-${index}`, `app-${index % 100}`);
  for (let index = 0; index < 100; index++) {
    (await addPod(`pod-${index}`, `app-${index}`)).isFrozen = true;
  }
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  // The command lists the resources once before it prints its address.
  const { client, stop } = await startConsole(["-n", "shop", "--kubeconfig", kubeconfig]);
  onTestFinished(async () => void (await stop()));
  await page.goto(client.url.href);
  await page.locator("tbody tr").first().waitFor();
  const tookMs = Math.round(await page.evaluate<number>("performance.now()"));
  process.stdout.write(`500 Demands: the first rows after ${tookMs} ms\n`);
  const { demands, silent } = await client.read("overview", {});
  expect(demands.map(({ waiting }) => waiting)).toEqual(Array(500).fill(7));
  expect(silent).toHaveLength(100);
  await page.getByRole("button", { name: "Next" }).click();
  await page.getByText("101 to 200 of 500").waitFor();
});
