/**
 * The protocol of a peer connection. This file has its state machine, which does no I/O:
 * `ConnectionDriver` feeds it input and carries out its effects.
 *
 * **The problem.** Two nodes exchange the messages of many independent conversations. A slow reader
 * must not block the others or fill its node's memory. A dead peer must be noticed within seconds,
 * and nothing that a peer sends may crash the process.
 *
 * **Streams and frames.** A `RawConnection` provides byte streams with mutual TLS.
 * The dialler opens a *signalling stream* for the handshake, heartbeats and GOODBYE, and then a
 * *data stream* for messages. So queued messages do not hold up a ping. Both streams carry
 * length-prefixed frames (frame.ts).
 *
 * **Handshake.** Each side sends a *preface* that advertises its features, and computes the common
 * values (../../negotiation). The dialler then sends HELLO with its identity, its incarnation and
 * its result. The acceptor compares these with the certificate and with its own result, admits the
 * connection, and answers with its own HELLO, which the dialler checks in the same way.
 *
 * A *probe* is a handshake that only finds out who listens at an address. Neither side admits it,
 * so it disturbs no open connection.
 *
 * **States.**
 * - `handshake`: waits for the peer's preface, then goes to `hello`.
 * - `hello`: waits for the peer's HELLO, then goes to `admission`.
 * - `admission`: the driver answers at once with `admitted` (to `open`) or `close`.
 * - `open`: sends pings, and the data stream is in use.
 * - `closing`: GOODBYE was sent. The peer closes the raw connection when it has read it, and
 *   otherwise this side does after 500 ms.
 * - `closed`: nothing more happens.
 *
 * The first three states share a timeout of 5 s. Sending GOODBYE leads to `closing`. Receiving it,
 * a heartbeat timeout and the loss of the raw connection lead to `closed`.
 *
 * **Channels.** The data stream carries numbered *channels* (channel-mux.ts), each for one service
 * and with its messages in order. Either side may open one, and channel 0 is always open. Messages
 * are split into segments of 64 KiB and channels send in round-robin order, so a large message does
 * not block small ones on other channels.
 *
 * **Flow control.** Each direction of a channel starts with 256 KiB of *credit*. Each frame spends
 * credit, and the receiver returns it only for bytes that it has consumed. So a stalled reader
 * stops its sender after one window, however much the transport would buffer. Messages without
 * credit are queued within the node's send budget, of which one stream may use a quarter. A stream
 * with less than 1 MiB queued always accepts one more message, so slow peers cannot starve the
 * others. If a message does not fit, its channel *overflows*: it sends the earlier messages and
 * closes, and the protocol above resends unconfirmed messages on a new channel. A sender that holds
 * a payload anyway avoids this with a *lazy* message, a function that encodes it when the peer is
 * ready. A channel that carries large messages gets a window of 1 MiB (channel-receiver.ts).
 *
 * **Duplicates.** Two nodes may dial each other at the same time, or a node may dial again before
 * its peer has noticed the loss. At admission, both sides keep the same one of the two connections
 * (`resolveDuplicate`).
 *
 * **Invariants.** `ended` is emitted exactly once. No message is delivered before both identities
 * and the negotiated values have been checked. A node has at most one admitted connection for each
 * peer. A channel delivers a prefix of what was sent on it, and nothing is resent at this layer.
 *
 * **Failures.**
 * - The peer dies or is cut off: each side sends something every second, and 3 s without any data
 *   end the connection (liveness.ts). A process that was stalled itself waits one more second.
 * - The peer breaks the protocol or a limit: GOODBYE with `MALFORMED` or `LIMIT_EXCEEDED`.
 * - The peer answers pings but grants no credit for 30 s: GOODBYE with `LIMIT_EXCEEDED`.
 * - A local listener throws: GOODBYE with `INTERNAL`.
 * - A certificate expires: GOODBYE with `CERTIFICATE_ENDED`. The dialler normally replaces the
 *   connection long before (`CertificateRotation`).
 *
 * Sources: H. T. Kung, R. Morris, "Credit-Based Flow Control for ATM Networks", 1995; RFC 9113
 * §5.2.
 */
