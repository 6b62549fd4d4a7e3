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

function check(objects: Partial<QueueObjects>) {
  const pods = [pod("ReplicaSet", "web-5d")];
  const none = { demands: [], capabilities: [], deployments: [], statefulSets: [] };
  return checkQueues({ ...none, pods, ...objects });
}

test("a queue in memory gets no warning, even if all its pods can end at once", () => {
  const demands = [{ metadata, spec: { store: "Memory", selector: { matchLabels: labels } } }];
  expect(check({ demands, deployments: workload({ replicas: 0 }) })).toEqual([]);
});

test("a resource without a contract matches the JSON contract of its name, and no other", () => {
  const named = (name: string, spec = {}) => routeOf({ metadata: { ...metadata, name }, spec });
  expect(named("mails")).toBe(named("mailer", { contract: { json: "mails" } }));
  expect(named("mails")).not.toBe(named("mailer"));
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
