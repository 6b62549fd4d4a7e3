import { expect, test } from "vitest";
import { RefusedReplicaSets } from "../../../../operator/injection/index.ts";

const unreachable = 'failed calling webhook "namespace.inject.spillway.dev": connection refused';
const denied = 'admission webhook "pod.inject.spillway.dev" denied the request: hostNetwork';

function replicaSet(message?: string, replicas = 0) {
  const conditions = message === undefined ? [] : [{ type: "ReplicaFailure", message }];
  return { metadata: { uid: "1" }, spec: { replicas: 2 }, status: { replicas, conditions } };
}

test.each([
  { name: "a failed call", set: replicaSet(unreachable), first: "clear", later: "clear" },
  { name: "a denial", set: replicaSet(denied), first: "clear", later: "leave" },
  { name: "a running attempt", set: replicaSet(undefined, 1), first: "leave", later: "wait" },
  { name: "all pods", set: replicaSet(undefined, 2), first: "leave", later: "leave" },
  { name: "a full quota", set: replicaSet("exceeded quota"), first: "leave", later: "leave" },
  {
    name: "another's webhook",
    set: replicaSet('failed calling webhook "pod.inject.spillway.dev.example.com": EOF'),
    first: "leave",
    later: "leave",
  },
  {
    name: "a deletion",
    set: { ...replicaSet(unreachable), metadata: { uid: "1", deletionTimestamp: "2027" } },
    first: "leave",
    later: "leave",
  },
])("with $name, the step is $first, and $later once it was cleared", ({ set, first, later }) => {
  const refused = new RefusedReplicaSets(0);
  expect(refused.stepFor(set)).toBe(first);
  refused.cleared(set);
  expect(refused.stepFor(set)).toBe(later);
});

test("scans are frequent while the operator starts, and then slow down to one a minute", () => {
  const refused = new RefusedReplicaSets(1_000);
  const delaysMs = [1_000, 41_000, 3_600_000].map((nowMs) => refused.nextScanAfterMs(nowMs));
  expect(delaysMs).toEqual([2_000, 10_000, 60_000]);
});
