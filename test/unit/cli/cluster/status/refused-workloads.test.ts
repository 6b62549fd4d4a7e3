import { expect, test } from "vitest";
import type { ClusterAccess } from "../../../../../cli/cluster/access/cluster-access.ts";
import type { Pod } from "../../../../../cli/cluster/resources.ts";
import { refusedWorkloads } from "../../../../../cli/cluster/status/refused-workloads.ts";

const byWebhook = 'Error creating: failed calling webhook "pod.inject.spillway.dev": EOF';
const timeAt = (minute: number) => `2026-11-21T11:0${minute}:00Z`;

interface Case {
  readonly kind?: string;
  readonly workload?: object;
  /** The messages of its events, one for each minute. */
  readonly failures?: readonly string[];
  readonly pods?: readonly Pod[];
}

async function isReported({ kind = "StatefulSet", workload, ...seen }: Case): Promise<boolean> {
  const { failures = [byWebhook], pods = [] } = seen;
  const events = failures.map((message, at) => {
    return { involvedObject: { kind, uid: "u" }, message, lastTimestamp: timeAt(at + 1) };
  });
  const objects = [{ metadata: { name: "web", namespace: "shop", uid: "u" }, ...workload }];
  const list = async (type: { readonly kind: string }) =>
    type.kind === "Event" ? events.toReversed() : objects;
  const access = { list } as unknown as ClusterAccess;
  return (await refusedWorkloads(access, { namespace: "shop", pods, nowEpochMs: 0 })).length > 0;
}

function podFrom(minute: number): Pod {
  const owner = { apiVersion: "apps/v1", kind: "StatefulSet", name: "web", uid: "u" };
  const ownerReferences = [{ ...owner, controller: true }];
  return { metadata: { name: "web-0", creationTimestamp: timeAt(minute), ownerReferences } };
}

const job = (spec: object, status: object): Case => ({ kind: "Job", workload: { spec, status } });
const surging = { desiredNumberScheduled: 2, currentNumberScheduled: 2, updatedNumberScheduled: 1 };

test.each<[string, Case]>([
  ["its pods are older than the failure", { pods: [podFrom(0)] }],
  ["another cause came before", { failures: ["exceeded quota", byWebhook] }],
  ["the webhook denied a pod", { failures: ['webhook "namespace.inject.spillway.dev" denied'] }],
  ["a DaemonSet cannot surge", { kind: "DaemonSet", workload: { status: surging } }],
  ["a Job runs too few pods", job({ parallelism: 2, completions: 5 }, { active: 1 })],
])("a workload is reported if %s", async (_, seen) => {
  expect(await isReported(seen)).toBe(true);
});

test.each<[string, Case]>([
  ["it has its pods again", { workload: { status: { replicas: 1 } } }],
  ["it was scaled to zero", { workload: { spec: { replicas: 0 } } }],
  ["it has created a pod since", { pods: [podFrom(2)] }],
  ["another cause came later", { failures: [byWebhook, "exceeded quota"] }],
  ["another webhook failed", { failures: ['failed calling webhook "inject.example.com"'] }],
  ["it was created again", { workload: { metadata: { name: "web", uid: "other" } } }],
  ["a Job is suspended", job({ suspend: true }, {})],
  ["a Job has failed", job({}, { conditions: [{ type: "Failed", status: "True" }] })],
  ["a Job runs its last pod", job({ parallelism: 2, completions: 5 }, { active: 1, succeeded: 4 })],
  ["a Job without completions has had a success", job({ parallelism: 2 }, { succeeded: 1 })],
])("a workload is not reported if %s", async (_, seen) => {
  expect(await isReported(seen)).toBe(false);
});
