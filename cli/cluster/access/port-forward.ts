/** Forwards a port of a pod, and runs programs in its sidecar, with the user's own permissions. */
import type { ClientRequest, IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocket } from "ws";
import { sidecarName } from "../../../operator/injection/index.ts";
import type { Credentials } from "../../../operator/kubernetes/index.ts";
import { ClusterError, forbiddenError, toClusterError, unauthorized } from "../cluster-error.ts";
import { openTunnel } from "./proxy-tunnel.ts";
import { ForwardStream, forwardProtocols, type MessageSocket } from "./forward-stream.ts";

interface PodName {
  readonly namespace: string;
  readonly pod: string;
}

/** A subresource of a pod that is used through a WebSocket. */
interface Upgrade extends PodName {
  readonly subresource: "portforward" | "exec";
  readonly query: string;
}

export interface ForwardTarget extends PodName {
  /** On the pod's loopback. */
  readonly port: number;
}

const openTimeoutMs = 10_000;
const execTimeoutMs = 10_000;

/** How much of an error response is read. */
const maxErrorBodyBytes = 64 * 1024;

/**
 * Opens one connection. If nothing listens in the pod, the stream fails later with
 * `FORWARD_REFUSED`.
 * @throws {ClusterError} `FORBIDDEN`, `UNAUTHORIZED`, `POD_GONE`, `FORWARD_FAILED`, `UNREACHABLE`.
 */
export function openForward(credentials: Credentials, target: ForwardTarget): Promise<Duplex> {
  const query = `ports=${String(target.port)}`;
  return upgrade(
    credentials,
    { ...target, subresource: "portforward", query },
    (socket) => new ForwardStream(messageSocketOf(socket), (text) => streamError(text, target)),
  );
}

export interface ExecOutput {
  readonly stdout: string;
  /** Its standard error, or else the kubelet's message about a failure. */
  readonly failure: string;
}

/**
 * Runs a short program in the sidecar's container. Each message begins with its channel: 1 is
 * standard output, 2 is standard error, and 3 is a Status object (v4.channel.k8s.io).
 * @throws like `openForward`.
 */
export function execInSidecar(
  credentials: Credentials,
  target: PodName,
  command: readonly string[],
): Promise<ExecOutput> {
  const query = new URLSearchParams({ container: sidecarName, stdout: "true", stderr: "true" });
  for (const word of command) query.append("command", word);
  const asked = { ...target, subresource: "exec", query: String(query) } as const;
  return upgrade(credentials, asked, async (socket) => {
    const channels = ["", "", "", ""];
    socket.on("message", (data) => {
      if (!(data instanceof Buffer) || data[0] === undefined) return;
      const text = `${channels[data[0]] ?? ""}${data.toString("utf8", 1)}`;
      channels[data[0]] = text.slice(0, maxErrorBodyBytes);
    });
    const timer = setTimeout(() => socket.terminate(), execTimeoutMs);
    await new Promise((resolve) => socket.once("close", resolve));
    clearTimeout(timer);
    const [, stdout = "", stderr = "", status = ""] = channels;
    return { stdout, failure: stderr.trim() || messageOf(status) };
  });
}

/** @param adopt Gets the socket before its first message. */
async function upgrade<T>(
  credentials: Credentials,
  target: Upgrade,
  adopt: (socket: WebSocket) => T | Promise<T>,
): Promise<T> {
  const { proxy, server } = credentials;
  const { headers, tls } = await credentials.resolve().catch((error: unknown) => {
    throw toClusterError(error, server);
  });
  const tunnel =
    proxy === undefined
      ? undefined
      : await openTunnel({ proxy, server: new URL(server), tls, timeoutMs: openTimeoutMs });
  const socket = new WebSocket(addressOf(server, target), [...forwardProtocols], {
    ...(tunnel === undefined ? tls : { createConnection: () => tunnel }),
    headers: { ...headers },
    handshakeTimeout: openTimeoutMs,
    perMessageDeflate: false,
  });
  return new Promise((resolve, reject) => {
    socket.once("open", () => resolve(adopt(socket)));
    socket.on("error", (cause) => {
      const text = `the API server ${server} does not answer: ${cause.message}`;
      const remedy = "Check that the cluster runs, and that the kubeconfig has its address.";
      reject(new ClusterError("UNREACHABLE", { text, remedy }, { cause }));
    });
    socket.once("unexpected-response", (request: ClientRequest, response: IncomingMessage) => {
      void upgradeError(response, target).then((error) => {
        request.destroy();
        reject(error);
      });
    });
  });
}

