import type { Timers } from "../../runtime/index.ts";
import {
  type ByteStream,
  type CertificateIdentity,
  type RawClose,
  type RawConnection,
  TransportError,
} from "../../sidecar/peers/transport/index.ts";

/** One end of a connection. */
export interface MemoryEnd extends CertificateIdentity {
  readonly address: string;
}

export interface MemoryPipeOptions {
  readonly timers: Timers;
  /** The largest chunk that is delivered at once. */
  readonly chunkBytes: number;
  /** See `ByteStream.headroomBytes`. */
  readonly headroomBytes: number;
  readonly dialler: MemoryEnd;
  readonly acceptor: MemoryEnd;
  /** See `RawConnection.certificateTtlMs`. */
  readonly certificateTtlMs: number;
  readonly delayMs: (from: string, to: string) => number;
  readonly isReachable: (from: string, to: string) => boolean;
  readonly onClosed: (pipe: MemoryPipe) => void;
}

/** The events in flight from one side to the other. */
interface Direction {
  /** Oldest first. */
  readonly waiting: (() => void)[];
  /** How many of them have passed their delay. */
  due: number;
}

/** A connection between two nodes: two raw connections back to back. */
export class MemoryPipe {
  readonly dialler: MemoryConnection;
  readonly acceptor: MemoryConnection;
  readonly #options: MemoryPipeOptions;
  readonly #fromDialler: Direction = { waiting: [], due: 0 };
  readonly #fromAcceptor: Direction = { waiting: [], due: 0 };

  constructor(options: MemoryPipeOptions) {
    this.#options = options;
    const { dialler, acceptor } = options;
    this.dialler = new MemoryConnection(this, { own: dialler, peer: acceptor, dialled: true });
    this.acceptor = new MemoryConnection(this, { own: acceptor, peer: dialler, dialled: false });
  }

  get headroomBytes(): number {
    return this.#options.headroomBytes;
  }

  get certificateTtlMs(): number {
    return this.#options.certificateTtlMs;
  }

  get chunkBytes(): number {
    return this.#options.chunkBytes;
  }

  /** Whether this connects the two nodes, in either direction. */
  joins(nodeId: string, otherId: string): boolean {
    const ends = [this.#options.dialler.nodeId, this.#options.acceptor.nodeId];
    return ends.includes(nodeId) && ends.includes(otherId);
  }

  /** Ends both sides at once. */
  cut(reason: string): void {
    this.#fromDialler.waiting.length = 0;
    this.#fromAcceptor.waiting.length = 0;
    this.dialler.end(reason);
    this.acceptor.end(reason);
  }

  /**
   * Runs `arrive` at the other side after the network delay. Events keep their order whatever the
   * delays are. During a partition they wait for `heal`, like retransmissions in TCP.
   */
  travel(from: MemoryConnection, arrive: (other: MemoryConnection) => void): void {
    const direction = from === this.dialler ? this.#fromDialler : this.#fromAcceptor;
    const other = from === this.dialler ? this.acceptor : this.dialler;
    direction.waiting.push(() => {
      arrive(other);
    });
    this.#options.timers.after(this.#options.delayMs(from.nodeId, other.nodeId), () => {
      direction.due += 1;
      this.#deliver(from, other, direction);
    });
  }

  /** Delivers the events that were held back by a partition. */
  healed(): void {
    this.#deliver(this.dialler, this.acceptor, this.#fromDialler);
    this.#deliver(this.acceptor, this.dialler, this.#fromAcceptor);
  }

  #deliver(from: MemoryConnection, to: MemoryConnection, direction: Direction): void {
    while (direction.due > 0 && this.#options.isReachable(from.nodeId, to.nodeId)) {
      direction.due -= 1;
      direction.waiting.shift()?.();
    }
  }

  /** One side has closed. The other side learns it unless there is a partition. */
  ended(side: MemoryConnection, reason: string): void {
    this.travel(side, (other) => {
      other.end(reason);
    });
    if (this.dialler.closed && this.acceptor.closed) this.#options.onClosed(this);
  }
}

/** One side of a connection. */
export class MemoryConnection implements RawConnection {
  readonly dialled: boolean;
  readonly peer: CertificateIdentity;
  readonly certificateTtlMs: number;
  readonly remoteAddress: string;
  readonly nodeId: string;
  readonly #pipe: MemoryPipe;
  readonly #streams = new Map<number, MemoryStream>();
  #nextStreamId = 0;
  #streamListener: ((stream: ByteStream) => void) | undefined;
  #earlyStreams: MemoryStream[] = [];
  #closeListener: ((close: RawClose) => void) | undefined;
  #close: RawClose | undefined;

