import { describe, expect, test } from "vitest";
import {
  type QueuePod,
  routeOf,
  findRivalScaler,
  selectedPods,
  withoutFalseZeros,
  workOfRoute,
} from "../../../../operator/reconcile/index.ts";
import type { StoredCapability } from "../../../../resources/index.ts";
import type { Json } from "../../../support/manifests.ts";
import {
  jobs,
  pod,
  queue,
  readable,
  reporting,
  startMs,
  storedCapability,
  storedDemand,
} from "./reconcile-rig.ts";

function scaling(name: string, change: (it: Json) => void = () => {}): StoredCapability {
  const read = storedCapability((it) => {
    it.metadata.name = name;
    it.metadata.uid = `uid-${name}`;
    it.spec.scale = { targetRef: { kind: "Deployment", name: "worker" }, maxReplicas: 3 };
    change(it);
  });
  return readable(read);
}

describe("the scaler of a route", () => {
  test("shares the route with Demands of the same messages and namespace", () => {
    expect(routeOf(readable(storedDemand()))).toBe(routeOf(readable(storedCapability())));
  });

  test("is the oldest Capability, and the lower uid breaks a tie", () => {
    const a = scaling("a");
    const b = scaling("b");
    const older = scaling("z", (it) => {
      it.metadata.creationTimestamp = "2025-01-01T00:00:00Z";
    });
    expect(findRivalScaler(a, [a, b])).toBeUndefined();
    expect(findRivalScaler(b, [a, b])).toBe("a");
    expect(findRivalScaler(a, [a, b, older])).toBe("z");
  });

  test("has no rival in a Capability with another route and target, or without scale", () => {
    const own = scaling("b");
    const otherRoute = scaling("a", (it) => {
      it.spec.contract.request = "images.v1.Other";
      it.spec.scale.targetRef.name = "other";
    });
    const unscaled = scaling("a", (it) => {
      delete it.spec.scale;
    });
    const elsewhere = scaling("a", (it) => {
      it.metadata.namespace = "other";
    });
    expect(findRivalScaler(own, [otherRoute, unscaled, elsewhere])).toBeUndefined();
  });

  test("has a rival in a Capability with another route but the same target", () => {
    const sameTarget = scaling("a", (it) => {
      it.spec.contract.request = "images.v1.Other";
    });
    expect(findRivalScaler(scaling("b"), [sameTarget])).toBe("a");
  });
});

describe("the work of a route", () => {
  const limits = { maxJobs: 100, maxProviders: 10 };
  const busy: QueuePod = {
    ...reporting("a", queue({ jobs: jobs({ ready: 3, running: 2, delayed: 9, dead: 1 }) })),
    ...limits,
  };
  const nowMs = startMs + 100_000;

  test("is the sum of ready and running jobs", () => {
    const work = workOfRoute([busy], nowMs);
    expect(work).toMatchObject({
      jobs: 5,
      unreported: [],
      changesAfterMs: Number.POSITIVE_INFINITY,
    });
  });

  test("uses the last report of a disconnected sidecar", () => {
    const away = reporting("a", queue({ jobs: jobs({ ready: 3 }) }), { connected: false });
    expect(workOfRoute([{ ...away, ...limits }], nowMs).jobs).toBe(3);
  });

  test("is unknown while no running pod has counted the rows of its database", () => {
    const uncounted = { ...reporting("b", queue({ isUncounted: true })), ...limits };
    const unreportedOf = (pods: QueuePod[]) =>
      workOfRoute(withoutFalseZeros(pods), nowMs).unreported;
    expect(unreportedOf([uncounted, { ...busy, removedAtMs: nowMs }])).toEqual(["b"]);
    expect(unreportedOf([uncounted, busy])).toEqual([]);
  });

  test("caps a pod's reported jobs at the capacity of its queue", () => {
    const liar = reporting("b", queue({ jobs: jobs({ ready: 9_000, running: 9_000 }) }));
    expect(workOfRoute([busy, { ...liar, ...limits }], nowMs).jobs).toBe(105);
  });

  test("excludes a pod that was removed after it reported", () => {
    expect(workOfRoute([{ ...busy, removedAtMs: nowMs }], nowMs)).toMatchObject({
      jobs: 0,
      unreported: [],
    });
  });

  const table: { readonly what: string; readonly it: QueuePod; readonly unknown: boolean }[] = [
    { what: "that never reported", it: { pod: pod("b"), ...limits }, unknown: true },
    {
      what: "that reported, but not of this Demand",
      it: {
        pod: pod("b"),
        report: { receivedAtMs: nowMs, connected: true, quiesced: false },
        ...limits,
      },
      unknown: true,
    },
    {
      what: "that never reported and is gone for 59 s",
      it: { pod: pod("b"), removedAtMs: nowMs - 59_999, ...limits },
      unknown: true,
    },
    {
      what: "that never reported and is gone for 60 s",
      it: { pod: pod("b"), removedAtMs: nowMs - 60_000, ...limits },
      unknown: false,
    },
    { what: "that never ran", it: { pod: pod("b", { pending: true }), ...limits }, unknown: false },
    {
      what: "that terminated",
      it: { pod: pod("b", { terminated: true }), ...limits },
      unknown: false,
    },
  ];
  test.each(table)("of a pod $what is unknown: $unknown", ({ it, unknown }) => {
    expect(workOfRoute([it, busy], nowMs).unreported).toEqual(unknown ? ["b"] : []);
  });

  test("includes the delay until a removed pod stops counting as unknown", () => {
    const gone = { pod: pod("b"), removedAtMs: nowMs - 20_000, ...limits };
    expect(workOfRoute([gone], nowMs).changesAfterMs).toBe(40_000);
  });
});

test("a selector selects by labels, whatever the state of the pod", () => {
  const pods = [
    { pod: pod("a", { deleted: true }) },
    { pod: pod("b", { labels: { app: "worker" } }) },
  ];
  expect(selectedPods({ matchLabels: { app: "web" } }, pods)).toEqual([pods[0]]);
});
