import { describe, expect, test } from "vitest";
import {
  type CapabilityOutcome,
  type ObservedCapability,
  reconcileCapability,
  type ScaleTarget,
  workOfRoute,
} from "../../../../../operator/reconcile/index.ts";
import type { MulticastReport } from "../../../../../operator/reconcile/observed.ts";
import type { CapabilityStatus } from "../../../../../resources/index.ts";
import type { Json } from "../../../../support/manifests.ts";
import {
  jobs,
  pod,
  pool,
  queue,
  report,
  reporting,
  startMs,
  storedCapability,
} from "../reconcile-rig.ts";

const nowMs = startMs + 60_000;

/** The work of queues with so many ready jobs. */
function workOf(...queues: readonly SomeQueue[]) {
  const pods = queues.map(({ ready, running = 0, maxProviders = 10, ...rest }, index) => ({
    ...reporting(`web-${index}`, queue({ jobs: jobs({ ready, running }), ...rest })),
    maxJobs: 10_000,
    maxProviders,
  }));
  return workOfRoute(pods, nowMs);
}

interface SomeQueue {
  readonly ready: number;
  readonly running?: number;
  readonly blockedJobs?: number;
  readonly maxProviders?: number;
  readonly workers?: readonly string[];
}

const idle = workOf();

function observed(change: Partial<ObservedCapability> = {}): ObservedCapability {
  return {
    pods: [],
    contract: { ok: true },
    leaderSinceMs: startMs,
    reconcilePaused: false,
    scaling: { work: idle },
    ...change,
  };
}

function verdicts({ conditions }: CapabilityStatus): Record<string, string> {
  return Object.fromEntries(
    conditions.map(({ type, status, reason }) => [type, `${status}/${reason}`]),
  );
}

const withScale = (it: Json): void => {
  it.spec.scale = {
    targetRef: { kind: "Deployment", name: "worker" },
    maxReplicas: 5,
    jobsPerReplica: 10,
    idleAfter: "1s",
    stabilization: "1s",
  };
};

function target(replicas: number, names: readonly string[]): ScaleTarget {
  const podUids = new Set(names.map((name) => `uid-${name}`));
  return { found: true, replicas, pods: names.length, resourceVersion: "11", podUids };
}

function scaled(scaling: ObservedCapability["scaling"], more: Partial<ObservedCapability> = {}) {
  return reconcileCapability(storedCapability(withScale), observed({ scaling, ...more }), nowMs);
}

