import { describe, expect, it } from "vitest";
import type { NodeStatus } from "../../../../../sidecar/node/ports.ts";
import { Reporting, reportOf } from "../../../../../sidecar/control/protocol/reporting.ts";
import { capabilityStatus, demandStatus, nodeStatus, tierState } from "../node-status.ts";

const pace = { intervalMs: 10_000, minIntervalMs: 200 };
const none: ReadonlySet<string> = new Set();
const resourceOf = (kind: string, name: string) => ({
  $typeName: "spillway.control.v1.ResourceVersion" as const,
  uid: `${kind}-${name}`,
  generation: 3n,
});

/** A stream's reports: looks each 250 ms at what `statusAt` says. @returns times of the reports. */
function reportsOf(statusAt: (nowMs: number) => NodeStatus, untilMs: number): number[] {
  const reporting = new Reporting(pace, 0);
  const times: number[] = [];
  for (let nowMs = 0; nowMs <= untilMs; nowMs += 10) {
    if (!reporting.takeSample(nowMs)) continue;
    if (reporting.report(statusAt(nowMs), resourceOf, none, nowMs) !== undefined) times.push(nowMs);
  }
  return times;
}

describe("a sidecar's reports", () => {
  it("are sent once per interval when nothing changes", () => {
    const times = reportsOf(() => nodeStatus(), 60_000);
    expect(times[0]).toBe(0);
    expect(times.length).toBeGreaterThanOrEqual(6);
    for (const [index, atMs] of times.entries()) {
      expect(atMs - (times[index - 1] ?? atMs)).toBeLessThanOrEqual(pace.intervalMs);
    }
    expect(times.length).toBeLessThanOrEqual(7);
  });

  it("need one sample a second while the node is idle, and four when a queue runs", () => {
    const reporting = new Reporting(pace, 0);
    for (const nowMs of [0, 20_000]) {
      reporting.takeSample(nowMs);
      reporting.report(nodeStatus(), resourceOf, none, nowMs);
    }
    expect(reporting.nextDeadlineMs()).toBe(21_000);
    reporting.wake();
    expect(reporting.nextDeadlineMs()).toBe(20_250);
  });

  it("are sent early when a crash would lose many more jobs than were reported", () => {
    const growing = (unsavedJobs: number) => (nowMs: number) => {
      const demand = demandStatus({ ready: 1 });
      return nodeStatus({
        demands: [{ ...demand, unsavedJobs: nowMs < 1_000 ? 1_000 : unsavedJobs }],
      });
    };
    expect(reportsOf(growing(1_400), 5_000)).toEqual([0, 1_000]);
    expect(reportsOf(growing(1_100), 5_000)).toEqual([0]);
  });

  it.each([
    ["a count that leaves zero", { demands: [demandStatus({ ready: 1 })] }],
    ["a worker that joins", { demands: [demandStatus({}, ["p"])] }],
    ["an application that works", { capabilities: [capabilityStatus({ running: 1 })] }],
    ["credit that is used up", { capabilities: [capabilityStatus({ credit: 0 })] }],
    ["a tier that evicts", { tiers: [tierState({ evictions: 1 })] }],
    ["an address", { peerAddress: { addresses: ["10.0.0.1"], port: 1 } }],
    ["a drain", { draining: true }],
    ["a certificate", { certificateNotAfterMs: 5 }],
  ] as const)("show %s within one sampling period", (_what, change) => {
    const times = reportsOf((nowMs) => nodeStatus(nowMs < 3_000 ? {} : change), 6_000);
    expect(times).toHaveLength(2);
    expect(times[1]).toBeLessThanOrEqual(3_250);
  });

  it("are sent at once when the applied generation of a resource changes", () => {
    const reporting = new Reporting(pace, 0);
    const told = (generation: bigint, nowMs: number) =>
      reporting.report(
        nodeStatus(),
        (...name) => ({ ...resourceOf(...name), generation }),
        none,
        nowMs,
      );
    expect(told(1n, 0)).toBeDefined();
    expect(told(1n, 500)).toBeUndefined();
    expect(told(2n, 1_000)?.demands[0]?.resource?.generation).toBe(2n);
  });

  it("are sent at once when blocked jobs can be leased again", () => {
    const blocked = (nowMs: number) => {
      const blockedJobs = nowMs < 3_000 ? 5 : 0;
      return nodeStatus({ demands: [{ ...demandStatus({ ready: 5 }), blockedJobs }] });
    };
    expect(reportsOf(blocked, 6_000)).toHaveLength(2);
    expect(reportOf(blocked(0), resourceOf, none).demands[0]?.blockedJobs).toBe(5);
  });

  it("are sent at once when a call pauses an empty queue", () => {
    const paused = (nowMs: number) => {
      const pauses = nowMs < 3_000 ? undefined : [{ by: "call", since: "" }];
      return nodeStatus({ demands: [{ ...demandStatus({}), pauses }] });
    };
    expect(reportsOf(paused, 6_000)).toHaveLength(2);
    expect(reportOf(paused(3_000), resourceOf, none).demands[0]?.isPausedByCall).toBe(true);
  });

  it("are not sent early for counts that only grow", () => {
    const growing = (nowMs: number) =>
      nodeStatus({ demands: [demandStatus({ ready: 1 + nowMs })] });
    expect(reportsOf(growing, 9_000)).toEqual([0]);
  });

  it("are sent at most once per sample, however much changes", () => {
    const restless = (nowMs: number) =>
      nodeStatus({ demands: [demandStatus({ ready: (nowMs / 250) % 2 })] });
    const times = reportsOf(restless, 5_000);
    expect(times.length).toBeLessThanOrEqual(21);
  });

  it("show an application that stopped taking jobs, but not a gap between two pulls", () => {
    const why = "the application does not pull";
    const told = (textAt: (nowMs: number) => string | undefined, idleMs = 0) => {
      const reporting = new Reporting({ intervalMs: 250, minIntervalMs: 0 }, 0);
      const times: number[] = [];
      for (let nowMs = 0; nowMs <= 20_000; nowMs += 250) {
        const idle = idleMs === 0 ? 0 : idleMs + nowMs;
        const capabilities = [capabilityStatus({ notDelivering: textAt(nowMs), idleMs: idle })];
        const report = reporting.report(nodeStatus({ capabilities }), resourceOf, none, nowMs);
        if (report?.capabilities[0]?.notDelivering === why) times.push(nowMs);
      }
      return times;
    };
    expect(told((nowMs) => (nowMs % 5_000 === 0 ? undefined : why))).toEqual([]);
    expect(told((nowMs) => (nowMs < 5_000 ? undefined : why))[0]).toBe(14_750);
    expect(told(() => why)[0]).toBe(0);
    expect(told(() => why, 1)[0]).toBe(10_000);
  });

  it("show a missing route, although a delivery is attempted every few seconds", () => {
    const status = { notDelivering: "path /nowhere is not found", isNotReady: true, idleMs: 100 };
    const reporting = new Reporting({ intervalMs: 250, minIntervalMs: 0 }, 0);
    const seen = nodeStatus({ capabilities: [capabilityStatus(status)] });
    const report = reporting.report(seen, resourceOf, none, 1_000);
    expect(report?.capabilities[0]?.notDelivering).toBe(status.notDelivering);
  });

  it("omit queues, capabilities and tiers that have no applied resource", () => {
    const report = reportOf(nodeStatus({ tiers: [tierState()] }), () => undefined, none);
    expect([report.demands, report.capabilities, report.tiers]).toEqual([[], [], []]);
  });

  it("carry counts, ages and the quiesced flag under the applied resource", () => {
    const status = nodeStatus({
      demands: [{ ...demandStatus({ ready: 2, running: 1 }, ["p"]), oldestReadySeconds: 1.5 }],
      capabilities: [capabilityStatus({ running: 1, credit: 2 })],
    });
    const report = reportOf(status, resourceOf, new Set(["work"]));
    expect(report.demands[0]).toMatchObject({
      resource: { uid: "Demand-jobs", generation: 3n },
      counts: { ready: 2, running: 1 },
      oldestReady: { seconds: 1n, nanos: 500_000_000 },
      connectedWorkers: ["p"],
    });
    expect(report.capabilities[0]).toMatchObject({ running: 1, credit: 2, quiesced: true });
    expect(report.capabilities[0]?.idle).toBeUndefined();
  });

  it("carry the loss of the queue of an earlier Demand", () => {
    const lostQueue = { jobs: 3, deadJobs: 1, time: "2030-01-31T09:00:00Z" };
    const demands = [{ ...demandStatus({}), lostQueue }];
    expect(reportOf(nodeStatus({ demands }), resourceOf, none).demands).toMatchObject([
      { lostQueue },
    ]);
  });

  it("carry a queue's term, and each worker's node once", () => {
    const replication = { role: "primary", term: 3, isRedundant: true } as const;
    const demands = [{ ...demandStatus({}, ["p", "p"]), replication }];
    expect(reportOf(nodeStatus({ demands }), resourceOf, none).demands[0]).toMatchObject({
      connectedWorkers: ["p"],
      primaryTerm: 3n,
      isRedundant: true,
    });
  });

  it("carry the eviction policy of a relief pod's server", () => {
    const tiers = [tierState({ evictionPolicy: "volatile-lru" })];
    const report = reportOf(nodeStatus({ tiers }), resourceOf, none);
    expect(report.tiers[0]?.evictionPolicy).toBe("volatile-lru");
  });

  it("carry a table's counts under the applied SessionTier", () => {
    const report = reportOf(nodeStatus({ tiers: [tierState()] }), resourceOf, none);
    expect(report.tiers).toMatchObject([
      { resource: { uid: "SessionTier-carts" }, entries: 3n, capacity: 10n, hits: 5n, misses: 2n },
    ]);
  });
});
