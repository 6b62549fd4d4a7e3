/** A peer as `GET /v1/peers` shows it. */
export interface PeerView {
  readonly id: string;
  readonly addresses: readonly string[];
  /** The discovery sources that know the peer, such as `multicast` or `static`. */
  readonly sources: readonly string[];
  readonly connected: boolean;
  readonly rttMs?: number;
  readonly streams?: number;
  readonly sentBytes?: number;
  readonly receivedBytes?: number;
  /** Why the last dial has failed or the last connection has ended. Absent if there was none. */
  readonly notConnected?: string;
}