  constructor(
    pipe: MemoryPipe,
    ends: { readonly own: MemoryEnd; readonly peer: MemoryEnd; readonly dialled: boolean },
  ) {
    const { address, ...certificate } = ends.peer;
    this.#pipe = pipe;
    this.dialled = ends.dialled;
    this.nodeId = ends.own.nodeId;
    this.peer = certificate;
    this.certificateTtlMs = pipe.certificateTtlMs;
    this.remoteAddress = address;
  }

  get closed(): boolean {
    return this.#close !== undefined;
  }

  openStream(): ByteStream {
    if (!this.dialled) {
      throw new TransportError("ACCEPTOR_OPENS_STREAM", "only the dialling side opens streams");
    }
    const id = this.#nextStreamId++;
    const stream = new MemoryStream(this.#pipe, this, id);
    this.#streams.set(id, stream);
    this.#pipe.travel(this, (other) => {
      other.streamOpened(id);
    });
    return stream;
  }

  onStream(listener: (stream: ByteStream) => void): void {
    this.#streamListener = listener;
    for (const stream of this.#earlyStreams.splice(0)) listener(stream);
  }

  close(reason: string): void {
    this.end(reason);
  }

  onClose(listener: (close: RawClose) => void): void {
    this.#closeListener = listener;
    if (this.#close !== undefined) listener(this.#close);
  }

  /** The other side opened a stream. */
  streamOpened(id: number): void {
    if (this.closed) return;
    const stream = new MemoryStream(this.#pipe, this, id);
    this.#streams.set(id, stream);
    if (this.#streamListener === undefined) this.#earlyStreams.push(stream);
    else this.#streamListener(stream);
  }

  /** Delivers bytes to a stream. They are dropped if the stream is unknown. */
  arrived(id: number, bytes: Uint8Array): void {
    if (!this.closed) this.#streams.get(id)?.arrived(bytes);
  }

  /** Closes this side and notifies its listeners, once. */
  end(reason: string): void {
    if (this.#close !== undefined) return;
    this.#close = { reason };
    for (const stream of this.#streams.values()) stream.end();
    this.#streams.clear();
    this.#pipe.ended(this, reason);
    this.#closeListener?.(this.#close);
  }
}

/** One side of a stream. */
class MemoryStream implements ByteStream {
  readonly bufferedBytes = 0;
  readonly #pipe: MemoryPipe;
  readonly #connection: MemoryConnection;
  readonly #id: number;
  #sink: ((chunk: Uint8Array) => void) | undefined;
  #inbox: Uint8Array[] = [];
  #endListener: (() => void) | undefined;
  #ended = false;

  constructor(pipe: MemoryPipe, connection: MemoryConnection, id: number) {
    this.#pipe = pipe;
    this.#connection = connection;
    this.#id = id;
  }

  get headroomBytes(): number {
    return this.#pipe.headroomBytes;
  }

  write(bytes: Uint8Array, written?: () => void): void {
    if (this.#ended) return;
    // Overwrite the headroom as a real transport would, to catch callers that keep data there.
    const headroomStart = bytes.byteOffset - this.headroomBytes;
    new Uint8Array(bytes.buffer, headroomStart, this.headroomBytes).fill(0xee);
    this.#pipe.travel(this.#connection, (other) => {
      other.arrived(this.#id, bytes.slice());
      // Corrupt the bytes as reuse would, to catch code that still reads them.
      if (written === undefined) return;
      bytes.fill(0xee);
      written();
    });
  }

  onBytes(sink: (chunk: Uint8Array) => void): void {
    this.#sink = sink;
    for (const bytes of this.#inbox.splice(0)) this.#deliver(bytes, sink);
  }

  onEnd(listener: () => void): void {
    this.#endListener = listener;
    if (this.#ended) listener();
  }

  arrived(bytes: Uint8Array): void {
    if (this.#sink === undefined) this.#inbox.push(bytes);
    else this.#deliver(bytes, this.#sink);
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#endListener?.();
  }

  /** Each chunk is a copy that is corrupted after the call, to catch receivers that keep a view. */
  #deliver(bytes: Uint8Array, sink: (chunk: Uint8Array) => void): void {
    for (let at = 0; at < bytes.length && !this.#ended; at += this.#pipe.chunkBytes) {
      const chunk = bytes.slice(at, at + this.#pipe.chunkBytes);
      sink(chunk);
      chunk.fill(0xdd);
    }
  }
}