import { assertNever } from "../../../../runtime/pure/ports.ts";
import type { CloseCode } from "./close-code.ts";
import { certifiedName } from "../../../../runtime/pure/node-id.ts";
import { frameType, readU32, writeU32 } from "./frame.ts";
import { type ConnectionTiming, Liveness } from "./liveness.ts";
import {
  decodeGoodbye,
  decodeHello,
  encodeGoodbye,
  encodeHello,
  type HelloContent,
  type NodeName,
} from "./control-messages.ts";
import type { AgreedValues, FeatureOffer } from "./feature-offer.ts";

/**
 * The inputs of the state machine. `markAlive` is a separate method, as it runs for every chunk.
 */
export type ConnectionInput =
  /** The signalling stream is open. */
  | { readonly type: "start" }
  /** The peer's preface has arrived. */
  | { readonly type: "preface"; readonly preface: Uint8Array }
  /** A frame has arrived on the signalling stream. */
  | { readonly type: "frame"; readonly frameType: number; readonly body: Uint8Array }
  /** The peer that `identified` reported is accepted. */
  | { readonly type: "admitted" }
  /** This side closes the connection, by its own choice or because of what the peer sent. */
  | { readonly type: "close"; readonly code: CloseCode; readonly reason: string }
  /** The raw connection has ended. */
  | { readonly type: "lost"; readonly reason: string };

/** The effects of the state machine. They must be carried out in order. */
export type ConnectionEffect =
  /** Send the preface with its length, outside of any frame. */
  | { readonly type: "send-preface"; readonly preface: Uint8Array }
  | { readonly type: "send-frame"; readonly frameType: number; readonly body: Uint8Array }
  /** Answer with `admitted` or `close`, at once. */
  | { readonly type: "identified"; readonly hello: HelloContent }
  | { readonly type: "opened"; readonly hello: HelloContent; readonly agreed: AgreedValues }
  /** Open a new connection, before the certificates of this one expire. Only for the dialler. */
  | { readonly type: "replace" }
  /** The connection has ended for its users. Emitted exactly once. */
  | {
      readonly type: "ended";
      readonly code: CloseCode;
      readonly reason: string;
      readonly clean: boolean;
    }
  /** Close the raw connection. */
  | { readonly type: "disconnect"; readonly reason: string };

export interface ConnectionProtocolOptions {
  /** True on the side that dialled, which sends HELLO first. */
  readonly dialled: boolean;
  readonly local: NodeName & { readonly incarnation: number };
  /** The identity in the peer's certificate. */
  readonly certificate: NodeName;
  /** The time from `nowMs` until the first of the two certificates expires. May be Infinity. */
  readonly certificateTtlMs: number;
  /** The node that was dialled. */
  readonly expectedNodeId?: string | undefined;
  /** This side has dialled only to learn the peer's identity. @default false */
  readonly isProbe?: boolean;
  readonly offer: FeatureOffer;
  readonly timing: ConnectionTiming;
  /** When the connection was made, on the clock of `handle`. */
  readonly nowMs: number;
}

type State =
  | { readonly type: "handshake" }
  | { readonly type: "hello"; readonly agreed: AgreedValues }
  | { readonly type: "admission"; readonly agreed: AgreedValues; readonly hello: HelloContent }
  | { readonly type: "open"; readonly liveness: Liveness }
  | { readonly type: "closing"; readonly deadlineMs: number }
  | { readonly type: "closed" };

/** The state machine of one connection, from the handshake to the close. */
export class ConnectionProtocol {
  readonly #options: ConnectionProtocolOptions;
  readonly #openDeadlineMs: number;
  readonly #rotation: CertificateRotation;
  #state: State = { type: "handshake" };
  #liveness: Liveness | undefined;

