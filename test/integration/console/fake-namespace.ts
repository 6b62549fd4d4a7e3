/** The namespace `shop` behind a fake API server, with port forwards to fake sidecars. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { FakeApiServer } from "../../support/fake-api-server.ts";
import { FakeKubelet } from "../../component/cli/cluster/access/fake-kubelet.ts";
import { demandManifest } from "../../support/manifests.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const podsPath = "/api/v1/namespaces/shop/pods";

/** The operator has stored 7 waiting jobs for each Demand, and each sidecar reports 3. */
export async function fakeNamespace(user: object = { token: "t" }) {
  const api = await FakeApiServer.start();
  const kubelet = await FakeKubelet.start();
  api.onUpgrade((request, socket, head) => kubelet.upgrade(request, socket, head));
  onTestFinished(async () => {
    await kubelet.close();
    await api.stop();
  });
  const kubeconfig = join(temporaryFolder(), "kubeconfig");
  const config = {
    "current-context": "fake",
    contexts: [{ name: "fake", context: { cluster: "fake", user: "ann" } }],
    clusters: [{ name: "fake", cluster: { server: api.url, "insecure-skip-tls-verify": true } }],
    users: [{ name: "ann", user }],
  };
  writeFileSync(kubeconfig, JSON.stringify(config));
  // It is renewed in the future, so that its holder leads throughout a test.
  api.put("/apis/coordination.k8s.io/v1/namespaces/spillway-system/leases", {
    metadata: { name: "spillway-operator" },
    spec: { holderIdentity: "operator-0", renewTime: "2100-01-01T00:00:00.000000Z" },
  });
  const demandsOfApp = new Map<string, string[]>();

  const addDemand = (name: string, app: string): void => {
    demandsOfApp.set(app, [...(demandsOfApp.get(app) ?? []), name]);
    const manifest = demandManifest((it) => {
      it.metadata = { name, generation: 1 };
      it.spec.selector.matchLabels.app = app;
      const ready = {
        type: "Accepted",
        status: "True",
        reason: "Valid",
        message: "Ready.",
        observedGeneration: 1,
      };
      const conditions = [{ ...ready, lastTransitionTime: "2026-01-01T00:00:00Z" }];
      it.status = { conditions, jobs: { ready: 7 } };
    });
    api.put("/apis/spillway.dev/v1alpha1/namespaces/shop/demands", manifest);
  };

  const addPod = async (name: string, app: string) => {
    const sidecar = await fakeSidecar(() => demandsOfApp.get(app) ?? []);
    kubelet.opsPorts.set(`shop/${name}`, sidecar.port);
    const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
    const pod = { metadata: { name, labels: { app } }, status };
    api.put(podsPath, pod);
    return Object.assign(sidecar, { remove: () => api.remove(`${podsPath}/${name}`) });
  };
  return { api, kubelet, kubeconfig, addDemand, addPod };
}

async function fakeSidecar(demandNames: () => readonly string[]) {
  const state = { port: 0, isFrozen: false, connections: 0, reports: 0 };
  const queue = {
    request: "a",
    response: "b",
    counts: { ready: 3 },
    desiredProviders: 1,
    maxProviders: 1,
  };
  const server = createServer(({ url }, response) => {
    if (url === "/v1/demands") state.reports += 1;
    if (state.isFrozen) return;
    const demands = demandNames().map((name) => ({ ...queue, name }));
    response.end(JSON.stringify({ demands, capabilities: [], tiers: [], peers: [], problems: [] }));
  });
  server.keepAliveTimeout = 0;
  server.on("connection", (socket) => {
    state.connections += 1;
    socket.once("close", () => (state.connections -= 1));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  state.port = (server.address() as AddressInfo).port;
  return state;
}
