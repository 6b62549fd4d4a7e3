/** Runs the webhook's server on loopback, and sends it requests as an API server does. */
import { Agent, request as httpsRequest } from "node:https";
import { connect, type TLSSocket } from "node:tls";
import {
  realClock,
  realTimers,
  createMetrics,
  silentLogger,
} from "../../../../../runtime/index.ts";
import { issueServer } from "../../../../../runtime/identity/certificate-for-request.ts";
import { createCa, type IssuedCertificate } from "../../../../../runtime/identity/certificate.ts";
import {
  type EvictionReviewer,
  type PodRequest,
  type AdmissionDecision,
  WebhookServer,
} from "../../../../../operator/injection/webhook/index.ts";

/** Name that the certificate carries. */
export const webhookName = "spillway-webhook.spillway-system.svc";

/** A review of a pod's creation, as kube-apiserver 1.36 sends it. */
export function podReview(over: object = {}, pod: object = { spec: { containers: [] } }) {
  return {
    apiVersion: "admission.k8s.io/v1",
    kind: "AdmissionReview",
    request: {
      uid: "705ab4f5-6393-11e8-b7cc-42010a800002",
      kind: { group: "", version: "v1", kind: "Pod" },
      resource: { group: "", version: "v1", resource: "pods" },
      name: "",
      namespace: "shop",
      operation: "CREATE",
      userInfo: { username: "admin" },
      object: { apiVersion: "v1", kind: "Pod", metadata: { generateName: "web-" }, ...pod },
      oldObject: null,
      dryRun: false,
      options: { apiVersion: "meta.k8s.io/v1", kind: "CreateOptions" },
      ...over,
    },
  };
}

/** A response of the webhook. */
export interface WebhookResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly text: string;
  /** Serial number of the certificate that the listener showed. */
  readonly serial: string;
}

/** Starts a webhook server whose admission decision a test can replace. */
export async function webhookRig(dnsName = webhookName, evictions?: EvictionReviewer) {
  const validity = { nowMs: Date.now(), validForMs: 3_600_000 };
  const ca = await createCa({ clusterId: "test", ...validity });
  const certificate = (): Promise<IssuedCertificate> =>
    issueServer(ca, { dnsNames: [dnsName], ...validity });
  const decision: { of: (request: PodRequest) => AdmissionDecision } = {
    of: () => ({ type: "allowed", patch: [] }),
  };
  const metrics = createMetrics();
  const dialled = new Set<TLSSocket>();
  const server = new WebhookServer(
    {
      decide: (request) => decision.of(request),
      evictions: () => evictions,
      clock: realClock,
      timers: realTimers,
      log: silentLogger,
      metrics,
    },
    [dnsName],
  );
  server.updateCertificate(await certificate());
  const port = await server.listen({ host: "127.0.0.1", port: 0 });
  const trusting = { ca: ca.certificatePem, servername: dnsName };
  const agent = new Agent({ keepAlive: true, ...trusting });
  /** Sends a request as the API server does. `body` is sent unchanged. */
  const send = (
    body: string | Uint8Array,
    { path = "/inject", method = "POST", headers = {}, over = agent } = {},
  ): Promise<WebhookResponse> =>
    new Promise((resolve, reject) => {
      const options = { host: "127.0.0.1", port, path, method, headers, agent: over };
      const request = httpsRequest(options, (response) => {
        const socket = response.socket as TLSSocket;
        const serial = socket.getPeerCertificate().serialNumber;
        let text = "";
        response.setEncoding("utf8");
        response.on("data", (part: string) => (text += part));
        response.on("error", reject);
        response.on("end", () =>
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            text,
            serial,
          }),
        );
      });
      request.on("error", reject);
      request.end(body);
    });
  const freshAgent = () => new Agent(trusting);
  /** Opens a connection and completes the handshake. Later socket errors are ignored. */
  const dial = (): Promise<TLSSocket> =>
    new Promise((resolve, reject) => {
      const socket = connect({ host: "127.0.0.1", port, ...trusting }, () => resolve(socket));
      socket.on("error", reject);
      dialled.add(socket);
      socket.on("close", () => dialled.delete(socket));
    });
  return {
    server,
    port,
    /** The CA that signs its certificates, as a webhook configuration has it. */
    caBundle: Buffer.from(ca.certificatePem).toString("base64"),
    decision,
    certificate,
    metrics,
    send,
    freshAgent,
    dial,
    /** Connections of `dial` that are open. */
    dialled: dialled as ReadonlySet<TLSSocket>,
    review: (...args: Parameters<typeof podReview>) => send(JSON.stringify(podReview(...args))),
    async end(): Promise<void> {
      agent.destroy();
      for (const socket of dialled) socket.destroy();
      await server.close();
    },
  };
}
