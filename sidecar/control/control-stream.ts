import type { LookupFunction } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { createConnectTransport, Http2SessionManager } from "@connectrpc/connect-node";
import {
  type AttachRequest,
  type AttachResponse,
  ControlService,
  type Refusal,
  RefusalSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { Outbox } from "./outbox.ts";
import { destroyOnError } from "../../runtime/destroy-on-error.ts";

/** The limits of a control stream. */
const streamLimits = {
  /** The largest message in either direction, as `control.proto` specifies. */
  maxMessageBytes: 1024 * 1024,
  /** Messages that may be queued while the operator does not read. */
  maxQueuedMessages: 256,
  /**
   * The time for the TCP handshake. After a change of leader, a standby or the Service may still
   * lead to the old leader's pod, and the address of a deleted pod does not even refuse. A sidecar
   * that waits there does not learn of new pods, while a rollout continues.
   */
  connectTimeoutMs: 1_000,
  /** A ping is sent after this long without traffic. */
  pingIntervalMs: 10_000,
  /** The stream ends if a ping is not answered within this time. */
  pingTimeoutMs: 5_000,
} as const;

/** The DNS name in the operator's certificate, as `control.proto` specifies. */
const controlServerName = "control.spillway.dev";

/** The HTTP/2 pings that detect a dead connection. */
export interface StreamPings {
  /** A ping is sent after this long without traffic. */
  readonly pingIntervalMs: number;
  /** The stream ends if a ping is not answered within this time. */
  readonly pingTimeoutMs: number;
}

export interface ControlStreamOptions {
  /** "HOST:PORT". */
  readonly address: string;
  /** The CAs that the operator is verified against, one PEM certificate each. */
  readonly cas: readonly string[];
  /** A ServiceAccount token. Never log it. */
  readonly token: string;
  /** The first message. */
  readonly hello: AttachRequest;
  /** Resolves HOST. @default dns.lookup */
  readonly lookup?: LookupFunction;
  /** The timing of pings. @default streamLimits */
  readonly pings?: StreamPings;
}

/** The callbacks of a stream. None is called after `ended` or after `close`. */
export interface ControlStreamEvents {
  readonly received: (message: AttachResponse) => void;
  readonly ended: (end: StreamEnd) => void;
}

export interface StreamEnd {
  /** The operator's refusal, if it sent one. */
  readonly refusal: Refusal | undefined;
  /** One sentence. */
  readonly reason: string;
}

/**
 * One control stream: Connect over HTTP/2 and TLS. It carries messages and makes no decisions.
 * HTTP/2 pings detect a connection that has died silently.
 */
export class ControlStream {
  /** The token that was last sent on this stream, to recognize a fresh one. Never log it. */
  token: string;
  readonly #events: ControlStreamEvents;
  readonly #outbox = new Outbox<AttachRequest>(streamLimits.maxQueuedMessages);
  readonly #sessionManager: Http2SessionManager;
  readonly #abort = new AbortController();
  readonly #running: Promise<void>;
  #socket: TLSSocket | undefined;
  #closed = false;
  #isFinishing = false;

  /** Starts connecting. The result is reported through `events`. */
  constructor(options: ControlStreamOptions, events: ControlStreamEvents) {
    this.#events = events;
    this.token = options.token;
    // `#connect` dials the address. Node would send an IPv6 one as `:authority` without brackets.
    const baseUrl = `https://${controlServerName}`;
    const { pingIntervalMs, pingTimeoutMs } = options.pings ?? streamLimits;
    this.#sessionManager = new Http2SessionManager(
      baseUrl,
      { pingIntervalMs, pingTimeoutMs },
      { createConnection: () => this.#connect(options) },
    );
    this.#outbox.push(options.hello);
    this.#running = this.#run(baseUrl);
  }

  /** Sends a message. Ends the stream if too many are queued because the operator does not read. */
  send(message: AttachRequest): void {
    // A busy operator must not work through old states while a queue waits for its next term.
    const kind = message.kind.case;
    const isState = kind === "queueStatuses" || kind === "report";
    if (this.#closed || this.#outbox.push(message, (it) => isState && it.kind.case === kind))
      return;
    const bound = String(streamLimits.maxQueuedMessages);
    this.#end({ refusal: undefined, reason: `${bound} messages wait for the operator` });
  }

  /**
   * Sends a last message and closes the sending side. No event follows.
   * @returns a promise that resolves when the operator has read everything and ended the stream, or
   *   when `close` is called.
   */
  finish(last: AttachRequest): Promise<void> {
    this.#isFinishing = true;
    this.#outbox.push(last);
    this.#outbox.finish();
    return this.#running;
  }

  /** Ends the stream. No event follows. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#outbox.close();
    this.#abort.abort();
    // The session manager's `abort` removes its error listener first. The error of a connection
    // with an unanswered ping would then crash the process.
    this.#socket?.destroy();
  }

  #connect({ address, cas, lookup }: ControlStreamOptions): TLSSocket {
    const colon = address.lastIndexOf(":");
    const socket = connect({
      host: address.slice(0, colon).replace(/^\[|\]$/g, ""),
      port: Number(address.slice(colon + 1)),
      lookup,
      ca: cas.slice(),
      // Verify the name whatever the address, because the same CA signs sidecars' certificates.
      servername: controlServerName,
      minVersion: "TLSv1.3",
      ALPNProtocols: ["h2"],
    });
    this.#socket = socket;
    destroyOnError(socket);
    // The time begins after the name is resolved, because DNS may be slow.
    socket.once("connectionAttempt", () => socket.setTimeout(streamLimits.connectTimeoutMs));
    socket.once("connect", () => socket.setTimeout(0));
    socket.once("timeout", () => {
      this.#end({ refusal: undefined, reason: `no operator accepts a connection at ${address}` });
    });
    if (this.#closed) socket.destroy();
    return socket;
  }

  async #run(baseUrl: string): Promise<void> {
    const { maxMessageBytes } = streamLimits;
    const transport = createConnectTransport({
      baseUrl,
      httpVersion: "2",
      sessionManager: this.#sessionManager,
      readMaxBytes: maxMessageBytes,
      writeMaxBytes: maxMessageBytes,
      binaryOptions: { readUnknownFields: false },
      // A compressed message within the size limit could expand far beyond it.
      acceptCompression: [],
    });
    const headers = { authorization: `Bearer ${this.token}` };
    const options = { headers, signal: this.#abort.signal };
    try {
      const responses = createClient(ControlService, transport).attach(this.#outbox, options);
      for await (const message of responses) {
        if (this.#closed) return;
        if (!this.#isFinishing) this.#events.received(message);
      }
      this.#end({ refusal: undefined, reason: "the operator closed the connection" });
    } catch (error) {
      this.#end(toStreamEnd(error));
    }
  }

  #end(end: StreamEnd): void {
    if (this.#closed) return;
    this.close();
    if (!this.#isFinishing) this.#events.ended(end);
  }
}

/** Converts a Connect error, so that its type does not leave this file. */
function toStreamEnd(error: unknown): StreamEnd {
  const failure = ConnectError.from(error);
  const [refusal] = failure.findDetails(RefusalSchema);
  const reason = `the connection to the operator failed: ${Code[failure.code]}, ${failure.rawMessage}`;
  return { refusal, reason };
}
