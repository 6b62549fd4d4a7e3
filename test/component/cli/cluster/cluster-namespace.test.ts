import { expect, onTestFinished, test } from "vitest";
import { ClusterNamespace } from "../../../../cli/cluster/cluster-namespace.ts";
import { fakeCluster } from "./fake-cluster.ts";

const emptyList = JSON.stringify({ metadata: { resourceVersion: "1" }, items: [] });

test.each(["demands", "capabilities", "sessiontiers"])(
  "a cluster without the CRD of %s is reported as not installed",
  async (plural) => {
    const path = await fakeCluster((request, response) => {
      if (request.url?.includes(`/${plural}?`)) response.writeHead(404).end("{}");
      else response.end(emptyList);
    });
    const namespace = await ClusterNamespace.open({ namespace: "shop", kubeconfig: { path } });
    onTestFinished(() => namespace.close());
    await expect(namespace.list(0)).rejects.toMatchObject({ code: "NOT_INSTALLED" });
  },
);
