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
import { ByteBuffer } from "../../../runtime/pure/byte-buffer.ts";
import { FairQueue } from "../../../runtime/pure/fair-queue.ts";

/** A review that takes longer is followed by a pause. An ordinary pod takes less. */
const longMs = 2;

/** The number of bodies is limited by the listener's connection limit. */
export interface BodyBounds {
  /** The limit for one body. */
  readonly maxBodyBytes: number;
  /** The limit for all buffered bodies together. */
  readonly maxBytesAtOnce: number;
  /** The time from a request's headers to its last byte. */
  readonly bodyTimeoutMs: number;
}

export type ReadBody =
  | { readonly type: "whole"; readonly bytes: Uint8Array }
  | { readonly type: "tooLong" | "late" | "busy"; readonly sentence: string }
  /** The connection closed first, so nobody waits for a response. */
  | { readonly type: "broken" };

/** A body that is being received, or that waits to be dispatched. */
interface Arriving {
  readonly bytes: ByteBuffer;
  readonly network: string;
  /** Only the first call has an effect. */
  readonly end: (read: ReadBody) => void;
}

/** A queue entry. It is cleared when its body ends, so that it does not retain the request. */
interface Place {
  body?: Arriving;
}

export class BodyReader {
  readonly #bounds: BodyBounds;
  readonly #timers: Timers;
  /** In eviction order: by start time, or by completion time for complete bodies. */
  readonly #arriving = new Set<Arriving>();
  #heldBytes = 0;
  /** Complete bodies that wait to be dispatched. */
  readonly #whole = new FairQueue<Place>();
  #isHandingOut = false;

  constructor(bounds: BodyBounds, timers: Timers) {
    this.#bounds = bounds;
    this.#timers = timers;
  }

  /**
   * Reads a whole body, or returns why it could not. Never rejects.
   *
   * Hundreds of bodies may complete at once, and each takes a while to review. So one is dispatched
   * in each tick of the event loop, round-robin by network, and other work continues in between.
   * @param address The client's IP address.
   */
  async read(request: IncomingMessage, address = ""): Promise<ReadBody> {
    return await new Promise((resolve) => {
      // Cleared after use: it retains the body, and Node keeps an idle connection's last request.
      let settle: typeof resolve | undefined = resolve;
      const place: Place = {};
      const { socket } = request;
      const take = (chunk: Uint8Array): void => {
        this.#take(body, chunk);
      };
      const body: Arriving = {
        bytes: new ByteBuffer(),
        network: networkOf(address),
        end: (read) => {
          if (!this.#arriving.delete(body)) return;
          place.body = undefined;
          socket.off("close", broken);
          this.#heldBytes -= body.bytes.length;
          // Otherwise a listener for the connection's end would retain the bytes until then.
          body.bytes.clear();
          cancel();
          // Discard the rest. Left unread, it could take a hundred times its size in memory.
          request.off("data", take).resume();
          settle?.(read);
          settle = undefined;
        },
      };
      this.#arriving.add(body);
      const cancel = this.#limitTime(body);
      const broken = (): void => {
        body.end({ type: "broken" });
      };
      // No encoding is set, so the chunks are bytes.
      request.on("data", take);
      request.once("end", () => {
        if (!this.#arriving.delete(body)) return;
        // Move it to the end, so that incomplete bodies are evicted first.
        this.#arriving.add(body);
        cancel();
        request.off("close", broken);
        place.body = body;
        this.#whole.add(body.network, place);
        if (!this.#isHandingOut) void this.#handOut();
      });
      // Without a listener, a later connection error would crash the process.
      request.on("error", broken).on("close", broken);
      // A complete request gets no event when its connection closes.
      socket.on("close", broken);
    });
  }

  async #handOut(): Promise<void> {
    this.#isHandingOut = true;
    while (!this.#whole.isEmpty) {
      await nextTurn();
      const beganMs = performance.now();
      this.#handOutNext();
      // The review has run by then. Node accepts one connection per tick, so keep ticks short.
      await new Promise((resolve) => process.nextTick(resolve));
      const tookMs = performance.now() - beganMs;
      if (tookMs > longMs) await rest(tookMs);
    }
    this.#isHandingOut = false;
  }

  #handOutNext(): void {
    let body: Arriving | undefined;
    while (body === undefined && !this.#whole.isEmpty) body = this.#whole.next()?.body;
    body?.end({ type: "whole", bytes: body.bytes.bytes });
  }

  #take(body: Arriving, chunk: Uint8Array): void {
    const { maxBodyBytes, maxBytesAtOnce } = this.#bounds;
    body.bytes.append(chunk);
    this.#heldBytes += chunk.length;
    if (body.bytes.length > maxBodyBytes) {
      body.end({ type: "tooLong", sentence: `the review is over ${maxBodyBytes} bytes` });
    }
    while (this.#heldBytes > maxBytesAtOnce) {
      const oldest = this.#firstToGo() ?? body;
      const what = `${maxBytesAtOnce} bytes of reviews are on their way, this one for the longest time`;
      oldest.end({ type: "busy", sentence: `${what}; ask again in a second` });
    }
  }

  #firstToGo(): Arriving | undefined {
    const held = new Map<string, number>();
    for (const { network, bytes } of this.#arriving) {
      held.set(network, (held.get(network) ?? 0) + bytes.length);
    }
    const most = Math.max(...held.values());
    return [...this.#arriving].find(({ network }) => held.get(network) === most);
  }

  /**
   * The timeout runs in two halves. If the process was paused, data that arrived meanwhile is read
   * before the second half expires.
   */
  #limitTime(body: Arriving): () => void {
    const { bodyTimeoutMs } = this.#bounds;
    const halfMs = bodyTimeoutMs / 2;
    let cancel = this.#timers.after(halfMs, () => {
      cancel = this.#timers.after(halfMs, () => {
        body.end({ type: "late", sentence: `the review took over ${bodyTimeoutMs} ms to come` });
      });
    });
    return () => {
      cancel();
    };
  }
}
