import type { ProtocolViolation } from "./protocol-violation.ts";

/** The callbacks of a `ChannelMux`. It is one long-lived object, so messages allocate nothing. */
export interface ChannelListener {
  /** @param message A view that is valid only during the call. */
  onMessage(channel: number, message: Uint8Array): void;
  /** The peer closed the channel and all its messages have been delivered, or it overflowed. */
  onChannelClosed(channel: number): void;
  /** There is output. Call `pump` and flush the writer at the end of the tick. */
  onPending(): void;
  /** The connection must be closed. The mux has already stopped. */
  onViolation(violation: ProtocolViolation): void;
}