function addressOf(server: string, { namespace, pod, subresource, query }: Upgrade): string {
  const base = server.replace(/^http/, "ws").replace(/\/+$/, "");
  const path = `api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(pod)}`;
  return `${base}/${path}/${subresource}?${query}`;
}

function messageSocketOf(socket: WebSocket): MessageSocket {
  return {
    send: (data, sent) => {
      socket.send(data, sent);
    },
    pause: () => {
      if (socket.readyState === WebSocket.OPEN) socket.pause();
    },
    resume: () => {
      if (socket.readyState === WebSocket.OPEN) socket.resume();
    },
    close: () => {
      socket.close();
    },
    terminate: () => {
      socket.terminate();
    },
    onMessage: (listener) => {
      socket.on("message", (data, isBinary) => {
        if (isBinary && data instanceof Uint8Array) listener(data);
      });
    },
    onClose: (listener) => {
      socket.on("close", (code, reason) => {
        // 1000 is a normal close. 1005 and 1006 have no status, as when a kubelet is finished.
        const isNormal = code === 1_000 || code === 1_005 || code === 1_006;
        listener(isNormal ? "" : `closed with ${String(code)} ${reason.toString()}`.trim());
      });
    },
  };
}

/** Converts the kubelet's message on the error channel, or the reason why the WebSocket closed. */
function streamError(message: string, { namespace, pod, port }: ForwardTarget): ClusterError {
  if (!/connection refused/i.test(message)) {
    const text = `the port forward to pod ${pod} was interrupted: ${message.trim()}`;
    return new ClusterError("FORWARD_FAILED", { text, remedy: "Try again." });
  }
  const text = `nothing listens on port ${String(port)} in pod ${pod}`;
  const remedy = `Read the log of its sidecar: kubectl logs ${pod} -c ${sidecarName} -n ${namespace}`;
  return new ClusterError("FORWARD_REFUSED", { text, remedy });
}

/** Converts the API server's response to an upgrade request that it refused. */
async function upgradeError(
  response: IncomingMessage,
  { namespace, pod, subresource }: Upgrade,
): Promise<ClusterError> {
  const message = await readErrorMessage(response);
  switch (response.statusCode) {
    case 401:
      return unauthorized();
    case 403:
      // Since 1.35 an upgrade also needs the verb create, and the refusal does not say so.
      return forbiddenError(message, {
        user: "you",
        verb: "create",
        resource: `pods/${subresource}`,
        group: "",
        namespace,
      });
    case 404: {
      const remedy = `To see the existing pods: spillway status -n ${namespace}`;
      return new ClusterError("POD_GONE", { text: `pod ${pod} no longer exists`, remedy });
    }
    default: {
      const remedy = `To see its state: kubectl describe pod ${pod} -n ${namespace}`;
      const what = subresource === "exec" ? "the exec in" : "the port forward to";
      const text = `${what} pod ${pod} failed: ${message}`;
      return new ClusterError("FORWARD_FAILED", { text, remedy });
    }
  }
}

async function readErrorMessage(response: IncomingMessage): Promise<string> {
  let text = "";
  try {
    for await (const chunk of response.setEncoding("utf8")) {
      text += String(chunk);
      if (text.length > maxErrorBodyBytes) break;
    }
  } catch {
    // Quote what was read before the connection closed.
  }
  return messageOf(text) || `status ${String(response.statusCode)}`;
}

/** The message of a Status object, or else the beginning of the text. */
function messageOf(text: string): string {
  try {
    const status: unknown = JSON.parse(text);
    if (typeof status === "object" && status !== null && "message" in status) {
      return String(status.message);
    }
  } catch {
    // Kubelets and proxies respond with plain text.
  }
  return text.slice(0, 300).trim();
}
