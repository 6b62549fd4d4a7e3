import { expect, test } from "vitest";
import {
  demandRow,
  kindRows,
  pauseRows,
  type PodQueue,
  queueRows,
  queuesByDemand,
  workerRows,
} from "../../../../cli/console/demand-rows.ts";
import type { SourceDemand } from "../../../../cli/console/source.ts";
import type { ObservedSidecar, ReportedActivity } from "../../../../cli/inspect/index.ts";

const counts = { ready: 3, running: 1, delayed: 0, done: 0, dead: 0, cancelled: 0, expired: 0 };
const route = { request: "A", response: "B" };
const queue = {
  ...{ name: "d", ...route, counts, oldestReadySeconds: 5, desiredProviders: 1, maxProviders: 2 },
  workers: [{ id: "id-w1", running: 1, credit: 0, rttMs: 1 }],
};
const demand: SourceDemand = {
  ...queue,
  ...{ connectedWorkers: 1, numbers: "live", pods: ["a", "b"], isPaused: false },
};

function pod(name: string, report: object): ObservedSidecar {
  const empty = { ok: true, demands: [], capabilities: [], tiers: [], peers: [] } as const;
  return { name, nodeId: `id-${name}`, report: { ...empty, ...report } };
}

const silent = (name: string) => pod(name, { ok: false, reason: "no response" });
const sidecars = [pod("a", { demands: [{ ...queue, isStopping: false }] }), silent("b")];
const queues = queuesByDemand(sidecars).get("d") ?? [];

function activity(...workers: [id: string, attempts: number, failed: number][]): ReportedActivity {
  const rows = workers.map(([id, attempts, failed]) => ({ id, attempts, failed }));
  const counted = rows.map((row) => ({ ...row, capability: "c", runMs: 100 }));
  const own = { demand: "d", steps: [], failures: [], retries: [], workers: counted };
  return { stepMs: 30_000, bucketsMs: [], queues: [own] };
}

test("an unresponsive pod has a row with unknown numbers, and makes the sums partial", () => {
  expect(queueRows(demand, queues)).toMatchObject([
    { pod: "a", waiting: 3, workers: 1 },
    { pod: "b", waiting: null, delayed: null, running: null, dead: null, workers: null },
  ]);
  expect(demandRow(demand, queues)).toMatchObject({ waiting: 3, isPartial: true });
  expect(demandRow({ ...demand, pods: ["a"] }, queues).isPartial).toBe(false);
});

test("a Demand without reports shows its numbers as unknown, not as 0", () => {
  const row = demandRow({ ...demand, numbers: "unknown" }, []);
  expect(Object.values(row).filter((value) => typeof value === "number")).toEqual([1]);
});

test("worker rows are summed over queues, and workers that have left come last", () => {
  const reports = [activity(["id-w1", 4, 1], ["id-old", 2, 2]), activity(["id-old", 2, 1])];
  expect(workerRows([...sidecars, silent("w1")], reports)).toMatchObject([
    { name: "w1", isGone: false, attempts: 4, failed: 1, running: 1, slots: null },
    { name: "id-old", isGone: true, attempts: 4, failed: 3, meanRunMs: 50, running: 0 },
  ]);
});

test("a worker shows 0 attempts only if its queues have reported", () => {
  expect(workerRows(sidecars, [activity()])).toMatchObject([{ attempts: 0, meanRunMs: null }]);
  expect(workerRows(sidecars, [])).toMatchObject([{ attempts: null, failed: null }]);
});

test("a worker that no queue knows shows why it is idle, with pod names instead of ids", () => {
  const offer = { name: "c", running: 0, slots: 4, demands: [], notDelivering: "id-a differs" };
  const rows = workerRows([pod("a", {}), pod("w2", { capabilities: [offer] })], []);
  expect(rows).toMatchObject([{ name: "w2", slots: 4, idleReason: "a differs" }]);
});

function queuesWith(...reports: readonly object[]): PodQueue[] {
  const pods = reports.map((it, at) => pod(`p${at}`, { demands: [{ ...queue, ...it }] }));
  return queuesByDemand(pods).get("d") ?? [];
}

const kind = (name: string, ready = 0) => ({ name, counts: { ...counts, ready, running: 0 } });

test("kinds are summed over the queues, and the jobs without one have a row", () => {
  const second = { kinds: [kind("b", 2), kind("a", 1)], unknownKinds: ["b"] };
  expect(kindRows(queuesWith({ kinds: [kind("b", 1)] }, second))).toMatchObject([
    { name: "a", isUnknown: false, counts: { ready: 1 } },
    { name: "b", isUnknown: true, counts: { ready: 3 } },
    { name: "(none)", counts: { ready: 2, running: 2 } },
  ]);
  expect(kindRows(queues)).toEqual([]);
});

test("the kind `other` is the rest only if a queue has too many kinds", () => {
  const many = Array.from({ length: 100 }, (_, at) => kind(`k${at}`));
  const otherAmong = (kinds: readonly object[]) =>
    kindRows(queuesWith({ kinds: [...kinds, kind("other")] })).find((it) => it.name === "other");
  expect([otherAmong([])?.isRest, otherAmong(many)?.isRest]).toEqual([false, true]);
});

test("a call's pause marks the Demand, and names the queues that it does not cover", () => {
  const paused = queuesWith({ pauses: [{ by: "call", since: "1970-01-01T00:00:01Z" }] }, {});
  expect(pauseRows(demand, paused)).toEqual([{ by: "call", sinceAtMs: 1_000, exceptPods: ["p1"] }]);
  expect(demandRow(demand, paused).isPaused).toBe(true);
  expect(pauseRows({ ...demand, isPaused: true }, [])).toMatchObject([{ by: "manifest" }]);
});
