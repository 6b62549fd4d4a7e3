import { expect, test } from "vitest";
import {
  type KeptQueue,
  needsLastPod,
} from "../../../../../operator/reconcile/scaling/kept-queues.ts";

function needsPod(over: Partial<KeptQueue>, producers: readonly string[] = []): boolean {
  const queue: KeptQueue = {
    ...{ members: ["job"], isPrimaryStandby: false, hasStandbys: true, hasState: true },
    hasProducerBesides: (podUids) => producers.some((it) => !podUids.has(it)),
    ...over,
  };
  return needsLastPod([queue], new Set(["worker"]));
}

test("the last worker stays while it is the primary of a queue that has something to lose", () => {
  const atWorker = { members: ["worker"], isPrimaryStandby: true };
  expect(needsPod(atWorker)).toBe(true);
  expect(needsPod(atWorker, ["web"]), "until it has handed over").toBe(true);
  expect(needsPod({ ...atWorker, hasState: false })).toBe(false);
  expect(needsPod({ ...atWorker, members: ["worker of another workload"] })).toBe(false);
});

test("workers scale to zero while a producer runs", () => {
  expect(needsPod({ members: ["web", "worker"] }, ["web"])).toBe(false);
});

test("a worker is started for a queue whose producers are all about to end", () => {
  expect(needsPod({})).toBe(true);
  expect(needsPod({ hasStandbys: false })).toBe(false);
});

test("a target whose pods also add keeps its last one, even without standbys", () => {
  expect(needsPod({ members: ["worker"], hasStandbys: false }, ["worker"])).toBe(true);
});