  constructor(options: ConnectionProtocolOptions) {
    this.#options = options;
    const { nowMs, timing, certificateTtlMs } = options;
    this.#openDeadlineMs = nowMs + timing.openTimeoutMs;
    this.#rotation = new CertificateRotation(nowMs + certificateTtlMs, nowMs);
  }

  /** The smoothed round-trip time. Undefined before the first pong. */
  get rttMs(): number | undefined {
    return this.#liveness?.rttMs;
  }

  /** True between `opened` and `ended`. */
  get open(): boolean {
    return this.#state.type === "open";
  }

  /** Records that data has arrived on any stream. It is cheap enough to call for every chunk. */
  markAlive(nowMs: number): void {
    this.#liveness?.markAlive(nowMs);
  }

  /** Records that the data stream has written something. */
  markSent(nowMs: number): void {
    this.#liveness?.markSent("data", nowMs);
  }

  /** When `advance` has work to do, or Infinity. A late call does no harm. */
  nextDeadlineMs(): number {
    const state = this.#state;
    switch (state.type) {
      case "handshake":
      case "hello":
      case "admission":
        return this.#openDeadlineMs;
      case "open":
        return Math.min(state.liveness.nextDeadlineMs(), this.#rotation.nextDeadlineMs());
      case "closing":
        return state.deadlineMs;
      case "closed":
        return Infinity;
      default:
        return assertNever(state);
    }
  }

  /** Handles timeouts and sends pings. Extra calls are harmless. */
  advance(nowMs: number): ConnectionEffect[] {
    const state = this.#state;
    switch (state.type) {
      case "handshake":
      case "hello":
      case "admission":
        if (nowMs < this.#openDeadlineMs) return [];
        return this.#goodbye(nowMs, "OPEN_TIMEOUT", this.#openTimeoutReason());
      case "open":
        return this.#advanceOpen(state.liveness, nowMs);
      case "closing":
        return nowMs < state.deadlineMs ? [] : this.#disconnect("the wait after GOODBYE timed out");
      case "closed":
        return [];
      default:
        return assertNever(state);
    }
  }

  /** Handles one input. Invalid data from the peer never throws. */
  handle(input: ConnectionInput, nowMs: number): ConnectionEffect[] {
    const hasEnded = this.#state.type === "closing" || this.#state.type === "closed";
    switch (input.type) {
      case "start":
        return hasEnded ? [] : [{ type: "send-preface", preface: this.#options.offer.preface }];
      case "preface":
        return hasEnded ? [] : this.#onPreface(input.preface, nowMs);
      case "frame":
        // Both sides sent GOODBYE at the same time, so there is nothing left to wait for.
        if (this.#state.type === "closing" && input.frameType === frameType.goodbye) {
          return this.#disconnect("both said GOODBYE");
        }
        return hasEnded ? [] : this.#onFrame(input.frameType, input.body, nowMs);
      case "admitted":
        return hasEnded ? [] : this.#onAdmitted(nowMs);
      case "close":
        return hasEnded ? [] : this.#goodbye(nowMs, input.code, input.reason);
      case "lost":
        return this.#onLost(input.reason);
      default:
        return assertNever(input);
    }
  }

  #onPreface(preface: Uint8Array, nowMs: number): ConnectionEffect[] {
    if (this.#state.type !== "handshake") return this.#malformed(nowMs, "the opening came twice");
    const result = this.#options.offer.agree(preface);
    if (!result.ok) return this.#goodbye(nowMs, result.violation.code, result.violation.reason);
    this.#state = { type: "hello", agreed: result.agreed };
    return this.#options.dialled ? [this.#ownHello(result.agreed)] : [];
  }

  #onFrame(type: number, body: Uint8Array, nowMs: number): ConnectionEffect[] {
    switch (type) {
      case frameType.hello:
        return this.#onHello(body, nowMs);
      case frameType.goodbye:
        return this.#onGoodbye(body, nowMs);
      case frameType.ping:
      case frameType.pong:
        return this.#onPing(type, body, nowMs);
      default:
        return this.#malformed(nowMs, `frame type ${type} is not known on the signalling stream`);
    }
  }

  #onHello(body: Uint8Array, nowMs: number): ConnectionEffect[] {
    const state = this.#state;
    if (state.type !== "hello") return this.#malformed(nowMs, "HELLO came at the wrong time");
    const hello = decodeHello(body);
    if (hello === undefined) return this.#malformed(nowMs, "HELLO cannot be read");
    const identityMismatch = this.#identityMismatch(hello);
    if (identityMismatch !== undefined)
      return this.#goodbye(nowMs, "IDENTITY_MISMATCH", identityMismatch);
    const mismatch = state.agreed.mismatch(hello.negotiated);
    if (mismatch !== undefined) return this.#goodbye(nowMs, "NEGOTIATION_MISMATCH", mismatch);
    this.#state = { type: "admission", agreed: state.agreed, hello };
    const isProbed = hello.isProbe === true && !this.#options.dialled;
    return [...(isProbed ? [this.#ownHello(state.agreed)] : []), { type: "identified", hello }];
  }

  /** HELLO must match the certificate, the node that was dialled, and our cluster and namespace. */
  #identityMismatch(hello: HelloContent): string | undefined {
    const { certificate, local, expectedNodeId } = this.#options;
    for (const field of ["clusterId", "namespace", "nodeId"] as const) {
      if (certifiedName(hello[field]) !== certificate[field]) {
        return `HELLO says ${field} ${hello[field]}, but the certificate has ${certificate[field]}`;
      }
    }
    for (const field of ["clusterId", "namespace"] as const) {
      if (hello[field] !== local[field]) {
        return `the peer has ${field} ${hello[field]}, but this node has ${local[field]}`;
      }
    }
    if (hello.nodeId === local.nodeId && hello.isProbe !== true && this.#options.isProbe !== true)
      return `node ${hello.nodeId} is this node itself`;
    if (expectedNodeId !== undefined && hello.nodeId !== expectedNodeId) {
      return `node ${expectedNodeId} was dialled, but ${hello.nodeId} answered`;
    }
    return undefined;
  }

  #onAdmitted(nowMs: number): ConnectionEffect[] {
    const state = this.#state;
    if (state.type !== "admission") return [];
    this.#liveness = new Liveness(this.#options.timing, nowMs);
    this.#state = { type: "open", liveness: this.#liveness };
    const { agreed, hello } = state;
    const response = this.#options.dialled ? [] : [this.#ownHello(agreed)];
    return [
      ...response,
      { type: "opened", hello, agreed },
      ...this.#heartbeat(this.#liveness, nowMs),
    ];
  }

  #onGoodbye(body: Uint8Array, nowMs: number): ConnectionEffect[] {
    const goodbye = decodeGoodbye(body);
    if (goodbye === undefined) return this.#malformed(nowMs, "GOODBYE cannot be read");
    this.#state = { type: "closed" };
    return [
      { type: "ended", code: goodbye.code, reason: goodbye.reason, clean: true },
      { type: "disconnect", reason: goodbye.code },
    ];
  }

  #onPing(type: number, body: Uint8Array, nowMs: number): ConnectionEffect[] {
    if (this.#state.type !== "open") return this.#malformed(nowMs, "a ping came before HELLO");
    if (body.length !== 4) return this.#malformed(nowMs, `a ping has ${body.length} bytes, not 4`);
    if (type === frameType.ping) {
      this.#state.liveness.markSent("pong", nowMs);
      return [{ type: "send-frame", frameType: frameType.pong, body: body.slice() }];
    }
    this.#state.liveness.onPong(readU32(body, 0), nowMs);
    return [];
  }

  #advanceOpen(liveness: Liveness, nowMs: number): ConnectionEffect[] {
    const due = this.#rotation.due(nowMs);
    if (due === "end") {
      return this.#goodbye(nowMs, "CERTIFICATE_ENDED", "a certificate of this connection expired");
    }
    const replace = due === "replace" && this.#options.dialled;
    return [
      ...(replace ? [{ type: "replace" } as const] : []),
      ...this.#heartbeat(liveness, nowMs),
    ];
  }

  #heartbeat(liveness: Liveness, nowMs: number): ConnectionEffect[] {
    if (liveness.isDead(nowMs)) {
      // No GOODBYE: a peer that was only stalled keeps its leases if it reconnects in time.
      this.#state = { type: "closed" };
      const reason = `the peer sent nothing for ${this.#options.timing.deadAfterMs} ms`;
      return [
        { type: "ended", code: "HEARTBEAT_TIMEOUT", reason, clean: false },
        { type: "disconnect", reason },
      ];
    }
    const number = liveness.duePing(nowMs);
    if (number === undefined) return [];
    const body = new Uint8Array(4);
    writeU32(body, 0, number);
    return [{ type: "send-frame", frameType: frameType.ping, body }];
  }

  #onLost(reason: string): ConnectionEffect[] {
    const before = this.#state.type;
    this.#state = { type: "closed" };
    // The raw connection is already gone, so no `disconnect` is needed.
    if (before === "closing" || before === "closed") return [];
    return [{ type: "ended", code: "TRANSPORT_LOST", reason, clean: false }];
  }

