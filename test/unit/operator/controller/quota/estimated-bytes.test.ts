import { expect, test } from "vitest";
import { slimPod } from "../../../../../operator/controller/cache/cluster-objects.ts";
import { estimatedBytes } from "../../../../../operator/controller/quota/estimated-bytes.ts";

/** An eighth of the chart's 512 MiB. */
const roomBytes = 64 * 2 ** 20;

function podsThatFit(labelCount: number): number {
  const names = Array.from({ length: labelCount }, (_, index) => `label-${index}`);
  const labels = Object.fromEntries(names.map((name) => [name, "value"]));
  const metadata = { namespace: "shop", name: "web-0", uid: crypto.randomUUID(), labels };
  const status = { phase: "Running", podIPs: [{ ip: "10.0.0.8" }] };
  return roomBytes / estimatedBytes(slimPod({ metadata, status }));
}

test("10,000 typical pods fit into a namespace's quota", () => {
  expect(podsThatFit(10)).toBeGreaterThan(10_000);
});

test.each([
  [40, 11_000],
  [200, 25_000],
])("the estimate for a pod with %i labels covers its measured memory", (labelCount, measured) => {
  expect(roomBytes / podsThatFit(labelCount)).toBeGreaterThan(measured);
});
