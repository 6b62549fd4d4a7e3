import { expect, test } from "vitest";
import { ClusterError } from "../../../../../cli/cluster/cluster-error.ts";
import {
  clusterSections,
  clusterStatus,
  conditionProblems,
  type ObservedNamespace,
  type ObservedPod,
} from "../../../../../cli/cluster/status/cluster-status.ts";
import type { ContainerStatus, Pod } from "../../../../../cli/cluster/resources.ts";
import { formatStatus } from "../../../../../cli/inspect/index.ts";
import {
  type ReadStored,
  type StoredCapability,
  type StoredDemand,
  storedKinds,
} from "../../../../../resources/index.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../../../support/manifests.ts";
import { facts, withFacts } from "../../message-facts.ts";

const nowEpochMs = Date.UTC(2026, 10, 21, 12);
const route = { request: "a.Q", response: "a.R" };
const none = { ready: 0, running: 0, delayed: 0, done: 0, dead: 0 };

function condition(type: string, status: string, reason: string, message: string): object {
  const lastTransitionTime = "2026-11-21T11:00:00Z";
  return { type, status, reason, message, observedGeneration: 1, lastTransitionTime };
}

const well = [
  condition("Accepted", "True", "Valid", "it is"),
  condition("Ready", "True", "Serving", "it serves"),
];

function stored(manifest: Json, status: object | undefined): Json {
  const metadata = { namespace: "shop", uid: "u", resourceVersion: "1", generation: 1 };
  return { ...manifest, metadata: { ...manifest.metadata, ...metadata }, status };
}

function demand(status?: object): ReadStored<StoredDemand> {
  const manifest = demandManifest(({ metadata, spec }) => {
    metadata.name = "thumbs";
    spec.desiredProviders = 2;
    spec.maxProviders = 5;
  });
  return storedKinds.Demand.read(stored(manifest, status));
}

function capability(status?: object): ReadStored<StoredCapability> {
  const manifest = capabilityManifest(({ metadata, spec }) => {
    metadata.name = "thumber";
    spec.concurrency = 3;
  });
  return storedKinds.Capability.read(stored(manifest, status));
}

function pod(
  name: string,
  over: Partial<ObservedPod> & {
    readonly phase?: string;
    readonly ready?: string;
    readonly containers?: readonly ContainerStatus[];
  } = {},
) {
  const { phase = "Running", ready = "True", report, containers: containerStatuses = [] } = over;
  const conditions = [{ type: "Ready", status: ready }];
  const metadata = { name, namespace: "shop", uid: `uid-${name}` };
  return { pod: { metadata, status: { phase, conditions, containerStatuses } }, report };
}

function observed(over: Partial<ObservedNamespace>): ObservedNamespace {
  const none = { pods: [], demands: [], capabilities: [], tiers: [] };
  return { ...none, namespace: "shop", queryError: undefined, nowEpochMs, ...over };
}

const liveDemand = {
  name: "thumbs",
  ...route,
  counts: { ...none, ready: 4 },
  oldestReadySeconds: 3,
  desiredProviders: 2,
  maxProviders: 5,
  workers: [],
  paused: false,
};

const busyDemand = {
  ...liveDemand,
  workers: ["a", "b"].map((id) => ({ id, running: 1, credit: 0 })),
};

function report(over: object = {}): ObservedPod["report"] {
  return { ok: true, demands: [], capabilities: [], tiers: [], peers: [], ...over };
}

test("status sums the sidecars' reports, and adds the resource's conditions", () => {
  const link = { demand: "thumbs", node: "uid-web-0", state: "joined" };
  const part = { name: "thumber", ...route, running: 1, slots: 3, demands: [link] };
  const worker = { id: "uid-worker-0", running: 1, credit: 2 };
  const held = { ...liveDemand, workers: [worker, { ...worker, id: "other" }] };
  const status = clusterStatus(
    observed({
      pods: [
        pod("web-0", { report: report({ demands: [held] }) }),
        pod("worker-0", { report: report({ capabilities: [part] }) }),
      ],
      demands: [demand({ conditions: well, jobs: { ready: 99 } })],
      capabilities: [capability({ conditions: well })],
    }),
  );
  expect(status.pods[0]).toEqual({
    name: "web-0",
    nodeId: "uid-web-0",
    phase: "Running",
    ready: true,
    sidecarAnswers: true,
  });
  expect(status.demands).toMatchObject([
    { name: "thumbs", counts: { ready: 4 }, connectedWorkers: 2, live: true, conditions: well },
  ]);
  expect(status.capabilities).toMatchObject([
    { name: "thumber", running: 1, slots: 3, demands: ["thumbs"], connections: 1, live: true },
  ]);
  expect(status.problems).toEqual([]);
});

