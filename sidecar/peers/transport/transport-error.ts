import { CodedError } from "../../../runtime/pure/coded-error.ts";
import type { CloseCode } from "./frames/close-code.ts";

/**
 * The errors of the transport. A close code means that one of the two sides refused the handshake.
 * - `LISTEN_FAILED`: the address could not be bound.
 * - `DIAL_FAILED`: no connection was established.
 * - `ACCEPTOR_OPENS_STREAM`: only the dialling side may open streams.
 * - `TOO_MANY_STREAMS`: the connection has reached its limit of streams.
 * - `TOO_MANY_CHANNELS`: the stream has reached its limit of channels.
 * - `CLOSED`: the connection or the transport has ended.
 * - `BAD_CREDENTIALS`: the certificate, key or CA cannot be used.
 * - `PACKAGE_CHANGED`: an internal part of the WebTransport package that we rely on is missing.
 */
export type TransportErrorCode =
  | "LISTEN_FAILED"
  | "DIAL_FAILED"
  | "ACCEPTOR_OPENS_STREAM"
  | "TOO_MANY_STREAMS"
  | "TOO_MANY_CHANNELS"
  | "CLOSED"
  | "BAD_CREDENTIALS"
  | "PACKAGE_CHANGED"
  | CloseCode;

export class TransportError extends CodedError<TransportErrorCode> {}