describe("the conditions of a Capability", () => {
  test("are Ready once one selected sidecar has applied the generation", () => {
    const young = { pod: pod("b", { createdAtMs: startMs + 1 }) };
    const pods = [reporting("a", pool({ connections: 2, running: 1 })), young];
    const { status } = reconcileCapability(storedCapability(), observed({ pods }), nowMs);
    expect(status).toMatchObject({ selectedPods: 2, workers: 1, connections: 2, running: 1 });
    expect(verdicts(status)).toEqual({
      Accepted: "True/Valid",
      Ready: "True/Serving",
      Progressing: "False/Settled",
      Degraded: "False/AsExpected",
      MulticastReachable: "Unknown/MulticastUnknown",
    });
  });

  test("are not Ready if the only pod's application takes no jobs", () => {
    const crashed = reporting("a", pool({ notDelivering: "the application does not pull" }));
    const judged = (pods: ObservedCapability["pods"]) =>
      reconcileCapability(storedCapability(), observed({ pods }), nowMs).status;
    const alone = judged([crashed]);
    expect(verdicts(alone)).toMatchObject({
      Ready: "False/ApplicationNotAccepting",
      Degraded: "True/ApplicationNotAccepting",
    });
    expect(JSON.stringify(alone.conditions)).toContain("pod a takes no jobs");
    expect(verdicts(judged([crashed, reporting("b", pool())]))).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/ApplicationNotAccepting",
    });
  });

  test("include the sidecars' multicast findings, along with their counts", () => {
    const seen: MulticastReport[] = [
      { finding: "sameNode", heard: 1, known: 3 },
      { finding: "none", heard: 0, known: 3 },
    ];
    const pods = seen.map((multicast, at) => reporting(`p${at}`, pool(), { multicast }));
    const { status } = reconcileCapability(storedCapability(), observed({ pods }), nowMs);
    expect(verdicts(status)["MulticastReachable"]).toBe("False/MulticastSameNode");
    const counts = { reachable: 0, partial: 1, unreachable: 1, heard: 1, known: 6 };
    expect(status.multicast).toEqual(counts);
  });

  test("come without counts if all reports are stale, and with zeros if there are no pods", () => {
    const counted = (pods: ObservedCapability["pods"]) => {
      const { status } = reconcileCapability(storedCapability(), observed({ pods }), nowMs);
      return [status.connections, status.running];
    };
    const stale = reporting("a", pool(), { connected: false, receivedAtMs: startMs });
    expect(counted([stale])).toEqual([undefined, undefined]);
    expect(counted([])).toEqual([0, 0]);
    expect(counted([stale, reporting("b", pool({ running: 2 }))])).toEqual([1, 2]);
  });

  test("show Paused, with no actions taken and the scaling state retained", () => {
    const { state } = scaled({ work: idle, target: target(1, []) });
    const shown = observed({ reconcilePaused: true, ...(state === undefined ? {} : { state }) });
    const outcome = reconcileCapability(storedCapability(withScale), shown, nowMs);
    expect([outcome.actions, outcome.state]).toEqual([[], state]);
    expect(verdicts(outcome.status)["Progressing"]).toBe("Unknown/Paused");
  });

  test("are not updated for a new generation while reconciliation is paused", () => {
    const before = reconcileCapability(storedCapability(), observed(), nowMs).status;
    const edited = storedCapability((it) => {
      it.status = before;
      it.metadata["generation"] = 2;
    });
    const shown = observed({ reconcilePaused: true });
    const { conditions } = reconcileCapability(edited, shown, nowMs + 5_000).status;
    const judged = (all: CapabilityStatus["conditions"]) =>
      all.filter(({ type }) => type !== "Progressing");
    expect(judged(conditions)).toEqual(judged(before.conditions));
  });
});

