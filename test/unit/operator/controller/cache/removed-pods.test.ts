import { expect, test } from "vitest";
import {
  type RemovedPod,
  RemovedPods,
} from "../../../../../operator/controller/cache/removed-pods.ts";
import { removedPodGraceMs } from "../../../../../operator/reconcile/index.ts";

function gone(namespace: string, uid: string, removedAtMs = 0): RemovedPod {
  return { cached: { metadata: { namespace, name: uid, uid } }, state: undefined, removedAtMs };
}

test("a namespace that removes many pods evicts only its own entries", () => {
  const pods = new RemovedPods();
  pods.add(gone("shop", "web-0"));
  const count = 20_000;
  for (let at = 0; at < count; at += 1) pods.add(gone("flood", `flood-${at}`));
  pods.add(gone("shop", "web-1"));
  expect([...pods.in("shop")]).toEqual([gone("shop", "web-0"), gone("shop", "web-1")]);
  expect(pods.get("flood-0")).toBeUndefined();
  expect(pods.get(`flood-${count - 1}`)).toBeDefined();
});

test("removed pods are forgotten after the grace period, in every namespace", () => {
  const pods = new RemovedPods();
  pods.add(gone("shop", "old"));
  pods.add(gone("shop", "young", 1));
  pods.add(gone("other", "new", removedPodGraceMs));
  expect(pods.get("old")).toBeUndefined();
  expect([...pods.in("shop")]).toEqual([gone("shop", "young", 1)]);
});
