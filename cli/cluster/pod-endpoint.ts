import {
  type SidecarEndpoint,
  type OpenConnection,
  type OpsRequest,
  type OpsResult,
  sendOpsRequest,
} from "../inspect/index.ts";
import type { Credentials } from "../../operator/kubernetes/index.ts";
import { ClusterError } from "./cluster-error.ts";
import { openForward } from "./port-forward.ts";
import type { Pod } from "./resources.ts";

/** The name of the port of a sidecar's operations listener, on its pod's loopback. */
const opsPortName = "spillway-ops";

/** For a pod without that named port, which an older version injected. */
const defaultOpsPort = 17_080;

/** A pod's sidecar, reached through port forwards with the user's credentials. */
export function podEndpoint(credentials: Credentials, pod: Pod): SidecarEndpoint {
  const { name, namespace = "", uid = "" } = pod.metadata;
  const target = { namespace, pod: name, port: opsPortOf(pod) };
  return {
    name,
    nodeId: uid,
    request: (call) => callPod(() => openForward(credentials, target), call),
  };
}

/** The port of the operations listener. Sidecars are init containers. */
export function opsPortOf({ spec }: Pod): number {
  const ports = (spec?.initContainers ?? []).flatMap((container) => container.ports ?? []);
  return ports.find(({ name }) => name === opsPortName)?.containerPort ?? defaultOpsPort;
}

/** @throws {ClusterError} If the error applies to all pods. Other failures are returned. */
export function callPod(open: OpenConnection, call: OpsRequest): Promise<OpsResult> {
  return sendOpsRequest(open, call, (error) => {
    if (!(error instanceof ClusterError)) return undefined;
    if (error.appliesToAllPods) throw error;
    return { ok: false, reason: error.text, remedy: error.remedy };
  });
}