describe("the scale target of a Capability", () => {
  test("is scaled up at once, using the resource version that was read", () => {
    const { actions, events, status } = scaled({
      work: workOf({ ready: 25 }),
      target: target(1, []),
    });
    expect(actions).toContainEqual({ type: "scale", replicas: 3, resourceVersion: "11" });
    expect(events).toEqual([
      {
        type: "Normal",
        reason: "ScaledUp",
        note: expect.stringMatching(/^Deployment worker: .* 1 → 3/),
      },
    ]);
    expect(status.scale).toMatchObject({ currentReplicas: 1, desiredReplicas: 3 });
    expect(verdicts(status)["Progressing"]).toBe("True/Scaling");
  });

  const large = storedCapability((it) => {
    withScale(it);
    it.spec.scale.maxReplicas = 1_000;
  });
  const backlog = { ready: 1_000 };
  const times = (count: number, it: SomeQueue) => Array.from({ length: count }, () => it);
  const strangers = (count: number) => Array.from({ length: count }, (_, at) => `other-${at}`);

  test.each<[string, number, readonly SomeQueue[]]>([
    ["a backlog whose queue admits enough workers", 100, [{ ...backlog, maxProviders: 200 }]],
    ["a backlog whose queue admits 10", 10, [backlog]],
    ["two queues, which the same workers fill", 10, times(2, backlog)],
    ["two Demands with different limits", 30, [backlog, { ...backlog, maxProviders: 30 }]],
    ["three times as many queues as a worker joins", 30, times(24, backlog)],
    ["one backlog among many empty queues", 10, [backlog, ...times(23, { ready: 0 })]],
    ["an empty queue with a high limit", 10, [backlog, backlog, { ready: 0, maxProviders: 900 }]],
    ["a few jobs in a queue with a high limit", 11, [backlog, { ready: 3, maxProviders: 900 }]],
    ["one job in each of several queues", 1, times(8, { ready: 1 })],
    ["a queue that other Capabilities serve too", 4, [{ ...backlog, workers: strangers(6) }]],
    ["a queue that other Capabilities fill", 0, [{ ...backlog, workers: strangers(10) }]],
    ["a backlog of three ordering keys", 3, [{ ...backlog, running: 1, blockedJobs: 998 }]],
    ["a paused queue", 0, [{ ...backlog, blockedJobs: 1_000 }]],
  ])("for %s goes from 0 to %d in one step", (_, replicas, queues) => {
    const scaling = { work: workOf(...queues), target: target(0, []) };
    const { actions } = reconcileCapability(large, observed({ scaling }), nowMs);
    const written = actions.flatMap((it) => (it.type === "scale" ? [it.replicas] : []));
    expect(written).toEqual(replicas === 0 ? [] : [replicas]);
  });

  test("grows only to the queues' maxProviders, and reports ScalingLimited", () => {
    const names = ["a", "b", "c"];
    const pods = names.map((name) => reporting(name, pool({ running: 1 })));
    const workers = pods.map((it) => it.pod.uid);
    const after = (maxProviders: number) => {
      const work = workOf({ ...backlog, workers, maxProviders });
      const scaling = { work, target: target(3, names) };
      const { status } = reconcileCapability(large, observed({ scaling, pods }), nowMs);
      return [status.scale?.desiredReplicas, verdicts(status)["Progressing"]];
    };
    expect(after(3)).toEqual([3, "False/ScalingLimited"]);
    expect(after(20)).toEqual([20, "True/Scaling"]);
  });

  test("is Ready at zero replicas without work, but not while work waits for a pod", () => {
    const judged = (ready: number, replicas: number) => {
      const work = workOf({ ready });
      return verdicts(scaled({ work, target: target(replicas, []) }).status);
    };
    expect(judged(0, 0)).toMatchObject({
      Ready: "True/ScaledToZero",
      Progressing: "False/Settled",
      Degraded: "False/AsExpected",
    });
    expect(judged(1, 0)["Ready"]).toBe("False/Scaling");
    expect(judged(0, 1)["Ready"]).toBe("False/NoPods");
  });

  test("is not scaled down while a selected pod has not reported, and the pod is named", () => {
    const work = { ...idle, unreported: ["web-1"] };
    let state: CapabilityOutcome["state"];
    for (const atMs of [nowMs, nowMs + 3_600_000]) {
      const shown = observed({
        scaling: { work, target: target(4, []) },
        ...(state === undefined ? {} : { state }),
      });
      const outcome = reconcileCapability(storedCapability(withScale), shown, atMs);
      expect(outcome.actions.filter(({ type }) => type === "scale")).toEqual([]);
      state = outcome.state;
      if (atMs > nowMs) {
        expect(verdicts(outcome.status)["Progressing"]).toBe("True/ReportsMissing");
        expect(JSON.stringify(outcome.status.conditions)).toContain("web-1");
      }
    }
  });

  test("is reported as idle only when every queue has reported", () => {
    const since = (unreported: readonly string[]) =>
      scaled({ work: { ...idle, unreported }, target: target(1, []) }).status.scale?.idleSince;
    expect([since([]), since(["web-1"])]).toEqual(["2026-01-01T00:01:00Z", undefined]);
  });

  test("is scaled down after its pods have confirmed the quiesce and are marked", () => {
    const worker = reporting("w", pool());
    let shown = observed({
      pods: [worker],
      scaling: { work: idle, target: target(1, ["w"]) },
    });
    let outcome = reconcileCapability(storedCapability(withScale), shown, nowMs);
    const later = nowMs + 10_000;
    const again = (pods: ObservedCapability["pods"], atMs: number): CapabilityOutcome => {
      const { state } = outcome;
      shown = { ...shown, pods, ...(state === undefined ? {} : { state }) };
      return reconcileCapability(storedCapability(withScale), shown, atMs);
    };
    outcome = again([worker], later);
    expect(outcome.actions).toContainEqual({ type: "quiesce", podUids: ["uid-w"] });
    const quiet = reporting("w", pool(), { quiesced: true, receivedAtMs: later + 1 });
    outcome = again([quiet], later + 2);
    expect(outcome.actions.slice(1)).toEqual([
      { type: "quiesce", podUids: ["uid-w"] },
      { type: "markPod", podName: "w", removedFirst: true },
      { type: "scale", replicas: 0, resourceVersion: "11" },
    ]);
    expect(outcome.events.map(({ reason }) => reason)).toEqual(["ScaledDown"]);
  });

  test("has a removal mark cleared that an earlier leader left on its pod", () => {
    const pods = [{ pod: pod("w", { removedFirst: true }), report: report(pool()) }];
    const { actions } = scaled({ work: idle, target: target(1, ["w"]) }, { pods });
    expect(actions).toContainEqual({ type: "markPod", podName: "w", removedFirst: false });
  });

  test("does not affect pods that it does not own", () => {
    const pods = [{ pod: pod("x", { removedFirst: true }), report: report(pool()) }];
    const { actions } = scaled({ work: idle, target: target(1, ["w"]) }, { pods });
    expect(actions.filter(({ type }) => type === "markPod")).toEqual([]);
  });

  test.each([
    ["NotFound", "True/ScaleTargetNotFound"],
    ["Forbidden", "True/ScaleTargetForbidden"],
    ["NotHere", "True/ScaleTargetForbidden"],
  ] as const)("that is %s is reported, and read again in a minute", (why, verdict) => {
    const outcome = scaled({ work: idle, target: { found: false, why } });
    expect(verdicts(outcome.status)["Degraded"]).toBe(verdict);
    // No pod runs since nobody can start one: the selector is not to blame.
    expect(verdicts(outcome.status)["Ready"]).toBe(verdict.replace("True", "False"));
    expect(outcome.requeueAfterMs).toBe(60_000);
  });

  test("that another Capability scales is left alone", () => {
    const work = { ...idle, jobs: 90 };
    const outcome = scaled({ work, target: target(1, []), rivalScaler: "older" });
    expect(verdicts(outcome.status)["Degraded"]).toBe("True/RouteAlreadyScaled");
    expect(outcome.actions.filter(({ type }) => type === "scale")).toEqual([]);
  });

  test("that could not be read keeps its scaling state and is read again", () => {
    const { state } = scaled({ work: idle, target: target(1, []) });
    const outcome = scaled({ work: idle }, state === undefined ? {} : { state });
    expect(outcome.state).toBe(state);
    expect(outcome.requeueAfterMs).toBe(15_000);
  });

  test("has its quiesced pods resumed when it is removed from the spec", () => {
    const worker = { pod: pod("w", { removedFirst: true }), report: report(pool()) };
    const candidates = [{ podUid: "uid-w", requestedAtMs: nowMs, loweredAtMs: nowMs }];
    const state = {
      stabilization: { recommendations: [], lastWorkAtMs: nowMs },
      scaleIn: { candidates, cooldownUntilMs: 0 },
    };
    const shown = observed({ pods: [worker], state });
    const outcome = reconcileCapability(storedCapability(), shown, nowMs);
    expect(outcome.actions.slice(1)).toEqual([
      { type: "quiesce", podUids: [] },
      { type: "markPod", podName: "w", removedFirst: false },
    ]);
    expect([outcome.state, outcome.status.scale]).toEqual([undefined, undefined]);
  });
});
