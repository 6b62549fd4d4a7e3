/** Makes requests from inside a pod with `kubectl exec`, so no route to the pod is needed. */
import { sidecarName } from "../../operator/injection/index.ts";
import type { PeerView } from "../../sidecar/peers/peer-view.ts";
import { kubectl } from "./pod-cluster.ts";

/** A pod by name. */
export interface PodName {
  readonly namespace: string;
  readonly name: string;
}

/** Runs JavaScript in a container. @returns what it printed. @throws {Error} when it fails. */
export function runInside({ namespace, name }: PodName, container: string, code: string): string {
  return kubectl(["-n", namespace, "exec", name, "-c", container, "--", "node", "-e", code]);
}

/** @returns JSON of a GET on the sidecar's listener for operations. */
export function askSidecar<T>(pod: PodName, path: string): T {
  return JSON.parse(print(pod, `http://127.0.0.1:17080${path}`)) as T;
}

/** @returns the peers of a pod's sidecar. */
export function peersOf(pod: PodName): readonly PeerView[] {
  return askSidecar<{ peers: readonly PeerView[] }>(pod, "/v1/peers").peers;
}

/** Where a sidecar answers probes and scrapers, in JavaScript of its container. */
const adminAddress = "http://${process.env.POD_IPS.split(',')[0]}:17078";

/** @returns the sidecar's metrics, in Prometheus' text. */
export function sidecarMetrics(pod: PodName): string {
  return print(pod, `${adminAddress}/metrics`);
}

/** @returns why the sidecar is not ready, a sentence each, as `/readyz` has them. */
export function sidecarReadiness(pod: PodName): readonly string[] {
  return (JSON.parse(print(pod, `${adminAddress}/readyz`)) as { reasons: string[] }).reasons;
}

/** @returns the sum of a metric over its labels; 0 when it is not there. */
export function metricSum(text: string, name: string): number {
  const lines = text
    .split("\n")
    .filter((it) => it.startsWith(`${name} `) || it.startsWith(`${name}{`));
  return lines.reduce((sum, it) => sum + Number(it.slice(it.lastIndexOf(" ") + 1)), 0);
}

function print(pod: PodName, address: string): string {
  const code = `fetch(\`${address}\`).then((it) => it.text()).then(console.log)`;
  return runInside(pod, sidecarName, code);
}
