/**
 * Test traffic enters the cluster through a node port, which this host can reach with both kind and
 * a namespace cluster. As with any Service, kube-proxy routes it to a ready web pod, and not to a
 * terminating one.
 */
import { eventually } from "../support/eventually.ts";
import { kubectl, openedRig } from "./pod-cluster.ts";

/** kind.yaml maps it to this machine. */
const nodePort = 30_080;

/**
 * Creates a node port for the web pods of a namespace, and waits until a pod responds there. The
 * port refuses connections until kube-proxy has seen the Service and a ready pod.
 * @returns its URL.
 */
export async function openWebEntry(namespace: string): Promise<string> {
  const service = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web-entry" },
    spec: {
      type: "NodePort",
      selector: { app: "thumbnails-web" },
      ports: [{ port: 80, targetPort: "http", nodePort }],
    },
  };
  // A node port is one Service's: that of another test goes first.
  const earlier = ["--all-namespaces", "--field-selector", "metadata.name=web-entry"];
  kubectl(["delete", "services", ...earlier]);
  kubectl(["-n", namespace, "apply", "-f", "-"], { input: JSON.stringify(service) });
  const url = `http://${openedRig().nodePortHost}:${String(nodePort)}`;
  const get = async () => (await fetch(url, { signal: AbortSignal.timeout(5_000) })).text();
  await eventually(get, {
    timeoutMs: 300_000,
    intervalMs: 100,
    what: "a response at the node port",
  });
  return url;
}
