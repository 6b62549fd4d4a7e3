import { hash } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { IssuedCertificate } from "../../../runtime/identity/certificate.ts";
import type { Logger, Metrics, Timers } from "../../../runtime/index.ts";
import { type ConnectionAdmission, guardListener } from "../../../runtime/listener/index.ts";
import { webhookPath } from "../index.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { CodedError } from "../../../runtime/pure/coded-error.ts";
import {
  type EvictionRequest,
  type PodRequest,
  parseReview,
  encodeReviewResponse,
  type AdmissionDecision,
} from "./admission-review.ts";
import { BodyReader } from "./body-reader.ts";
import { forwardedQuery } from "./forward-review.ts";
import { type RejectedReason, type WebhookHandles, webhookMetrics } from "./metrics.ts";
import { webhookLimits } from "./webhook-limits.ts";

export interface EvictionReviewer {
  /** A secret of the API server and the operator. */
  readonly path: string;
  /** @returns the leader's response to this review, or undefined if this replica must decide. */
  askLeader(review: Uint8Array): Promise<string | undefined>;
  /** @returns why the eviction must wait, or undefined if it is admitted. */
  review(eviction: EvictionRequest): string | undefined;
}

export interface WebhookServerComponents {
  /**
   * Decides about a pod. An exception is logged and results in status 500. The webhook's
   * `failurePolicy` then determines what happens to the pod.
   */
  readonly decide: (podRequest: PodRequest) => AdmissionDecision;
  /** The reviewer of evictions. Undefined while there is none. */
  readonly evictions: () => EvictionReviewer | undefined;
  /** Monotonic. */
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  /** Registers `webhookMetrics`, so each registry can serve only one webhook. */
  readonly metrics: Metrics;
}

export interface WebhookAddress {
  /** An IP address. */
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
}

/** How long `close` waits for active connections. */
const closeTimeoutMs = 1_000;

/**
 * The webhook's HTTPS server, for HTTP/1.1 as the API server speaks it. Every replica of the
 * operator runs one, leader or not.
 */
export class WebhookServer {
  /** The names of the Service, which the API server expects in the certificate. */
  readonly dnsNames: readonly string[];
  readonly #components: WebhookServerComponents;
  readonly #server: Server;
  readonly #handles: WebhookHandles;
  readonly #bodies: BodyReader;
  readonly #connections: ConnectionAdmission;
  #isDraining = false;

