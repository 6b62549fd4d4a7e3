/** A peer as `GET /v1/peers` shows it. */
export interface PeerView {
  readonly id: string;
  readonly addresses: readonly string[];
  /** The discovery sources that know the peer, such as `multicast` or `static`. */
  readonly sources: readonly string[];
  readonly connected: boolean;
  readonly rttMs?: number;
  readonly lanes?: number;
  readonly sentBytes?: number;
  readonly receivedBytes?: number;
  /** A sentence that says why the peer is not connected. */
  readonly notConnected?: string;
}
