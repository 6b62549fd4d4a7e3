import type { ByteBudget } from "../../../runtime/byte-budget.ts";
import type { Timers } from "../../../runtime/index.ts";
import type { ChannelListener, OutgoingMessage } from "./frames/channel.ts";
import { ChannelMux } from "./frames/channel-mux.ts";
import { FrameDecoder } from "./frames/frame-decoder.ts";
import { FrameWriter } from "./frames/frame-writer.ts";
import type { SlabPool } from "./frames/slab-pool.ts";
import { limitExceeded, type ProtocolViolation } from "./frames/protocol-violation.ts";
import type { WireLimits } from "./frames/wire-limits.ts";
import type { ByteStream } from "./raw-connection.ts";
import type { DataStream } from "./ports.ts";
import { TransportError } from "./transport-error.ts";
import type { TickScheduler } from "./tick-scheduler.ts";

/** The callbacks from a stream to its connection. */
export interface MuxStreamOwner {
  /** Bytes have arrived, so the peer is alive. */
  onActivity(): void;
  /** Bytes were written, which shows the peer that this side is alive. */
  onSent(): void;
  /** The connection must be closed. */
  onViolation(violation: ProtocolViolation): void;
  /** A message listener threw. */
  onFailure(error: unknown): void;
  /** The byte stream ended before the connection did. */
  onStreamEnd(): void;
}

export interface MuxStreamComponents {
  readonly byteStream: ByteStream;
  readonly dialled: boolean;
  readonly owner: MuxStreamOwner;
  /** The limits, with the negotiated frame size. */
  readonly limits: WireLimits;
  readonly slabs: SlabPool;
  readonly receiveBudget: ByteBudget;
  readonly windowBudget: ByteBudget;
  readonly sendBudget: ByteBudget;
  readonly timers: Timers;
  readonly ticks: TickScheduler;
}

/** Multiplexes channels over a byte stream. All frames of a tick are sent in one write. */
export class MuxStream implements DataStream {
  readonly #byteStream: ByteStream;
  readonly #owner: MuxStreamOwner;
  readonly #limits: WireLimits;
  readonly #ticks: TickScheduler;
  readonly #timers: Timers;
  readonly #writer: FrameWriter;
  readonly #decoder: FrameDecoder;
  readonly #mux: ChannelMux;
  #messageListener: ((channel: number, message: Uint8Array) => void) | undefined;
  #closedListener: ((channel: number) => void) | undefined;
  #cancelSendTimeout: (() => void) | undefined;
  #flushScheduled = false;
  #receivedBytes = 0;
  #stopped = false;

  constructor(components: MuxStreamComponents) {
    const { byteStream, limits, receiveBudget, windowBudget, sendBudget } = components;
    this.#byteStream = byteStream;
    this.#owner = components.owner;
    this.#limits = limits;
    this.#ticks = components.ticks;
    this.#timers = components.timers;
    this.#writer = new FrameWriter({
      slabs: components.slabs,
      headroomBytes: byteStream.headroomBytes,
      out: (batch, written) => {
        this.#owner.onSent();
        byteStream.write(batch, written);
      },
    });
    this.#mux = new ChannelMux({
      dialled: components.dialled,
      limits,
      receiveBudget,
      windowBudget,
      sendBudget,
      writer: this.#writer,
      listener: this.#channelListener(),
    });
    this.#decoder = new FrameDecoder({ sink: this.#mux, maxFrameBytes: limits.maxFrameBytes });
    byteStream.onBytes((chunk) => {
      this.#onBytes(chunk);
    });
    byteStream.onEnd(() => {
      if (!this.#stopped) this.#owner.onStreamEnd();
    });
  }

  get queuedBytes(): number {
    return this.#mux.queuedBytes + this.#byteStream.bufferedBytes;
  }

  get sentBytes(): number {
    return this.#writer.writtenBytes;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** The number of open channels, without channel 0. */
  get channelCount(): number {
    return this.#mux.channelCount;
  }

  openChannel(service?: string): number {
    if (this.#stopped) throw new TransportError("CLOSED", "the connection has ended");
    const channel = this.#mux.openChannel(service);
    if (channel !== undefined) return channel;
    const limit = this.#limits.maxChannels;
    throw new TransportError(
      "TOO_MANY_CHANNELS",
      `each side may open ${limit} channels per stream`,
    );
  }

  serviceOf(channel: number): string | undefined {
    return this.#mux.serviceOf(channel);
  }

  closeChannel(channel: number): void {
    this.#mux.closeChannel(channel);
  }

  send(channel: number, message: OutgoingMessage): boolean {
    const isAccepted = this.#mux.send(channel, message);
    this.#watchProgress();
    return isAccepted;
  }

  onMessage(listener: (channel: number, message: Uint8Array) => void): void {
    this.#messageListener = listener;
    this.#guarded(() => {
      this.#mux.start();
    });
  }

  onChannelClosed(listener: (channel: number) => void): void {
    this.#closedListener = listener;
  }

  pause(channel: number): void {
    this.#mux.pause(channel);
  }

  resume(channel: number): void {
    this.#guarded(() => {
      this.#mux.resume(channel);
    });
  }

  pauseAll(): void {
    this.#mux.pauseAll();
  }

  resumeAll(): void {
    if (this.#stopped) return;
    this.#guarded(() => {
      this.#mux.start();
    });
  }

  /** Writes all queued messages that have credit. */
  flush(): void {
    if (this.#stopped) return;
    this.#guarded(() => {
      this.#mux.pump();
    });
    this.#writer.flush();
    if (this.#mux.queuedBytes > 0) return;
    this.#cancelSendTimeout?.();
    this.#cancelSendTimeout = undefined;
  }

  /** Stops sending and delivering, permanently. */
  stop(): void {
    this.#stopped = true;
    this.#cancelSendTimeout?.();
    this.#mux.stop();
  }

  /** A peer that answers heartbeats but reads nothing must not hold the send budget forever. */
  #watchProgress(): void {
    if (this.#mux.queuedBytes === 0 || this.#cancelSendTimeout !== undefined) return;
    const { sendTimeoutMs } = this.#limits;
    const before = this.#mux.dequeuedFrames;
    this.#cancelSendTimeout = this.#timers.after(sendTimeoutMs, () => {
      this.#cancelSendTimeout = undefined;
      const isStuck = this.#mux.queuedBytes > 0 && this.#mux.dequeuedFrames === before;
      if (!isStuck) this.#watchProgress();
      else
        this.#owner.onViolation(limitExceeded(`the peer has read nothing for ${sendTimeoutMs} ms`));
    });
  }

  #onBytes(chunk: Uint8Array): void {
    if (this.#stopped) return;
    this.#receivedBytes += chunk.length;
    this.#owner.onActivity();
    this.#guarded(() => {
      const violation = this.#decoder.push(chunk);
      if (violation !== undefined) this.#owner.onViolation(violation);
    });
  }

  /** A listener that throws has a bug. That closes the connection, but must not end the process. */
  #guarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#owner.onFailure(error);
    }
  }

  #channelListener(): ChannelListener {
    return {
      onMessage: (channel, message) => {
        this.#messageListener?.(channel, message);
      },
      onChannelClosed: (channel) => {
        this.#closedListener?.(channel);
      },
      onPending: () => {
        if (this.#flushScheduled) return;
        this.#flushScheduled = true;
        this.#ticks.atTickEnd(this.#flushAtTickEnd);
      },
      onViolation: (violation) => {
        this.#owner.onViolation(violation);
      },
    };
  }

  readonly #flushAtTickEnd = (): void => {
    this.#flushScheduled = false;
    this.flush();
  };
}
