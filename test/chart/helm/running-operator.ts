/** The operator of a release. These clusters have no kubelet that would start it. */
import { join } from "node:path";
import type { Cluster } from "../../cluster/index.ts";
import { longLease, type OperatorProcess, startOperator } from "../../cluster/operator-process.ts";
import { eventually } from "../../support/eventually.ts";
import { plainPod } from "../../unit/operator/injection/injection-settings.ts";
import { top } from "../../tidy/tree.ts";

/**
 * Starts an operator with the rights of the release in `spillway-system`, and waits until its
 * webhook adds a sidecar to a pod that opted in.
 */
export async function startInjecting(cluster: Cluster): Promise<OperatorProcess> {
  await cluster.admin.kubectl(["wait", "--for=condition=Established", "crd", "--all"]);
  const operator = await startOperator(cluster, "spillway-operator-0", {
    program: join(top, "operator/main.ts"),
    args: longLease,
    hasWebhook: true,
  });
  cluster.webhookService.forwardTo([operator.webhookAddress]);
  const pod = plainPod({}, { labels: { "spillway.dev/inject": "true" } }) as object;
  await eventually(
    async () => {
      const path = "/api/v1/namespaces/default/pods?dryRun=All";
      const { spec } = await cluster.admin.api.create(path, pod);
      return spec.initContainers !== undefined;
    },
    { intervalMs: 200, what: "a pod with a sidecar" },
  );
  return operator;
}
