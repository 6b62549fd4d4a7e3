import { describe, expect, test } from "vitest";
import {
  type FrontReport,
  type Observed,
  reconcileTier,
} from "../../../../../operator/reconcile/index.ts";
import type { SessionTierStatus } from "../../../../../resources/index.ts";
import type { Json } from "../../../../support/manifests.ts";
import { pod, reporting, startMs, storedTier } from "../reconcile-rig.ts";

const nowMs = startMs + 60_000;
const table: FrontReport = {
  entries: 3,
  capacity: 10,
  hits: 5,
  misses: 2,
  evictions: 1,
  syncedEpoch: 0,
};

function decide(pods: Observed<FrontReport>["pods"], change?: (it: Json) => void) {
  const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
  return reconcileTier(storedTier(change), observed, nowMs);
}

function verdicts({ conditions }: SessionTierStatus): Record<string, string> {
  return Object.fromEntries(
    conditions.map(({ type, status, reason }) => [type, `${status}/${reason}`]),
  );
}

function messageOf({ conditions }: SessionTierStatus, type: string): string | undefined {
  return conditions.find((it) => it.type === type)?.message;
}

/** A pod whose sidecar could not take generation 1 over. */
function hindered(name: string, blocker: "VolumeTooSmall" | "RestartNeeded", refusal: string) {
  const none = { ...table, entries: 0, capacity: 0 };
  return reporting(name, none, { acknowledged: { generation: 1, refusal, blocker } });
}

const needs = "the table needs 80 MiB, the volume has 56 MiB";

test("a tier sums its tables' counts, and is Ready once one sidecar serves", () => {
  const behind = reporting("b", table, { acknowledged: { generation: 0 } });
  const { status, actions } = decide([reporting("a", table), behind]);
  expect(actions).toEqual([{ type: "serve" }]);
  expect(status).toMatchObject({
    observedGeneration: 1,
    selectedPods: 2,
    fronts: 1,
    entries: 6,
    capacity: 20,
    hits: 10,
    misses: 4,
    evictions: 2,
  });
  expect(verdicts(status)).toEqual({
    Accepted: "True/Valid",
    Ready: "True/Serving",
    Progressing: "True/ConfigNotApplied",
    Degraded: "False/AsExpected",
  });
  expect(messageOf(status, "Accepted")).not.toContain("contract");
});

test("a tier with several pods and no relief pods reports NotShared", () => {
  const { status } = decide([reporting("a", table), reporting("b", table)]);
  expect(verdicts(status)).toMatchObject({ Ready: "True/NotShared", Degraded: "False/AsExpected" });
});

