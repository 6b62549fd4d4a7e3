import { expect, test } from "vitest";
import { type QueueReport, reconcileDemand } from "../../../../../operator/reconcile/index.ts";
import { jobs, queue, reporting, startMs, storedDemand } from "../reconcile-rig.ts";

const nowMs = startMs + 60_000;
const database = { problem: undefined, queueId: 7 };
const primary = (term: number, ready: number) => ({
  ...{ database, jobs: jobs({ ready }), workers: ["worker"] },
  primary: { term, isRedundant: true },
});

function statusOf(...reports: Partial<QueueReport>[]) {
  const read = storedDemand((it) => (it.spec.store = "Postgres"));
  const pods = reports.map((it, at) => reporting(`web-${at}`, queue(it), { receivedAtMs: nowMs }));
  const observed = {
    contract: { ok: true },
    leaderSinceMs: startMs,
    reconcilePaused: false,
  } as const;
  const { status } = reconcileDemand(read, { ...observed, pods }, nowMs);
  const ready = status.conditions.find(({ type }) => type === "Ready");
  return { ...status, ready: `Ready=${ready?.status} ${ready?.reason}`, message: ready?.message };
}

test("the counts are those of the pod with the newest term", () => {
  const status = statusOf(primary(3, 900), primary(4, 5), { database });
  expect(status).toMatchObject({ ready: "Ready=True Serving", jobs: { ready: 5 } });
});

const away = { database: { problem: "It is down.", queueId: 0 } };

test("the Demand is not ready if no pod can use the database, or if its primary cannot", () => {
  const status = statusOf(away, away);
  expect(status.ready).toBe("Ready=False DatabaseAway");
  expect(status.message).toMatch(/web-0.*It is down/);
  expect(statusOf({ ...primary(4, 5), ...away }, { database }).ready).toBe(status.ready);
});

test("a pod without the database only degrades a Demand that works, and is named", () => {
  const { ready, conditions } = statusOf(primary(4, 5), away);
  expect(ready).toBe("Ready=True Serving");
  expect(conditions.find(({ type }) => type === "Degraded")).toMatchObject({
    status: "True",
    reason: "DatabaseAway",
    message: expect.stringMatching(/web-1.*It is down/),
  });
  expect(statusOf({ database }, away).ready, "between two terms").not.toContain("DatabaseAway");
});

test("pods with different databases make the Demand not ready", () => {
  const other = { ...primary(9, 0), database: { ...database, queueId: 8 } };
  expect(statusOf(primary(4, 5), other).ready).toBe("Ready=False DatabaseAway");
});

test("a new primary that has not counted its rows gives the status no counts", () => {
  expect(statusOf(primary(3, 900), { ...primary(4, 0), isUncounted: true }).jobs).toBeUndefined();
});
