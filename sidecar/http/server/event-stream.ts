/**
 * Server-sent events. Events are queued as references, and rendered when the client can read them.
 * They count against the programs' byte budget, of which one stream may use a quarter. Beyond that,
 * the source holds back events until the client has read. A client that reads nothing for 30 s is
 * disconnected.
 *
 * Source: html.spec.whatwg.org/multipage/server-sent-events.html.
 */
import type { ServerResponse } from "node:http";
import type { FastifyReply } from "fastify";
import type { ByteBudget, ByteHolder } from "../../../runtime/byte-budget.ts";
import type { Timers } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { maxBlockMs } from "../../../runtime/engine/batch-pump.ts";
import { apiLimits } from "../limits.ts";
import type { ApiMetrics } from "../metrics.ts";

export interface ServerEvent {
  readonly event: string;
  /** Sent as one line of JSON. */
  readonly data: unknown;
}

export interface EventStreamComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: ApiMetrics;
  readonly budget: ByteBudget;
}

/** An event that has not been written yet. */
interface PendingEvent {
  /** Called when the event can be written, and never after the stream has closed. */
  readonly render: () => ServerEvent;
  /** The memory that the event retains while it is queued. */
  readonly sizeBytes: number;
}

/** One `text/event-stream` response. */
export class EventStream {
  readonly #raw: ServerResponse;
  readonly #components: EventStreamComponents;
  readonly #onClose: () => void;
  readonly #pending: PendingEvent[] = [];
  readonly #holder: ByteHolder;
  #cancelKeepAlive: () => void = () => undefined;
  #cancelStall: () => void = () => undefined;
  #cancelYield: () => void = () => undefined;
  /** Resolves the wait of `pushWhenRead`. */
  #onIdle: () => void = () => undefined;
  /** The size of the events that were written and are still counted. */
  #writtenBytes = 0;
  #stalled = false;
  /** Whether writing has yielded to the event loop and will continue in a later tick. */
  #isYielding = false;
  /** The time spent rendering since the last yield. */
  #spentMs = 0;
  #closed = false;

