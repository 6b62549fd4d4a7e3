import { expect, test } from "vitest";
import { awaitsCopy, type CopyInput } from "../../../../../operator/reconcile/demand/rollout.ts";
import type { DemandPod } from "../../../../../sidecar/terms/queue-term.ts";

function pod(nodeId: string, over: Partial<DemandPod> = {}): DemandPod {
  const facts = { incarnation: 1, isEligible: true, startedAtMs: 0, host: nodeId };
  return { nodeId, state: "running", ...facts, ...over };
}

const stopping = { state: "stopping" } as const;
const standby = { isStandby: true } as const;

function waits(primary: DemandPod, backup?: DemandPod, over: Partial<CopyInput> = {}) {
  const term = { number: 2, queueId: 1, primarySince: 1, primary, backup };
  const notice = { term, pods: backup ? [primary, backup] : [primary] };
  const producer = { pod: pod("new"), isProducer: true };
  return awaitsCopy({ ...producer, notice, isHeard: () => true, ...over });
}

test("a new producer waits until the term names it, or two pods that stay", () => {
  expect(waits(pod("a"))).toBe(true);
  expect(waits(pod("a"), pod("b", stopping))).toBe(true);
  expect(waits(pod("a", stopping), pod("b"))).toBe(true);
  expect(waits(pod("a", { state: "ended" }), pod("b"))).toBe(true);
  expect(waits(pod("a", stopping), pod("new"))).toBe(false);
  expect(waits(pod("a"), pod("b"))).toBe(false);
});

test("a new producer waits for the copy with which it replaces a worse backup", () => {
  expect(waits(pod("a"), pod("b", standby))).toBe(true);
  const besidePrimary = { pod: pod("new", { host: "a" }) };
  expect(waits(pod("a"), pod("b", standby), besidePrimary)).toBe(false);
});

test("no pod waits for members that the operator does not hear", () => {
  expect(waits(pod("a", stopping), pod("b", stopping), { isHeard: () => false })).toBe(false);
});

test("a new worker waits only while the queue depends on fewer than two workers that stay", () => {
  const asWorker = { isProducer: false };
  const leaving = pod("b", { ...standby, ...stopping });
  expect(waits(pod("a", standby), leaving, asWorker)).toBe(true);
  expect(waits(pod("a", stopping), pod("b", standby), asWorker)).toBe(true);
  expect(waits(pod("a", standby), pod("b", standby), asWorker)).toBe(false);
  expect(waits(pod("a"), leaving, asWorker)).toBe(false);
});