test("status shows where a terminating pod's jobs are, and which would be lost", () => {
  const counts = { ...none, ready: 7_999, done: 1 };
  const told = (replication?: object) => {
    const demands = [{ ...busyDemand, counts, isStopping: true, replication }];
    const pods = [pod("web-1", { report: report({ demands }) }), pod("web-3")];
    return formatStatus(clusterSections(clusterStatus(observed({ pods }))));
  };
  expect(told({ role: "primary", backup: "uid-web-3" })).toMatch(/stopping: web-3 .* thumbs/);
  expect(told({ role: "primary" })).toMatch(facts("stopping", "7,999", "thumbs", "Start"));
  expect(told()).toMatch(facts("stopping", "7,999", "thumbs"));
});

test("a pod that stops with only the manifest's schedules has no unfinished jobs", () => {
  const schedules = [{ name: "nightly", cron: "@daily", timeZone: "UTC", doneRuns: 0 }];
  const demands = [{ ...busyDemand, counts: { ...none, delayed: 1 }, isStopping: true, schedules }];
  const pods = [pod("web-1", { report: report({ demands }) })];
  expect(clusterStatus(observed({ pods })).pods[0]?.stopping).toBeUndefined();
});

test("a dead schedule is a problem", () => {
  const pods = [
    pod("web-1", { report: report({ demands: [{ ...busyDemand, deadSchedules: 1 }] }) }),
  ];
  expect(clusterStatus(observed({ pods })).problemCodes).toContain("SCHEDULES_DEAD");
});

test("a blocked port is the only problem of the workers that it keeps from a queue", () => {
  const { request, response } = demandManifest().spec.contract;
  const idle = { name: "thumber", running: 0, slots: 1, demands: [], notDelivering: "no response" };
  const pods = [
    pod("worker-0", { report: report({ capabilities: [{ ...idle, request, response }] }) }),
  ];
  const problemsOf = (reason: string) => {
    const demands = [demand({ conditions: [condition("Ready", "False", reason, "port 17077")] })];
    return clusterStatus(observed({ pods, demands })).problemCodes;
  };
  expect(problemsOf("PeerPortBlocked")).toEqual(["CONDITION"]);
  expect(problemsOf("NoPrimary")).toContain("NOT_DELIVERING");
});

test("a finished Kubernetes Job, its Demand and its idle workers are not reported as problems", () => {
  const idle = { name: "thumber", running: 0, slots: 1, demands: [], notDelivering: "no Demand" };
  const { request, response } = demandManifest().spec.contract;
  const codes = (status: Pod["status"]) => {
    const metadata = { name: "job-0", labels: { app: "web" } };
    const job = { pod: { metadata, spec: { restartPolicy: "Never" }, status }, report: undefined };
    const capabilities = [{ ...idle, request, response }];
    const pods = [job, pod("worker-0", { report: report({ capabilities }) })];
    const demands = [demand({ conditions: [condition("Ready", "False", "NoPods", "none")] })];
    const { problemCodes } = clusterStatus(observed({ pods, demands }));
    return problemCodes.filter((code) => code !== "NOT_ALL_ASKED");
  };
  expect(codes({ phase: "Succeeded" })).toEqual([]);
  // The program has ended, and the sidecar still waits for the last jobs.
  const containerStatuses = [{ name: "app", state: { terminated: { exitCode: 0 } } }];
  expect(codes({ phase: "Running", containerStatuses })).toEqual([]);
  expect(codes({ phase: "Failed" })).toEqual(["POD_NOT_RUNNING", "NOT_DELIVERING", "CONDITION"]);
});

