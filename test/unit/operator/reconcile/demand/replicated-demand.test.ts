import { expect, test } from "vitest";
import {
  type ObservedTerm,
  type QueueReport,
  reconcileDemand,
  type SelectedPod,
} from "../../../../../operator/reconcile/index.ts";
import type { DemandStatus } from "../../../../../resources/index.ts";
import { jobs, pod, queue, reporting, startMs, storedDemand } from "../reconcile-rig.ts";

const nowMs = startMs + 60_000;
const member = (name: string) => ({ pod: name, uid: `uid-${name}`, incarnation: 1 });
const alone = { number: 4, queueId: 9, primarySince: 3, primary: member("a") };
const term = { ...alone, backup: member("b") };
const work = { jobs: jobs({ ready: 5 }), workers: ["worker"] };

function primary(role = { term: 4, isRedundant: true }, connected = true) {
  return reporting("a", queue({ ...work, primary: role }), { connected, receivedAtMs: nowMs });
}

function decide(
  over: Partial<ObservedTerm>,
  first: SelectedPod<QueueReport> = primary(),
  previous?: DemandStatus,
) {
  const read = storedDemand((it) => {
    it.status = previous;
  });
  const replication = {
    term,
    ended: [],
    eligiblePods: 2,
    loss: undefined,
    ...over,
  };
  // The backup was the primary before, and its last report is from that time.
  const pods = [first, reporting("b", queue({ ...work, primary: { term: 2, isRedundant: true } }))];
  const common = {
    contract: { ok: true },
    leaderSinceMs: startMs,
    reconcilePaused: false,
  } as const;
  return reconcileDemand(read, { ...common, pods, replication }, nowMs);
}

function conditionOf({ conditions }: DemandStatus, type: string): string {
  const found = conditions.find((it) => it.type === type);
  return `${found?.status} ${found?.reason}`;
}

test.each<[string, Partial<ObservedTerm>, SelectedPod<QueueReport>]>([
  ["True AsExpected", {}, primary()],
  ["False PrimaryAlone", { term: alone }, primary()],
  ["False BackupNotConfirming", {}, primary({ term: 4, isRedundant: false })],
  ["False BackupNotConfirming", {}, primary({ term: 3, isRedundant: true })],
  ["False BackupNotConfirming", { ended: ["backup"] }, primary()],
  ["False NoPrimary", { ended: ["primary"] }, primary()],
  ["Unknown ReportsStale", {}, primary(undefined, false)],
])("Redundant is True only while the backup confirms: %s (%#)", (expected, over, first) => {
  expect(conditionOf(decide(over, first).status, "Redundant")).toBe(expected);
});

test("only the primary's jobs count, also while its pod is being deleted", () => {
  const { status } = decide({}, { ...primary(), pod: pod("a", { deleted: true }) });
  expect(status).toMatchObject({ jobs: { ready: 5 }, connectedWorkers: 1 });
  expect(conditionOf(status, "Ready")).toBe("True Serving");
});

test("a queue without a primary is not ready, and its jobs are unknown", () => {
  const { status } = decide({ term: undefined, eligiblePods: 0 });
  expect(conditionOf(status, "Ready")).toBe("False NoEligiblePod");
  expect(status.jobs).toBeUndefined();
  expect(conditionOf(decide({ ended: ["primary"] }).status, "Ready")).toBe("False NoPrimary");
});

test("a planned switchover of primary and backup leaves the Demand Ready", () => {
  const { status, events } = decide({}, reporting("a", queue()), decide({}).status);
  expect([conditionOf(status, "Ready"), status.jobs, events]).toEqual([
    "True Serving",
    undefined,
    [],
  ]);
});

test("a loss is recorded once, and without a second event", () => {
  const time = new Date(nowMs).toISOString();
  const loss = { pod: "a", start: "uid-a/1", cause: "PairEnded", jobs: 5, time } as const;
  const first = decide({ loss });
  expect([first.status.losses, first.events]).toEqual([[loss], []]);
  expect(decide({ loss }, primary(), first.status)).toMatchObject({
    status: { losses: [loss] },
    events: [],
  });
});
