/**
 * The receiving half of a lane's channels: it checks credit, assembles segments into messages,
 * buffers the messages of held channels, and returns credit.
 *
 * Credit limits the memory of a channel to one window. Only a message that is larger than a window
 * needs more, and reserves its size in the node's receive budget. Until that is granted, its
 * channel gets no credit, so the rest of the message waits at the sender.
 */
import type { ByteBudget, ByteHolder } from "../../../../runtime/byte-budget.ts";
import type { Assembly, Channel } from "./channel.ts";
import type { ChannelListener } from "./channel-listener.ts";
import { frameType, readVarint, varintSize } from "./frame.ts";
import type { FrameWriter } from "./frame-writer.ts";
import { limitExceeded, malformed, type WireBreach } from "./wire-breach.ts";
import type { WireLimits } from "./wire-limits.ts";

/** What the receiving half works with. */
export interface ChannelReceiverOptions {
  readonly limits: WireLimits;
  readonly budget: ByteBudget;
  readonly writer: FrameWriter;
  readonly listener: ChannelListener;
  /** The peer closed the channel and nothing of it waits any more. */
  readonly onDrained: (channel: Channel) => void;
}

/** See the head of the file. */
export class ChannelReceiver {
  /** False until somebody listens: every channel is held until then. */
  started = false;
  /** Every channel is held for now. */
  paused = false;
  readonly #limits: WireLimits;
  readonly #memory: ByteHolder;
  readonly #writer: FrameWriter;
  readonly #listener: ChannelListener;
  readonly #onDrained: (channel: Channel) => void;

  constructor(options: ChannelReceiverOptions) {
    this.#limits = options.limits;
    this.#memory = options.budget.open();
    this.#writer = options.writer;
    this.#listener = options.listener;
    this.#onDrained = options.onDrained;
  }

  /** A whole message. */
  onMessage(channel: Channel, body: Uint8Array): WireBreach | undefined {
    if (channel.closing) return undefined;
    const charge = body.length + this.#limits.frameCostBytes;
    if (charge > channel.allowance) return overCredit(channel);
    channel.allowance -= charge;
    if (channel.assembly !== undefined) {
      return malformed(`channel ${channel.id}: a message began before the last one was complete`);
    }
    if (body.length > this.#limits.maxMessageBytes) return this.#tooLarge(body.length);
    if (this.#delivers(channel) && channel.waiting.empty) {
      this.#listener.onMessage(channel.id, body);
      channel.consumed += charge;
      this.#grant(channel);
      return undefined;
    }
    // The view ends with the call; what waits is a copy.
    channel.waiting.push({ message: body.slice(), charge, reservedBytes: 0 });
    return undefined;
  }

  /** The first segment of a message. */
  onFirst(channel: Channel, body: Uint8Array): WireBreach | undefined {
    if (channel.closing) return undefined;
    const total = readVarint(body, 0, body.length);
    const partStart = total < 0 ? 0 : varintSize(total);
    const partBytes = body.length - partStart;
    const charge = partBytes + this.#limits.frameCostBytes;
    if (charge > channel.allowance) return overCredit(channel);
    channel.allowance -= charge;
    if (total < 0 || partBytes === 0 || partBytes >= total || channel.assembly !== undefined) {
      return malformed(`channel ${channel.id}: the first segment of a message is not valid`);
    }
    if (total > this.#limits.maxMessageBytes) return this.#tooLarge(total);
    const { windowBytes } = this.#limits;
    const fits = total <= windowBytes || this.#memory.tryReserve(total);
    const bytes = allocate(fits ? total : windowBytes);
    bytes.set(body.subarray(partStart), 0);
    channel.assembly = { totalBytes: total, bytes, filled: partBytes, reservation: undefined };
    if (!fits) void this.#awaitMemory(channel, channel.assembly);
    channel.consumed += charge;
    this.#grant(channel);
    return undefined;
  }

  /** A later segment of a message. */
  onNext(channel: Channel, body: Uint8Array): WireBreach | undefined {
    if (channel.closing) return undefined;
    const charge = body.length + this.#limits.frameCostBytes;
    if (charge > channel.allowance) return overCredit(channel);
    channel.allowance -= charge;
    const assembly = channel.assembly;
    const rest = assembly === undefined ? 0 : assembly.totalBytes - assembly.filled;
    if (assembly === undefined || body.length === 0 || body.length > rest) {
      return malformed(
        `channel ${channel.id}: a segment has ${body.length} bytes, but ${rest} remain`,
      );
    }
    assembly.bytes.set(body, assembly.filled);
    assembly.filled += body.length;
    channel.consumed += charge;
    if (body.length === rest) {
      channel.assembly = undefined;
      const reservedBytes = this.#reservedBytes(assembly);
      channel.waiting.push({ message: assembly.bytes, charge: 0, reservedBytes });
      this.drain(channel);
    }
    this.#grant(channel);
    return undefined;
  }

  /** Delivers what waits, unless the channel is held; then gives credit, or tells its end. */
  drain(channel: Channel): void {
    if (channel.delivering) return;
    channel.delivering = true;
    try {
      this.#deliverWaiting(channel);
    } finally {
      channel.delivering = false;
    }
    if (channel.gone) return;
    this.#grant(channel);
    if (channel.peerClosed && this.started && channel.waiting.empty) this.#onDrained(channel);
  }

  /** Drops what waits and what is being put together. */
  discard(channel: Channel): void {
    for (let next = channel.waiting.shift(); next !== undefined; next = channel.waiting.shift()) {
      this.#memory.release(next.reservedBytes);
    }
    const { assembly } = channel;
    if (assembly === undefined) return;
    channel.assembly = undefined;
    assembly.reservation?.abort();
    this.#memory.release(this.#reservedBytes(assembly));
  }

  /** Returns all memory to the budget, for good. */
  close(): void {
    this.#memory.close();
  }

  #delivers(channel: Channel): boolean {
    return this.started && !this.paused && !channel.held;
  }

  #deliverWaiting(channel: Channel): void {
    // Looked at anew each time: the listener may hold or close the channel.
    while (this.#delivers(channel) && !channel.gone && !channel.closing) {
      const next = channel.waiting.shift();
      if (next === undefined) return;
      this.#memory.release(next.reservedBytes);
      channel.consumed += next.charge;
      this.#listener.onMessage(channel.id, next.message);
    }
  }