test("a pod on a dead Kubernetes node is not shown as running, and the node is named", () => {
  const statusOf = (reason?: string, deletionTimestamp?: string) => {
    const conditions = [
      { type: "Ready", status: "False", reason },
      { type: "ContainersReady", status: "True" },
    ];
    const lost = {
      metadata: { name: "web-0", deletionTimestamp },
      spec: { nodeName: "node-2" },
      status: { phase: "Running", conditions },
    };
    return clusterStatus(observed({ pods: [{ pod: lost, report: undefined }] }));
  };
  const expected = { pods: [{ phase: "Unknown" }], problems: [withFacts("web-0", "node-2")] };
  expect(statusOf()).toMatchObject(expected);
  expect(statusOf(undefined, "2026-11-21T11:00:00Z"), "once it is evicted").toMatchObject(expected);
  expect(statusOf("ReadinessGatesNotReady").pods).toMatchObject([{ phase: "Running" }]);
});

test("a tier's numbers come from its sidecars, or else from the operator's status", () => {
  const table = { name: "carts", entries: 3, capacity: 10, hits: { front: 5 }, misses: 1 };
  const tier = (status: object) =>
    storedKinds.SessionTier.read(stored(tierManifest(), { conditions: well, ...status }));
  const written = { fronts: 2, entries: 7, capacity: 20, hits: 9, misses: 2, evictions: 1 };
  const status = (over: Partial<ObservedNamespace>) =>
    clusterStatus(observed({ tiers: [tier(written)], ...over }));
  const live = status({
    pods: [pod("web-0", { report: report({ tiers: [{ ...table, evictions: 0 }] }) })],
  });
  expect(live.tiers).toEqual([{ ...table, evictions: 0, fronts: 1, live: true, conditions: well }]);
  expect(status({}).tiers).toEqual([
    { ...written, name: "carts", hits: { front: 9 }, live: false, conditions: well },
  ]);
});

test("a tier with `relay` shows how many of its relays are ready", () => {
  const manifest = tierManifest((it) => Object.assign(it.spec, { relief: {}, relay: {} }));
  const tier = storedKinds.SessionTier.read(stored(manifest, { conditions: well, readyRelays: 1 }));
  const { tiers } = clusterStatus(observed({ tiers: [tier] }));
  expect(tiers).toMatchObject([{ relays: { ready: 1, desired: 2 } }]);
});

test("status shows the operator's last numbers, and why, if it may not query sidecars", () => {
  const queryError = new ClusterError("FORBIDDEN", { text: "ann may not", remedy: "Ask." });
  const jobs = { ready: 7, dead: 1 };
  const status = clusterStatus(
    observed({
      pods: [pod("web-0")],
      demands: [
        demand({
          conditions: well,
          jobs,
          connectedWorkers: 3,
          oldestReadySince: "2026-11-21T11:59:30Z",
        }),
      ],
      capabilities: [capability({ conditions: well, workers: 2, running: 1, connections: 4 })],
      queryError,
    }),
  );
  expect(status.demands).toMatchObject([
    {
      counts: { ...none, ready: 7, dead: 1 },
      oldestReadySeconds: 30,
      live: false,
      desiredProviders: 2,
      maxProviders: 5,
      connectedWorkers: 3,
      workers: [],
    },
  ]);
  expect(status.problems).toEqual([withFacts("old", "ann may not", "Ask.")]);
  expect(formatStatus(clusterSections(status))).toMatchInlineSnapshot(`
    "pods
      web-0  Running  ready  not asked
    demands
      thumbs  7 ready  0 running  0 delayed  0 done  1 dead  3 workers, 2 desired
    capabilities
      thumber  1 of 6 slots in use  connected to 4 queues
    problems
      The numbers are old, because the sidecars could not be asked: ann may not. Ask.
    "
  `);
});