  #malformed(nowMs: number, reason: string): ConnectionEffect[] {
    return this.#goodbye(nowMs, "MALFORMED", reason);
  }

  #goodbye(nowMs: number, code: CloseCode, reason: string): ConnectionEffect[] {
    this.#state = { type: "closing", deadlineMs: nowMs + this.#options.timing.lingerMs };
    const body = encodeGoodbye(code, reason);
    return [
      { type: "send-frame", frameType: frameType.goodbye, body },
      { type: "ended", code, reason, clean: true },
    ];
  }

  #disconnect(reason: string): ConnectionEffect[] {
    this.#state = { type: "closed" };
    return [{ type: "disconnect", reason }];
  }

  #ownHello(agreed: AgreedValues): ConnectionEffect {
    const { local, isProbe = false } = this.#options;
    const hello = encodeHello({ ...local, isProbe, negotiated: agreed.shared });
    return { type: "send-frame", frameType: frameType.hello, body: hello };
  }

  #openTimeoutReason(): string {
    const awaited = this.#state.type === "handshake" ? "advertisement" : "HELLO";
    return `the peer sent no ${awaited} within ${this.#options.timing.openTimeoutMs} ms`;
  }
}

/** With less time left than this, a connection is not replaced. It expires and is dialled again. */
const minRotationMs = 2 * 60_000;

