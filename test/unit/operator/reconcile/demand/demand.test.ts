import { describe, expect, test } from "vitest";
import {
  type Observed,
  type QueueReport,
  reconcileDemand,
} from "../../../../../operator/reconcile/index.ts";
import type { DemandStatus } from "../../../../../resources/index.ts";
import type { Json } from "../../../../support/manifests.ts";
import { jobs, pod, queue, reporting, startMs, storedDemand } from "../reconcile-rig.ts";

const nowMs = startMs + 60_000;

const member = (name: string) => ({ pod: name, uid: `uid-${name}`, incarnation: 1 });
const term = { number: 1, queueId: 1, primarySince: 1, primary: member("a"), backup: member("z") };

/** The report of the pod `a`, which is the primary. */
function primary(change: Partial<QueueReport>): QueueReport {
  return queue({ primary: { term: 1, isRedundant: true }, ...change });
}

function observed(change: Partial<Observed<QueueReport>> = {}) {
  return {
    replication: { term, ended: [], eligiblePods: 2, loss: undefined },
    pods: [],
    contract: { ok: true },
    leaderSinceMs: startMs,
    reconcilePaused: false,
    ...change,
  } as const;
}

function verdict(status: DemandStatus, type: string): string | undefined {
  const found = status.conditions.find((it) => it.type === type);
  return found === undefined ? undefined : `${found.status}/${found.reason}`;
}

function verdicts(status: DemandStatus): Record<string, string | undefined> {
  return Object.fromEntries(status.conditions.map(({ type }) => [type, verdict(status, type)]));
}

const served = primary({ workers: ["p1"] });