  /** Gives consumed bytes back once they are half a window: one small frame per 128 KiB. */
  #grant(channel: Channel): void {
    const due = 2 * channel.consumed >= this.#limits.windowBytes;
    if (!due || !this.#delivers(channel) || channel.gone) return;
    if (channel.peerClosed || channel.closing) return;
    if (channel.assembly?.reservation !== undefined) return;
    this.#writer.number(frameType.credit, channel.id, channel.consumed);
    channel.allowance += channel.consumed;
    channel.consumed = 0;
    this.#listener.onPending();
  }

  async #awaitMemory(channel: Channel, assembly: Assembly): Promise<void> {
    assembly.reservation = new AbortController();
    if (!(await this.#memory.reserve(assembly.totalBytes, assembly.reservation.signal))) return;
    if (channel.assembly !== assembly) {
      // The channel was closed between the grant and this continuation.
      this.#memory.release(assembly.totalBytes);
      return;
    }
    const received = assembly.bytes.subarray(0, assembly.filled);
    assembly.bytes = allocate(assembly.totalBytes);
    assembly.bytes.set(received);
    assembly.reservation = undefined;
    this.#grant(channel);
  }

  #reservedBytes({ bytes }: Assembly): number {
    return bytes.length > this.#limits.windowBytes ? bytes.length : 0;
  }

  #tooLarge(sizeBytes: number): WireBreach {
    return limitExceeded(
      `a message has ${sizeBytes} bytes; allowed: ${this.#limits.maxMessageBytes}`,
    );
  }
}

function overCredit(channel: Channel): WireBreach {
  return limitExceeded(`channel ${channel.id}: the peer sent more than its credit allows`);
}

/** Not zeroed: every byte is written before it is read. Not a Buffer, whose `slice` is a view. */
function allocate(sizeBytes: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer);
}
