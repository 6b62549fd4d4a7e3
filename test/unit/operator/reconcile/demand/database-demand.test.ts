import { expect, test } from "vitest";
import { type QueueReport, reconcileDemand } from "../../../../../operator/reconcile/index.ts";
import {
  items,
  queue,
  reporting,
  startMs,
  storedDemand,
} from "../../../../support/reconcile-rig.ts";

const nowMs = startMs + 60_000;
const database = { problem: undefined, queueId: 7 };
const primary = (term: number, ready: number) => ({
  ...{ database, items: items({ ready }), providers: ["worker"] },
  primary: { term, isRedundant: true },
});

function statusOf(...reports: Partial<QueueReport>[]) {
  const read = storedDemand((it) => (it.spec.queue = { durability: "Postgres" }));
  const pods = reports.map((it, at) => reporting(`web-${at}`, queue(it), { receivedAtMs: nowMs }));
  const observed = {
    contract: { ok: true },
    leaderSinceMs: startMs,
    reconcilePaused: false,
  } as const;
  const { status } = reconcileDemand(read, { ...observed, pods, isInDatabase: true }, nowMs);
  const ready = status.conditions.find(({ type }) => type === "Ready");
  return { ...status, ready: `Ready=${ready?.status} ${ready?.reason}`, message: ready?.message };
}

test("the counts are those of the pod with the newest term", () => {
  const status = statusOf(primary(3, 900), primary(4, 5), { database });
  expect(status).toMatchObject({ ready: "Ready=True Serving", queues: 1, items: { ready: 5 } });
});

test("one pod that cannot use the database makes the Demand not ready, and is named", () => {
  const status = statusOf(primary(4, 5), { database: { problem: "It is down.", queueId: 0 } });
  expect(status.ready).toBe("Ready=False DatabaseAway");
  expect(status.message).toMatch(/web-1.*It is down/);
});

test("pods with different databases make the Demand not ready", () => {
  const other = { ...primary(9, 0), database: { ...database, queueId: 8 } };
  expect(statusOf(primary(4, 5), other).ready).toBe("Ready=False DatabaseAway");
});
