/**
 * Server-sent events. Events wait as references and are rendered when the client takes them, so a
 * slow reader costs little memory; one that takes nothing for 30 s is cut off.
 * Source: html.spec.whatwg.org/multipage/server-sent-events.html.
 */
import type { ServerResponse } from "node:http";
import type { FastifyReply } from "fastify";
import type { Timers } from "../../runtime/index.ts";
import type { Clock } from "../../runtime/pure/ports.ts";
import { maxHoldMs } from "../../runtime/turn-pump.ts";
import { apiLimits } from "./limits.ts";
import type { ApiMetrics } from "./metrics.ts";
import type { Refusal } from "./refusal.ts";
import type { WaitingAnswers } from "./waiting-answers.ts";

/** One event. */
export interface ServerEvent {
  readonly event: string;
  readonly id?: string;
  /** Sent as JSON, in one line. A Buffer is that line already. */
  readonly data: unknown;
}

/** What a stream works with. */
export interface EventStreamComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: ApiMetrics;
  readonly answers: WaitingAnswers;
  /** Told how many events more wait for the client, or fewer. */
  readonly onWaiting: (change: number) => void;
}

/** An answer that goes on. */
export class EventStream {
  readonly #raw: ServerResponse;
  readonly #components: EventStreamComponents;
  readonly #onClose: () => void;
  readonly #waiting: (() => ServerEvent)[] = [];
  readonly #releases = new Set<() => void>();
  #cancelComment: () => void = () => undefined;
  #cancelStall: () => void = () => undefined;
  #cancelTurn: () => void = () => undefined;
  #releaseEvent: () => void = () => undefined;
  #stalled = false;
  /** What waits is written in another turn. */
  #goesOn = false;
  /** Time that rendering took since that was so. */
  #spentMs = 0;
  #closed = false;
  #toldWaiting = 0;

