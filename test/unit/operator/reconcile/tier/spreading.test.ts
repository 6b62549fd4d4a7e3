import { expect, test } from "vitest";
import { initialRing, type ReliefPod, Spreading } from "../../../../../operator/reconcile/index.ts";

const ring = { ...initialRing, epoch: 1 };
const stored = { entries: 0, capacity: 0, syncedEpoch: 1 };
const settleMs = 30_000;
const hourMs = 3_600_000;

/** Pods that are in sync, on the nodes with these one-letter names. The last one may differ. */
function podsOn(nodes: string, last: Partial<ReliefPod> = {}): ReliefPod[] {
  return [...nodes].map((nodeName, at) => {
    const pod = { pod: `r-${at}`, uid: `uid-${at}`, isReady: true, start: "1", stored, nodeName };
    return at === nodes.length - 1 ? { ...pod, ...last } : pod;
  });
}

function observing(pods: readonly ReliefPod[], observed = ring): Spreading {
  const spreading = new Spreading();
  spreading.observe(pods, observed, 0);
  return spreading;
}

/** The last pod was evicted from b for c, and has come back on a node. */
function afterMove(nodes: string): Spreading {
  const spreading = observing(podsOn("abb"));
  spreading.evicted(spreading.choose([..."abc"], settleMs) ?? expect.fail("no move"), settleMs);
  spreading.observe(podsOn(nodes, { uid: "new" }), ring, 2 * settleMs);
  return spreading;
}

test("one of the pods that share a node is moved when all have been in sync for a while", () => {
  const spreading = observing(podsOn("aab"));
  expect(spreading.choose([..."abc"], settleMs - 1)).toBeUndefined();
  expect(spreading.choose([..."abc"], settleMs)).toMatchObject({ pod: "r-1", freeNodes: ["c"] });
});

test("a pod of the fullest node is moved to one that has two fewer, until they are even", () => {
  const choice = (pods: string) => {
    const size = { members: pods.length, next: pods.length, pods: pods.length };
    return observing(podsOn(pods), { ...ring, ...size }).choose([..."abc"], settleMs);
  };
  expect(choice("aaabbc")).toMatchObject({ nodeName: "a", freeNodes: ["c"] });
  expect(choice("aabbc")).toBeUndefined();
});

test.for([
  { after: "aaabbbc", hasFailed: false },
  { after: "aaaabbc", hasFailed: true },
  { after: "aabbbbc", hasFailed: true },
])("a move among the same nodes counts only if it evens them: $after", ({ after, hasFailed }) => {
  const seven = { ...ring, members: 7, next: 7, pods: 7 };
  const spreading = observing(podsOn("aaaabbc"), seven);
  spreading.evicted(spreading.choose([..."abc"], settleMs) ?? expect.fail("no move"), settleMs);
  const pods = podsOn(after).map((it) => ({ ...it, uid: "new" }));
  spreading.observe(pods, seven, 2 * settleMs);
  expect(spreading.failedMove !== undefined).toBe(hasFailed);
});

test.for([
  { name: "no node is free", nodes: "ab" },
  { name: "their node is cordoned", nodes: "bc" },
])("no pod is moved while $name", ({ nodes }) => {
  const spreading = observing(podsOn("aab"));
  expect(spreading.choose([...nodes], settleMs)).toBeUndefined();
  expect(spreading.choose([..."abc"], spreading.searchAtMs)).toBeDefined();
});

test.for([
  { name: "each pod has its own", pods: podsOn("abc") },
  { name: "a pod is not ready", pods: podsOn("aab", { isReady: false }) },
  { name: "a pod does not report", pods: podsOn("aab", { start: undefined }) },
  { name: "a pod stops", pods: podsOn("aab", { deletion: { uid: "", graceEndsAtMs: 0 } }) },
  { name: "the ring grows", pods: podsOn("aabb"), observed: { ...ring, pods: 4 } },
])("no node is searched while $name", ({ pods, observed }) => {
  expect(observing(pods, observed).searchAtMs).toBe(Infinity);
});

test.for(["abb", "aba"])("a pod that shares a node again is not moved again: %s", (nodes) => {
  const spreading = afterMove(nodes);
  expect(spreading.failedMove?.pod).toBe("r-2");
  expect(spreading.searchAtMs).toBeGreaterThan(hourMs);
  expect(spreading.choose([..."abc"], spreading.searchAtMs)).toBeUndefined();
  expect(spreading.choose([..."abcd"], spreading.searchAtMs)).toBeDefined();
});

test("a move that has succeeded does not delay the one after the next drain", () => {
  const spreading = afterMove("abc");
  expect(spreading.failedMove).toBeUndefined();
  spreading.observe(podsOn("abb"), ring, 3 * settleMs);
  expect(spreading.choose([..."abc"], 4 * settleMs)).toBeDefined();
});
