import { CodedError } from "../../../runtime/pure/coded-error.ts";
import type { SessionCloseCode } from "./frames/close-code.ts";

/**
 * What can fail in this room. A session's own close code stands for a dial that the other side (or
 * this one, looking at the other side) refused.
 * - `LISTEN_FAILED`: the address could not be bound.
 * - `DIAL_FAILED`: no connection came about.
 * - `ACCEPTOR_OPENS_LANE`: only the dialling side opens lanes.
 * - `NO_SERVICE`: the peer is older than the service.
 * - `TOO_MANY_LANES`, `TOO_MANY_CHANNELS`: the bound of a session, of a lane.
 * - `CLOSED`: the session or the transport has ended.
 * - `BAD_CREDENTIALS`: certificate, key or authority cannot be used.
 * - `PACKAGE_CHANGED`: a part of the WebTransport package that we rely on is not there.
 */
export type TransportErrorCode =
  | "LISTEN_FAILED"
  | "DIAL_FAILED"
  | "ACCEPTOR_OPENS_LANE"
  | "NO_SERVICE"
  | "TOO_MANY_LANES"
  | "TOO_MANY_CHANNELS"
  | "CLOSED"
  | "BAD_CREDENTIALS"
  | "PACKAGE_CHANGED"
  | SessionCloseCode;

/** The one error class of `sidecar/peers/transport`. Match on `code`. */
export class TransportError extends CodedError<TransportErrorCode> {}
