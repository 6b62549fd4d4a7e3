import { expect, onTestFinished, test } from "vitest";
import { startConsole } from "../../support/console-client.ts";
import { eventually } from "../../support/eventually.ts";
import { fakeNamespace } from "../../support/fake-namespace.ts";

// It is retried, because other tests run on the same two cores.
test("the first overview of 500 Demands takes less than 1 s, even if no pod responds", {
  retry: 2,
}, async () => {
  const { api, addDemand, addPod, kubeconfig } = await fakeNamespace();
  for (let index = 0; index < 500; index++) addDemand(`demand-${index}`, `app-${index % 100}`);
  for (let index = 0; index < 100; index++) {
    (await addPod(`pod-${index}`, `app-${index}`)).isFrozen = true;
  }
  // The command lists the resources once before it prints its address.
  const listing = eventually(() => api.requests.length > 0 && performance.now());
  const { client, stop } = await startConsole(["-n", "shop", "--kubeconfig", kubeconfig]);
  onTestFinished(async () => void (await stop()));
  const startMs = performance.now();
  const { demands, silent } = await client.read("overview", {});
  const [tookMs, sinceListingMs] = [startMs, await listing].map((ms) =>
    Math.round(performance.now() - ms),
  );
  process.stdout.write(
    `500 Demands: ${tookMs} ms, and ${sinceListingMs} ms since the first list\n`,
  );
  expect(demands.map(({ waiting }) => waiting)).toEqual(Array(500).fill(7));
  expect(silent).toHaveLength(100);
  expect(tookMs).toBeLessThan(1_000);
});
