import { expect, test } from "vitest";
import { revisionOf, workloadOf } from "../../../../operator/manifests/index.ts";

function pod(kind: string, name: string, labels: Record<string, string> = {}) {
  return { name: "pod", labels, ownerReferences: [{ kind, name, controller: true }] };
}

test.each([
  ["a Deployment", "ReplicaSet", "pod-template-hash"],
  ["an Argo Rollout", "ReplicaSet", "rollouts-pod-template-hash"],
  ["a StatefulSet", "StatefulSet", "controller-revision-hash"],
  ["a DaemonSet", "DaemonSet", "controller-revision-hash"],
])("two templates of %s are revisions of one workload", (_name, kind, label) => {
  const podOf = (hash: string) =>
    pod(kind, kind === "ReplicaSet" ? `web-${hash}` : "web", { [label]: hash });
  expect(workloadOf(podOf("5d9f"))).toMatch(/\/web$/);
  expect(workloadOf(podOf("77c4"))).toBe(workloadOf(podOf("5d9f")));
  expect(revisionOf(podOf("77c4"))).not.toBe(revisionOf(podOf("5d9f")));
});

test("ReplicaSets with similar names are different workloads, and a Kubernetes Job is none", () => {
  const of = (app: string) => workloadOf(pod("ReplicaSet", `shop-${app}`, { app }));
  expect(of("web")).not.toBe(of("worker"));
  expect(workloadOf(pod("Job", "migrate"))).toBeUndefined();
});