describe("a tier whose pods share their sessions", () => {
  const by = (...missing: readonly string[]) => keeping({ entries: 7, capacity: 10 }, missing);

  const keeping = (
    stored: { readonly entries: number; readonly capacity: number },
    missing: readonly string[] = [],
    usesValkey = false,
  ) => {
    const reliefPods = ["r-0", "r-1", "r-2"].map((name) => ({
      pod: name,
      stored: { ...stored, syncedEpoch: 1 },
      isReady: !missing.includes(name),
    }));
    const pods = [reporting("a", table), reporting("b", table)];
    const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
    return reconcileTier(storedTier(), { ...observed, reliefPods, usesValkey }, nowMs).status;
  };

  test("reports Serving, not NotShared, with several pods", () => {
    expect(verdicts(by())).toMatchObject({
      Ready: "True/Serving",
      Degraded: "False/AsExpected",
    });
  });

  test("counts each session once, not once per replica", () => {
    expect(by()).toMatchObject({ entries: 7, capacity: 10, hits: 10 });
  });

  test("counts the relief pods that are in sync", () => {
    expect([by(), by("r-1")]).toMatchObject([{ reliefPodsInSync: 3 }, { reliefPodsInSync: 2 }]);
  });

  test("omits a capacity of 0, so that it does not look full while it is empty", () => {
    expect(keeping({ entries: 0, capacity: 0 })).not.toHaveProperty("capacity");
  });

  test("omits the session count while no relief pod is ready", () => {
    const status = by("r-0", "r-1", "r-2");
    expect(status).toMatchObject({ hits: 10 });
    expect(status).not.toHaveProperty("entries");
  });

  test("is Degraded with StorageFull once it reaches its capacity", () => {
    const status = keeping({ entries: 10, capacity: 10 });
    expect(verdicts(status)).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/StorageFull",
    });
  });

  const statusWith = (isReady: boolean, report: object) => {
    const stored = { entries: 1, capacity: 10, syncedEpoch: 1 };
    const reliefPods = [
      { pod: "r-0", isReady, stored: { ...stored, ...report } },
      ...["r-1", "r-2"].map((pod) => ({ pod, isReady: true, stored })),
    ];
    const pods = [reporting("a", table)];
    const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
    return reconcileTier(storedTier(), { ...observed, reliefPods }, nowMs).status;
  };

  test("is Degraded with WritesLost while a relief pod reports a loss", () => {
    expect(verdicts(statusWith(true, { hasLostWrites: true }))).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/WritesLost",
    });
  });

  test("is Degraded with DiskUnhealthy while a relief pod reports a problem of its disk", () => {
    const status = statusWith(true, { diskProblem: "its disk is too slow" });
    expect(verdicts(status)).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/DiskUnhealthy",
    });
    expect(status.conditions.find(({ type }) => type === "Degraded")?.message).toContain("r-0");
  });

  test("is Degraded with StoreMayEvict while its server may evict, and names the policy", () => {
    const status = statusWith(true, { evictionPolicy: "volatile-lru" });
    expect(verdicts(status)).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/StoreMayEvict",
    });
    const { message } = status.conditions.find(({ type }) => type === "Degraded") ?? {};
    expect(message).toContain("volatile-lru");
  });

  test("is Degraded with Overloaded while a relief pod refuses calls that waited too long", () => {
    const status = statusWith(true, { isOverloaded: true });
    expect(verdicts(status)).toMatchObject({ Ready: "True/Serving", Degraded: "True/Overloaded" });
    const { message } = status.conditions.find(({ type }) => type === "Degraded") ?? {};
    expect(message).toMatch(/r-0.*the tier is overloaded/);
  });

  test("says why a relief pod refuses its store", () => {
    const { conditions } = statusWith(false, { unknownFormat: "it has the format 9" });
    expect(conditions.find(({ type }) => type === "Degraded")?.message).toContain("format 9");
  });

  test("is not full just because one relief pod reports that it is", () => {
    const reliefPods = [10, 1, 1].map((entries, at) => {
      return { pod: `r-${at}`, isReady: true, stored: { entries, capacity: 10, syncedEpoch: 1 } };
    });
    const pods = [reporting("a", table)];
    const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
    const { status } = reconcileTier(storedTier(), { ...observed, reliefPods }, nowMs);
    expect(verdicts(status)).toMatchObject({ Degraded: "False/AsExpected" });
  });

  test("with Valkey is Ready while a majority reaches it, and omits the session count", () => {
    const without = (...missing: string[]) => keeping({ entries: 0, capacity: 0 }, missing, true);
    expect(without()).not.toHaveProperty("entries");
    expect(verdicts(without())).toMatchObject({ Degraded: "False/AsExpected" });
    expect(verdicts(without("r-0"))).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/ValkeyAway",
    });
    expect(verdicts(without("r-0", "r-1"))).toMatchObject({ Ready: "False/ValkeyAway" });
  });

  test("of three relief pods is redundant only while no two share a node", () => {
    const on = (...machines: string[]) => {
      const reliefPods = machines.map((nodeName, at) => ({
        pod: `r-${at}`,
        isReady: true,
        nodeName,
      }));
      const pods = [reporting("a", table)];
      const observed = { pods, contract: undefined, leaderSinceMs: startMs };
      return reconcileTier(
        storedTier(),
        { ...observed, reconcilePaused: false, reliefPods },
        nowMs,
      );
    };
    expect(verdicts(on("x", "y", "z").status)).toMatchObject({ Redundant: "True/AsExpected" });
    expect(verdicts(on("x", "y", "y").status)).toMatchObject({
      Ready: "True/Serving",
      Redundant: "False/TooFewMachines",
    });
    expect(messageOf(on("x", "y", "y").status, "Redundant")).toContain("x and y");
  });

  test("is Degraded with one relief pod missing, and not Ready with two missing", () => {
    expect(verdicts(by("r-1"))).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/CopiesMissing",
    });
    expect(messageOf(by("r-1"), "Degraded")).toContain("r-1");
    expect(verdicts(by("r-0", "r-1"))).toMatchObject({
      Ready: "False/NoPrimary",
      Degraded: "True/CopiesMissing",
    });
  });

  test("warns when it loses its primaries, even if relief pods are in sync or seem ready", () => {
    const stored = { entries: 7, capacity: 10, syncedEpoch: 1 };
    const reliefPods = [
      { pod: "r-0", isReady: true, stored, deletion: { uid: "0", graceEndsAtMs: nowMs } },
      { pod: "r-1", isReady: false, stored, start: "1" },
      { pod: "r-2", isReady: true, stored, start: "1" },
    ];
    const pods = [reporting("a", table)];
    const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
    const tier = storedTier((it) => (it.status = by()));
    const { status, events } = reconcileTier(tier, { ...observed, reliefPods }, nowMs);
    expect(status).toMatchObject({ reliefPodsInSync: 3, entries: 7 });
    expect(events).toMatchObject([{ type: "Warning", reason: "NoPrimary" }]);
  });
});

test("a tier omits unknown counts instead of reporting zero", () => {
  expect(decide([{ pod: pod("a", { createdAtMs: startMs + 1 }) }]).status.entries).toBeUndefined();
  expect(decide([]).status).toMatchObject({ selectedPods: 0, fronts: 0, entries: 0, hits: 0 });
});

test("a tier's sums are capped at the largest safe integer, whatever sidecars report", () => {
  const much = { ...table, hits: Number.MAX_SAFE_INTEGER };
  const { status } = decide([reporting("a", much), reporting("b", much)]);
  expect(status.hits).toBe(Number.MAX_SAFE_INTEGER);
});

