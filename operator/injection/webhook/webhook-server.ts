/** The webhook's listener: HTTPS, since the API server speaks HTTP/1.1 to webhooks. */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { IssuedCertificate } from "../../../runtime/certificate.ts";
import type { Logger, Metrics, Timers } from "../../../runtime/index.ts";
import { type ConnectionAdmission, guardListener } from "../../../runtime/listener/index.ts";
import { webhookPath } from "../index.ts";
import { type AskedPod, readReview, reviewAnswer, type Verdict } from "./admission-review.ts";
import { BodyReader } from "./body-reader.ts";
import { type RejectedReason, type WebhookHandles, webhookMetrics } from "./metrics.ts";
import { WebhookError } from "./webhook-error.ts";
import { webhookLimits } from "./webhook-limits.ts";
import { errorText } from "../../../runtime/error-text.ts";

/** What a webhook works with. */
export interface WebhookServerComponents {
  /**
   * Decides about a pod. What it throws is logged and answered with 500: the webhook's
   * `failurePolicy` says what becomes of the pod.
   */
  readonly judge: (asked: AskedPod) => Verdict;
  /** Monotonic. */
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  /** Takes `webhookMetrics`. One webhook for each. */
  readonly metrics: Metrics;
}

/** Where to listen. */
export interface WebhookListen {
  /** An IP address. */
  readonly host: string;
  /** 0 takes a free one. */
  readonly port: number;
}

/** Longest wait for connections that are in use, once the listener is closed, ms. */
const closeMs = 1_000;

/** The listener. Every replica has one; who leads does not matter. */
export class WebhookServer {
  /** Names that the API server checks it by: of its Service. */
  readonly dnsNames: readonly string[];
  readonly #components: WebhookServerComponents;
  readonly #server: Server;
  readonly #handles: WebhookHandles;
  readonly #bodies: BodyReader;
  readonly #connections: ConnectionAdmission;
  #isEnding = false;

  /** @param dnsNames one or more. */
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
        // Of a body, the reader's own time is the shorter one.
        requestTimeout: headersTimeoutMs + webhookLimits.bodyTimeoutMs,
        keepAliveTimeout: idleConnectionMs,
        // How soon a late request is noticed.
        connectionsCheckingInterval: 1_000,
      },
      (request, response) => {
        void this.#answer(request, response);
      },
    );
    this.#connections = guardListener(this.#server, {
      max: webhookLimits.maxConnections,
      isPublic: true,
      // Go's client sends the next request after the answer.
      maxUnanswered: 1,
      onEnding: () => {
        this.#handles.rejected.inc({ reason: "connections" });
      },
    });
    this.#watch();
  }

  /**
   * Opens the listener; it has a certificate by then.
   * @returns the port.
   * @throws {WebhookError} `LISTEN_FAILED`.
   */
  async listen({ host, port }: WebhookListen): Promise<number> {
    try {
      this.#server.listen(port, host);
      await once(this.#server, "listening");
    } catch (cause) {
      const why = errorText(cause);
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

  /** From now on new connections see this certificate; open ones stay. */
  updateCertificate({ certificatePem: cert, privateKeyPem: key }: IssuedCertificate): void {
    this.#server.setSecureContext({ cert, key, minVersion: "TLSv1.3" });
  }

  /**
   * The process will end soon: everybody is answered still, and each connection ends with its
   * answer, so that the next request goes to another replica. An idle connection that is closed may
   * have a request on its way; one that is used no more does not.
   * @returns after `lingerMs`: `close` cuts nothing off then.
   */
  async leave(lingerMs: number): Promise<void> {
    this.#isEnding = true;
    await new Promise<void>((resolve) => {
      this.#components.timers.after(lingerMs, resolve);
    });
  }

  /** Listens no more; what is being answered has a second to end. */
  async close(): Promise<void> {
    this.#isEnding = true;
    if (!this.#server.listening) return;
    const closed = once(this.#server, "close");
    // Idle connections end with it.
    this.#server.close();
    const cancel = this.#components.timers.after(closeMs, () => {
      this.#server.closeAllConnections();
    });
    await closed;
    cancel();
  }

  /** Never rejects. */
  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (this.#isEnding) response.setHeader("connection", "close");
    try {
      // The API server adds a query with its own timeout.
      const [path] = (request.url ?? "").split("?", 1);
      if (path !== webhookPath || request.method !== "POST") {
        this.#reject(response, "path", `there is POST ${webhookPath} only`);
        return;
      }
      const body = await this.#bodies.read(request, request.socket.remoteAddress);
      if (body.type === "broken") return;
      if (body.type !== "whole") return this.#reject(response, body.type, body.sentence);
      this.#connections.used(request.socket);
      this.#review(body.bytes, response);
    } catch (err) {
      this.#components.log.error({ err }, "a review failed in this operator");
      if (!response.headersSent) send(response, 500, "the operator failed; its log says why");
    }
  }

  #review(bytes: Uint8Array, response: ServerResponse): void {
    const { clock, judge } = this.#components;
    const beganMs = clock.nowMs();
    const review = readReview(bytes);
    if (review.type === "malformed") {
      this.#reject(response, "malformed", review.sentence);
      return;
    }
    const verdict: Verdict =
      review.type === "pod" ? this.#judged(judge, review.asked) : { type: "allowed", patch: [] };
    const result =
      verdict.type === "refused" ? "refused" : verdict.patch.length > 0 ? "injected" : "unchanged";
    this.#handles.reviews.inc({ result });
    send(response, 200, reviewAnswer(review.uid, verdict), "application/json");
    this.#handles.seconds.observe({}, (clock.nowMs() - beganMs) / 1_000);
  }

  #judged(judge: (asked: AskedPod) => Verdict, asked: AskedPod): Verdict {
    try {
      return judge(asked);
    } catch (error) {
      this.#handles.reviews.inc({ result: "failed" });
      throw error;
    }
  }

  #reject(response: ServerResponse, reason: keyof typeof statusOf, sentence: string): void {
    this.#handles.rejected.inc({ reason });
    // What is left of the body is not read.
    response.setHeader("connection", "close");
    if (reason === "busy") response.setHeader("retry-after", "1");
    send(response, statusOf[reason], `${sentence}\n`);
  }

  /** Nothing that a client does on a connection may end the process. */
  #watch(): void {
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