describe("the conditions of a Demand", () => {
  const table: {
    readonly when: string;
    readonly pods?: Observed<QueueReport>["pods"];
    readonly change?: (it: Json) => void;
    readonly contract?: Observed<QueueReport>["contract"];
    readonly expected: Record<string, string>;
  }[] = [
    {
      when: "no pod is selected",
      expected: { Ready: "False/NoPods", Degraded: "False/AsExpected" },
    },
    {
      when: "the only selected pod is being deleted",
      pods: [{ ...reporting("a", served), pod: pod("a", { deleted: true }) }],
      expected: { Ready: "False/NoPods" },
    },
    {
      when: "the sidecar of a new pod has not connected yet",
      pods: [{ pod: pod("a", { createdAtMs: startMs + 1 }) }],
      expected: { Ready: "False/ConfigNotApplied", Progressing: "False/Settled" },
    },
    {
      when: "no sidecar connected to a new leader, although the pod is older",
      pods: [{ pod: pod("a") }],
      expected: { Ready: "False/ReportsStale", Degraded: "True/ReportsStale" },
    },
    {
      when: "the sidecar works by an older generation",
      pods: [reporting("a", served)],
      change: (it) => {
        it.metadata.generation = 2;
      },
      expected: { Ready: "False/ConfigNotApplied", Progressing: "True/ConfigNotApplied" },
    },
    {
      when: "one of two sidecars works by an older generation",
      pods: [
        reporting("a", served, { acknowledged: { generation: 2 } }),
        reporting("b", served, { acknowledged: { generation: 1 } }),
      ],
      change: (it) => {
        it.metadata.generation = 2;
      },
      expected: { Ready: "True/Serving", Progressing: "True/ConfigNotApplied" },
    },
    {
      when: "the sidecar refused the generation",
      pods: [reporting("a", served, { acknowledged: { generation: 1, refusal: "No room." } })],
      expected: { Ready: "False/ConfigNotApplied", Progressing: "True/ConfigNotApplied" },
    },
    {
      when: "no worker is connected",
      pods: [reporting("a", primary({ deficit: 1 }))],
      expected: { Ready: "False/NoWorkers", Degraded: "True/BelowDesired" },
    },
    {
      when: "a worker is connected and none is missing",
      pods: [reporting("a", served)],
      expected: {
        Accepted: "True/Valid",
        Ready: "True/Serving",
        Progressing: "False/Settled",
        Degraded: "False/AsExpected",
      },
    },
    {
      when: "one of two sidecars disconnected ten seconds ago",
      pods: [
        reporting("a", served),
        reporting("b", served, { connected: false, receivedAtMs: nowMs - 10_000 }),
      ],
      expected: { Ready: "True/Serving", Degraded: "True/ReportsStale" },
    },
    {
      when: "the last sidecar disconnected ten seconds ago",
      pods: [reporting("a", served, { connected: false, receivedAtMs: nowMs - 10_000 })],
      expected: { Ready: "False/ReportsStale", Degraded: "True/ReportsStale" },
    },
    {
      when: "the sidecar disconnected a moment ago, as in a restart",
      pods: [reporting("a", served, { connected: false, receivedAtMs: nowMs - 9_999 })],
      expected: { Ready: "True/Serving", Degraded: "False/AsExpected" },
    },
    {
      when: "spec.paused is set",
      pods: [reporting("a", served)],
      change: (it) => {
        it.spec.paused = true;
      },
      expected: { Ready: "True/Paused", Progressing: "False/Settled" },
    },
    {
      when: "a call has paused the queue",
      pods: [reporting("a", { ...served, isPausedByCall: true })],
      expected: { Ready: "True/Paused" },
    },
    {
      when: "the contract is not found",
      pods: [reporting("a", served)],
      contract: { ok: false, problem: "There is no ConfigMap images." },
      expected: { Accepted: "False/ContractUnresolved", Ready: "False/ContractUnresolved" },
    },
    {
      when: "the stored spec breaks a newer rule",
      change: (it) => {
        it.spec.maxProviders = 0;
      },
      expected: { Accepted: "False/SpecInvalid", Ready: "False/SpecInvalid" },
    },
    {
      when: "a schedule is wrong",
      contract: { ok: false, problem: "spec.schedules[0].cron is …", reason: "ScheduleInvalid" },
      expected: { Accepted: "False/ScheduleInvalid" },
    },
  ];
  test.each(table)("when $when", ({ pods = [], change, contract, expected }) => {
    const shown = observed({ pods, ...(contract === undefined ? {} : { contract }) });
    const { status } = reconcileDemand(storedDemand(change), shown, nowMs);
    expect(verdicts(status)).toMatchObject(expected);
  });

  test("are all present after the first reconcile, with the observed generation", () => {
    const { status } = reconcileDemand(storedDemand(), observed(), nowMs);
    expect(status.conditions.map(({ type }) => type)).toEqual([
      "Accepted",
      "Ready",
      "Progressing",
      "Degraded",
      "Redundant",
    ]);
    expect(status.conditions.every((it) => it.observedGeneration === 1)).toBe(true);
    expect(status.observedGeneration).toBe(1);
  });

  test("keep their lastTransitionTime while they do not change", () => {
    const first = reconcileDemand(storedDemand(), observed(), nowMs).status;
    const withStatus = storedDemand((it) => {
      it.status = first;
    });
    const pods = [reporting("a", served)];
    const { status } = reconcileDemand(withStatus, observed({ pods }), nowMs + 5_000);
    const timeOf = (type: string): string | undefined =>
      status.conditions.find((it) => it.type === type)?.lastTransitionTime;
    expect(timeOf("Accepted")).toBe("2026-01-01T00:01:00Z");
    expect(timeOf("Ready")).toBe("2026-01-01T00:01:05Z");
  });

  test("name the fields that are refused", () => {
    const read = storedDemand((it) => {
      it.spec.maxProviders = 0;
    });
    const { status } = reconcileDemand(read, observed(), nowMs);
    expect(status.conditions[0]?.message).toMatch(/^spec\.maxProviders /);
  });
});