describe("a table that does not fit the volume", () => {
  test("degrades the tier, with a message that names the pods, the sizes and the fix", () => {
    const small = ["d", "b", "c", "e"].map((name) => hindered(name, "VolumeTooSmall", needs));
    const { status, events } = decide([reporting("a", table), ...small]);
    expect(verdicts(status)).toMatchObject({
      Ready: "True/Serving",
      Degraded: "True/VolumeTooSmall",
    });
    expect(messageOf(status, "Degraded")).toMatch(
      /pods b, c, d and more: .*80 MiB.*56 MiB\. .*spillway\.dev\/shm-size/,
    );
    expect(events).toMatchObject([{ type: "Warning", reason: "VolumeTooSmall" }]);
  });

  test("makes the tier not Ready if no other pod serves", () => {
    const { status } = decide([hindered("a", "VolumeTooSmall", needs)]);
    expect(verdicts(status)).toMatchObject({ Ready: "False/VolumeTooSmall" });
    expect(status.fronts).toBe(0);
  });
});

test("a tier names a pod that must be restarted to apply a generation", () => {
  const { status } = decide([
    reporting("a", table),
    hindered("b", "RestartNeeded", "the old table is in use"),
  ]);
  expect(verdicts(status)).toMatchObject({ Degraded: "True/RestartNeeded" });
  expect(messageOf(status, "Degraded")).toMatch(/pod b: the old table is in use\./);
});

test("a stored spec that is now invalid is reported, and sidecars keep their configuration", () => {
  const { status, actions } = decide([reporting("a", table)], (it) => {
    it.spec.table = { entryCount: 0 };
  });
  expect(verdicts(status)).toMatchObject({ Accepted: "False/SpecInvalid" });
  expect(actions).toEqual([]);
});

test.each([
  [2, "False/AsExpected"],
  [1, "True/RelaysMissing"],
  [0, "True/RelaysMissing"],
])("a tier with %i of 2 relays ready serves, and is degraded: %s", (ready, Degraded) => {
  const reliefPods = ["r-0", "r-1", "r-2"].map((name) => ({ pod: name, isReady: true }));
  const relays = { desired: 2, active: 3, ready, selector: "a=b" };
  const pods = [reporting("a", table)];
  const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
  const { status } = reconcileTier(storedTier(), { ...observed, reliefPods, relays }, nowMs);
  expect(status).toMatchObject({ relays: 3, readyRelays: ready, relaySelector: "a=b" });
  expect(verdicts(status)).toMatchObject({ Ready: "True/Serving", Degraded });
});

test("the smallest zone limits a tier's capacity, and a move shows as Progressing", () => {
  const stored = { entries: 3, capacity: 30, syncedEpoch: 1 };
  const places = ["a/1", "b/2", "c/3", "a/4", "b/5"];
  const reliefPods = places.map((_, at) => ({ pod: `r-${at}`, isReady: true, stored }));
  const ring = {
    epoch: 1,
    members: 5,
    next: 5,
    pods: 5,
    places,
    nextPlaces: places.with(0, "c/3"),
  };
  const pods = [reporting("a", table)];
  const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
  const { status } = reconcileTier(storedTier(), { ...observed, reliefPods, ring }, nowMs);
  expect(status).toMatchObject({ entries: 5, capacity: 30 });
  expect(verdicts(status)).toMatchObject({ Progressing: "True/SessionsMove" });
});

describe("a tier that no front can use", () => {
  const statusOf = (
    pods: Observed<FrontReport>["pods"],
    reliefPod: object,
    relief: object = {},
  ) => {
    const reliefPods = ["r-0", "r-1", "r-2"].map((it) => ({
      pod: it,
      isReady: true,
      ...reliefPod,
    }));
    const observed = { pods, contract: undefined, leaderSinceMs: startMs, reconcilePaused: false };
    const tier = storedTier((it) => (it.spec.relief = relief));
    return reconcileTier(tier, { ...observed, reliefPods }, nowMs).status;
  };

  test("is not ready, even if its relief pods are", () => {
    const cutOff = reporting("a", { ...table, isUnavailable: true });
    expect(verdicts(statusOf([cutOff], {}))["Ready"]).toBe("False/ReliefUnreachable");
    expect(verdicts(statusOf([cutOff, reporting("b", table)], {}))["Ready"]).toBe("True/Serving");
  });

  test("names relief pods that trust a replaced CA, and says whether sessions end with them", () => {
    const old = { isReady: false, restart: "the command" };
    const status = statusOf([reporting("a", table)], old);
    expect(verdicts(status)).toMatchObject({
      Ready: "False/AuthorityReplaced",
      Degraded: "True/AuthorityReplaced",
    });
    expect(messageOf(status, "Ready")).toMatch(/r-0, r-1, r-2.*lost.*the command/);
    const onDisks = statusOf([reporting("a", table)], old, { aging: { storage: "1Gi" } });
    expect(messageOf(onDisks, "Ready")).not.toContain("lost");
  });
});