  /** @param dnsNames At least one. */
  constructor(components: WebhookServerComponents, dnsNames: readonly string[]) {
    this.#components = components;
    this.dnsNames = dnsNames;
    this.#handles = components.metrics.register(webhookMetrics);
    this.#bodies = new BodyReader(webhookLimits, components.timers);
    const { headersTimeoutMs, idleConnectionMs } = webhookLimits;
    this.#server = createServer(
      {
        minVersion: "TLSv1.3",
        ALPNProtocols: ["http/1.1"],
        handshakeTimeout: headersTimeoutMs,
        headersTimeout: headersTimeoutMs,
        // For the body, the reader's own timeout expires first.
        requestTimeout: headersTimeoutMs + webhookLimits.bodyTimeoutMs,
        keepAliveTimeout: idleConnectionMs,
        // How often Node checks these timeouts.
        connectionsCheckingInterval: 1_000,
      },
      (request, response) => {
        void this.#handle(request, response);
      },
    );
    this.#connections = guardListener(this.#server, {
      max: webhookLimits.maxConnections,
      isPublic: true,
      // Go's client does not pipeline requests.
      maxInFlight: 1,
      onEvict: () => {
        this.#handles.rejected.inc({ reason: "connections" });
      },
    });
    this.#handleErrors();
  }

  /**
   * Starts listening. The certificate must have been set.
   * @returns The port.
   * @throws {WebhookError} `LISTEN_FAILED`.
   */
  async listen({ host, port }: WebhookAddress): Promise<number> {
    try {
      this.#server.listen(port, host);
      await once(this.#server, "listening");
    } catch (cause) {
      const why = errorMessage(cause);
      throw new WebhookError(
        "LISTEN_FAILED",
        `${host}:${port} can't be listened on: ${why}. Free the port, or give --webhook-port ` +
          "another one.",
        { cause },
      );
    }
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : port;
  }

  /** New connections get this certificate. Open connections are not affected. */
  updateCertificate({ certificatePem: cert, privateKeyPem: key }: IssuedCertificate): void {
    this.#server.setSecureContext({ cert, key, minVersion: "TLSv1.3" });
  }

  /**
   * Drains connections before shutdown. Requests are still served, but each response closes its
   * connection, so that the next request goes to another replica. Idle connections are left open
   * for now, because closing one races with a request in flight.
   * @returns After `lingerMs`, when `close` no longer interrupts a request.
   */
  async drain(lingerMs: number): Promise<void> {
    this.#isDraining = true;
    await new Promise<void>((resolve) => {
      this.#components.timers.after(lingerMs, resolve);
    });
  }

  /** Stops listening. Requests in flight have one second to finish. */
  async close(): Promise<void> {
    this.#isDraining = true;
    if (!this.#server.listening) return;
    const closed = once(this.#server, "close");
    // This also closes idle connections.
    this.#server.close();
    const cancel = this.#components.timers.after(closeTimeoutMs, () => {
      this.#server.closeAllConnections();
    });
    await closed;
    cancel();
  }

  /** Never rejects. */
  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (this.#isDraining) response.setHeader("connection", "close");
    try {
      // The API server appends its timeout as a query parameter.
      const [path = "", query] = (request.url ?? "").split("?", 2);
      const evictions = this.#components.evictions();
      // Comparing hashes takes a time that tells nothing of the secret.
      const isEviction = evictions && hash("sha256", path) === hash("sha256", evictions.path);
      if ((path !== webhookPath && !isEviction) || request.method !== "POST") {
        this.#reject(response, "path", `there is POST ${webhookPath} only`);
        return;
      }
      const body = await this.#bodies.read(request, request.socket.remoteAddress);
      if (body.type === "broken") return;
      if (body.type !== "whole") return this.#reject(response, body.type, body.message);
      this.#connections.markUsed(request.socket);
      if (!isEviction) return this.#review(body.bytes, response);
      const ofLeader = query === forwardedQuery ? undefined : await evictions.askLeader(body.bytes);
      if (ofLeader === undefined) this.#reviewEviction(body.bytes, evictions, response);
      else send(response, 200, ofLeader, "application/json");
    } catch (err) {
      this.#components.log.error({ err }, "a review failed in this operator");
      if (!response.headersSent) send(response, 500, "the operator failed; its log says why");
    }
  }

  #reviewEviction(bytes: Uint8Array, evictions: EvictionReviewer, response: ServerResponse): void {
    const review = parseReview(bytes);
    if (review.type === "malformed") return this.#reject(response, "malformed", review.message);
    const message = review.type === "eviction" ? evictions.review(review.eviction) : undefined;
    const decision: AdmissionDecision =
      message === undefined ? { type: "allowed", patch: [] } : { type: "postponed", message };
    send(response, 200, encodeReviewResponse(review.uid, decision), "application/json");
  }

  #review(bytes: Uint8Array, response: ServerResponse): void {
    const { clock, decide } = this.#components;
    const startMs = clock.nowMs();
    const review = parseReview(bytes);
    if (review.type === "malformed") {
      this.#reject(response, "malformed", review.message);
      return;
    }
    const decision: AdmissionDecision =
      review.type === "pod"
        ? this.#decide(decide, review.podRequest)
        : { type: "allowed", patch: [] };
    const result =
      decision.type !== "allowed"
        ? "refused"
        : decision.patch.length > 0
          ? "injected"
          : "unchanged";
    this.#handles.reviews.inc({ result });
    send(response, 200, encodeReviewResponse(review.uid, decision), "application/json");
    this.#handles.seconds.observe({}, (clock.nowMs() - startMs) / 1_000);
  }

  #decide(
    decide: (podRequest: PodRequest) => AdmissionDecision,
    podRequest: PodRequest,
  ): AdmissionDecision {
    try {
      return decide(podRequest);
    } catch (error) {
      this.#handles.reviews.inc({ result: "failed" });
      throw error;
    }
  }

  #reject(response: ServerResponse, reason: keyof typeof statusOf, message: string): void {
    this.#handles.rejected.inc({ reason });
    // The rest of the body is not read.
    response.setHeader("connection", "close");
    if (reason === "busy") response.setHeader("retry-after", "1");
    send(response, statusOf[reason], `${message}\n`);
  }

  /** Handles all connection errors, so that no client can crash the process. */
  #handleErrors(): void {
    const { log } = this.#components;
    this.#server.on("tlsClientError", (err) => {
      log.debug({ err }, "webhook connection refused");
    });
    this.#server.on("clientError", (err, socket) => {
      log.debug({ err }, "webhook connection failed");
      socket.destroy();
    });
    this.#server.on("error", (err) => {
      log.error({ err }, "webhook listener failed");
    });
  }
}

const statusOf = {
  malformed: 400,
  path: 404,
  late: 408,
  tooLong: 413,
  busy: 503,
} as const satisfies Partial<Record<RejectedReason, number>>;

function send(response: ServerResponse, status: number, text: string, type = "text/plain"): void {
  response.writeHead(status, {
    "content-type": type,
    "content-length": Buffer.byteLength(text),
    "x-content-type-options": "nosniff",
  });
  response.end(text);
}

export type WebhookErrorCode = "LISTEN_FAILED";

/** The webhook's port could not be opened. */
export class WebhookError extends CodedError<WebhookErrorCode> {}
