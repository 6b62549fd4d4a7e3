import { expect, test } from "vitest";
import type { CachedTier } from "../../../../../operator/controller/cache/cached-resource.ts";
import {
  ReliefMover,
  type ReliefMoverComponents,
} from "../../../../../operator/controller/loops/relief-mover.ts";
import { initialRing, type ReliefPod } from "../../../../../operator/reconcile/index.ts";

const tier = { metadata: { namespace: "shop", name: "carts", uid: "1" } } as CachedTier;
const stored = { entries: 0, capacity: 0, syncedEpoch: 1 };
const ready = { conditions: [{ type: "Ready", status: "True" }] };

/** Two of three pods share a node, and another is free. @returns the paths of the evictions. */
async function evictionsAfter(whileListing: (pods: ReliefPod[]) => ReliefPod[]) {
  let pods = [..."abb"].map((nodeName, at): ReliefPod => {
    return { pod: `r-${at}`, uid: `uid-${at}`, isReady: true, start: "1", stored, nodeName };
  });
  let nowMs = 0;
  const paths: string[] = [];
  const client = {
    list: async () => {
      pods = whileListing(pods);
      return { items: [..."abc"].map((name) => ({ metadata: { name }, status: ready })) };
    },
    request: async ({ path }: { readonly path: string }) => void paths.push(path),
  };
  const mover = new ReliefMover({
    client: client as unknown as ReliefMoverComponents["client"],
    cluster: {
      nowMs: () => nowMs,
      ringOf: () => ({ ...initialRing, epoch: 1 }),
      reliefPodsOf: () => pods,
    },
    recorder: { record: () => undefined },
  });
  const { signal } = new AbortController();
  nowMs += await mover.reconcile(tier, signal);
  await mover.reconcile(tier, signal);
  return paths;
}

test("no relief pod is evicted if another one has stopped while the nodes were listed", async () => {
  expect(await evictionsAfter((pods) => pods)).toEqual([
    "/api/v1/namespaces/shop/pods/r-2/eviction",
  ]);
  const stop = (pods: ReliefPod[]) => pods.map((it, at) => ({ ...it, isReady: at > 0 }));
  expect(await evictionsAfter(stop)).toEqual([]);
});
