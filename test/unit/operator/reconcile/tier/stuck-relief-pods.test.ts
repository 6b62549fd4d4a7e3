import { expect, test } from "vitest";
import { type ReliefPod, stuckReliefPods } from "../../../../../operator/reconcile/index.ts";

const epoch = 7;
const nowMs = 1_000_000;
const stored = { entries: 1, capacity: 10, syncedEpoch: epoch };

const deletedAgo = (agoMs: number): Partial<ReliefPod> => ({
  deletion: { uid: "old", graceEndsAtMs: nowMs - agoMs },
});
const dead = { ...deletedAgo(60_000), isReady: false, start: undefined };

/** @param changes how each pod differs from one that is in sync and reports. */
function decide(changes: readonly Partial<ReliefPod>[], { hasClaims = false, next = 3 } = {}) {
  const reliefPods = changes.map((change, at) => {
    return {
      pod: `r-${at}`,
      nodeName: `node-${at}`,
      isReady: true,
      start: "1",
      stored,
      ...change,
    };
  });
  const ring = { epoch, members: 3, next, pods: reliefPods.length };
  return stuckReliefPods({ namespace: "shop", reliefPods, ring, hasClaims }, nowMs);
}

test("a stuck relief pod is replaced a minute after its grace period, and not before", () => {
  expect(decide([{}, { ...dead, ...deletedAgo(59_999) }, {}])).toEqual({ changesAfterMs: 1 });
  expect(decide([{}, dead, {}])).toEqual({
    replace: { pod: "r-1", uid: "old", nodeName: "node-1" },
    changesAfterMs: Infinity,
  });
});

test("a relief pod that has not been deleted is never replaced", () => {
  expect(decide([{}, { ...dead, deletion: undefined }, {}])).toEqual({ changesAfterMs: Infinity });
});

test.each<[string, Partial<ReliefPod>]>([
  ["is still copying", { stored: { ...stored, syncedEpoch: 0 } }],
  ["is in sync in an older epoch", { stored: { ...stored, syncedEpoch: epoch - 1 } }],
  ["is still called ready, but does not report", { start: undefined }],
  ["does not exist", { isReady: false, start: undefined, stored: undefined }],
  ["is in sync, but was just deleted", deletedAgo(-30_000)],
])("no relief pod is replaced while another one %s", (_, other) => {
  const { replace, degraded } = decide([other, dead, {}]);
  expect(replace).toBeUndefined();
  expect(degraded?.message).toContain("kubectl delete pod -n shop r-1 --grace-period=0 --force");
});

test("an unready joining pod blocks a replacement, but an unready spare pod does not", () => {
  const starting = { isReady: false, stored: undefined };
  expect(decide([{}, dead, {}, starting], { next: 4 }).replace).toBeUndefined();
  expect(decide([{}, dead, {}, starting]).replace?.pod).toBe("r-1");
});

test("two relief pods on dead nodes need manual action, starting with powering off the nodes", () => {
  const { replace, degraded } = decide([dead, {}, dead]);
  expect(replace).toBeUndefined();
  expect(degraded?.reason).toBe("ReliefPodsStuck");
  expect(degraded?.message).toMatch(/switched off: node-0, node-2.*delete pod -n shop r-0 r-2 /);
});

test.for([
  { name: "one of three nodes", places: "aabbc", nextPlaces: "aabbc", replaced: "r-0" },
  { name: "one of two nodes", places: "aabbb", nextPlaces: "aabbb" },
  { name: "different nodes", places: "abbca", nextPlaces: "abbca" },
  { name: "one node during a change", places: "aabbc", nextPlaces: "aabcc" },
])("two dead pods are replaced only if they share no sessions: $name", (it) => {
  const [places, nextPlaces] = [it.places, it.nextPlaces].map((all) =>
    [...all].map((node) => `/${node}`),
  );
  const reliefPods = [dead, dead, {}, {}, {}].map((change, at) => {
    return { pod: `r-${at}`, isReady: true, start: "1", stored, ...change };
  });
  const ring = { epoch, members: 5, next: 5, pods: 5, places, nextPlaces };
  const observed = { namespace: "shop", reliefPods, ring, hasClaims: false };
  expect(stuckReliefPods(observed, nowMs).replace?.pod).toBe(it.replaced);
});

test("a stuck relief pod with a volume claim needs manual action", () => {
  const { replace, degraded } = decide([{}, dead, {}], { hasClaims: true });
  expect(replace).toBeUndefined();
  expect(degraded?.message).toMatch(/claim.*switched off: node-1.*delete pod -n shop r-1 /);
});
