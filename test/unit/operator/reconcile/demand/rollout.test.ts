import { expect, test } from "vitest";
import { type NewPod, whyRolloutWaits } from "../../../../../operator/reconcile/demand/rollout.ts";
import type { DemandPod } from "../../../../../sidecar/terms/queue-term.ts";

function pod(nodeId: string, over: Partial<DemandPod> = {}): DemandPod {
  const facts = { incarnation: 1, isEligible: true, startedAtMs: 0, host: nodeId };
  return { nodeId, state: "running", ...facts, ...over };
}

const stopping = { state: "stopping" } as const;
const standby = { isStandby: true } as const;

function waitOf(primary: DemandPod, backup?: DemandPod, over: Partial<NewPod> = {}) {
  const term = { number: 2, queueId: 1, primarySince: 1, primary, backup };
  const notice = { term, pods: backup ? [primary, backup] : [primary] };
  const producer = { pod: pod("new"), isProducer: true, reachesPrimary: true };
  return whyRolloutWaits({ ...producer, notice, isHeard: () => true, ...over });
}

test("a new producer waits until the term names it, or two pods that stay", () => {
  expect(waitOf(pod("a"))).toBe("copying");
  expect(waitOf(pod("a"), pod("b", stopping))).toBe("copying");
  expect(waitOf(pod("a", stopping), pod("b"))).toBe("copying");
  expect(waitOf(pod("a", { state: "ended" }), pod("b"))).toBe("copying");
  expect(waitOf(pod("a", stopping), pod("new"))).toBeUndefined();
  expect(waitOf(pod("a"), pod("b"))).toBeUndefined();
});

test("a new producer waits for the copy with which it replaces a worse backup", () => {
  expect(waitOf(pod("a"), pod("b", standby))).toBe("copying");
  const besidePrimary = { pod: pod("new", { host: "a" }) };
  expect(waitOf(pod("a"), pod("b", standby), besidePrimary)).toBeUndefined();
});

test("a new producer waits while it cannot reach a primary that the operator hears", () => {
  expect(waitOf(pod("a"), pod("b"), { reachesPrimary: false })).toBe("unreachable");
  const isHeard = (nodeId: string): boolean => nodeId !== "a";
  expect(waitOf(pod("a"), pod("b"), { reachesPrimary: false, isHeard })).toBeUndefined();
});

test("no pod waits for members that the operator does not hear", () => {
  expect(waitOf(pod("a", stopping), pod("b", stopping), { isHeard: () => false })).toBeUndefined();
});

test("a new worker waits only while the queue depends on fewer than two workers that stay", () => {
  const asWorker = { isProducer: false, reachesPrimary: false };
  const leaving = pod("b", { ...standby, ...stopping });
  expect(waitOf(pod("a", standby), leaving, asWorker)).toBe("copying");
  expect(waitOf(pod("a", stopping), pod("b", standby), asWorker)).toBe("copying");
  expect(waitOf(pod("a", standby), pod("b", standby), asWorker)).toBeUndefined();
  expect(waitOf(pod("a"), leaving, asWorker)).toBeUndefined();
});