describe("a worker whose application takes no jobs", () => {
  const why = "application not listening on port 8080";
  const outcome = (workers: readonly string[], createdAtMs?: number, before?: DemandStatus) => {
    const worker = pod("worker-0", createdAtMs === undefined ? {} : { createdAtMs });
    const shown = {
      ...observed({ pods: [reporting("a", primary({ workers }))] }),
      supply: { stalled: [{ pod: worker, why }] },
    };
    const read = storedDemand((it) => {
      it.status = before;
    });
    return reconcileDemand(read, shown, nowMs);
  };
  const conditions = (workers: readonly string[], createdAtMs?: number) =>
    outcome(workers, createdAtMs).status;

  test("does not make its Demand ready, and is named with the reason", () => {
    const status = conditions(["uid-worker-0"]);
    expect(verdicts(status)).toMatchObject({
      Ready: "False/ApplicationNotAccepting",
      Degraded: "True/ApplicationNotAccepting",
    });
    const ready = status.conditions.find(({ type }) => type === "Ready");
    expect(ready?.message).toBe(`The application of pod worker-0 takes no jobs: ${why}.`);
  });

  test("degrades the Demand if another worker takes jobs", () => {
    expect(verdicts(conditions(["uid-worker-0", "uid-worker-1"]))).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/ApplicationNotAccepting",
    });
  });

  test("has a minute to start before it degrades the Demand", () => {
    expect(verdicts(conditions(["uid-worker-0"], nowMs - 59_999))).toMatchObject({
      Ready: "False/ApplicationNotAccepting",
      Degraded: "False/AsExpected",
    });
    const pods = [reporting("a", served)];
    const ready = reconcileDemand(storedDemand(), observed({ pods }), nowMs).status;
    const starting = outcome(["uid-worker-0"], nowMs - 59_999, ready);
    expect(starting.events).toEqual([]);
    const overdue = outcome(["uid-worker-0"], nowMs - 60_000, starting.status);
    expect(overdue.events).toEqual([
      expect.objectContaining({ type: "Warning", reason: "ApplicationNotAccepting" }),
    ]);
  });

  test("does not affect a Demand that it is not connected to", () => {
    expect(verdict(conditions([]), "Ready")).toBe("False/NoWorkers");
  });
});

describe("a Demand whose workers are scaled to zero", () => {
  const judged = (ready: number, atZero = true) => {
    const pods = [reporting("a", primary({ jobs: jobs({ ready }), deficit: 1 }))];
    const supply = { stalled: [], scaledBy: { name: "thumbnailer", atZero } };
    return reconcileDemand(storedDemand(), { ...observed({ pods }), supply }, nowMs).status;
  };

  test("is Ready and not Degraded while there is no work", () => {
    expect(verdicts(judged(0))).toMatchObject({
      Ready: "True/ScaledToZero",
      Degraded: "False/AsExpected",
    });
  });

  test("is not Ready while it waits for a worker, and names the Capability that scales", () => {
    for (const status of [judged(1), judged(0, false)]) {
      expect(verdict(status, "Ready")).toBe("False/NoWorkers");
      expect(JSON.stringify(status.conditions)).toContain("Capability thumbnailer starts them");
    }
  });
});

describe("an edit of a Demand that is ready", () => {
  const pods = [reporting("a", served)];
  const ready = reconcileDemand(storedDemand(), observed({ pods }), nowMs).status;
  const edited = (status: DemandStatus) =>
    storedDemand((it) => {
      it.status = status;
      it.metadata.generation = 2;
    });

  test("keeps Ready at the previous generation while sidecars apply it", () => {
    const outcome = reconcileDemand(edited(ready), observed({ pods }), nowMs);
    expect(verdicts(outcome.status)).toMatchObject({
      Ready: "True/Serving",
      Progressing: "True/ConfigNotApplied",
    });
    const generations = outcome.status.conditions.map((it) => [it.type, it.observedGeneration]);
    expect(generations).toContainEqual(["Accepted", 2]);
    expect(generations).toContainEqual(["Ready", 1]);
    expect([outcome.requeueAfterMs, outcome.events]).toEqual([5_000, []]);
  });

  test("makes Ready False if no sidecar applies it in time", () => {
    const first = reconcileDemand(edited(ready), observed({ pods }), nowMs).status;
    const before = reconcileDemand(edited(first), observed({ pods }), nowMs + 4_000);
    expect(verdict(before.status, "Ready")).toBe("True/Serving");
    const after = reconcileDemand(edited(before.status), observed({ pods }), nowMs + 5_000);
    expect(verdict(after.status, "Ready")).toBe("False/ConfigNotApplied");
  });

  test("makes Ready False at once if the sidecar refuses it", () => {
    const refusing = { acknowledged: { generation: 2, refusal: "No room." } };
    const shown = observed({ pods: [reporting("a", served, refusing)] });
    const { status } = reconcileDemand(edited(ready), shown, nowMs);
    expect(verdict(status, "Ready")).toBe("False/ConfigNotApplied");
  });
});

