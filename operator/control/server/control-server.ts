import { once } from "node:events";
import { createSecureServer, type Http2SecureServer, type Http2Session } from "node:http2";
import type { AddressInfo } from "node:net";
import {
  Code,
  ConnectError,
  createContextKey,
  createContextValues,
  type HandlerContext,
} from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import {
  type AttachRequest,
  type AttachResponse,
  ControlService,
  type Hello,
  type Refusal,
  RefusalCode,
  RefusalSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { UnreadRequestSchema } from "../../../proto/gen/spillway/control/v1/unread_pb.ts";
import type { IssuedCertificate } from "../../../runtime/identity/certificate.ts";
import type { Logger, Timers } from "../../../runtime/index.ts";
import { controlServerName } from "../identity/certificate-authority.ts";
import type { CertifiedListener } from "../identity/certified-listeners.ts";
import { ControlConnections } from "./control-connections.ts";
import { ControlError } from "../control-error.ts";
import type { ControlHub } from "../hub/control-hub.ts";
import { controlLimits } from "../control-limits.ts";
import type { HubDriver } from "../hub/hub-driver.ts";
import type { StreamId } from "../hub/hub-messages.ts";
import { invalidMessage } from "../message-refusals.ts";
import type { PodIdentity } from "../identity/pod-identity.ts";
import type { ControlPlaneHandles } from "../metrics.ts";
import { readRequests } from "./read-requests.ts";
import { codeName, refusal } from "../refusal.ts";
import { StreamWriter } from "./stream-writer.ts";
import type { TokenReviewer } from "../identity/token-reviewer.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { joinEnvelopes, joinUnread, UnbufferedRequest } from "./complete-envelopes.ts";

export interface ControlServerComponents {
  readonly hub: ControlHub;
  readonly driver: HubDriver;
  readonly reviewer: TokenReviewer;
  readonly timers: Timers;
  readonly log: Logger;
  readonly metrics: ControlPlaneHandles;
}

export interface ListenOptions {
  /** An IP address. */
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
}

interface Authenticated {
  readonly identity: PodIdentity;
  readonly expiresInMs: number;
}

const authenticated = createContextKey<Authenticated | undefined>(undefined);
const connectionOf = createContextKey<Http2Session | undefined>(undefined);

/** The control listener: Connect over HTTP/2 and TLS 1.3. */
export class ControlServer implements CertifiedListener {
  /** The names that sidecars may verify. */
  readonly dnsNames: readonly string[];
  readonly #components: ControlServerComponents;
  readonly #server: Http2SecureServer;
  readonly #connections: ControlConnections;
  #lastStreamId: StreamId = 0;

  /** @param dnsNames Names in addition to `control.spillway.dev`. @default none */
  constructor(components: ControlServerComponents, dnsNames: readonly string[] = []) {
    this.#components = components;
    this.dnsNames = [controlServerName, ...dnsNames];
    const handler = connectNodeAdapter({
      routes: (router) => {
        const attach = { ...ControlService.method.attach, input: UnreadRequestSchema };
        router.rpc(attach, (requests, context) => {
          const { signal } = context;
          const socket = context.values.get(connectionOf)?.socket;
          const receivedBytes = (): number => socket?.bytesRead ?? 0;
          const options = { timers: components.timers, signal, receivedBytes };
          return this.#attach(readRequests(requests, options), context);
        });
      },
      grpc: false,
      grpcWeb: false,
      acceptCompression: [],
      binaryOptions: { readUnknownFields: false },
      readMaxBytes: controlLimits.maxMessageBytes,
      writeMaxBytes: controlLimits.maxMessageBytes,
      contextValues: (request) => {
        const connection = "stream" in request ? request.stream.session : undefined;
        return createContextValues().set(connectionOf, connection);
      },
      requestGate: (context) => this.#authenticate(context),
    });
    this.#server = createSecureServer(
      {
        allowHTTP1: false,
        Http2ServerRequest: UnbufferedRequest,
        minVersion: "TLSv1.3",
        // Node buffers each unread chunk separately: a chunk of one byte takes a hundred.
        settings: { maxConcurrentStreams: 2, initialWindowSize: 8_192 },
      },
      (request, response) => {
        // Sidecars never send it. Connect would set a timer, and Node warns about huge delays.
        request.headers["connect-timeout-ms"] = undefined;
        joinUnread(request.stream);
        joinEnvelopes(request, controlLimits.maxMessageBytes);
        handler(request, response);
      },
    );
    this.#connections = new ControlConnections(this.#server, components);
    this.#handleErrors();
  }

  /**
   * Opens the listener. Call `updateCertificate` first.
   * @returns the bound port.
   * @throws {ControlError} `LISTEN_FAILED`.
   */
  async listen({ host, port }: ListenOptions): Promise<number> {
    try {
      this.#server.listen(port, host);
      await once(this.#server, "listening");
    } catch (cause) {
      throw new ControlError(
        "LISTEN_FAILED",
        `cannot listen on ${host}:${port.toString()}: ${errorMessage(cause)}. Stop the ` +
          "program that uses the port, or set another port.",
        { cause },
      );
    }
    return addressOf(this.#server).port;
  }

  /** Uses this certificate for new connections. Open ones are not affected. */
  updateCertificate(certificate: IssuedCertificate): void {
    const { certificatePem: cert, privateKeyPem: key } = certificate;
    this.#server.setSecureContext({ cert, key, minVersion: "TLSv1.3" });
  }

  /**
   * Closes the listener. The hub ends the streams; connections that are still open after `graceMs`
   * are destroyed.
   */
  async close(graceMs: number): Promise<void> {
    const closed = once(this.#server, "close");
    this.#server.close();
    this.#connections.close();
    const cancel = this.#components.timers.after(graceMs, () => {
      this.#connections.destroy();
    });
    await closed;
    cancel();
  }

  /** Checks leadership and the token before any of the request's body is read. */
  async #authenticate(context: HandlerContext): Promise<void> {
    const { hub, reviewer } = this.#components;
    const refused = hub.refusalForAll();
    if (refused !== undefined) throw this.#toError(refused);
    const token = /^Bearer ([^\s]+)$/i.exec(context.requestHeader.get("authorization") ?? "")?.[1];
    if (token === undefined) throw this.#toError(tokenMissing());
    const connection = context.values.get(connectionOf);
    this.#connections.requestReceived(connection);
    const address = this.#connections.addressOf(connection);
    const reviewed = await reviewer.review({ token, address });
    if (!reviewed.ok) throw this.#toError(reviewed.refusal);
    this.#connections.authenticated(connection, reviewed.identity.podUid);
    context.values.set(authenticated, reviewed);
  }

  async *#attach(
    requests: AsyncIterable<AttachRequest>,
    context: HandlerContext,
  ): AsyncGenerator<AttachResponse> {
    const { driver } = this.#components;
    const caller = context.values.get(authenticated);
    if (caller === undefined) throw this.#toError(tokenMissing());
    const connection = context.values.get(connectionOf);
    const writer = new StreamWriter(() => {
      this.#connections.detached(connection);
    });
    context.signal.addEventListener("abort", () => {
      writer.close();
    });
    const incoming = requests[Symbol.asyncIterator]();
    const hello = await this.#readHello(incoming);
    this.#lastStreamId += 1;
    const stream = this.#lastStreamId;
    this.#connections.attached(connection);
    driver.open(stream, { writer, address: this.#connections.addressOf(connection) });
    try {
      driver.handle({ type: "attached", stream, ...caller, hello });
      void this.#readLoop(stream, incoming, writer);
      const ended = yield* writer.messages(() => driver.take(stream));
      if (ended !== undefined) throw this.#toError(ended);
    } catch (error) {
      throw error instanceof ConnectError
        ? error
        : this.#toError(this.#internalError(stream, error));
    } finally {
      driver.close(stream);
      this.#connections.detached(connection);
    }
  }

  async #readHello(incoming: AsyncIterator<AttachRequest>): Promise<Hello> {
    const { helloTimeoutMs } = controlLimits;
    let cancel = (): void => undefined;
    const timeout = new Promise<"late">((resolve) => {
      cancel = this.#components.timers.after(helloTimeoutMs, () => {
        resolve("late");
      });
    });
    const first = await Promise.race([incoming.next(), timeout]).finally(() => {
      cancel();
    });
    if (first === "late") {
      throw this.#toError(
        invalidMessage("hello", `it did not come within ${helloTimeoutMs.toString()} ms`),
      );
    }
    if (first.done === true || first.value.kind.case !== "hello") {
      throw this.#toError(invalidMessage("hello", "it is not the first message"));
    }
    return first.value.kind.value;
  }

  async #readLoop(
    stream: StreamId,
    incoming: AsyncIterator<AttachRequest>,
    writer: StreamWriter,
  ): Promise<void> {
    try {
      for (;;) {
        const request = await this.#next(stream, incoming, writer);
        if (request === undefined) return;
        this.#components.driver.handle({ type: "message", stream, request });
      }
    } catch (error) {
      writer.end(this.#internalError(stream, error));
    }
  }

  /** @returns the next request, or undefined once the stream has ended. */
  async #next(
    stream: StreamId,
    incoming: AsyncIterator<AttachRequest>,
    writer: StreamWriter,
  ): Promise<AttachRequest | undefined> {
    try {
      const next = await incoming.next();
      if (next.done !== true) return next.value;
      writer.close();
    } catch (error) {
      // A malformed message, an oversized one and a broken connection are handled alike.
      this.#components.log.debug({ err: error, stream }, "cannot read the stream of a sidecar");
      writer.end(
        invalidMessage("stream", error instanceof ConnectError ? error.rawMessage : "it broke"),
      );
    }
    return undefined;
  }

  /** Counts a refusal and converts it to the error that ends the stream. */
  #toError(ended: Refusal): ConnectError {
    this.#components.metrics.refusals.inc({ code: codeName(ended) });
    return refusalError(ended);
  }

  /** Handles a bug in the operator. Only the affected stream ends. */
  #internalError(stream: StreamId, error: unknown): Refusal {
    this.#components.log.error(
      { err: error, stream },
      "an error of this operator ended the stream of a sidecar",
    );
    return operatorFailed();
  }

  /** Handles error events, so that no client can crash the process. */
  #handleErrors(): void {
    const { log } = this.#components;
    this.#server.on("tlsClientError", (err) => {
      log.debug({ err }, "refused a connection of a sidecar");
    });
    this.#server.on("error", (err) => {
      log.error({ err }, "the listener for sidecars failed");
    });
  }
}

