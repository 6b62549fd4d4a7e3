import { expect, test } from "vitest";
import type { ReliefPod } from "../../../../../operator/reconcile/index.ts";
import { missingPods, redundancy } from "../../../../../operator/reconcile/tier/redundancy.ts";

const stored = { entries: 10, capacity: 100, syncedEpoch: 1 };

/** @param nodes one letter for each pod. @param recorded the same, as the ring has them. */
function membersOn(nodes: string, changes: readonly Partial<ReliefPod>[] = [], recorded = nodes) {
  const { length } = nodes;
  const places = [...recorded].map((it) => `/${it}`);
  const reliefPods = [...nodes].map((nodeName, at) => {
    return { pod: `r-${at}`, isReady: true, start: "1", stored, nodeName, ...changes[at] };
  });
  const counts = { members: length, next: length, pods: length };
  const ring = { epoch: 1, ...counts, places, nextPlaces: places };
  return { reliefPods, ring, isLeaderNew: false };
}

test.for([
  { nodes: "aabbc", recorded: "aabbc", reason: "AsExpected" },
  { nodes: "aabcd", recorded: "aabbc", reason: "AsExpected" },
  { nodes: "aabbb", recorded: "aabbb", reason: "TooFewMachines" },
  { nodes: "aabbc", recorded: "abcde", reason: "SessionsMove" },
  { nodes: "abbca", recorded: "aabbc", reason: "SessionsMove" },
])("pods on $nodes, which the ring has on $recorded: $reason", ({ nodes, recorded, reason }) => {
  const status = reason === "AsExpected" ? "True" : "False";
  expect(redundancy(membersOn(nodes, [], recorded))).toMatchObject({ status, reason });
});

test("a tier does not say that sessions move while a node has no room for them", () => {
  const half = Array.from({ length: 6 }, () => ({ stored: { ...stored, entries: 50 } }));
  expect(redundancy(membersOn("aaabbc", half, "aaabbb")).reason).toBe("TooFewMachines");
});

const dead = { isReady: false, start: undefined };

test("a tier stays ready without the pods of one of three nodes, but not without others", () => {
  const { ready, degraded } = missingPods(membersOn("aabbc", [dead, dead]), false);
  expect([ready, degraded?.reason]).toEqual([undefined, "CopiesMissing"]);
  expect(missingPods(membersOn("abbca", [dead, dead]), false).ready?.reason).toBe("NoPrimary");
  expect(missingPods(membersOn("aabbb", [dead, dead]), false).ready?.reason).toBe("NoPrimary");
});

const withoutPrimary = { isReady: false };

test.for([
  { name: "seem to run", lost: {}, named: null },
  { name: "are still ready, but do not report", lost: { start: undefined }, named: ["r-0", "r-1"] },
  {
    name: "are on a lost node",
    lost: { isReady: false, isOnLostNode: true },
    named: ["r-0", "r-1"],
  },
])("NoPrimary never names the survivors while the dead pods $name", ({ lost, named }) => {
  const members = membersOn("aabb", [lost, lost, withoutPrimary, withoutPrimary]);
  const { ready } = missingPods(members, false);
  expect(ready?.reason).toBe("NoPrimary");
  for (const it of [ready, redundancy(members)]) expect(it?.message.match(/r-\d/g)).toEqual(named);
});

test("pods that have not reported yet are not missing for a new leader", () => {
  const members = membersOn("abc", [{ start: undefined }, { start: undefined }, withoutPrimary]);
  expect(missingPods(members, false).ready?.reason).toBe("NoPrimary");
  expect(missingPods({ ...members, isLeaderNew: true }, false).ready).toBeUndefined();
});