/**
 * Decides when to replace a connection, which may not outlive the certificates that opened it.
 *
 * Certificates are renewed long before they expire. So the dialler opens a new connection, with the
 * new certificates, after half of the remaining time. If that fails, or a certificate has not been
 * renewed yet, it tries again after half of the rest.
 */
export class CertificateRotation {
  readonly #expiresAtMs: number;
  #replaceAtMs: number;

  /**
   * @param expiresAtMs When the first of the two certificates expires. Infinity if not verified.
   */
  constructor(expiresAtMs: number, nowMs: number) {
    this.#expiresAtMs = expiresAtMs;
    this.#replaceAtMs = this.#halfway(nowMs);
  }

  /** When `due` next returns an action, or Infinity. */
  nextDeadlineMs(): number {
    return Math.min(this.#expiresAtMs, this.#replaceAtMs);
  }

  /** @returns what the connection must do now, if anything. */
  due(nowMs: number): "end" | "replace" | undefined {
    if (nowMs >= this.#expiresAtMs) return "end";
    if (nowMs < this.#replaceAtMs) return undefined;
    this.#replaceAtMs = this.#halfway(nowMs);
    return "replace";
  }

  #halfway(nowMs: number): number {
    const leftMs = this.#expiresAtMs - nowMs;
    return leftMs < minRotationMs ? Infinity : nowMs + leftMs / 2;
  }
}