  /** Takes the reply over and sends the head. `onClose` comes once, however the stream ends. */
  constructor(reply: FastifyReply, components: EventStreamComponents, onClose: () => void) {
    reply.hijack();
    this.#raw = reply.raw;
    this.#components = components;
    this.#onClose = onClose;
    this.#raw.once("close", () => {
      this.#close();
    });
    // A reset by the client is an end like any other.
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
    this.#armComment();
  }

  /**
   * Counts memory that waits for this client. The stream is cut off if newer answers need it.
   * @param body undefined: only `onReleased` is wanted.
   * @param onReleased called once, when the memory no longer counts.
   * @returns what ends that before the stream ends.
   */
  hold(body: string | Uint8Array | undefined, onReleased?: () => void): () => void {
    const { answers } = this.#components;
    const free = body === undefined ? undefined : answers.hold(body, () => this.cutOff());
    const release = (): void => {
      if (!this.#releases.delete(release)) return;
      free?.();
      onReleased?.();
    };
    this.#releases.add(release);
    if (this.#closed) release();
    return release;
  }

  /** @param render called when the client can take the event; never after the end. */
  push(render: () => ServerEvent): void {
    if (this.#closed) return;
    if (this.#waiting.length >= apiLimits.streamEvents) {
      this.cutOff();
      return;
    }
    this.#waiting.push(render);
    if (this.#stalled || this.#goesOn) this.#tellWaiting();
    else this.#drain();
  }

  /** Events that the client has not taken. */
  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Ends the stream at once; its client can resume where it was. */
  cutOff(): void {
    if (this.#closed) return;
    this.#components.metrics.cutOff.inc({ kind: "stream" });
    this.#raw.destroy();
    this.#close();
  }

  /** Ends the stream in order. Extra calls are harmless. */
  end(): void {
    if (this.#closed) return;
    this.#raw.end();
    this.#close();
  }

  /** Events that take long to render leave the event loop to others in between. */
  #drain(): void {
    const { clock } = this.#components;
    const beganMs = clock.nowMs() - this.#spentMs;
    let taken = 0;
    let isTaken = true;
    for (const render of this.#waiting) {
      taken += 1;
      isTaken = this.#write(render());
      this.#spentMs = clock.nowMs() - beganMs;
      if (!isTaken || this.#spentMs >= maxHoldMs) break;
    }
    if (this.#closed) return;
    this.#waiting.splice(0, taken);
    if (!isTaken) this.#stall();
    if (this.#spentMs >= maxHoldMs) this.#goOnLater();
    this.#tellWaiting();
  }

  #goOnLater(): void {
    this.#goesOn = true;
    this.#cancelTurn = this.#components.timers.after(0, () => this.#goOn());
  }

  #goOn(): void {
    this.#goesOn = false;
    this.#spentMs = 0;
    if (!this.#stalled) this.#drain();
  }

  /** @returns whether the client takes more. */
  #write({ event, id, data }: ServerEvent): boolean {
    const head = `${id === undefined ? "" : `id: ${id}\n`}event: ${event}\ndata: `;
    if (!Buffer.isBuffer(data)) return this.#raw.write(`${head}${JSON.stringify(data)}\n\n`);
    // As it is: many streams may send the same.
    this.#raw.write(head);
    this.#raw.write(data);
    if (this.#raw.write("\n\n")) return true;
    this.#releaseEvent = this.hold(data);
    return false;
  }

  #tellWaiting(): void {
    const change = this.#waiting.length - this.#toldWaiting;
    this.#toldWaiting += change;
    if (change !== 0) this.#components.onWaiting(change);
  }

  #stall(): void {
    this.#stalled = true;
    this.#cancelStall();
    this.#cancelStall = this.#components.timers.after(apiLimits.streamStallMs, () => {
      this.cutOff();
    });
  }

  #resume(): void {
    this.#releaseEvent();
    this.#cancelStall();
    this.#stalled = false;
    if (!this.#closed && !this.#goesOn) this.#drain();
  }

  #armComment(): void {
    this.#cancelComment = this.#components.timers.after(apiLimits.streamCommentMs, () => {
      if (!this.#stalled && !this.#raw.write(": still here\n\n")) this.#stall();
      this.#armComment();
    });
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelComment();
    this.#cancelStall();
    this.#cancelTurn();
    for (const release of this.#releases) release();
    this.#waiting.length = 0;
    this.#tellWaiting();
    this.#onClose();
  }
}

/** The open streams: bounds their number, ends them when the listener closes. */
export class StreamBook {
  readonly #components: EventStreamComponents;
  readonly #open = new Set<EventStream>();
  #waiting = 0;

  constructor(components: Omit<EventStreamComponents, "onWaiting">) {
    this.#components = {
      ...components,
      onWaiting: (change) => {
        this.#waiting += change;
        if (this.#waiting > apiLimits.allStreamEvents) this.#cutOffSlowest();
      },
    };
  }

  /** True when one more would be over the bound. */
  get full(): boolean {
    return this.#open.size >= apiLimits.streams;
  }

  /** Opens a stream on a reply. */
  open(reply: FastifyReply, onClose: () => void): EventStream {
    const stream = new EventStream(reply, this.#components, () => {
      this.#open.delete(stream);
      this.#count();
      onClose();
    });
    this.#open.add(stream);
    this.#count();
    return stream;
  }

  /** Ends every stream. */
  endAll(): void {
    for (const stream of [...this.#open]) stream.end();
  }

  #cutOffSlowest(): void {
    const all = [...this.#open].toSorted((one, other) => other.waitingCount - one.waitingCount);
    all[0]?.cutOff();
  }

  #count(): void {
    this.#components.metrics.streams.set({}, this.#open.size);
  }
}

/** The refusal of an event stream beyond the bound. */
export function tooManyStreams(): Refusal {
  return {
    code: "TOO_MANY_WAITERS",
    detail: "As many event streams are open as one sidecar holds. Close some, then try again.",
    bound: apiLimits.streams,
  };
}