  /** Hijacks the reply and sends the headers. `onClose` is called once, however the stream ends. */
  constructor(reply: FastifyReply, components: EventStreamComponents, onClose: () => void) {
    reply.hijack();
    this.#raw = reply.raw;
    this.#components = components;
    // `tryPush` enforces the quarter.
    this.#holder = components.budget.open(Infinity);
    this.#onClose = onClose;
    this.#raw.once("close", () => {
      this.#close();
    });
    // A reset by the client is handled by the `close` listener.
    this.#raw.on("error", () => undefined);
    this.#raw.on("drain", () => {
      this.#resume();
    });
    this.#raw.writeHead(200, {
      "content-type": "text/event-stream",
      "cache-control": "no-store",
      connection: "keep-alive",
    });
    this.#raw.flushHeaders();
    this.#scheduleKeepAlive();
  }

  /** Queues a small event that does not count against the budget. */
  push(render: () => ServerEvent): void {
    this.#enqueue({ render, sizeBytes: 0 });
  }

  /** @returns false if the event does not fit into the budget now. It is not queued then. */
  tryPush(event: PendingEvent): boolean {
    const { heldBytes } = this.#holder;
    const quarterBytes = this.#components.budget.limitBytes / 4;
    const fitsStream = heldBytes === 0 || heldBytes + event.sizeBytes <= quarterBytes;
    if (this.#isIdle && event.sizeBytes <= apiLimits.uncountedBytes) this.push(event.render);
    else if (fitsStream && this.#holder.tryReserve(event.sizeBytes)) this.#enqueue(event);
    else return false;
    return true;
  }

  /**
   * Queues an event when the client has read all earlier ones and the budget allows it. Only one
   * call may wait at a time.
   * @returns false if the stream has ended.
   */
  async pushWhenRead(event: PendingEvent): Promise<boolean> {
    if (!this.#isIdle) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    if (!this.tryPush(event) && (await this.#holder.reserve(event.sizeBytes))) this.#enqueue(event);
    return !this.#closed;
  }

  /** Disconnects a slow client. */
  cutOff(): void {
    if (this.#closed) return;
    this.#components.metrics.cutOff.inc({ kind: "stream" });
    this.#raw.destroy();
    this.#close();
  }

  /** Ends the stream gracefully. Idempotent. */
  end(): void {
    if (this.#closed) return;
    this.#raw.end();
    this.#close();
  }

  get #isIdle(): boolean {
    return this.#closed || (this.#pending.length === 0 && !this.#stalled);
  }

  #enqueue(event: PendingEvent): void {
    if (this.#closed) return;
    this.#pending.push(event);
    if (!this.#stalled && !this.#isYielding) this.#drain();
  }

  #releaseWritten(): void {
    if (this.#writtenBytes > 0) this.#holder.release(this.#writtenBytes);
    this.#writtenBytes = 0;
  }

  /** Writes queued events, and yields to the event loop if rendering takes long. */
  #drain(): void {
    const { clock } = this.#components;
    const beganMs = clock.nowMs() - this.#spentMs;
    let writtenCount = 0;
    let isWritable = true;
    for (const pending of this.#pending) {
      const { event, data } = pending.render();
      this.#writtenBytes += pending.sizeBytes;
      writtenCount += 1;
      isWritable = this.#raw.write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`);
      this.#spentMs = clock.nowMs() - beganMs;
      if (!isWritable || this.#spentMs >= maxBlockMs) break;
    }
    if (this.#closed) return;
    this.#pending.splice(0, writtenCount);
    if (isWritable) this.#releaseWritten();
    else this.#stall();
    if (this.#spentMs >= maxBlockMs) this.#yield();
    if (this.#isIdle) this.#onIdle();
  }

  #yield(): void {
    this.#isYielding = true;
    this.#cancelYield = this.#components.timers.after(0, () => this.#afterYield());
  }

  #afterYield(): void {
    this.#isYielding = false;
    this.#spentMs = 0;
    if (!this.#stalled) this.#drain();
  }

  #stall(): void {
    this.#stalled = true;
    this.#cancelStall();
    this.#cancelStall = this.#components.timers.after(apiLimits.streamStallMs, () => {
      this.cutOff();
    });
  }

  #resume(): void {
    this.#releaseWritten();
    this.#cancelStall();
    this.#stalled = false;
    if (!this.#closed && !this.#isYielding) this.#drain();
  }

  #scheduleKeepAlive(): void {
    this.#cancelKeepAlive = this.#components.timers.after(apiLimits.streamKeepAliveMs, () => {
      if (!this.#stalled && !this.#raw.write(": still here\n\n")) this.#stall();
      this.#scheduleKeepAlive();
    });
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelKeepAlive();
    this.#cancelStall();
    this.#cancelYield();
    this.#holder.close();
    this.#pending.length = 0;
    this.#onIdle();
    this.#onClose();
  }
}

/** Tracks the open streams, to count them and to end them when the listener closes. */
export class StreamRegistry {
  readonly #components: EventStreamComponents;
  readonly #open = new Set<{ end(): void }>();

  constructor(components: EventStreamComponents) {
    this.#components = components;
  }

  /** Tracks a stream of another kind, such as a gRPC call. @returns a function that untracks it. */
  track(stream: { end(): void }): () => void {
    this.#open.add(stream);
    this.#count();
    return () => {
      this.#open.delete(stream);
      this.#count();
    };
  }

  /** Opens a stream on a reply. */
  open(reply: FastifyReply, onClose: () => void): EventStream {
    const stream = new EventStream(reply, this.#components, () => {
      untrack();
      onClose();
    });
    const untrack = this.track(stream);
    return stream;
  }

  endAll(): void {
    for (const stream of [...this.#open]) stream.end();
  }

  #count(): void {
    this.#components.metrics.streams.set({}, this.#open.size);
  }
}