const problems: readonly [string, Partial<ObservedNamespace>, unknown[]][] = [
  [
    "a pod that does not run",
    { pods: [pod("a", { phase: "Pending" })] },
    [withFacts("pod a", "Pending")],
  ],
  [
    "a pod that is not ready",
    { pods: [pod("a", { ready: "False", report: report() })] },
    [withFacts("pod a", "not ready")],
  ],
  [
    "a container that keeps crashing",
    {
      pods: [
        pod("a", {
          ready: "False",
          report: report(),
          containers: [
            { name: "log", ready: true },
            {
              name: "app",
              restartCount: 3,
              lastState: { terminated: { exitCode: 1 } },
            },
          ],
        }),
      ],
    },
    [
      withFacts(
        "pod a",
        "not ready",
        "app",
        "3 times",
        "exit code 1",
        "kubectl logs -n shop a -c app --previous",
      ),
    ],
  ],
  [
    "an image that is not there",
    {
      pods: [
        pod("a", {
          phase: "Pending",
          containers: [{ name: "app", state: { waiting: { reason: "ImagePullBackOff" } } }],
        }),
      ],
    },
    [withFacts("pod a", "Pending", "app", "ImagePullBackOff")],
  ],
  [
    "a sidecar that does not respond",
    { pods: [pod("a", { report: { ok: false, reason: "nothing listens", remedy: "Look." } })] },
    [withFacts("sidecar of a", "nothing listens", "Look.")],
  ],
  [
    "more pods than are queried",
    { pods: [pod("a", { report: report() }), pod("b")] },
    // docs/operations/what-can-break.md quotes these words.
    [withFacts("1 of 2", "sidecars were asked, so the numbers cover only those")],
  ],
  [
    "a resource that no operator has seen",
    { demands: [demand()] },
    [withFacts("Demand thumbs", "no status", "spillway check")],
  ],
  [
    "a spec that is not accepted",
    {
      capabilities: [
        capability({ conditions: [condition("Accepted", "False", "SpecInvalid", "x is 0")] }),
      ],
    },
    [withFacts("Capability thumber", "not accepted", "SpecInvalid", "x is 0")],
  ],
  [
    "a resource that is degraded",
    { demands: [demand({ conditions: [condition("Degraded", "True", "Paused", "by spec")] })] },
    [withFacts("Demand thumbs", "degraded", "Paused", "by spec")],
  ],
  [
    "the same reason in two conditions, once",
    {
      demands: [
        demand({
          conditions: [
            condition("Accepted", "False", "SpecInvalid", "x is 0"),
            condition("Ready", "False", "SpecInvalid", "x is 0"),
          ],
        }),
      ],
    },
    [withFacts("Demand thumbs", "not accepted", "SpecInvalid", "x is 0")],
  ],
  [
    "a resource whose reconciliation is paused",
    {
      pods: [pod("web-0", { report: report({ demands: [busyDemand] }) })],
      demands: [
        demand({ conditions: [...well, condition("Progressing", "Unknown", "Paused", "by you")] }),
      ],
    },
    [withFacts("Demand thumbs", "not updated", "Paused", "by you")],
  ],
  [
    "a problem that the sidecars also report, only once",
    {
      pods: [pod("web-0", { report: report({ demands: [liveDemand] }) })],
      demands: [demand({ conditions: [condition("Ready", "False", "NoWorkers", "none")] })],
    },
    [withFacts("Demand thumbs", "no worker", "4")],
  ],
  [
    "pods by their names, not by the ids of their nodes",
    {
      pods: [
        pod("web-0", {
          report: report({
            demands: [liveDemand],
            peers: [{ id: "uid-worker-0", connected: false, notConnected: "refused" }],
          }),
        }),
        pod("worker-0", {
          report: report({
            capabilities: [{ name: "thumber", ...route, running: 0, slots: 1, demands: [] }],
          }),
        }),
      ],
      demands: [demand({ conditions: well })],
    },
    [
      withFacts("Demand thumbs", "no worker", "4"),
      withFacts("web-0", "not connected", "worker-0", "refused"),
    ],
  ],
];

test.each(problems)("status reports the problem: %s", (_name, seen, expected) => {
  expect(clusterStatus(observed(seen)).problems).toEqual(expected);
});

test("workers that are scaled to zero are a problem only once a job waits for them", () => {
  const codesOf = (reason: string, ready: number) => {
    const queue = { ...liveDemand, counts: { ...liveDemand.counts, ready } };
    const pods = [pod("web-0", { report: report({ demands: [queue] }) })];
    const demands = [demand({ conditions: [condition("Ready", "True", reason, "")] })];
    return clusterStatus(observed({ pods, demands })).problemCodes;
  };
  expect(codesOf("ScaledToZero", 0)).toEqual([]);
  expect([codesOf("ScaledToZero", 1), codesOf("Serving", 0)]).toEqual([
    ["NO_WORKER"],
    ["NO_WORKER"],
  ]);
});

