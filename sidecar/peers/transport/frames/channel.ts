import { MessageQueue } from "./message-queue.ts";

/** A message, or the function that encodes it when it is about to be sent. */
export type OutgoingMessage = Uint8Array | (() => Uint8Array);

/** A message that came while its channel was held. */
export interface WaitingMessage {
  readonly message: Uint8Array;
  /** Credit that its delivery gives back; 0 when its segments gave it back already. */
  readonly charge: number;
  /** What it has reserved in the receive budget. */
  readonly reservedBytes: number;
}

/** A message that is being put together. */
export interface Assembly {
  readonly totalBytes: number;
  /** Has the size of a window at most, until the memory for the whole message is reserved. */
  bytes: Uint8Array;
  filled: number;
  /** Ends the wait for that memory; undefined: it does not wait. */
  reservation: AbortController | undefined;
}

/**
 * Both directions of one channel. Data only: `ChannelMux` decides.
 * Invariant: 0 ≤ `credit` ≤ window and 0 ≤ `allowance` ≤ window.
 */
export class Channel {
  readonly id: number;
  /** Opened by this side. */
  readonly own: boolean;
  /** Whose messages it carries. */
  readonly service: string;
  /** What we may still send. */
  credit: number;
  /** Messages that wait for credit. */
  readonly queue = new MessageQueue<OutgoingMessage>();
  /** Bytes of the oldest waiting message that were sent already. */
  sentOfFirst = 0;
  /** Charge of all that waits. */
  queuedBytes = 0;
  /** Stands in the list of channels that can send. */
  ready = false;
  /** Closed here, but messages still wait: CLOSE follows them. */
  closing = false;
  /** A message did not fit into the send budget: it takes no more, and ends after those it has. */
  overflowed = false;
  /** Size of the oldest waiting message if it was encoded lazily, else 0. */
  lazyBytes = 0;
  /** What the peer may still send. */
  allowance: number;
  /** Consumed, but not granted again yet. */
  consumed = 0;
  /** The reader wants nothing for now. */
  held = false;
  /** Messages that came while held. */
  readonly waiting = new MessageQueue<WaitingMessage>();
  /** The loop that delivers what waits is running. */
  delivering = false;
  /** Closed by the peer; known to the reader once nothing waits. */
  peerClosed = false;
  /** The message whose segments are coming in. */
  assembly: Assembly | undefined;
  /** Takes one of the places that its side has. Never true for channel 0. */
  counted: boolean;
  /** Forgotten: nothing is sent, delivered or granted any more. */
  gone = false;

  constructor(
    id: number,
    { own, service }: { readonly own: boolean; readonly service: string },
    windowBytes: number,
  ) {
    this.id = id;
    this.own = own;
    this.service = service;
    this.counted = id !== 0;
    this.credit = windowBytes;
    this.allowance = windowBytes;
  }
}
