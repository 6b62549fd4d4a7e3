/**
 * Reads request bodies with limits on the size of each, on their total size, and on the time that
 * each takes. If the total is exceeded, the oldest body of the network that holds the most bytes is
 * dropped, incomplete bodies first. So a client that sends slowly or too much cannot lock others
 * out.
 */
import type { IncomingMessage } from "node:http";
import { setImmediate as nextTurn, setTimeout as rest } from "node:timers/promises";
import type { Timers } from "../../../runtime/index.ts";
import { networkOf } from "../../../runtime/pure/client-network.ts";
import { ByteBuffer } from "../../../runtime/pure/collections/byte-buffer.ts";
import { FairQueue } from "../../../runtime/pure/collections/fair-queue.ts";

/** A review that takes longer is followed by a pause. An ordinary pod takes less. */
const slowReviewMs = 2;

/** The number of bodies is limited by the listener's connection limit. */
export interface BodyLimits {
  /** The limit for one body. */
  readonly maxBodyBytes: number;
  /** The limit for all buffered bodies together. */
  readonly maxBytesAtOnce: number;
  /** The time from a request's headers to its last byte. */
  readonly bodyTimeoutMs: number;
}

export type BodyResult =
  | { readonly type: "whole"; readonly bytes: Uint8Array }
  | { readonly type: "tooLong" | "late" | "busy"; readonly message: string }
  /** The connection closed first, so nobody waits for a response. */
  | { readonly type: "broken" };

/** A body that is being received, or that waits to be dispatched. */
interface PendingBody {
  readonly bytes: ByteBuffer;
  readonly network: string;
  /** Only the first call has an effect. */
  readonly end: (read: BodyResult) => void;
}

/** A queue entry. It is cleared when its body ends, so that it does not retain the request. */
interface QueueEntry {
  body?: PendingBody;
}

export class BodyReader {
  readonly #limits: BodyLimits;
  readonly #timers: Timers;
  /** In eviction order: by start time, or by completion time for complete bodies. */
  readonly #pending = new Set<PendingBody>();
  #bufferedBytes = 0;
  /** Complete bodies that wait to be dispatched. */
  readonly #complete = new FairQueue<QueueEntry>();
  #isDispatching = false;

  constructor(limits: BodyLimits, timers: Timers) {
    this.#limits = limits;
    this.#timers = timers;
  }

  /**
   * Reads a whole body, or returns why it could not. Never rejects.
   *
   * Hundreds of bodies may complete at once, and each takes a while to review. So one is dispatched
   * in each tick of the event loop, round-robin by network, and other work continues in between.
   * @param address The client's IP address.
   */
  async read(request: IncomingMessage, address = ""): Promise<BodyResult> {
    return await new Promise((resolve) => {
      // Cleared after use: it retains the body, and Node keeps an idle connection's last request.
      let settle: typeof resolve | undefined = resolve;
      const entry: QueueEntry = {};
      const { socket } = request;
      const onData = (chunk: Uint8Array): void => {
        this.#append(body, chunk);
      };
      const body: PendingBody = {
        bytes: new ByteBuffer(),
        network: networkOf(address),
        end: (read) => {
          if (!this.#pending.delete(body)) return;
          entry.body = undefined;
          socket.off("close", broken);
          this.#bufferedBytes -= body.bytes.length;
          // Otherwise a listener for the connection's end would retain the bytes until then.
          body.bytes.clear();
          cancel();
          // Discard the rest. Left unread, it could take a hundred times its size in memory.
          request.off("data", onData).resume();
          settle?.(read);
          settle = undefined;
        },
      };
      this.#pending.add(body);
      const cancel = this.#startTimeout(body);
      const broken = (): void => {
        body.end({ type: "broken" });
      };
      // No encoding is set, so the chunks are bytes.
      request.on("data", onData);
      request.once("end", () => {
        if (!this.#pending.delete(body)) return;
        // Move it to the end, so that incomplete bodies are evicted first.
        this.#pending.add(body);
        cancel();
        request.off("close", broken);
        entry.body = body;
        this.#complete.add(body.network, entry);
        if (!this.#isDispatching) void this.#dispatch();
      });
      // Without a listener, a later connection error would crash the process.
      request.on("error", broken).on("close", broken);
      // A complete request gets no event when its connection closes.
      socket.on("close", broken);
    });
  }

  async #dispatch(): Promise<void> {
    this.#isDispatching = true;
    while (!this.#complete.isEmpty) {
      await nextTurn();
      const startMs = performance.now();
      this.#dispatchNext();
      // The review has run by then. Node accepts one connection per tick, so keep ticks short.
      await new Promise((resolve) => process.nextTick(resolve));
      const elapsedMs = performance.now() - startMs;
      if (elapsedMs > slowReviewMs) await rest(elapsedMs);
    }
    this.#isDispatching = false;
  }

  #dispatchNext(): void {
    let body: PendingBody | undefined;
    while (body === undefined && !this.#complete.isEmpty) body = this.#complete.next()?.body;
    body?.end({ type: "whole", bytes: body.bytes.bytes });
  }

  #append(body: PendingBody, chunk: Uint8Array): void {
    const { maxBodyBytes, maxBytesAtOnce } = this.#limits;
    body.bytes.append(chunk);
    this.#bufferedBytes += chunk.length;
    if (body.bytes.length > maxBodyBytes) {
      body.end({ type: "tooLong", message: `the review is over ${maxBodyBytes} bytes` });
    }
    while (this.#bufferedBytes > maxBytesAtOnce) {
      const oldest = this.#nextToEvict() ?? body;
      const what = `${maxBytesAtOnce} bytes of reviews are on their way, this one for the longest time`;
      oldest.end({ type: "busy", message: `${what}; ask again in a second` });
    }
  }

  #nextToEvict(): PendingBody | undefined {
    const bytesByNetwork = new Map<string, number>();
    for (const { network, bytes } of this.#pending) {
      bytesByNetwork.set(network, (bytesByNetwork.get(network) ?? 0) + bytes.length);
    }
    const maxBytes = Math.max(...bytesByNetwork.values());
    return [...this.#pending].find(({ network }) => bytesByNetwork.get(network) === maxBytes);
  }

  /**
   * The timeout runs in two halves. If the process was paused, data that arrived meanwhile is read
   * before the second half expires.
   */
  #startTimeout(body: PendingBody): () => void {
    const { bodyTimeoutMs } = this.#limits;
    const halfMs = bodyTimeoutMs / 2;
    let cancel = this.#timers.after(halfMs, () => {
      cancel = this.#timers.after(halfMs, () => {
        body.end({ type: "late", message: `the review took over ${bodyTimeoutMs} ms to come` });
      });
    });
    return () => {
      cancel();
    };
  }
}
