import { expect, test } from "vitest";
import {
  checkQueues,
  type QueueObjects,
  routeOf,
} from "../../../../../cli/cluster/check/queue-checks.ts";
import { withFacts } from "../../message-facts.ts";

const labels = { app: "web" };
const metadata = { namespace: "shop", name: "web" };

function pod(kind: string, owner: string) {
  const ownerReferences = [{ apiVersion: "v1", kind, name: owner, uid: "1" }];
  const own = { name: `${owner}-x`, labels: { ...labels, "pod-template-hash": "5d" } };
  return { metadata: { ...metadata, ...own, ownerReferences }, status: { phase: "Running" } };
}

const workload = (spec: object) => [
  { metadata, spec: { template: { metadata: { labels } }, ...spec } },
];

const scaled = (minReplicas: number) => [
  { metadata, spec: { scale: { targetRef: { kind: "Deployment", name: "web" }, minReplicas } } },
];

function check(objects: Partial<QueueObjects>, queue = {}, app = "web") {
  const spec = { contract: { json: "mail" }, selector: { matchLabels: { app } }, queue };
  const demands = [{ metadata: { ...metadata, name: "mails" }, spec }];
  const pods = [pod("ReplicaSet", "web-5d")];
  const none = { capabilities: [], deployments: [], statefulSets: [] };
  return checkQueues({ ...none, demands, pods, ...objects });
}

const ofSet = [pod("StatefulSet", "web")];

test.each<[string, Partial<QueueObjects>]>([
  ["Jobs", { pods: [pod("Job", "a"), pod("Job", "b")] }],
  ["Recreate", { deployments: workload({ replicas: 3, strategy: { type: "Recreate" } }) }],
  ["maxSurge", { deployments: workload({ strategy: { rollingUpdate: { maxSurge: 0 } } }) }],
  ["one replica", { statefulSets: workload({ replicas: 1 }), pods: ofSet }],
  ["zero", { deployments: workload({ replicas: 0 }), pods: [] }],
  ["zero", { deployments: workload({ replicas: 2 }), capabilities: scaled(0) }],
])("a queue in memory gets a warning if all its pods can end at once: %s", (cause, objects) => {
  expect(check(objects)).toMatchObject([
    { status: "warning", text: withFacts("shop/mails", cause) },
  ]);
  expect(check(objects, {}, "other")).toEqual([]);
  const pods = [...(objects.pods ?? []), pod("ReplicaSet", "web-canary-5d")];
  expect(check({ ...objects, pods })).toEqual([]);
});

const contract = { json: "mail" };
const selector = { matchLabels: { app: "mailer" } };
const recreate = { replicas: 3, strategy: { type: "Recreate" } };

function mailer(spec: object) {
  const template = { metadata: { labels: selector.matchLabels } };
  return { metadata: { ...metadata, name: "mailer" }, spec: { template, ...spec } };
}

/** Producers with `strategy: Recreate`, and a Deployment of workers with this spec. */
function withWorkers(spec: object, scale?: object) {
  const capabilities = [{ metadata, spec: { contract, selector, ...(scale && { scale }) } }];
  return { deployments: [...workload(recreate), mailer(spec)], capabilities };
}

test("producers that all end get no warning if a worker can stand by", () => {
  expect(check(withWorkers({ replicas: 1 }))).toEqual([]);
  expect(check(withWorkers({ replicas: 1 }), { standbys: false })).toHaveLength(1);
  expect(check(withWorkers({ replicas: 0 })), "no worker runs").toHaveLength(1);
  const scale = { targetRef: { kind: "Deployment", name: "mailer" } };
  expect(check(withWorkers({ replicas: 0 }, scale)), "the operator starts one").toEqual([]);
});

test("producers and workers that all have strategy: Recreate get a warning that names the other store", () => {
  const worker = pod("ReplicaSet", "mailer-5d");
  Object.assign(worker.metadata.labels, selector.matchLabels);
  const pods = [pod("ReplicaSet", "web-5d"), worker];
  const text = withFacts("shop/mails", "web", "mailer", "strategy: Recreate", "store: Postgres");
  expect(check({ ...withWorkers(recreate), pods })).toMatchObject([{ status: "warning", text }]);
  const scale = { targetRef: { kind: "Deployment", name: "mailer" }, minReplicas: 1 };
  expect(check({ ...withWorkers(recreate, scale), pods })).toMatchObject([{ text }]);
  expect(check({ ...withWorkers({ replicas: 3 }), pods })).toEqual([]);
});

test("a resource without a contract matches the JSON contract of its name, and no other", () => {
  const named = (name: string, spec = {}) => routeOf({ metadata: { ...metadata, name }, spec });
  expect(named("mails")).toBe(named("mailer", { contract: { json: "mails" } }));
  expect(named("mails")).not.toBe(named("mailer"));
});

test("workloads that always have a pod get no warning", () => {
  expect(check({ deployments: workload({ replicas: 1 }), capabilities: scaled(1) })).toEqual([]);
  expect(check({ statefulSets: workload({ replicas: 2 }), pods: ofSet })).toEqual([]);
});

test("a worker of an SQS queue gets a warning unless its Demand selects it too", () => {
  const selecting = (app: string) => [
    { metadata, spec: { contract: { sqs: "celery" }, selector: { matchLabels: { app } } } },
  ];
  const capabilities = selecting("web");
  const warned = [{ status: "warning", text: withFacts("shop/web", "celery") }];
  const unselected = { capabilities, demands: selecting("other") };
  expect(check(unselected)).toMatchObject(warned);
  expect(check({ ...unselected, pods: [], deployments: workload({}) })).toMatchObject(warned);
  expect(check({ capabilities, demands: selecting("web") })).toEqual([]);
});
