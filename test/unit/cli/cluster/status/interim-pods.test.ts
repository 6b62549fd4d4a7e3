import { expect, test } from "vitest";
import { describeInterimPods } from "../../../../../cli/cluster/status/interim-pods.ts";
import type { Json } from "../../../../support/manifests.ts";

function pod(uid: string, labels: object = { "spillway.dev/interim": "true" }): Json {
  const resources = { requests: { cpu: "150m", memory: "96Mi" } };
  return { metadata: { name: uid, uid, labels }, spec: { containers: [{ resources }] } };
}

function demand(name: string, term: object): Json {
  return { metadata: { name }, status: { term } };
}

test("status names the queues that interim pods hold, and what those pods request", () => {
  const evicted = { ...pod("old"), status: { phase: "Failed" } };
  const demands = [
    demand("mails", { primary: { uid: "a" }, backup: { uid: "b" } }),
    demand("reports", { primary: { uid: "web" }, backup: { uid: "b" } }),
    demand("elsewhere", { primary: { uid: "web" } }),
    demand("ended", { primary: { uid: "a" }, closed: true }),
  ];
  expect(describeInterimPods([pod("a"), pod("b"), evicted, pod("web", {})], demands)).toBe(
    "Interim pods hold the queues of mails, reports until a pod of the application is back. " +
      "They request 300m of CPU and 192 MiB of memory in all.",
  );
});

test("status says nothing of interim pods if there are none", () => {
  expect(describeInterimPods([pod("web", {})], [])).toBeUndefined();
});
