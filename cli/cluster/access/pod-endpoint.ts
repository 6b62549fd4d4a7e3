import { type OpsEndpoint, opsEndpoint, type OpsResult, parseBody } from "../../inspect/index.ts";
import type { Credentials } from "../../../operator/kubernetes/index.ts";
import { ClusterError, toClusterError } from "../cluster-error.ts";
import { execInSidecar, type ForwardTarget, openForward } from "./port-forward.ts";
import type { Pod } from "../resources.ts";

/** The name of the port of a sidecar's operations listener, on its pod's loopback. */
const opsPortName = "spillway-ops";

/** For a pod whose sidecar is not an injected container, such as a relief pod. */
const defaultOpsPort = 17_080;

/** `sidecar/ops-token.ts` in the image. */
const tokenProgram = ["node", "/app/sidecar/ops-token.js"];

/** A pod's sidecar, reached through port forwards with the user's credentials. */
export function podEndpoint(credentials: Credentials, pod: Pod): OpsEndpoint {
  const { name, namespace = "", uid = "" } = pod.metadata;
  const target = { namespace, pod: name, port: opsPortOf(pod) };
  const endpoint = opsEndpoint({
    name,
    nodeId: uid,
    open: () => openForward(credentials, target),
    issueToken: () => issueToken(credentials, target),
    onError: (error) =>
      error instanceof ClusterError ? podFailure(error.aimedAt(credentials.kubeconfig)) : undefined,
  });
  const request: OpsEndpoint["request"] = async (call) => {
    await credentials.signIn().catch((error: unknown) => {
      throw toClusterError(error, credentials);
    });
    return endpoint.request(call);
  };
  return { ...endpoint, request };
}

/** The port of the operations listener. Sidecars are init containers. */
export function opsPortOf({ spec }: Pod): number {
  const ports = (spec?.initContainers ?? []).flatMap((container) => container.ports ?? []);
  return ports.find(({ name }) => name === opsPortName)?.containerPort ?? defaultOpsPort;
}

async function issueToken(credentials: Credentials, target: ForwardTarget): Promise<OpsResult> {
  const { stdout, failure } = await execInSidecar(credentials, target, tokenProgram);
  // The program prints the body of the response, and not its status.
  if (stdout !== "") return { ok: true, status: 200, body: parseBody(stdout) };
  return { ok: false, reason: failure.slice(0, 300) || "the program in its sidecar did not end" };
}

/** @throws {ClusterError} If the error applies to all pods. Other failures are returned. */
function podFailure(error: ClusterError): OpsResult {
  if (error.appliesToAllPods) throw error;
  return { ok: false, reason: error.text, remedy: error.remedy };
}
