import { expect, test } from "vitest";
import {
  type Observed,
  type QueueReport,
  reconcileDemand,
} from "../../../../operator/reconcile/index.ts";
import { queue, reporting, startMs, storedDemand } from "../../../support/reconcile-rig.ts";

type Pods = Observed<QueueReport>["pods"];

function redundancy(durability: "Copy" | "Memory", pods: Pods): string | undefined {
  const demand = storedDemand((it) => (it.spec.queue = { durability }));
  const observed = { pods, leaderSinceMs: startMs, reconcilePaused: false } as const;
  const { status } = reconcileDemand(
    demand,
    { ...observed, contract: { ok: true } },
    startMs + 60_000,
  );
  const found = status.conditions.find(({ type }) => type === "Redundant");
  return found === undefined ? undefined : `${found.status}/${found.reason}`;
}

const [safe, alone] = [queue({ hasBackup: true }), queue()];

test("a Demand is redundant when another pod has a copy of each queue", () => {
  const both = [reporting("a", safe), reporting("b", safe)];
  expect(redundancy("Copy", both)).toBe("True/AsExpected");
  const one = [reporting("a", safe), reporting("b", alone)];
  expect(redundancy("Copy", one)).toBe("False/CopiesMissing");
  const silent = [reporting("a", safe), reporting("b", safe, { connected: false })];
  expect(redundancy("Copy", silent)).toBe("False/CopiesMissing");
});

test("a Demand that wants no copies says nothing of them", () => {
  expect(redundancy("Memory", [reporting("a", alone)])).toBeUndefined();
});