function addressOf(server: Http2SecureServer): AddressInfo {
  const address = server.address();
  if (address === null || typeof address === "string") {
    throw new ControlError("LISTEN_FAILED", "the listener has no port");
  }
  return address;
}

function tokenMissing() {
  const message =
    "The token is missing. Send the header authorization: Bearer TOKEN with the pod's projected " +
    "ServiceAccount token.";
  return refusal(RefusalCode.TOKEN_MISSING, message);
}

function operatorFailed() {
  const message = "An error of the operator ended this stream. Its log says why. Connect again.";
  return refusal(RefusalCode.OPERATOR_FAILED, message, { retryAfterMs: 5_000 });
}

/** The Connect code of each refusal, for clients that do not read the error's details. */
const connectCodes: ReadonlyMap<RefusalCode, Code> = new Map([
  [RefusalCode.TOKEN_MISSING, Code.Unauthenticated],
  [RefusalCode.TOKEN_REFUSED, Code.Unauthenticated],
  [RefusalCode.TOKEN_EXPIRED, Code.Unauthenticated],
  [RefusalCode.REVIEW_LIMIT, Code.ResourceExhausted],
  [RefusalCode.STREAM_LIMIT, Code.ResourceExhausted],
  [RefusalCode.RATE_EXCEEDED, Code.ResourceExhausted],
  [RefusalCode.TOO_SLOW, Code.ResourceExhausted],
  [RefusalCode.POD_UNKNOWN, Code.NotFound],
  [RefusalCode.POD_DELETED, Code.NotFound],
  [RefusalCode.REPLACED, Code.Aborted],
  [RefusalCode.MESSAGE_INVALID, Code.InvalidArgument],
  [RefusalCode.OPERATOR_FAILED, Code.Internal],
  [RefusalCode.SILENT, Code.DeadlineExceeded],
]);

/** Builds the error that ends a stream. The refusal is in its details. */
function refusalError(refused: Refusal): ConnectError {
  const code = connectCodes.get(refused.code) ?? Code.Unavailable;
  return new ConnectError(refused.message, code, undefined, [
    { desc: RefusalSchema, value: refused },
  ]);
}