describe("the counts of a Demand", () => {
  test("are those of the primary, with each worker counted once", () => {
    const work = { jobs: jobs({ ready: 5, running: 1, dead: 4 }), oldestReadyMs: 5_000 };
    const pods = [
      reporting("a", primary({ ...work, workers: ["p1", "p2", "p2"], deficit: 3 })),
      reporting("b", queue()),
      reporting("c", queue(), { connected: false }),
    ];
    const { status } = reconcileDemand(storedDemand(), observed({ pods }), nowMs);
    expect(status).toMatchObject({
      selectedPods: 3,
      jobs: { ready: 5, delayed: 0, running: 1, done: 0, dead: 4, cancelled: 0, expired: 0 },
      connectedWorkers: 2,
      workerDeficit: 3,
      oldestReadySince: "2025-12-31T23:59:56Z",
    });
  });

  test("keep oldestReadySince stable when only the timing of reports varies", () => {
    const waiting = (receivedAtMs: number) =>
      reporting("a", primary({ oldestReadyMs: 5_000 + receivedAtMs - startMs }), {
        receivedAtMs: receivedAtMs + 900,
      });
    const first = reconcileDemand(
      storedDemand(),
      observed({ pods: [waiting(startMs)] }),
      nowMs,
    ).status;
    const read = storedDemand((it) => {
      it.status = first;
    });
    const pods = [{ ...waiting(startMs + 7_000) }];
    const next = reconcileDemand(read, observed({ pods }), nowMs + 8_000).status;
    expect(next).toEqual(first);
  });
});

describe("a new leader", () => {
  const settled = reconcileDemand(
    storedDemand(),
    observed({ pods: [reporting("a", served)] }),
    nowMs,
  ).status;
  const known = storedDemand((it) => {
    it.status = settled;
  });
  const silent = [{ pod: pod("a") }];

  test("does not change a status before sidecars have had time to reconnect", () => {
    const { status, requeueAfterMs } = reconcileDemand(
      known,
      observed({ pods: silent }),
      startMs + 1_000,
    );
    expect(status).toEqual(settled);
    expect(requeueAfterMs).toBe(14_000);
  });

  test("reports ReportsStale if sidecars have not reconnected in time", () => {
    const { status } = reconcileDemand(known, observed({ pods: silent }), startMs + 15_000);
    expect(verdict(status, "Ready")).toBe("False/ReportsStale");
  });

  test("observes an edited spec at once, but keeps Ready while sidecars reconnect", () => {
    const edited = (status: DemandStatus) =>
      storedDemand((it) => {
        it.status = status;
        it.metadata.generation = 2;
      });
    const at = (status: DemandStatus, ms: number) =>
      reconcileDemand(edited(status), observed({ pods: silent }), startMs + ms);
    const first = at(settled, 1_000);
    const { observedGeneration } = first.status;
    const seen = [observedGeneration, verdict(first.status, "Ready"), first.requeueAfterMs];
    expect(seen).toEqual([2, "True/Serving", 14_000]);
    expect(verdict(at(first.status, 15_000).status, "Ready")).toBe("False/ReportsStale");
  });

  test("does not wait for a pod that was created after its election", () => {
    const pods = [{ pod: pod("a", { createdAtMs: startMs + 500 }) }];
    const { status } = reconcileDemand(known, observed({ pods }), startMs + 1_000);
    expect(verdict(status, "Ready")).toBe("False/ConfigNotApplied");
  });
});