test("a missing primary or backup is reported once, and not if the primary was not queried", () => {
  const alone = condition("Redundant", "False", "PrimaryAlone", "Start a second pod.");
  const statusOf = (role: string, conditions: object[], ...others: ObservedPod[]) => {
    const primary = role === "primary" ? "uid-web-0" : "uid-web-1";
    const demands = [{ ...busyDemand, replication: { role, term: 1, primary } }];
    const pods = [pod("web-0", { report: report({ demands }) }), ...others];
    const resource = demand({ conditions, jobs: { ready: 99 } });
    return clusterStatus(observed({ pods, demands: [resource] }));
  };
  expect(statusOf("primary", well).problemCodes).toEqual(["NO_BACKUP"]);
  expect(statusOf("primary", [...well, alone]).problemCodes).toEqual(["CONDITION"]);
  expect(statusOf("forwarder", well).problemCodes).toEqual(["NO_PRIMARY"]);
  const unasked = statusOf("forwarder", well, pod("web-1"));
  expect(unasked.problemCodes).toEqual(["NOT_ALL_ASKED"]);
  expect(formatStatus(clusterSections(unasked))).toMatch(
    /thumbs {2}99 ready .* no report of a primary/,
  );
});

test("a pause is reported once, by the primary's report or else by the condition", () => {
  const demands = [demand({ conditions: [condition("Ready", "True", "Paused", "")] })];
  const queue = { ...busyDemand, paused: true };
  const pods = [pod("web-0", { report: report({ demands: [queue] }) })];
  expect(clusterStatus(observed({ pods, demands })).problemCodes).toEqual(["DEMAND_PAUSED"]);
  expect(clusterStatus(observed({ demands })).problems).toEqual([withFacts("thumbs", "paused")]);
});

test("a tier that would not survive the loss of a node is a problem", () => {
  const conditions = [condition("Redundant", "False", "TooFewMachines", "Add a node.")];
  const tier = { name: "carts", live: true, conditions } as Parameters<typeof conditionProblems>[1];
  expect(conditionProblems("SessionTier", tier)).toMatchObject([{ code: "CONDITION" }]);
});

test("a primary whose pod is gone is still called by its name", () => {
  const replication = { role: "forwarder", term: 1, primary: "0f3a" };
  const pods = [pod("web-0", { report: report({ demands: [{ ...busyDemand, replication }] }) })];
  const primary = { pod: "web-9", uid: "0f3a", incarnation: 1 };
  const term = { number: 1, queueId: 1, primarySince: 1, primary };
  const status = clusterStatus(observed({ pods, demands: [demand({ conditions: well, term })] }));
  expect(status.problems).toEqual([withFacts("web-9")]);
  expect(JSON.stringify(status)).not.toContain("0f3a");
});

test("status shows no numbers for a queue that neither it nor the operator reaches", () => {
  const status = clusterStatus(observed({ demands: [demand({ conditions: well })] }));
  expect(status.demands).toMatchObject([{ countsUnknown: true }]);
  expect(formatStatus(clusterSections(status))).toMatch(/\? ready .*\? delayed/);
});

test("each printed command names the context once, and an error's code stays as it is", () => {
  const kubeconfig = { context: "staging" };
  const lastDead = { jobId: "", code: 'kubectl apply "' };
  const dead = { ...busyDemand, counts: { ...none, dead: 1 }, lastDead };
  const stuck = condition("Ready", "False", "NoPods", "Run kubectl delete pod a -n shop");
  const denied = new ClusterError("FORBIDDEN", { text: "no", remedy: "kubectl auth whoami" });
  const text = clusterStatus(
    observed({
      kubeconfig,
      pods: [pod("web-0", { report: report({ demands: [dead] }) })],
      demands: [demand({ conditions: [stuck] })],
      queryError: denied.aimedAt(kubeconfig),
    }),
  ).problems.join();
  expect(text).toContain("spillway redrive -n shop --context staging thumbs --all");
  expect(text).toContain("kubectl --context staging delete pod a");
  expect(text).toContain("kubectl --context staging auth whoami");
  expect(text).toContain(`with ${lastDead.code}`);
});