describe("reconcileDemand", () => {
  test("serves an accepted Demand to its sidecars", () => {
    const { actions, requeueAfterMs } = reconcileDemand(storedDemand(), observed(), nowMs);
    expect(actions).toEqual([{ type: "serve" }]);
    expect(requeueAfterMs).toBe(Number.POSITIVE_INFINITY);
  });

  test("omits counts if the primary's report is stale, and reports zeros if there are no pods", () => {
    const counted = (pods: Observed<QueueReport>["pods"]) => {
      const { status } = reconcileDemand(storedDemand(), observed({ pods }), nowMs);
      const { jobs: all, connectedWorkers, workerDeficit } = status;
      return [all?.ready, connectedWorkers, workerDeficit];
    };
    const stale = reporting("a", served, { connected: false, receivedAtMs: startMs });
    expect(counted([stale, reporting("b", queue())])).toEqual([undefined, undefined, undefined]);
    expect(counted([])).toEqual([0, 0, 0]);
    expect(counted([reporting("a", served)])).toEqual([0, 1, 0]);
  });

  test("leaves sidecars unchanged for a refused Demand, and waits for a change", () => {
    const contract = { ok: false, problem: "There is no ConfigMap images." } as const;
    const outcome = reconcileDemand(storedDemand(), observed({ contract }), nowMs);
    expect(outcome.actions).toEqual([]);
    expect(outcome.requeueAfterMs).toBe(Number.POSITIVE_INFINITY);
    expect(outcome.events).toEqual([
      { type: "Warning", reason: "ContractUnresolved", note: "There is no ConfigMap images." },
    ]);
  });

  test("takes no action while reconciliation is paused, and reports Paused", () => {
    const shown = observed({ reconcilePaused: true, pods: [reporting("a", served)] });
    const outcome = reconcileDemand(storedDemand(), shown, nowMs);
    expect(outcome.actions).toEqual([]);
    expect(verdict(outcome.status, "Progressing")).toBe("Unknown/Paused");
    const again = storedDemand((it) => {
      it.status = outcome.status;
    });
    expect(reconcileDemand(again, shown, nowMs + 1_000).status).toEqual(outcome.status);
  });

  test("does not observe a new generation while reconciliation is paused", () => {
    const before = reconcileDemand(storedDemand(), observed(), nowMs).status;
    const edited = storedDemand((it) => {
      it.status = before;
      it.metadata["generation"] = 2;
    });
    const shown = observed({ reconcilePaused: true });
    const { conditions, observedGeneration } = reconcileDemand(edited, shown, nowMs + 5_000).status;
    expect(observedGeneration).toBe(1);
    const judged = (all: DemandStatus["conditions"]) =>
      all.filter(({ type }) => type !== "Progressing");
    expect(judged(conditions)).toEqual(judged(before.conditions));
  });

  test("emits one event when a Demand starts serving, and a warning when it stops", () => {
    const before = reconcileDemand(storedDemand(), observed(), nowMs);
    const known = storedDemand((it) => {
      it.status = before.status;
    });
    const begun = reconcileDemand(known, observed({ pods: [reporting("a", served)] }), nowMs);
    expect(begun.events).toEqual([expect.objectContaining({ type: "Normal", reason: "Serving" })]);
    const running = storedDemand((it) => {
      it.status = begun.status;
    });
    const same = reconcileDemand(running, observed({ pods: [reporting("a", served)] }), nowMs);
    expect(same.events).toEqual([]);
    const silent = reporting("a", served, { connected: false, receivedAtMs: startMs });
    const stopped = reconcileDemand(running, observed({ pods: [silent] }), nowMs);
    expect(stopped.events).toContainEqual(
      expect.objectContaining({ type: "Warning", reason: "ReportsStale" }),
    );
  });

  test("emits no warning for a first start, scaling to zero or a deletion", () => {
    const life: Observed<QueueReport>["pods"][] = [
      [],
      [{ pod: pod("a", { createdAtMs: nowMs }) }],
      [reporting("a", primary({ deficit: 1 }))],
      [reporting("a", served)],
      [reporting("a", primary({ deficit: 1 }))],
      [{ ...reporting("a", served), pod: pod("a", { deleted: true }) }],
    ];
    let status: DemandStatus | undefined;
    const events = life.flatMap((pods) => {
      const read = storedDemand((it) => {
        it.status = status;
      });
      const outcome = reconcileDemand(read, observed({ pods }), nowMs);
      ({ status } = outcome);
      return outcome.events.map(({ type, reason }) => `${type} ${reason}`);
    });
    expect(events).toEqual(["Normal Serving"]);
  });

  test("requeues for the time when a disconnected sidecar's report becomes stale", () => {
    const pods = [reporting("a", served, { connected: false, receivedAtMs: nowMs - 4_000 })];
    const { requeueAfterMs } = reconcileDemand(storedDemand(), observed({ pods }), nowMs);
    expect(requeueAfterMs).toBe(6_000);
  });
});
